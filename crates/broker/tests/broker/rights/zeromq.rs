//! The rights that each type of ZeroMQ socket needs for its destination.

use auth::{
    Access::{Configure, Read, Write},
    Kind::{Exchange, Queue},
};

use super::{
    Right::{self, Of, Topic},
    give, site,
};
use crate::zeromq::Socket;

/// As a pattern.
const TEMPORARY: &str = "zeromq-subscription-[0-9a-f]+";
const TO_TOPIC: &[Right] = &[Of(Write, Exchange, "t"), Topic(Write, "a.b")];

const TABLE: &[(&str, &str, &[Right])] = &[
    ("PUSH", "queue=q", &[Of(Write, Exchange, "")]),
    ("PUSH", "queue=new", &[Of(Write, Exchange, ""), Of(Configure, Queue, "new")]),
    ("PUSH", "exchange=t&key=a.b", TO_TOPIC),
    ("PUB", "exchange=t", TO_TOPIC),
    ("REQ", "exchange=t&key=a.b", TO_TOPIC),
    ("DEALER", "exchange=x&key=k", &[Of(Write, Exchange, "x")]),
    ("PULL", "queue=q", &[Of(Read, Queue, "q")]),
    ("PULL", "queue=new", &[Of(Read, Queue, "new"), Of(Configure, Queue, "new")]),
    ("PULL", "queue=q&exchange=x", &[Of(Read, Queue, "q"), Of(Write, Queue, "q"), Of(Read, Exchange, "x")]),
    (
        "SUB",
        "queue=q&exchange=t&key=a.b",
        &[Of(Read, Queue, "q"), Of(Write, Queue, "q"), Of(Read, Exchange, "t"), Topic(Read, "a.b")],
    ),
    (
        "SUB",
        "exchange=t",
        &[
            Of(Configure, Queue, TEMPORARY),
            Of(Write, Queue, TEMPORARY),
            Of(Read, Queue, TEMPORARY),
            Of(Read, Exchange, "t"),
            Topic(Read, "#"),
        ],
    ),
];

async fn answers(socket_type: &str, options: &str, rights: &[Right]) -> String {
    let (fake, broker) = site().await;
    give(&fake, rights);
    let mut socket = Socket::start(&broker, 1, socket_type, &format!("app?{options}"), "pw");
    if !matches!(socket_type, "PULL" | "SUB") {
        socket.send("a.b||m");
    }
    socket.received().await.concat()
}

#[tokio::test(start_paused = true)]
async fn each_socket_needs_all_its_rights_and_no_others() {
    for &(socket_type, options, needs) in TABLE {
        let allowed = answers(socket_type, options, needs).await;
        assert!(allowed.contains("READY") && !allowed.contains("ERROR"), "{socket_type} {options}: {allowed}");
        for missing in needs {
            let others: Vec<_> = needs.iter().copied().filter(|right| right != missing).collect();
            let refused = answers(socket_type, options, &others).await;
            assert!(refused.contains("ACCESS_REFUSED"), "{socket_type} {options} without {missing:?}: {refused}");
        }
    }
}
