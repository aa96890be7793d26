//! A stream with a publisher and a reader on each node, under the faults of other scenarios. Afterwards each replica is
//! read from its start: all have every confirmed message once, at the offset at which any reader has ever seen it.

use std::{
    collections::BTreeSet,
    net::SocketAddr,
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::{Duration, Instant},
};

use amqp_codec::{Method, methods::basic, properties::PropertiesView};
use anyhow::{Context, Result, anyhow, ensure};
use bytes::Bytes;
use types::{FieldTable, FieldValue, ShortStr};

use super::{Scenario, mixed, partitions, power, snapshots};
use crate::{
    amqp::{ANSWER_TIME_MAX, Client, Incoming},
    stage::Stage,
};

pub(super) const MIXED: Scenario = Scenario {
    id: "S27-stream",
    title: "a stream under two faults at once",
    run: |stage| beside(stage, &mixed::MIXED),
    ..mixed::MIXED
};
pub(super) const PARTITIONS: Scenario = Scenario {
    id: "S27-stream-partition",
    title: "a stream while leaders are cut off",
    run: |stage| beside(stage, &partitions::LEADER),
    ..partitions::LEADER
};
pub(super) const POWER: Scenario = Scenario {
    id: "S27-stream-power",
    title: "a stream while all nodes lose power",
    run: |stage| beside(stage, &power::ALL),
    ..power::ALL
};
pub(super) const SNAPSHOTS: Scenario = Scenario {
    id: "S27-stream-snapshot",
    title: "a stream whose replicas catch up by snapshots",
    run: |stage| beside(stage, &snapshots::SNAPSHOTS),
    ..snapshots::SNAPSHOTS
};

const STREAM: &str = "stream";
/// The pause of a client between two messages, and between two connections.
const PAUSE: Duration = Duration::from_millis(20);

/// The offsets and bodies that one reader has got, in order.
type Seen = Vec<(i64, Bytes)>;

fn beside(stage: &mut Stage, faults: &Scenario) -> Result<()> {
    let nodes: Vec<SocketAddr> = stage.world.all().into_iter().map(|node| stage.world.amqp(node)).collect();
    let declare = || Client::open(nodes[0], STREAM)?.declare(STREAM, table("x-queue-type", text("stream")), false);
    declare()?;
    let is_over = &AtomicBool::new(false);
    let (confirmed, followed) = thread::scope(|scope| {
        let publishers: Vec<_> = nodes.iter().map(|node| scope.spawn(|| publish(*node, is_over))).collect();
        let readers: Vec<_> = nodes.iter().map(|node| scope.spawn(|| follow(*node, is_over))).collect();
        let done = (faults.run)(stage).and_then(|()| stage.flowing());
        is_over.store(true, Ordering::Relaxed);
        done.and_then(|()| Ok((join(publishers)?.concat(), join(readers)?)))
    })?;
    stage.world.wait_ready(&stage.world.all(), Duration::from_secs(30))?;
    let count = usize::try_from(declare()?.message_count)?;
    let mut replicas = Vec::new();
    for node in &nodes {
        let (mut seen, deadline) = (Seen::new(), Instant::now() + 5 * ANSWER_TIME_MAX);
        read(*node, &mut seen, |seen| seen.len() == count || Instant::now() > deadline)?;
        replicas.push(seen);
    }
    check(&confirmed, &followed, &replicas)
}

fn check(confirmed: &[Bytes], followed: &[Seen], replicas: &[Seen]) -> Result<()> {
    let whole = replicas.first().context("no replica was read")?;
    ensure!(!confirmed.is_empty() && followed.iter().any(|seen| !seen.is_empty()), "the stream was not used");
    ensure!(replicas.iter().all(|other| other == whole), "the replicas of the stream differ");
    ensure!((0..).zip(whole).all(|(due, (offset, _))| due == *offset), "the offsets of the stream have a gap");
    ensure!(followed.iter().all(|seen| whole.starts_with(seen)), "a reader has seen another message at an offset");
    let bodies: BTreeSet<_> = whole.iter().map(|(_, body)| body).collect();
    ensure!(bodies.len() == whole.len(), "a message is in the stream twice");
    let lost = confirmed.iter().filter(|body| !bodies.contains(body)).count();
    ensure!(lost == 0, "{lost} confirmed messages are not in the stream");
    Ok(())
}

/// Publishes each message once, and returns those that were confirmed.
fn publish(node: SocketAddr, is_over: &AtomicBool) -> Vec<Bytes> {
    let (mut confirmed, mut number) = (Vec::new(), 0);
    again(is_over, || {
        let mut client = Client::open(node, STREAM)?;
        client.confirm_select()?;
        while !is_over.load(Ordering::Relaxed) {
            number += 1;
            let body = Bytes::from(format!("{node} {number}"));
            client.publish(STREAM, false, None, &body)?;
            let answer = client.next(Instant::now() + ANSWER_TIME_MAX)?;
            ensure!(matches!(answer, Some(Incoming::Method(Method::BasicAck(_)))), "no confirm");
            confirmed.push(body);
            thread::sleep(PAUSE);
        }
        Ok(())
    });
    confirmed
}

fn follow(node: SocketAddr, is_over: &AtomicBool) -> Seen {
    let mut seen = Seen::new();
    again(is_over, || read(node, &mut seen, |_| is_over.load(Ordering::Relaxed)));
    seen
}

/// Goes on behind the last offset that was seen.
fn read(node: SocketAddr, seen: &mut Seen, is_enough: impl Fn(&Seen) -> bool) -> Result<()> {
    let mut client = Client::open(node, STREAM)?;
    let next = seen.last().map_or(0, |(offset, _)| offset + 1);
    client.consume(STREAM, 100, table("x-stream-offset", FieldValue::I64(next)))?;
    while !is_enough(seen) {
        if let Some(Incoming::Content { method: Method::BasicDeliver(deliver), properties, body }) =
            client.next(Instant::now() + PAUSE)?
        {
            let offset = PropertiesView::new(&properties)?.header(b"x-stream-offset")?;
            seen.push((offset.and_then(|offset| offset.as_i64()).unwrap_or(-1), body));
            client.push(&basic::Ack { delivery_tag: deliver.delivery_tag, multiple: false });
        }
    }
    Ok(())
}

/// Begins a new session when one has lost its connection.
fn again(is_over: &AtomicBool, mut session: impl FnMut() -> Result<()>) {
    while session().is_err() && !is_over.load(Ordering::Relaxed) {
        thread::sleep(PAUSE);
    }
}

fn join<T>(clients: Vec<thread::ScopedJoinHandle<'_, T>>) -> Result<Vec<T>> {
    clients.into_iter().map(|client| client.join().map_err(|_| anyhow!("a client of the stream panicked"))).collect()
}

fn table(name: &'static str, value: FieldValue) -> FieldTable {
    FieldTable(vec![(ShortStr::from_static(name), value)])
}

fn text(text: &'static str) -> FieldValue {
    FieldValue::LongStr(text.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_of_damage_is_found() {
        // A letter is a message, and a dot an offset without one.
        let seen = |text: &str| -> Seen {
            (0..)
                .zip(text.bytes())
                .filter(|(_, body)| *body != b'.')
                .map(|(at, body)| (at, vec![body].into()))
                .collect()
        };
        let said = |followed, replicas: [&str; 2]| {
            format!("{:?}", check(&["a".into()], &[seen(followed)], &replicas.map(seen)))
        };
        assert_eq!(said("a", ["ab"; 2]), "Ok(())");
        assert!(said("a", ["ab", "ac"]).contains("differ") && said("a", ["a.b"; 2]).contains("gap"));
        assert!(said("b", ["ab"; 2]).contains("another message") && said("a", ["aa"; 2]).contains("twice"));
        assert!(said("b", ["b"; 2]).contains("1 confirmed"));
    }
}
