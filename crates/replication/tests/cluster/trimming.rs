//! A few messages that stay keep only their own records, on every replica, and a replica that was away gets them.

use std::time::Duration;

use queue::{Command, ConsumerOptions};
use replication::Checkpoints;
use storage::LogStore;
use types::{GroupId, SeqRange};

use crate::{
    cluster::{Cluster, QUEUE, TIMERS},
    consumers::{attach, consume},
    recorder::until,
};

const GROUP: GroupId = GroupId(1);
const NOTES: u64 = 40;

/// Returns the bytes of all blobs that a node has of the group.
fn stored_bytes(cluster: &Cluster, at: usize) -> usize {
    (0..1000).filter_map(|index| cluster.gate(at).read_blob(GROUP, index).unwrap()).map(|blob| blob.len()).sum()
}

/// Leaves notes between consumed jobs while a node is away. With `by_snapshot` the log is purged before it is back.
fn notes_outlive_their_jobs(by_snapshot: bool) {
    let age = Duration::from_millis(300);
    let short = Checkpoints { entries: 10, lag_entries_max: 10, age, ..Checkpoints::default() };
    let mut cluster =
        Cluster::in_memory_with(if by_snapshot { short } else { Checkpoints { age, ..Checkpoints::default() } });
    cluster.settle();
    let leader = cluster.leader(GROUP);
    let (away, client) = ((leader + 1) % 3, (leader + 2) % 3);
    cluster.kill(away);
    let node = cluster.node(client);
    node.create(GROUP, node.session(1), QUEUE);
    let worker = attach(node, GROUP, 2, ConsumerOptions { prefetch: 1000, ..ConsumerOptions::default() });
    let notes: Vec<String> = (0..NOTES).map(|number| format!("note {number}")).collect();
    for (token, note) in (0..).zip(&notes) {
        node.publish(GROUP, node.session(3), token, QUEUE, &["j".repeat(10_000), note.clone(), "j".repeat(10_000)]);
        node.recorder.answers(node.session(3), GROUP, usize::try_from(token).unwrap() + 1);
    }
    let ranges = (1..=3 * NOTES).filter(|seq| seq % 3 != 2).map(|seq| SeqRange { first: seq, last: seq }).collect();
    let settle = Command::Settle { queue: QUEUE, number: worker.number, ranges };
    node.submit(GROUP, worker.session, 1, vec![settle, Command::CloseSession]);
    let is_trimmed =
        |cluster: &Cluster, at| cluster.node(at).stats(GROUP, QUEUE).ready == NOTES && stored_bytes(cluster, at) < 2000;
    until("only the notes are stored", || [leader, client].into_iter().all(|at| is_trimmed(&cluster, at)));
    if by_snapshot {
        let is_purged = |at| cluster.on_disk_of(at, GROUP).first_index.is_none_or(|first| first > 20);
        until("the log is purged", || is_purged(leader) && is_purged(client));
    }

    cluster.revive(away, TIMERS);
    until("the node that was away has only the notes", || is_trimmed(&cluster, away));
    until("it was caught up in the way that was meant", || (cluster.gate(away).installed() > 0) == by_snapshot);
    for index in 0..1000 {
        assert_eq!(
            cluster.gate(away).read_blob(GROUP, index).unwrap(),
            cluster.gate(leader).read_blob(GROUP, index).unwrap()
        );
    }

    cluster.kill(leader);
    let node = cluster.node(away);
    let reader = attach(node, GROUP, 4, ConsumerOptions { prefetch: 1000, ..ConsumerOptions::default() });
    assert_eq!(consume(node, GROUP, reader, notes.len()), notes);
    until("nothing is stored", || stored_bytes(&cluster, away) + stored_bytes(&cluster, client) == 0);
}

#[test]
fn a_follower_that_was_away_gets_trimmed_entries_from_the_log() {
    notes_outlive_their_jobs(false);
}

#[test]
fn a_follower_that_was_away_gets_trimmed_entries_with_a_snapshot() {
    notes_outlive_their_jobs(true);
}
