//! The rights that each frame needs in STOMP.

use auth::{
    Access::{Configure, Read, Write},
    Kind::{Exchange, Queue},
};

use super::{
    Right::{self, Of, Topic},
    give, site,
};
use crate::stomp::Peer;

const TABLE: &[(&str, &[Right])] = &[
    ("SEND destination:/queue/q", &[Of(Configure, Queue, "q"), Of(Write, Exchange, "")]),
    ("SEND destination:/amq/queue/q", &[Of(Write, Exchange, "")]),
    ("SEND destination:/reply-queue/q", &[Of(Write, Exchange, "")]),
    ("SEND destination:/topic/k", &[Of(Write, Exchange, "amq.topic")]),
    ("SEND destination:/exchange/t/a.b", &[Of(Write, Exchange, "t"), Topic(Write, "a.b")]),
    (
        "BEGIN transaction:t; SEND destination:/exchange/t/a.b transaction:t; COMMIT transaction:t",
        &[Of(Write, Exchange, "t"), Topic(Write, "a.b")],
    ),
    (
        "SUBSCRIBE destination:/queue/new x-dead-letter-exchange:y",
        &[Of(Configure, Queue, "new"), Of(Read, Queue, "new"), Of(Write, Exchange, "y")],
    ),
    ("SUBSCRIBE destination:/amq/queue/q", &[Of(Read, Queue, "q")]),
    (
        "SUBSCRIBE destination:/topic/k x-queue-name:s",
        &[Of(Configure, Queue, "s"), Of(Read, Queue, "s"), Of(Write, Queue, "s"), Of(Read, Exchange, "amq.topic")],
    ),
    (
        "SUBSCRIBE destination:/exchange/t/a.* x-queue-name:s",
        &[
            Of(Configure, Queue, "s"),
            Of(Read, Queue, "s"),
            Of(Write, Queue, "s"),
            Of(Read, Exchange, "t"),
            Topic(Read, "a.*"),
        ],
    ),
    ("UNSUBSCRIBE id:s destination:/topic/k durable:true x-queue-name:q", &[Of(Configure, Queue, "q")]),
];

#[tokio::test(start_paused = true)]
async fn each_frame_needs_all_its_rights_and_no_others() {
    for &(frames, needs) in TABLE {
        for missing in needs.iter().copied().map(Some).chain([None]) {
            let (fake, broker) = site().await;
            give(&fake, &needs.iter().copied().filter(|right| Some(*right) != missing).collect::<Vec<_>>());
            let mut peer = Peer::log_in(&broker, "app", "pw").await;
            let answer = peer.ask(&format!("{frames} receipt:1")).await;
            if let Some(right) = missing {
                assert!(answer.ends_with("ERROR access_refused 1"), "{frames} without {right:?}: {answer}");
                assert_eq!(peer.body(), format!("ACCESS_REFUSED - {}", right.refusal()));
            } else {
                assert!(answer.contains("RECEIPT 1"), "{frames}: {answer}");
            }
        }
    }
}
