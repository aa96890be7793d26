//! The rights that each action needs in MQTT.

use auth::{
    Access::{Configure, Read, Write},
    Kind::{Exchange, Queue},
};
use mqtt_codec::{Ack, Connect, Packet, Publish, Qos, Reason, Version, Will};
use protocol_mqtt::Config;

use super::{
    Right::{self, Of, Topic},
    give, site,
};
use crate::{
    client::short,
    mqtt::peer::{Peer, message, persistent, subscribe},
};

#[derive(Clone, Copy, Debug, PartialEq)]
enum Act {
    Connect,
    SetWill,
    Publish(Qos),
    Retain,
    Subscribe(&'static str, Qos),
    /// Resumes a session that has a subscription.
    Resume,
    /// Discards such a session by a clean start.
    Discard,
}

const QOS0: &str = "mqtt-subscription-cqos0";
const QOS1: &str = "mqtt-subscription-cqos1";
const PUBLISHING: &[Right] = &[Of(Write, Exchange, "t"), Topic(Write, "a.b")];

const TABLE: &[(Act, &[Right])] = &[
    (Act::Connect, &[]),
    (Act::SetWill, PUBLISHING),
    (Act::Publish(Qos::AtMostOnce), PUBLISHING),
    (Act::Publish(Qos::AtLeastOnce), PUBLISHING),
    (Act::Publish(Qos::ExactlyOnce), PUBLISHING),
    (Act::Retain, PUBLISHING),
    (Act::Subscribe("a/+", Qos::AtMostOnce), &subscribing(QOS0, "a.*")),
    (Act::Subscribe("a/#", Qos::ExactlyOnce), &subscribing(QOS1, "a.#")),
    (Act::Subscribe("$share/g/a/b", Qos::AtLeastOnce), &subscribing("mqtt-share-g/a/b", "a.b")),
    (Act::Resume, &[Of(Read, Queue, QOS1)]),
    (Act::Discard, &[Of(Configure, Queue, QOS1)]),
];

const fn subscribing(queue: &'static str, key: &'static str) -> [Right; 5] {
    [
        Of(Configure, Queue, queue),
        Of(Write, Queue, queue),
        Of(Read, Queue, queue),
        Of(Read, Exchange, "t"),
        Topic(Read, key),
    ]
}

/// Returns the first error code that the client gets.
async fn refusal(act: Act, rights: &[Right]) -> Option<Reason> {
    let (fake, broker) = site().await;
    let as_app = || Connect { user_name: Some("app".into()), password: Some("pw".into()), ..persistent(Version::V5) };
    let config = || Config { exchange: short("t"), ..Config::default() };
    if matches!(act, Act::Resume | Act::Discard) {
        give(&fake, &subscribing(QOS1, "a.b"));
        let (mut earlier, _) = Peer::connect(&broker, config(), as_app()).await;
        earlier.ask(&subscribe("a/b", Qos::AtLeastOnce)).await;
        earlier.hang_up().await;
    }
    give(&fake, rights);
    let connect = Connect {
        clean_start: act == Act::Discard,
        will: (act == Act::SetWill).then(|| Will { topic: "a/b".into(), ..Will::default() }),
        ..as_app()
    };
    let (mut peer, mut answers) = Peer::connect(&broker, config(), connect).await;
    match act {
        Act::Publish(qos) => peer.send(&Packet::Publish(message(qos, "m"))),
        Act::Retain => peer.send(&Packet::Publish(Publish { retain: true, ..message(Qos::AtLeastOnce, "m") })),
        Act::Subscribe(filter, qos) => peer.send(&subscribe(filter, qos)),
        Act::Connect | Act::SetWill | Act::Resume | Act::Discard => {}
    }
    answers.extend(peer.take().await);
    answers.iter().map(reason_of).find(|reason| reason.is_failure())
}

fn reason_of(packet: &Packet) -> Reason {
    match packet {
        Packet::ConnAck { reason, .. } | Packet::Ack(Ack { reason, .. }) | Packet::Disconnect { reason, .. } => *reason,
        Packet::SubAck { reasons, .. } => reasons[0],
        other => panic!("{other:?}"),
    }
}

#[tokio::test(start_paused = true)]
async fn each_act_needs_all_its_rights_and_no_others() {
    for &(act, needs) in TABLE {
        assert_eq!(refusal(act, needs).await, None, "{act:?}");
        for missing in needs {
            let others: Vec<_> = needs.iter().copied().filter(|right| right != missing).collect();
            assert_eq!(refusal(act, &others).await, Some(Reason::NOT_AUTHORIZED), "{act:?} without {missing:?}");
        }
    }
}
