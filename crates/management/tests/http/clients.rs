//! Connections, channels and consumers: what is shown of them, to whom, and how they are closed, also those of other nodes.

#[expect(dead_code, reason = "the broker's own tests use the rest")]
#[path = "../../../broker/tests/broker/client.rs"]
pub(crate) mod client;

use std::{
    net::{IpAddr, Ipv4Addr},
    sync::Arc,
};

use amqp_codec::{ReplyCode, methods::basic};
use base64::{Engine, engine::general_purpose::STANDARD};
use broker_core::{
    Broker,
    listing::{Link, LinkSession},
};
use management::{ImportProgress, PeerRequestHandler};
use serde_json::{Value, json};

use self::client::{Client, consume, short};
use crate::{
    Server,
    rights::{ask, fake::Fake, permit, put_user},
    send, serve,
};

const ADMIN: Option<(&str, &str)> = Some(("guest", "guest"));
const OWNER: Option<(&str, &str)> = Some(("owner", "pw"));
const OTHER: Option<(&str, &str)> = Some(("other", "pw"));
const MONITOR: Option<(&str, &str)> = Some(("monitor", "pw"));

/// A broker with the users `owner` and `other`, who may use `/`, and `monitor`.
fn site() -> (Arc<Fake>, Arc<Broker>) {
    let (fake, broker) = Fake::start();
    for (user, tag) in [("owner", "management"), ("other", "management"), ("monitor", "monitoring")] {
        put_user(&fake, user, &[tag]);
        permit(&fake, user, "/", [".*", ".*", ".*"]);
    }
    (fake, broker)
}

async fn start(broker: &Arc<Broker>, neighbours: Vec<PeerRequestHandler>) -> Server {
    serve(crate::Fake { neighbours: Arc::new(neighbours), ..crate::Fake::default() }, Arc::clone(broker)).await
}

/// A client from an address of its own, which makes its connection's name.
async fn connect(broker: &Arc<Broker>, user: &str, host: u8) -> Client {
    let password = if user == "guest" { "guest" } else { "pw" };
    let mut client = Client::log_in(broker, user, password, IpAddr::V4(Ipv4Addr::new(127, 0, 0, host))).await;
    client.open_vhost("/").await;
    client.open_channel(1).await;
    client
}

fn name(host: u8) -> String {
    format!("127.0.0.{host}:0 -> 127.0.0.{host}:0")
}

/// The path of that connection.
fn path(host: u8) -> String {
    format!("/api/connections/{}", encoded(host))
}

/// Its name, as paths have it.
fn encoded(host: u8) -> String {
    format!("127.0.0.{host}%3A0%20-%3E%20127.0.0.{host}%3A0")
}

async fn get(server: &Server, user: Option<(&str, &str)>, path: &str) -> (u16, Value) {
    let (status, body) = ask(server, user, &format!("GET {path}"), "").await;
    (status, serde_json::from_str(&body).unwrap())
}

fn names(list: &Value) -> Vec<&str> {
    list.as_array().unwrap().iter().map(|item| item["name"].as_str().unwrap()).collect()
}

/// All fields but one that comes with time.
fn fields(item: &Value) -> Vec<&str> {
    let all = item.as_object().unwrap().keys().map(String::as_str);
    let mut fields: Vec<&str> = all.filter(|field| *field != "idle_since").collect();
    fields.sort_unstable();
    fields
}

#[tokio::test]
async fn a_connection_and_its_channels_have_rabbitmqs_fields() {
    let (_fake, broker) = site();
    let properties = [("connection_name", "<b>orders</b>"), ("product", "x")];
    let mut client = Client::connect_as(&broker, &properties).await;
    client.declare("q").await;
    client.select_confirms().await;
    client.qos(7, false).await;
    client.send(1, basic::Consume { exclusive: true, ..consume("q", "tag") });
    client.expect::<basic::ConsumeOk>().await;
    client.publish("", "q", "one");
    client.heard_so_far().await;
    client.handler.note_traffic(1000, 0);
    client.handler.note_traffic(0, 300);
    client.handler.note_unsent(5);
    let server = start(&broker, Vec::new()).await;

    let (status, connection) = get(&server, ADMIN, &path(1)).await;
    assert_eq!(status, 200, "{connection}");
    let expected = [
        "auth_mechanism channel_max channels client_properties connected_at frame_max garbage_collection host name node",
        "peer_cert_issuer peer_cert_subject peer_cert_validity peer_host peer_port port protocol recv_cnt recv_oct",
        "recv_oct_details reductions reductions_details send_cnt send_oct send_oct_details send_pend ssl ssl_cipher",
        "ssl_hash ssl_key_exchange ssl_protocol state timeout type user user_provided_name user_who_performed_action vhost",
    ];
    assert_eq!(fields(&connection).join(" "), expected.join(" "));
    let figures = ["recv_oct", "recv_cnt", "send_oct", "send_cnt", "send_pend", "channels"].map(|f| &connection[f]);
    assert_eq!(json!(figures), json!([1000, 1, 300, 1, 5, 1]));
    assert_eq!((&connection["user_provided_name"], &connection["node"]), (&json!("<b>orders</b>"), &json!("node1")));
    assert_eq!(connection["client_properties"]["product"], "x");

    let (status, channel) = get(&server, ADMIN, &format!("/api/channels/{}%20(1)", encoded(1))).await;
    assert_eq!(status, 200, "{channel}");
    let expected = [
        "acks_uncommitted confirm connection_details consumer_count consumer_details deliveries garbage_collection",
        "global_prefetch_count message_stats messages_unacknowledged messages_uncommitted messages_unconfirmed name node",
        "number pending_raft_commands prefetch_count publishes reductions reductions_details state transactional user",
        "user_who_performed_action vhost",
    ];
    assert_eq!(fields(&channel).join(" "), expected.join(" "));
    let figures = ["messages_unacknowledged", "prefetch_count", "consumer_count"].map(|field| &channel[field]);
    assert_eq!((json!(figures), &channel["confirm"]), (json!([1, 7, 1]), &json!(true)));
    let stats = ["publish", "confirm", "deliver", "ack"].map(|field| &channel["message_stats"][field]);
    assert_eq!(json!(stats), json!([1, 1, 1, 0]));

    let (_, consumers) = get(&server, ADMIN, "/api/consumers").await;
    assert_eq!(consumers, channel["consumer_details"]);
    let consumer = &consumers[0];
    let expected = "ack_required active activity_status arguments channel_details consumer_id consumer_tag consumer_timeout \
                    exclusive messages_unacknowledged prefetch_count priority protocol queue user";
    assert_eq!(fields(consumer).join(" "), expected);
    assert_eq!((&consumer["queue"], &consumer["consumer_timeout"]), (&json!({"name": "q", "vhost": "/"}), &json!(0)));
    assert_eq!(consumer["protocol"], "AMQP 0-9-1");
    assert_eq!((&consumer["active"], &consumer["activity_status"]), (&json!(true), &json!("up")));
    assert_eq!(consumer["messages_unacknowledged"], 1);
}

#[tokio::test]
async fn users_see_and_close_their_own_connections_and_monitors_see_all() {
    let (_fake, broker) = site();
    let mut own = connect(&broker, "owner", 2).await;
    let mut other = connect(&broker, "other", 3).await;
    let server = start(&broker, Vec::new()).await;
    for list in ["/api/connections", "/api/channels", "/api/vhosts/%2F/connections", "/api/vhosts/%2F/channels"] {
        for (user, count) in [(OWNER, 1), (OTHER, 1), (MONITOR, 2), (ADMIN, 2)] {
            let (status, items) = get(&server, user, list).await;
            assert_eq!((status, items.as_array().unwrap().len()), (200, count), "{list} as {user:?}");
        }
    }
    for more in ["", "/channels", "/sessions"] {
        for (user, expected) in [(OWNER, 200), (OTHER, 404), (MONITOR, 200), (ADMIN, 200)] {
            assert_eq!(get(&server, user, &format!("{}{more}", path(2))).await.0, expected, "{more} as {user:?}");
        }
        assert_eq!(get(&server, ADMIN, &format!("{}{more}", path(9))).await.0, 404, "{more}");
    }
    for (user, expected) in [(OWNER, 200), (OTHER, 401), (MONITOR, 200)] {
        assert_eq!(get(&server, user, "/api/connections/username/owner").await.0, expected, "{user:?}");
    }
    // Who does not see a connection does not learn that it exists.
    for (user, expected) in [(OTHER, 404), (MONITOR, 401)] {
        assert_eq!(ask(&server, user, &format!("DELETE {}", path(2)), "").await.0, expected);
        assert_eq!(ask(&server, user, "DELETE /api/connections/username/owner", "").await.0, 401);
    }
    assert_eq!((own.heard_so_far().await, other.heard_so_far().await), (vec![], vec![]));
    assert_eq!(ask(&server, OWNER, &format!("DELETE {}", path(2)), "").await.0, 204);
    own.expect_connection_error(ReplyCode::ConnectionForced, "Closed via management plugin").await;
    assert_eq!(get(&server, OWNER, "/api/connections").await, (200, json!([])));
    assert_eq!(ask(&server, ADMIN, &format!("DELETE {}", path(2)), "").await.0, 404);
}

#[tokio::test]
async fn sessions_are_shown_through_any_node_to_those_who_see_the_connection() {
    let ((_fake, here), (_other_fake, there)) = (site(), site());
    let _clients = [connect(&here, "owner", 2).await, connect(&there, "owner", 3).await];
    let links = vec![Link { name: "<b>orders</b>".into(), is_incoming: true, credit: 5, ..Link::default() }];
    there.clients()[0].note_link_sessions(vec![LinkSession { channel: 4, links, ..LinkSession::default() }]);
    let answers = PeerRequestHandler {
        name: "node2".into(),
        broker: there,
        turn: Arc::new(ImportProgress::new(false)),
        statistics: None,
    };
    let server = start(&here, vec![answers]).await;
    let sessions = |host| format!("{}/sessions", path(host));

    let (status, shown) = get(&server, OWNER, &sessions(3)).await;
    assert_eq!((status, &shown[0]["channel_number"]), (200, &json!(4)), "{shown}");
    let link = &shown[0]["incoming_links"][0];
    assert_eq!((&link["link_name"], &link["credit"]), (&json!("<b>orders</b>"), &json!(5)));
    assert_eq!(get(&server, MONITOR, &sessions(3)).await, (200, shown));
    assert_eq!(get(&server, OTHER, &sessions(3)).await.0, 404);
    assert_eq!(get(&server, OWNER, &sessions(2)).await, (200, json!([])));
}

#[tokio::test]
async fn a_client_is_told_the_reason_why_an_operator_closes_its_connection() {
    let (_fake, broker) = site();
    let mut one = connect(&broker, "owner", 2).await;
    let mut two = connect(&broker, "owner", 3).await;
    let server = start(&broker, Vec::new()).await;
    let login =
        format!("authorization: Basic {}\r\nhost: localhost\r\nx-reason: time to go", STANDARD.encode("guest:guest"));
    for path in [path(2), "/api/connections/username/owner".to_owned()] {
        let (status, ..) = send(&server, &format!("DELETE {path} HTTP/1.1\r\n{login}\r\n\r\n")).await;
        assert_eq!(status, 204, "{path}");
    }
    one.expect_connection_error(ReplyCode::ConnectionForced, "time to go").await;
    two.expect_connection_error(ReplyCode::ConnectionForced, "time to go").await;
    // As in RabbitMQ also when there are none.
    assert_eq!(ask(&server, ADMIN, "DELETE /api/connections/username/nobody", "").await.0, 204);
}

#[tokio::test]
async fn a_page_is_made_of_what_all_nodes_have() {
    let ((_fake, here), (_there, there)) = (site(), site());
    let mut clients = Vec::new();
    for host in [2, 4, 6] {
        clients.push(connect(&here, "owner", host).await);
    }
    for host in [3, 5] {
        clients.push(connect(&there, "other", host).await);
    }
    clients.push(connect(&there, "owner", 7).await);
    clients[5].open_channel(2).await;
    for channel in [2, 3] {
        clients[3].open_channel(channel).await;
    }
    let new = PeerRequestHandler {
        name: "node2".to_owned(),
        broker: there,
        turn: Arc::new(ImportProgress::new(false)),
        statistics: None,
    };
    let server = start(&here, vec![new]).await;
    let all: Vec<String> = (2..=7).map(name).collect();
    assert_eq!(names(&get(&server, ADMIN, "/api/connections").await.1), all);
    for (query, total, filtered, hosts) in [
        ("page=1&page_size=2", 6, 6, &[2, 3][..]),
        ("page=2&page_size=2", 6, 6, &[4, 5]),
        ("page=3&page_size=2&sort_reverse=true", 6, 6, &[3, 2]),
        ("page=1&page_size=2&sort=channels&sort_reverse=true", 6, 6, &[3, 7]),
        ("page=1&page_size=3&sort=user", 6, 6, &[3, 5, 2]),
        ("page=1&name=.0.5", 6, 1, &[5]),
        ("page=1&name=0.[67]:&use_regex=true&columns=name", 6, 2, &[6, 7]),
    ] {
        let (status, page) = get(&server, ADMIN, &format!("/api/connections?{query}")).await;
        assert_eq!(status, 200, "{query}: {page}");
        let expected: Vec<String> = hosts.iter().copied().map(name).collect();
        assert_eq!(names(&page["items"]), expected, "{query}");
        assert_eq!((&page["total_count"], &page["filtered_count"]), (&json!(total), &json!(filtered)), "{query}");
    }
    assert_eq!(get(&server, ADMIN, "/api/connections?page=5&page_size=2").await.0, 400);
    let (_, brief) = get(&server, ADMIN, "/api/connections?disable_stats=true&page=1&page_size=1").await;
    assert_eq!(brief["items"], json!([{"name": name(2), "node": "node1", "user": "owner", "vhost": "/"}]));
    let (_, of_user) = get(&server, ADMIN, "/api/connections/username/other").await;
    assert_eq!(names(&of_user), [name(3), name(5)]);
    assert_eq!(get(&server, ADMIN, &path(5)).await.1["node"], "node2");
    assert_eq!(names(&get(&server, ADMIN, &format!("{}/channels", path(3))).await.1).len(), 3);
}

#[tokio::test]
async fn a_long_list_comes_as_a_whole() {
    let (_fake, broker) = site();
    let mut client = connect(&broker, "guest", 2).await;
    for channel in 2..=1201 {
        client.open_channel(channel).await;
    }
    let server = start(&broker, Vec::new()).await;
    let login = STANDARD.encode("guest:guest");
    // Without chunks, which HTTP/1.0 does not know.
    let request =
        format!("GET /api/channels?sort=number&columns=number HTTP/1.0\r\nauthorization: Basic {login}\r\n\r\n");
    let (status, _, body) = send(&server, &request).await;
    let expected: Vec<Value> = (1..=1201).map(|number| json!({"number": number})).collect();
    assert_eq!((status, serde_json::from_str::<Vec<Value>>(&body).unwrap()), (200, expected));
}

#[tokio::test]
async fn only_one_consumer_is_active_where_a_queue_wants_that() {
    let (_fake, broker) = site();
    let mut one = connect(&broker, "guest", 2).await;
    let mut two = connect(&broker, "guest", 3).await;
    let arguments = types::FieldTable(vec![(short("x-single-active-consumer"), types::FieldValue::Bool(true))]);
    let declare =
        amqp_codec::methods::queue::Declare { queue: short("q"), durable: true, arguments, ..Default::default() };
    one.send(1, declare);
    one.hear().await;
    one.consume("q", "a").await;
    two.consume("q", "b").await;
    let server = start(&broker, Vec::new()).await;
    let (_, consumers) = get(&server, ADMIN, "/api/consumers/%2F?columns=consumer_tag,active,activity_status").await;
    let expected = json!([
        {"consumer_tag": "a", "active": true, "activity_status": "single_active"},
        {"consumer_tag": "b", "active": false, "activity_status": "waiting"},
    ]);
    assert_eq!(consumers, expected);
    assert_eq!(get(&server, ADMIN, "/api/consumers/nowhere").await.0, 404);
    assert_eq!(get(&server, ADMIN, "/api/consumers?disable_stats=true").await.0, 400);
}
