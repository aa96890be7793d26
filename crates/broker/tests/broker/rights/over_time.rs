//! A right that is granted, used, withdrawn and granted again, for each way to subscribe to the topic `a.b`.

use std::sync::Arc;

use amqp_codec::{
    Method, ReplyCode,
    methods::{basic, channel, queue},
};
use amqp10_codec::{Durability, ExpiryPolicy, Source};
use broker_core::Broker;
use metadata::{Command, PutUser, SetTopicPermissions, TopicPermissions};
use mqtt_codec::{Connect, Packet, Qos, Version};
use types::{FieldTable, FieldValue};

use super::{LOOPBACK, permit, site};
use crate::{
    amqp10,
    client::{Client, consume, short},
    fake::{Fake, password},
    mqtt::peer as mqtt,
    stomp, zeromq,
};

#[derive(Clone, Copy, Debug)]
enum Way {
    Amqp091 { exclusive: bool },
    Amqp10(&'static str, &'static [&'static str], Durability),
    Mqtt(&'static str, Qos),
    Stomp(&'static str),
    ZeroMq(&'static str),
}

const WAYS: &[Way] = &[
    Way::Amqp091 { exclusive: true },
    Way::Amqp091 { exclusive: false },
    Way::Amqp10("a.b", &["topic"], Durability::None),
    Way::Amqp10("/topic/a.b", &[], Durability::None),
    Way::Amqp10("/exchange/amq.topic/a.*", &[], Durability::None),
    Way::Amqp10("/exchanges/amq.topic/%61.b", &[], Durability::None),
    Way::Amqp10("a.b", &["topic"], Durability::UnsettledState),
    Way::Amqp10("a.b", &["topic", "shared"], Durability::None),
    Way::Amqp10("a.#", &["topic", "shared", "global"], Durability::UnsettledState),
    Way::Mqtt("a/b", Qos::AtMostOnce),
    Way::Mqtt("a/+", Qos::AtLeastOnce),
    Way::Mqtt("a/#", Qos::ExactlyOnce),
    Way::Mqtt("$share/g/a/b", Qos::AtLeastOnce),
    Way::Stomp("/topic/a.b"),
    Way::Stomp("/exchange/amq.topic/a.*"),
    Way::Stomp("/topic/a.b durable:true auto-delete:false"),
    Way::Stomp("/topic/a.b durable:true auto-delete:false x-queue-name:s"),
    Way::ZeroMq("key=a.b"),
    Way::ZeroMq("key=a.b&queue=s"),
];

enum Subscriber {
    Amqp091(Box<Client>),
    Amqp10(Box<amqp10::Peer>),
    Mqtt(mqtt::Peer, usize),
    Stomp(Box<stomp::Peer>),
    ZeroMq(Box<zeromq::Socket>),
}

impl Subscriber {
    /// Subscribes as `app`. With `resumes`, it names no topic where the protocol allows that.
    async fn start(broker: &Arc<Broker>, way: Way, resumes: bool) -> Self {
        match way {
            Way::Amqp091 { exclusive } => {
                let mut client = app(broker).await;
                client.send(
                    1,
                    queue::Declare { queue: short("s"), exclusive, durable: !exclusive, ..Default::default() },
                );
                if !resumes {
                    client.send(1, binding("s"));
                }
                client.send(1, basic::Consume { no_ack: true, ..consume("s", "tag") });
                Subscriber::Amqp091(Box::new(client))
            }
            Way::Amqp10(address, capabilities, durable) => {
                let mut peer = amqp10::Peer::log_in(broker, "app", "pw", "c").await;
                let (capabilities, expiry_policy) = (amqp10::symbols(capabilities), ExpiryPolicy::Never);
                let link =
                    peer.receiver(Source { capabilities, durable, expiry_policy, ..amqp10::source(address) }).await;
                peer.flow(link, 100, false, false);
                Subscriber::Amqp10(Box::new(peer))
            }
            Way::Mqtt(filter, qos) => {
                let (mut peer, answers) = mqtt::Peer::connect(broker, Default::default(), as_app()).await;
                assert!(
                    matches!(answers[0], Packet::ConnAck { reason, .. } if !reason.is_failure()),
                    "{way:?}: {answers:?}"
                );
                if !resumes {
                    peer.send(&mqtt::subscribe(filter, qos));
                }
                Subscriber::Mqtt(peer, publishes(&answers))
            }
            Way::Stomp(destination) => {
                let mut peer = stomp::Peer::log_in(broker, "app", "pw").await;
                let answer = peer.ask(&format!("SUBSCRIBE id:1 destination:{destination}")).await;
                assert!(!resumes || !answer.split("; ").any(|frame| frame == "m"), "{way:?}: {answer}");
                Subscriber::Stomp(Box::new(peer))
            }
            Way::ZeroMq(options) => {
                let mut socket = zeromq::Socket::start(broker, 0, "SUB", &format!("app?{options}"), "pw");
                socket.send("\x01");
                Subscriber::ZeroMq(Box::new(socket))
            }
        }
    }

    /// Returns the number of messages since the last call.
    async fn count(&mut self) -> usize {
        match self {
            Subscriber::Amqp091(client) => deliveries(client).await,
            Subscriber::Amqp10(peer) => peer.take(0).await.len(),
            Subscriber::Mqtt(peer, early) => std::mem::take(early) + publishes(&peer.take().await),
            Subscriber::Stomp(peer) => peer.heard().await.split("; ").filter(|frame| *frame == "m").count(),
            Subscriber::ZeroMq(socket) => socket.received().await.iter().filter(|one| one.ends_with("|m")).count(),
        }
    }
}

/// Starts a broker where `app` may use all names, and the topics below `a`.
pub(super) async fn start() -> (Arc<Fake>, Arc<Broker>) {
    let (fake, broker) = site().await;
    permit(&fake, "/", [".*"; 3].map(str::to_owned));
    permit_topics(&fake, "app", r"^a\.");
    (fake, broker)
}

pub(super) fn permit_topics(fake: &Fake, user: &str, pattern: &str) {
    let permissions = TopicPermissions { write: pattern.to_owned(), read: pattern.to_owned() };
    let (user, vhost, exchange) = (short(user), short("/"), short("amq.topic"));
    fake.change(Command::SetTopicPermissions(SetTopicPermissions { user, vhost, exchange, permissions }));
}

pub(super) fn as_app() -> Connect {
    Connect { user_name: Some("app".into()), password: Some("pw".into()), ..mqtt::persistent(Version::V5) }
}

pub(super) fn publishes(packets: &[Packet]) -> usize {
    packets.iter().filter(|packet| matches!(packet, Packet::Publish(_))).count()
}

pub(super) async fn publish(broker: &Arc<Broker>) {
    let mut client = Client::connect(broker).await;
    client.publish("amq.topic", "a.b", "m");
    client.heard_so_far().await;
}

pub(super) async fn app(broker: &Arc<Broker>) -> Client {
    let mut client = Client::log_in(broker, "app", "pw", LOOPBACK).await;
    client.open_vhost("/").await;
    client.open_channel(1).await;
    client
}

pub(super) fn binding(queue: &str) -> queue::Bind {
    queue::Bind { queue: short(queue), exchange: short("amq.topic"), routing_key: short("a.b"), ..Default::default() }
}

pub(super) async fn deliveries(client: &mut Client) -> usize {
    client
        .heard_so_far()
        .await
        .iter()
        .filter(|heard| matches!(heard.method, Method::BasicDeliver(_) | Method::BasicGetOk(_)))
        .count()
}

#[tokio::test(start_paused = true)]
async fn a_subscription_delivers_only_while_its_topic_is_permitted() {
    for &way in WAYS {
        let (fake, broker) = start().await;
        let mut subscriber = Subscriber::start(&broker, way, false).await;
        assert_eq!(subscriber.count().await, 0);
        for (pattern, count) in [(r"^a\.", 1), (r"^[ab]\.", 1), (r"^b\.", 0)] {
            permit_topics(&fake, "app", pattern);
            publish(&broker).await;
            assert_eq!(subscriber.count().await, count, "{way:?} with {pattern}");
        }
        drop(subscriber);

        publish(&broker).await;
        let mut resumed = Subscriber::start(&broker, way, true).await;
        assert_eq!(resumed.count().await, 0, "{way:?} resumed");
        publish(&broker).await;
        assert_eq!(resumed.count().await, 0, "{way:?} resumed");
        drop(resumed);

        permit_topics(&fake, "app", r"^a\.");
        publish(&broker).await;
        let mut again = Subscriber::start(&broker, way, false).await;
        again.count().await;
        publish(&broker).await;
        assert_eq!(again.count().await, 1, "{way:?} granted again");
    }
}

#[tokio::test(start_paused = true)]
async fn a_subscription_ends_with_the_right_to_read_its_queue() {
    for &way in WAYS {
        let (fake, broker) = start().await;
        let mut subscriber = Subscriber::start(&broker, way, false).await;
        subscriber.count().await;
        permit(&fake, "/", [".*", ".*", "^amq.topic$"].map(str::to_owned));
        publish(&broker).await;
        assert_eq!(subscriber.count().await, 0, "{way:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn another_users_binding_is_a_grant_on_a_plain_queue_but_not_on_a_subscription() {
    for (queue, count) in
        [("plain", 1), ("mqtt-share-g/a/b", 0), ("stomp-subscription-1", 0), ("mqtt-subscription-cqos1", 0)]
    {
        let (fake, broker) = start().await;
        permit_topics(&fake, "app", "^$");
        let (mut other, mut early, mut late) = (Client::connect(&broker).await, app(&broker).await, app(&broker).await);
        other.declare(queue).await;
        early.qos(1, false).await;
        early.send(1, consume(queue, "tag"));
        early.heard_so_far().await;
        other.send(1, binding(queue));
        other.expect::<queue::BindOk>().await;
        publish(&broker).await;
        publish(&broker).await;
        assert_eq!(deliveries(&mut early).await, count, "{queue}");
        late.send(1, basic::Get { queue: short(queue), no_ack: true });
        assert_eq!(deliveries(&mut late).await, count, "{queue}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_forged_definition_does_not_open_a_stomp_subscription() {
    let (fake, broker) = start().await;
    permit_topics(&fake, "app", "^$");
    let name = "stomp-subscription-1";
    let forged = ["exchange", "key"].map(|field| (short(field), FieldValue::LongStr("x".into())));
    let arguments = FieldTable(vec![(short("x-subscription"), FieldValue::Table(FieldTable(forged.into())))]);
    let mut squatter = app(&broker).await;
    squatter.send(1, queue::Declare { queue: short(name), durable: true, arguments, ..Default::default() });
    squatter.expect::<queue::DeclareOk>().await;
    let mut other = Client::connect(&broker).await;
    other.send(1, binding(name));
    other.expect::<queue::BindOk>().await;
    squatter.send(1, basic::Get { queue: short(name), no_ack: true });
    assert!(matches!(squatter.hear().await.method, Method::ChannelClose(close) if close.reply_code == 403));
}

#[tokio::test(start_paused = true)]
async fn a_subscription_gets_a_dead_letter_exchange_only_from_a_user_with_its_topic() {
    let (_fake, broker) = start().await;
    let text = |(name, value): (&str, &'static str)| (short(name), FieldValue::LongStr(value.into()));
    for (word, key, is_allowed) in [("a", "a.b", true), ("b", "b.b", false)] {
        let definition = FieldTable([("exchange", "amq.topic"), ("key", key)].map(text).into());
        let jms = (format!("subscription.c.{word}"), Some((short("x-subscription"), FieldValue::Table(definition))));
        for (name, definition) in [jms, (format!("mqtt-share-g/{word}/b"), None)] {
            let arguments = FieldTable(definition.into_iter().chain([text(("x-dead-letter-exchange", "y"))]).collect());
            let mut client = app(&broker).await;
            client.send(1, queue::Declare { queue: short(&name), durable: true, arguments, ..Default::default() });
            assert_eq!(matches!(client.hear().await.method, Method::QueueDeclareOk(_)), is_allowed, "{name}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn many_bindings_are_checked_in_slices_and_again_only_after_a_change() {
    for (name, withdraws) in [("plain", true), ("stomp-subscription-1", true), ("stomp-subscription-1", false)] {
        let (fake, broker) = start().await;
        let mut client = app(&broker).await;
        client.declare(name).await;
        for key in (0..300).map(|number| format!("a.{number}")).chain(["a.last".to_owned()]) {
            client.send(1, queue::Bind { routing_key: short(&key), ..binding(name) });
            client.expect::<queue::BindOk>().await;
        }
        let get = basic::Get { queue: short(name), no_ack: true };
        for yields in [true, false] {
            fake.clear_log();
            client.send(1, get.clone());
            assert_eq!(fake.log().is_empty(), yields, "{name}");
            assert!(matches!(client.hear().await.method, Method::BasicGetEmpty(_)));
        }

        if withdraws {
            permit_topics(&fake, "app", r"^a\.[0-9]");
        } else {
            let mut other = Client::connect(&broker).await;
            other.send(1, queue::Bind { routing_key: short("secret"), ..binding(name) });
            other.expect::<queue::BindOk>().await;
        }
        client.send(1, get);
        assert!(matches!(client.hear().await.method, Method::ChannelClose(close) if close.reply_code == 403), "{name}");
    }
}

#[tokio::test(start_paused = true)]
async fn events_are_read_only_while_the_user_has_the_tag_monitoring() {
    let (fake, broker) = start().await;
    let tag = |tags: &[&str]| {
        let tags = tags.iter().map(|tag| short(tag)).collect();
        fake.change(Command::PutUser(PutUser { user: short("app"), password: Some(password("pw")), tags }));
    };
    let events = || queue::Bind { exchange: short("amq.rabbitmq.event"), routing_key: short("#"), ..binding("q") };
    let mut client = app(&broker).await;
    client.send(1, events());
    assert_eq!(client.expect::<channel::Close>().await.reply_code, ReplyCode::AccessRefused.code());

    tag(&["monitoring"]);
    let mut client = app(&broker).await;
    client.send(1, events());
    client.expect::<queue::BindOk>().await;

    tag(&["management"]);
    let mut client = app(&broker).await;
    client.send(1, consume("q", "tag"));
    assert_eq!(client.expect::<channel::Close>().await.reply_code, ReplyCode::AccessRefused.code());
}
