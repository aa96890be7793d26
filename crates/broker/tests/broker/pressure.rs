//! Near the memory limit, the clients that hold the most are disconnected.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use amqp_codec::methods::{connection, tx};
use broker_core::MemoryUse;

use crate::{client::Client, fake::Fake, quotas};

const MIB: usize = 1024 * 1024;

fn add_to_transaction(client: &mut Client, mib: usize) {
    let body = "m".repeat(MIB / 16);
    (0..16 * mib).for_each(|_| client.publish("", "q", &body));
}

#[tokio::test(start_paused = true)]
async fn only_the_largest_holder_is_closed_and_only_when_memory_is_short() {
    let (_fake, broker) = Fake::start();
    let used = Arc::new(AtomicUsize::new(40 * MIB));
    let probed = Arc::clone(&used);
    broker.watch_memory(move || Some(MemoryUse { used: probed.load(Ordering::Relaxed), limit: 64 * MIB }));
    let (mut large, mut small) = (Client::connect(&broker).await, Client::connect(&broker).await);
    for client in [&mut large, &mut small] {
        client.declare("q").await;
        client.send(1, tx::Select {});
        client.expect::<tx::SelectOk>().await;
    }
    add_to_transaction(&mut large, 20);
    assert!(large.heard_so_far().await.is_empty());

    used.store(60 * MIB, Ordering::Relaxed);
    add_to_transaction(&mut small, 3);

    let text = large.expect::<connection::Close>().await.reply_text.to_string();
    assert!(text.ends_with("bytes, mostly for open transactions"), "{text}");
    small.send(1, tx::Commit {});
    small.expect::<tx::CommitOk>().await;
}

#[tokio::test(start_paused = true)]
async fn publishes_that_departed_clients_left_behind_a_rate_are_dropped_when_memory_is_short() {
    let (fake, broker) = Fake::start();
    broker.watch_memory(|| Some(MemoryUse { used: 60 * MIB, limit: 64 * MIB }));
    quotas::set(&fake, quotas::VHOST, "max-publish-rate", Some(0));
    let mut departed = Vec::new();
    for _ in 0..150 {
        let mut client = Client::connect(&broker).await;
        client.publish("", "q", &"m".repeat(120_000));
        client.hang_up();
        departed.push(client);
    }
    tokio::time::advance(std::time::Duration::from_secs(1)).await;
    let mut finished = 0;
    for client in &mut departed {
        client.heard_so_far().await;
        finished += usize::from(client.handler.is_finished());
    }
    assert!(finished >= 20, "{finished}");
}
