//! The behaviours of offenders that subscribe. Publishers of the same tenant feed them over AMQP 0-9-1.

use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::json;

use super::{
    LOAD_BYTES, MIB,
    cell::Protocol,
    client::{LARGE_BYTES, Role, Spec, Subscription},
    connection::Connection,
    crowd::Crowd,
    probe::Probe,
    rig::{HOME, Rig, VICTIM},
    verdict::Verdict,
};

/// The subscribers that share a backlog. Each gets less than the 64 MiB beyond which MQTT and ZeroMQ drop messages.
const SUBSCRIBERS: usize = 10;
const FEEDER: Role = Role::Publisher { body_bytes: LARGE_BYTES, window: 16 };
/// The time without a confirm after which feeders count as stopped by the broker.
const QUIET: Duration = Duration::from_secs(3);
/// The time for which a backlog is kept, so that the nodes' memory checks see it.
const KEEP: Duration = Duration::from_secs(1);
/// The time for which a node is frozen: beyond `cluster.peer_grace_ms`, after which its queues count as lost.
const FREEZE: Duration = Duration::from_secs(12);

/// Subscribers stop reading after their first delivery, and go on sending heartbeats.
pub(super) fn never_read(rig: &Rig, protocol: Protocol, verdict: &mut Verdict) -> Result<()> {
    let mut crowd = subscribe(rig, specs(rig, protocol, HOME, &[Subscription::AutoAck; SUBSCRIBERS])?)?;
    crowd.connections.iter_mut().for_each(|one| one.is_reading = is_feeder(one));
    feed(crowd, protocol, verdict)
}

/// Subscribers read everything and acknowledge nothing.
pub(super) fn never_ack(rig: &Rig, protocol: Protocol, verdict: &mut Verdict) -> Result<()> {
    let mut subscriptions = [Subscription::ManualAck; SUBSCRIBERS];
    subscriptions[0] = Subscription::Durable;
    feed(subscribe(rig, specs(rig, protocol, HOME, &subscriptions)?)?, protocol, verdict)
}

/// Subscribers with unacknowledged messages fall silent. Their sockets stay open until all is released.
pub(super) fn vanish(rig: &Rig, protocol: Protocol, verdict: &mut Verdict) -> Result<()> {
    let mut specs =
        specs(rig, protocol, HOME, &[Subscription::Durable, Subscription::ManualAck, Subscription::AutoAck])?;
    specs.iter_mut().for_each(|spec| spec.heartbeat_s = 1);
    let mut crowd = subscribe(rig, specs)?;
    crowd.connections.retain(|one| !is_feeder(one));
    crowd.run_for(KEEP);
    crowd.check_connected()?;
    let held = rig.api().held(&rig.tenant)?;
    let has_messages = protocol == Protocol::Stream || (held.unacked > 0 && held.temporary_queues > 0);
    let are_listed = held.connections.min(held.consumers) >= crowd.connections.len();
    ensure!(has_messages && are_listed, "the subscribers hold too little: {held:?}");
    verdict.note(format!("{} consumers with {} unacked", held.consumers, held.unacked));
    verdict.note(format!("detected in {} ms", rig.wait_for_release()?.as_millis()));
    Ok(())
}

/// The subscribers' node is frozen while a publisher on a healthy node feeds their temporary queues.
pub(super) fn freeze(rig: &Rig, protocol: Protocol, verdict: &mut Verdict) -> Result<()> {
    // ZeroMQ acknowledges only messages of named queues, which are not exclusive.
    let second = if protocol == Protocol::ZeroMq { Subscription::AutoAck } else { Subscription::ManualAck };
    let specs = specs(rig, protocol, VICTIM, &[Subscription::AutoAck, second])?;
    let keys = specs.iter().map(Spec::key).collect();
    let mut crowd = subscribe(rig, specs)?;
    let feeder = Probe::start(rig.world.amqp(HOME), &rig.tenant, keys)?;
    rig.world.pause(&[VICTIM])?;
    crowd.run_for(FREEZE);
    // The last confirm must come while the node is still frozen.
    feeder.finish("feeder", verdict);
    rig.world.resume(&[VICTIM])
}

/// Describes subscribers, and declares the queues that they cannot declare themselves.
fn specs(rig: &Rig, protocol: Protocol, node: usize, subscriptions: &[Subscription]) -> Result<Vec<Spec>> {
    let mut specs = Vec::new();
    for (number, subscription) in subscriptions.iter().enumerate() {
        let spec = rig.spec(protocol, node, Role::Subscriber(*subscription), number);
        let key = spec.key();
        match (protocol, subscription) {
            (Protocol::Mqtt, _) => {}
            (Protocol::Stream, _) | (_, Subscription::Durable) => rig.declare_durable(protocol, HOME, &key)?,
            (Protocol::ZeroMq, Subscription::ManualAck) => {
                let definition = json!({"durable": false, "auto_delete": true});
                rig.world.api(node).declare_bound(&rig.tenant, &key, &definition, &key)?;
            }
            _ => {}
        }
        specs.push(spec);
    }
    Ok(specs)
}

/// Connects subscribers and a feeder for each, and waits until each subscriber has received a message.
fn subscribe(rig: &Rig, specs: Vec<Spec>) -> Result<Crowd> {
    let feeders = (0..specs.len()).map(|number| rig.spec(Protocol::Amqp091, HOME, FEEDER, number));
    let mut crowd = Crowd::open(specs.into_iter().chain(feeders))?;
    crowd.set_target(1);
    crowd.wait_for_all("served", |one| one.progress.delivered + one.progress.accepted > 0)?;
    Ok(crowd)
}

/// Publishes until [`LOAD_BYTES`] are due to the subscribers, or until the broker stops the feeders.
fn feed(mut crowd: Crowd, protocol: Protocol, verdict: &mut Verdict) -> Result<()> {
    let copies = if protocol == Protocol::Stream { SUBSCRIBERS } else { 1 };
    crowd.set_target(LOAD_BYTES / LARGE_BYTES / SUBSCRIBERS / copies);
    let due_bytes = |crowd: &Crowd| crowd.sum(|one| one.progress.accepted) * LARGE_BYTES * copies;
    crowd.run_while_growing(QUIET, due_bytes, |crowd| due_bytes(crowd) >= LOAD_BYTES);
    crowd.run_for(KEEP);
    let delivered = crowd.sum(|one| one.progress.delivered);
    verdict.note(format!("backlog {} MiB, {delivered} delivered", due_bytes(&crowd) / MIB));
    crowd.note_ended(verdict);
    ensure!(due_bytes(&crowd) >= LOAD_BYTES / 8, "the backlog is too small for a test");
    Ok(())
}

fn is_feeder(connection: &Connection) -> bool {
    connection.spec.role == FEEDER
}
