//! Work on a stuck queue: pausing it, and searching, deleting, moving and returning its messages.

use std::{
    pin::pin,
    sync::Arc,
    task::{Context, Poll, Waker},
};

use broker_core::Broker;
use serde_json::{Value, json};

use crate::{
    Server,
    audit::Log,
    messages::{TO_DEFAULT, declare, message, take},
    queues::call,
    rights::{ask, fake::Fake},
    start_broker,
};

/// A node with data format 4 and the queue `dead`.
struct Site {
    fake: Arc<Fake>,
    broker: Arc<Broker>,
    server: Server,
}

impl Site {
    async fn start() -> Self {
        let (fake, broker) = Fake::start();
        let server = start_broker(Arc::clone(&broker)).await;
        declare(&server, "dead", json!({})).await;
        Site { fake, broker, server }
    }

    async fn ok(&self, route: &str, body: Value) -> Value {
        let (status, answer) = call(&self.server, route, &body).await;
        assert!(status < 300, "{route}: {answer}");
        answer
    }

    async fn publish(&self, queue: &str, payload: &str, headers: Value) {
        let mut body = message(queue, payload);
        body["properties"]["headers"] = headers;
        self.ok(TO_DEFAULT, body).await;
    }

    async fn declare_origin(&self, name: &str, mut arguments: Value) {
        arguments["x-dead-letter-exchange"] = json!("");
        arguments["x-dead-letter-routing-key"] = json!("dead");
        declare(&self.server, name, arguments).await;
    }

    /// Rejects all messages of a queue, and waits until `dead` has them.
    async fn reject_all(&self, queue: &str) {
        let expected =
            self.payloads("dead").await.len() + take(&self.server, queue, 500, "reject_requeue_false").await.len();
        self.wait_for_dead_letters(expected).await;
    }

    async fn wait_for_dead_letters(&self, expected: usize) {
        for _ in 0..1000 {
            if self.payloads("dead").await.len() == expected {
                return;
            }
        }
        panic!("the dead letters have not arrived");
    }

    async fn search(&self, queue: &str, selector: &str) -> Vec<Value> {
        let mut messages = Vec::new();
        let mut cursor = Some(String::new());
        while let Some(from) = cursor {
            let route = format!("GET /api/quorate/queues/%2F/{queue}/messages/search?selector={selector}{from}");
            let page = self.ok(&route, Value::Null).await;
            messages.extend_from_slice(page["messages"].as_array().unwrap());
            cursor = page["next"].as_str().map(|next| format!("&cursor={next}"));
        }
        messages
    }

    async fn payloads(&self, queue: &str) -> Vec<Value> {
        self.search(queue, "").await.into_iter().map(|mut message| message["payload"].take()).collect()
    }

    /// Follows the cursor of a change in `dead`. Returns the number of changed messages.
    async fn change(&self, action: &str, mut order: Value) -> u64 {
        let mut done = 0;
        loop {
            let mut report = self.ok(&route(action), order.clone()).await;
            done += report["done"].as_u64().unwrap();
            order["cursor"] = report["next"].take();
            if order["cursor"].is_null() {
                return done;
            }
        }
    }
}

fn route(action: &str) -> String {
    format!("POST /api/quorate/queues/%2F/dead/messages/{action}")
}

#[tokio::test]
async fn ready_and_delayed_messages_are_found_deleted_and_moved() {
    const DUE: u64 = 9_000_000_000_000;
    let site = Site::start().await;
    declare(&site.server, "to", json!({})).await;
    for n in 0..150 {
        let due = if n < 70 { 0 } else { DUE };
        site.publish("dead", &n.to_string(), json!({"n": n, "x-odd": n % 2, "x-opt-delivery-time": due})).await;
    }
    assert_eq!(site.change("delete", json!({"selector": r#""x-odd" = 1"#})).await, 75);
    for n in [4, 100] {
        let order = json!({"id": site.search("dead", &format!("n%3D{n}")).await[0]["id"]});
        assert_eq!(site.change("delete", order.clone()).await, 1);
        assert_eq!(site.change("delete", order).await, 0, "the id does not name the next message");
    }
    assert_eq!(site.change("move", json!({"selector": "n BETWEEN 67 AND 71", "to": "to"})).await, 2);
    assert_eq!(site.payloads("to").await, ["68", "70"]);
    assert_eq!(site.search("to", "").await[1]["delayed_until"], DUE);
    assert_eq!(site.payloads("dead").await.len(), 71);
}

#[tokio::test]
async fn invalid_orders_change_nothing() {
    let site = Site::start().await;
    site.publish("dead", "m", json!({})).await;
    for (action, order, status) in [
        ("delete", json!({}), 400),
        ("delete", json!({"selector": "n ="}), 400),
        ("delete", json!({"selector": "TRUE", "dryrun": true}), 400),
        ("delete", json!({"selector": "TRUE", "count": 0}), 400),
        ("delete", json!({"selector": "TRUE", "to": "q"}), 400),
        ("delete", json!({"id": "999999-9-0"}), 400),
        ("return", json!({"cursor": "1"}), 400),
        ("move", json!({}), 400),
        ("move", json!({"to": "dead"}), 400),
        ("move", json!({"to": "none"}), 404),
    ] {
        assert_eq!(call(&site.server, &route(action), &order).await.0, status, "{action} {order}");
    }
    assert_eq!(site.payloads("dead").await, ["m"]);
}

#[tokio::test]
async fn nothing_is_published_while_a_restore_awaits_replicas() {
    let site = Site::start().await;
    site.ok("PUT /api/global-parameters/restore-awaits-replicas", json!({"value": true})).await;
    assert_eq!(call(&site.server, TO_DEFAULT, &message("dead", "m")).await.0, 503);
}

#[tokio::test]
async fn nothing_moves_to_a_queue_in_which_it_would_expire_at_once() {
    let site = Site::start().await;
    declare(&site.server, "brief", json!({"x-message-ttl": 0})).await;
    site.publish("dead", "m", json!({})).await;
    let report = site.ok(&route("move"), json!({"to": "brief"})).await;
    assert!(report["stopped"].as_str().unwrap().contains("its message TTL is 0"), "{report}");
    assert_eq!(site.payloads("dead").await, ["m"]);
}

#[tokio::test]
async fn dead_letters_return_to_the_origins_that_can_take_them() {
    let site = Site::start().await;
    site.declare_origin("once", json!({"x-message-deduplication": true, "x-cache-size": 9})).await;
    site.declare_origin("full", json!({"x-max-length": 2, "x-overflow": "reject-publish"})).await;
    site.declare_origin("gone", json!({})).await;
    for (queue, payload) in [("once", "a"), ("full", "b"), ("gone", "c"), ("full", "d"), ("full", "e")] {
        site.publish(queue, payload, json!({"x-deduplication-header": "key", "x-delivery-count": 7})).await;
        site.reject_all(queue).await;
    }
    site.ok("DELETE /api/queues/%2F/gone", Value::Null).await;
    declare(&site.server, "other", json!({})).await;
    site.publish("dead", "forged", json!({"x-death": [{"queue": "other", "exchange": "", "routing-keys": ["k"]}]}))
        .await;
    assert_eq!(site.change("return", json!({"dry_run": true})).await, 4);

    let results = json!([
        {"queue": null, "skipped": "not a dead letter", "messages": 1},
        {"queue": "full", "skipped": null, "messages": 2},
        {"queue": "full", "skipped": "queue full", "messages": 1},
        {"queue": "gone", "skipped": "queue not found", "messages": 1},
        {"queue": "once", "skipped": null, "messages": 1},
    ]);
    assert_eq!(site.ok(&route("return"), json!({})).await["results"], results);
    assert_eq!(site.payloads("full").await, ["b", "d"]);
    assert_eq!(site.payloads("dead").await, ["c", "e", "forged"]);
    let returned = &take(&site.server, "once", 9, "ack_requeue_false").await[0];
    assert_eq!(returned["routing_key"], "once");
    assert_eq!(returned["properties"]["headers"]["x-delivery-count"], Value::Null);
}

#[tokio::test]
async fn only_an_administrator_returns_dead_letters_that_were_published() {
    let site = Site::start().await;
    site.declare_origin("direct", json!({})).await;
    for (queue, exchange) in [("bound", "amq.fanout"), ("unbound", "amq.topic")] {
        declare(&site.server, queue, json!({"x-dead-letter-exchange": exchange})).await;
    }
    site.ok("POST /api/bindings/%2F/e/amq.fanout/q/dead", json!({})).await;
    for queue in ["direct", "bound", "unbound"] {
        let death = json!({"queue": queue, "exchange": "", "routing-keys": ["k"]});
        site.publish("dead", queue, json!({"x-death": [death]})).await;
    }
    site.ok("PUT /api/users/u", json!({"password": "pw", "tags": "management"})).await;
    site.ok("PUT /api/permissions/%2F/u", json!({"configure": ".*", "write": ".*", "read": ".*"})).await;
    assert_eq!(ask(&site.server, Some(("u", "pw")), &route("return"), "{}").await.0, 200);
    assert_eq!(site.payloads("dead").await.len(), 3);

    assert_eq!(site.change("return", json!({})).await, 2);
    assert_eq!(site.payloads("dead").await, ["unbound"]);
    assert_eq!(take(&site.server, "bound", 9, "ack_requeue_false").await[0]["routing_key"], "k");
}

#[tokio::test]
async fn an_administrator_is_told_which_origins_a_publisher_may_have_forged() {
    let (log, _guard) = Log::start();
    let site = Site::start().await;
    site.declare_origin("jobs", json!({})).await;
    site.publish("dead", "forged", json!({"x-death": [{"queue": "jobs", "exchange": "", "routing-keys": ["k"]}]}))
        .await;
    site.publish("jobs", "real", json!({})).await;
    site.reject_all("jobs").await;
    let found = site.search("dead", "").await;
    assert_eq!([&found[0]["origin_unverified"], &found[1]["origin_unverified"]], [&json!(true), &Value::Null]);

    let expected = json!([
        {"queue": "jobs", "skipped": null, "messages": 1},
        {"queue": "jobs", "skipped": null, "messages": 1, "unverified": true},
    ]);
    for dry_run in [true, false] {
        assert_eq!(site.ok(&route("return"), json!({"dry_run": dry_run})).await["results"], expected);
    }
    assert_eq!(site.payloads("jobs").await, ["forged", "real"]);
    assert!(log.lines().iter().any(|entry| entry.contains("dry_run=false") && entry.contains("unverified")));
}

#[tokio::test]
async fn a_return_needs_the_right_to_publish_and_is_audited() {
    let (log, _guard) = Log::start();
    let site = Site::start().await;
    site.declare_origin("q", json!({})).await;
    site.publish("q", "m", json!({})).await;
    site.reject_all("q").await;
    site.ok("PUT /api/users/u", json!({"password": "pw", "tags": "management"})).await;
    for (write, expected) in [("^$", "access refused"), (".*", "done=1")] {
        site.ok("PUT /api/permissions/%2F/u", json!({"configure": "^$", "write": write, "read": "dead"})).await;
        assert_eq!(ask(&site.server, Some(("u", "pw")), &route("return"), "{}").await.0, 200);
        let entry = log.lines().pop().unwrap();
        assert!(entry.contains(expected), "{entry}");
    }
    assert_eq!(ask(&site.server, Some(("u", "pw")), "PUT /api/queues/%2F/dead/pause", "").await.0, 401);
}

#[tokio::test]
async fn a_dead_letter_that_is_moved_to_the_start_of_its_way_is_no_cycle() {
    let site = Site::start().await;
    site.declare_origin("second", json!({"x-max-length": 0})).await;
    let arguments = json!({"x-message-ttl": 0, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "second"});
    declare(&site.server, "first", arguments).await;
    site.publish("first", "m", json!({})).await;
    site.wait_for_dead_letters(1).await;
    assert_eq!(site.change("move", json!({"to": "first"})).await, 1);
    site.wait_for_dead_letters(1).await;
}

#[tokio::test]
async fn a_run_ends_although_its_messages_die_again() {
    let site = Site::start().await;
    site.declare_origin("q", json!({})).await;
    for n in 0..100 {
        site.publish("q", "m", json!({"n": n})).await;
    }
    site.reject_all("q").await;
    // With a gap, the number of messages does not give the last position.
    assert_eq!(site.change("delete", json!({"selector": "n BETWEEN 10 AND 29"})).await, 20);
    let first = site.ok(&route("return"), json!({"count": 60})).await;
    site.reject_all("q").await;
    assert_eq!(site.change("return", json!({"cursor": first["next"]})).await, 20);
    assert_eq!(site.payloads("dead").await.len(), 60);
}

#[tokio::test]
async fn operators_get_and_move_the_messages_of_a_paused_queue() {
    let site = Site::start().await;
    declare(&site.server, "q", json!({})).await;
    site.ok("PUT /api/queues/%2F/q/pause", Value::Null).await;
    assert_eq!(site.ok("GET /api/queues/%2F/q", Value::Null).await["paused"], true);
    // The fake does not pass changed settings on to its groups.
    let listed = site.broker.read_metadata().queue(b"/", b"q").unwrap().clone();
    let config = queue::QueueConfig { is_paused: listed.is_paused, ..Default::default() };
    let configure = queue::Command::ConfigureQueue { queue: listed.id, config };
    let session = site.fake.log()[0].session;
    site.broker.groups().submit(listed.group, session, u64::MAX, vec![configure], types::Blob::default());
    for payload in ["a", "b", "c"] {
        site.publish("q", payload, json!({})).await;
    }
    assert_eq!(take(&site.server, "q", 9, "ack_requeue_true").await.len(), 3);
    assert_eq!(take(&site.server, "q", 1, "ack_requeue_false").await[0]["payload"], "a");
    site.ok("POST /api/quorate/queues/%2F/q/move", json!({"to": "dead"})).await;
    assert_eq!(site.payloads("dead").await, ["b", "c"]);
    let mut commands = site.fake.log().into_iter().flat_map(|chunk| chunk.commands);
    assert!(commands.any(|command| matches!(command, queue::Command::Take { .. })), "the queue was not paused");
    site.ok("PUT /api/queues/%2F/q/resume", Value::Null).await;
    assert_eq!(site.ok("GET /api/queues/%2F/q", Value::Null).await["paused"], Value::Null);
}

#[tokio::test]
async fn a_move_between_groups_is_whole_or_undone_when_answers_are_lost() {
    // The rounds are take, prepare, decide and finish. A decision without an answer stays locked for the leaders.
    for (lost_round, expected) in [(0, [1, 0]), (1, [1, 0]), (2, [0, 0]), (3, [0, 1])] {
        let site = Site::start().await;
        declare(&site.server, "to", json!({"x-queue-leader-locator": "balanced"})).await;
        site.publish("dead", "m", json!({})).await;
        let [from, to] =
            ["dead", "to"].map(|name| site.broker.read_metadata().queue(b"/", name.as_bytes()).unwrap().id);
        let page = site.broker.search_page(&site.broker.search(from, "").unwrap(), None, 9).await.unwrap();
        let mut moving = pin!(site.broker.move_found(&page.messages, to));
        for round in 0..=lost_round {
            site.fake.hold();
            assert_eq!(moving.as_mut().poll(&mut Context::from_waker(Waker::noop())), Poll::Pending);
            if round == lost_round { site.fake.release_without_answers() } else { site.fake.release() }
        }
        assert_eq!(moving.await.stopped.is_none(), lost_round == 3);
        assert_eq!([site.payloads("dead").await.len(), site.payloads("to").await.len()], expected, "{lost_round}");
    }
}

#[tokio::test]
async fn a_condition_that_a_route_would_ignore_is_refused() {
    let site = Site::start().await;
    declare(&site.server, "to", json!({})).await;
    site.publish("dead", "kept", json!({})).await;
    let (queue, none) = ("DELETE /api/queues/%2F/dead", Value::Null);
    for (request, body, advice) in [
        (route("delete?dry_run=true"), json!({"selector": "TRUE"}), "pass dry_run in the JSON body"),
        (route("move?selector=FALSE"), json!({"to": "to"}), "pass selector in the JSON body"),
        (format!("{queue}?if_empty=true"), none.clone(), "write it as if-empty"),
        (queue.to_owned(), json!({"ifEmpty": true}), "pass if-empty in the query"),
        (format!("{queue}/contents?count=0"), none.clone(), "no such condition"),
        ("DELETE /api/vhosts/%2F".to_owned(), json!({"dry-run": true}), "no such condition"),
        ("POST /api/quorate/queues/%2F/dead/move".to_owned(), json!({"to": "to", "selector": "FALSE"}), "no such"),
        (format!("{queue}?if-empty=True"), none.clone(), "not empty"),
    ] {
        let (status, answer) = call(&site.server, &request, &body).await;
        assert!(status == 400 && answer.to_string().contains(advice), "{request}: {status} {answer}");
    }
    assert_eq!(site.payloads("dead").await, ["kept"]);
    site.ok(&format!("{queue}?if-empty=false&_=1"), json!({"vhost": "/", "name": "dead", "mode": "delete"})).await;
}

#[tokio::test]
async fn parked_messages_are_found_returned_moved_and_deleted() {
    let site = Site::start().await;
    declare(&site.server, "q", json!({"x-dead-letter-exchange": "missing"})).await;
    for n in 0..3 {
        site.publish("q", &n.to_string(), json!({"n": n})).await;
    }
    take(&site.server, "q", 3, "reject_requeue_false").await;
    site.publish("q", "ready", json!({})).await;
    let path = "/api/quorate/queues/%2F/q/messages";
    let search = async || site.ok(&format!("GET {path}/search?parked=true"), Value::Null).await["messages"].clone();
    let mut found = search().await;
    for _ in 0..1000 {
        if found.as_array().unwrap().len() < 3 {
            found = search().await;
        }
    }
    assert_eq!(found[2]["parked"], json!({"reason": "rejected", "cause": "unroutable"}));
    assert_eq!((&found[0]["origin"], &found[0]["origin_unverified"]), (&json!("q"), &Value::Null));

    let change =
        async |action: &str, order: Value| site.ok(&format!("POST {path}/{action}"), order).await["done"].clone();
    assert_eq!(change("return", json!({"id": found[1]["id"]})).await, 1);
    assert_eq!(change("move", json!({"parked": true, "selector": "n = 2", "to": "dead"})).await, 1);
    assert_eq!(change("delete", json!({"parked": true})).await, 1);
    assert_eq!(site.payloads("q").await, ["ready", "1"]);
    assert_eq!(site.payloads("dead").await, ["2"]);
}

#[tokio::test]
async fn the_messages_that_an_exchange_holds_are_found_moved_and_deleted() {
    let site = Site::start().await;
    let exchange = json!({"type": "x-delayed-message", "arguments": {"x-delayed-type": "fanout"}});
    site.ok("PUT /api/exchanges/%2F/later", exchange).await;
    site.ok("POST /api/bindings/%2F/e/later/q/dead", json!({})).await;
    for n in 0..3 {
        let mut body = message("k", &n.to_string());
        body["properties"]["headers"] = json!({"n": n, "x-delay": 60_000});
        site.ok("POST /api/exchanges/%2F/later/publish", body).await;
    }
    let path = "/api/quorate/exchanges/%2F/later/messages";
    let found = site.ok(&format!("GET {path}/search"), Value::Null).await;
    assert!(found["messages"][2]["delayed_until"].is_u64(), "{found}");
    assert_eq!(site.ok(&format!("POST {path}/move"), json!({"selector": "n = 1", "to": "dead"})).await["done"], 1);
    assert_eq!(site.ok(&format!("POST {path}/delete"), json!({"selector": "TRUE"})).await["done"], 2);
    assert_eq!(site.payloads("dead").await, ["1"]);
    let (status, _) =
        call(&site.server, "GET /api/quorate/exchanges/%2F/amq.direct/messages/search", &Value::Null).await;
    assert_eq!(status, 400);
}
