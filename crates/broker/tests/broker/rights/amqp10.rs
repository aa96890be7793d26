//! The rights that each link, message and request to `/management` needs in AMQP 1.0.

use amqp10_codec::{
    Control, Coordinator, Declare, DeliveryState, Discharge, Durability, ExpiryPolicy, Outcome, Source, Target,
    TransactionalState, Value,
};
use auth::{
    Access::{Configure, Read, Write},
    Kind::{Exchange, Queue},
};

use super::{
    Right::{self, Any, Of, Topic},
    give, site,
};
use crate::amqp10::{Peer, addressed, data, source, symbols, target};

#[derive(Clone, Copy, Debug)]
enum Act {
    /// Attaches to a target, and sends a message.
    Send(&'static str),
    Anonymous(&'static str),
    InTransaction(&'static str),
    Receive(&'static str),
    Browse(&'static str),
    /// Attaches a durable subscription, whose queue is [`SUBSCRIPTION`].
    Subscribe(&'static str),
    /// Makes a shared subscription that is not durable.
    Share(&'static str),
    Manage(&'static str, &'static [(&'static str, &'static str)]),
}

const SUBSCRIPTION: &str = "subscription.c.s";
const SHARED: &str = "subscription.%volatile.c.s";
const BINDING: &[Right] = &[Of(Write, Queue, "q"), Of(Read, Exchange, "x")];

const TABLE: &[(Act, &[Right])] = &[
    (Act::Send("/queues/q"), &[Of(Write, Exchange, "")]),
    (Act::Send("new"), &[Of(Write, Exchange, ""), Of(Configure, Queue, "new")]),
    (Act::Send("/exchanges/x/k"), &[Of(Write, Exchange, "x")]),
    (Act::Send("/exchanges/t/a.b"), &[Of(Write, Exchange, "t"), Topic(Write, "a.b")]),
    (Act::Anonymous("/queues/q"), &[Of(Write, Exchange, "")]),
    (Act::Anonymous("/exchanges/t/a.b"), &[Of(Write, Exchange, "t"), Topic(Write, "a.b")]),
    (Act::InTransaction("/exchanges/t/a.b"), &[Of(Write, Exchange, "t"), Topic(Write, "a.b")]),
    (Act::Receive("/queues/q"), &[Of(Read, Queue, "q")]),
    (Act::Receive("/queue/new"), &[Of(Read, Queue, "new"), Of(Configure, Queue, "new")]),
    (Act::Browse("/queues/q"), &[Of(Read, Queue, "q")]),
    (
        Act::Subscribe("/exchanges/t/a.b"),
        &[
            Of(Read, Queue, SUBSCRIPTION),
            Of(Configure, Queue, SUBSCRIPTION),
            Of(Write, Queue, SUBSCRIPTION),
            Of(Read, Exchange, "t"),
            Topic(Read, "a.b"),
        ],
    ),
    (
        Act::Share("/exchanges/x/k"),
        &[Of(Read, Queue, SHARED), Of(Configure, Queue, SHARED), Of(Write, Queue, SHARED), Of(Read, Exchange, "x")],
    ),
    (Act::Manage("GET /queues/q", &[]), &[Any(Queue, "q")]),
    (Act::Manage("PUT /queues/new", &[]), &[Of(Configure, Queue, "new")]),
    (Act::Manage("DELETE /queues/q", &[]), &[Of(Configure, Queue, "q")]),
    (Act::Manage("DELETE /queues/q/messages", &[]), &[Of(Read, Queue, "q")]),
    (Act::Manage("PUT /exchanges/new", &[]), &[Of(Configure, Exchange, "new")]),
    (Act::Manage("DELETE /exchanges/x", &[]), &[Of(Configure, Exchange, "x")]),
    (Act::Manage("POST /bindings", &[("source", "x"), ("destination_queue", "q")]), BINDING),
    (Act::Manage("GET /bindings?src=x&dstq=q&key=k", &[]), BINDING),
    (Act::Manage("DELETE /bindings/src=x;dstq=q;key=k;args=", &[]), BINDING),
    (
        Act::Manage("POST /bindings", &[("source", "x"), ("destination_exchange", "y")]),
        &[Of(Write, Exchange, "y"), Of(Read, Exchange, "x")],
    ),
];

const REFUSED: &str = "amqp:unauthorized-access";

/// Returns whether the act succeeds. If it does not, that must be for want of a right.
async fn is_allowed(act: Act, rights: &[Right]) -> bool {
    let (fake, broker) = site().await;
    give(&fake, rights);
    let mut peer = Peer::log_in(&broker, "app", "pw", "c").await;
    let durable =
        |address| Source { durable: Durability::UnsettledState, expiry_policy: ExpiryPolicy::Never, ..source(address) };
    let outcome = match act {
        Act::Send(address) => {
            let link = peer.sender(target(address)).await;
            if let Some(condition) = peer.condition(link) { condition } else { peer.publish(link, data("m")).await }
        }
        Act::Anonymous(to) => {
            let link = peer.sender(Target::default()).await;
            peer.publish(link, addressed(to)).await
        }
        Act::InTransaction(to) => return commits(&mut peer, to).await,
        Act::Receive(address) => attached(&mut peer, source(address)).await,
        Act::Browse(address) => {
            attached(&mut peer, Source { distribution_mode: Some("copy".into()), ..source(address) }).await
        }
        Act::Subscribe(address) => attached(&mut peer, durable(address)).await,
        Act::Share(address) => {
            attached(&mut peer, Source { capabilities: symbols(&["shared"]), ..source(address) }).await
        }
        Act::Manage(request, body) => {
            let body: Vec<_> = body.iter().map(|(key, text)| (*key, Value::String(text.as_bytes()))).collect();
            let pair = peer.management().await;
            let (status, _) = peer.ask(pair, request, &body).await;
            assert!(matches!(status, 200 | 201 | 204 | 403), "{act:?}: {status}");
            return status != 403;
        }
    };
    assert!(outcome == "accepted" || outcome == REFUSED, "{act:?}: {outcome}");
    outcome != REFUSED
}

async fn attached(peer: &mut Peer, source: Source) -> String {
    let link = peer.named_receiver("s", source).await;
    peer.condition(link).unwrap_or_else(|| "accepted".to_owned())
}

async fn commits(peer: &mut Peer, to: &str) -> bool {
    let (coordinator, link) = (peer.sender(Coordinator::default()).await, peer.sender(Target::default()).await);
    let id = peer.transfer(coordinator, Control::from(Declare::default()).to_message(), None);
    let DeliveryState::Outcome(Outcome::Declared(declared)) = peer.outcomes[&id].clone() else { panic!() };
    peer.transfer(
        link,
        addressed(to),
        Some(TransactionalState { txn_id: declared.txn_id.clone(), outcome: None }.into()),
    );
    let commit = Control::from(Discharge { txn_id: declared.txn_id, fail: false });
    peer.publish(coordinator, commit.to_message()).await == "accepted"
}

#[tokio::test(start_paused = true)]
async fn each_act_needs_all_its_rights_and_no_others() {
    for &(act, needs) in TABLE {
        assert!(is_allowed(act, needs).await, "{act:?} needs more");
        for missing in needs {
            let others: Vec<_> = needs.iter().copied().filter(|right| right != missing).collect();
            assert!(!is_allowed(act, &others).await, "{act:?} succeeds without {missing:?}");
        }
    }
}
