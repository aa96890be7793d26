//! The behaviours of offenders that send too much: messages, declarations or handshakes.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use super::{
    LOAD_BYTES, MIB,
    cell::Protocol,
    client::{LARGE_BYTES, Role, Spec, Subscription},
    connection::Connection,
    crowd::Crowd,
    rig::{HOME, Rig},
    verdict::Verdict,
};

/// The duration of a behaviour that has no end of its own.
const DURATION: Duration = Duration::from_secs(3);
/// The time for which messages are held. Clients that cannot write for as long count as stopped by the broker.
const HOLD: Duration = Duration::from_millis(1500);
/// The message size of each connection of a flood. Small messages cost CPU time, and large ones memory.
const FLOOD_BODY_BYTES: [usize; 4] = [256, 256, LARGE_BYTES, LARGE_BYTES];
/// The quota of a flood. It is above the memory watermark, so it protects only the disk.
const FLOOD_QUOTA_BYTES: usize = 400 * MIB;
const METADATA_QUOTAS: [(&str, usize); 2] = [("max-queues", 2000), ("max-bindings", 10_000)];
/// The number of clients that declare or reconnect at once.
const CLIENTS: usize = 16;
/// The fewest messages, declarations or connections that must succeed for a cell to count.
const SUCCESSES_MIN: usize = 50;

/// Publishers fill a replicated queue as fast as they can, without waiting for confirms.
pub(super) fn flood(rig: &Rig, protocol: Protocol, verdict: &mut Verdict) -> Result<()> {
    rig.api().limit_vhost(&rig.tenant, "max-stored-bytes", FLOOD_QUOTA_BYTES)?;
    rig.declare_durable(protocol, HOME, "#")?;
    let roles = FLOOD_BODY_BYTES.map(|body_bytes| Role::Publisher { body_bytes, window: usize::MAX });
    let mut crowd = Crowd::open(roles.into_iter().enumerate().map(|(at, role)| rig.spec(protocol, HOME, role, at)))?;
    crowd.set_target(usize::MAX);
    crowd.run_for(DURATION);
    let stored = rig.stored()?;
    verdict.note(format!("{} MiB sent, {stored} stored", written_mib(&crowd)));
    crowd.note_ended(verdict);
    ensure!(stored >= SUCCESSES_MIN, "too few messages are stored for a test");
    Ok(())
}

/// Clients keep [`LOAD_BYTES`] in open transactions, or in unfinished messages if the protocol has no transactions.
pub(super) fn hold(rig: &Rig, protocol: Protocol, verdict: &mut Verdict) -> Result<()> {
    rig.declare_durable(protocol, HOME, "#")?;
    let (role, bytes) = Role::holder(protocol);
    let mut crowd = Crowd::open((0..LOAD_BYTES / bytes).map(|number| rig.spec(protocol, HOME, role, number)))?;
    crowd.set_target(if role == Role::Transaction { bytes / LARGE_BYTES } else { 1 });
    crowd.run_while_growing(HOLD, written_mib, |crowd| crowd.all(Connection::is_done));
    crowd.run_for(HOLD);
    verdict.note(format!("{} MiB sent on {} connections", written_mib(&crowd), crowd.connections.len()));
    crowd.note_ended(verdict);
    ensure!(written_mib(&crowd) * MIB >= LOAD_BYTES / 8, "too little is sent for a test");
    ensure!(rig.stored()? == 0, "a message is stored instead of held");
    Ok(())
}

/// Clients add subscriptions and queues, and reconnect when the broker disconnects them.
pub(super) fn declare(rig: &Rig, protocol: Protocol, verdict: &mut Verdict) -> Result<()> {
    METADATA_QUOTAS.into_iter().try_for_each(|(limit, value)| rig.api().limit_vhost(&rig.tenant, limit, value))?;
    let totals = repeat(rig, protocol, Role::Declarer, verdict, |_| false)?;
    verdict.note(format!("{} declared on {} connections", totals.accepted, totals.connections));
    ensure!(totals.accepted >= SUCCESSES_MIN, "too few declarations succeed for a test");
    Ok(())
}

/// Clients connect, subscribe, and close their sockets at once.
pub(super) fn reconnect(rig: &Rig, protocol: Protocol, verdict: &mut Verdict) -> Result<()> {
    rig.declare_durable(protocol, HOME, "#")?;
    let totals = repeat(rig, protocol, Role::Subscriber(Subscription::AutoAck), verdict, |one| one.progress.is_ready)?;
    verdict.note(format!("{} connections", totals.connections));
    ensure!(totals.connections >= SUCCESSES_MIN, "too few connections succeed for a test");
    Ok(())
}

/// The sums over connections that have become ready.
#[derive(Default)]
struct Totals {
    connections: usize,
    accepted: usize,
}

impl Totals {
    fn add(&mut self, connection: &Connection) {
        self.connections += usize::from(connection.progress.is_ready);
        self.accepted += connection.progress.accepted;
    }
}

/// Runs clients for [`DURATION`], and replaces each connection that has ended or is finished.
fn repeat(
    rig: &Rig,
    protocol: Protocol,
    role: Role,
    verdict: &mut Verdict,
    is_finished: fn(&Connection) -> bool,
) -> Result<Totals> {
    let mut crowd = Crowd::open((0..CLIENTS).map(|number| rig.spec(protocol, HOME, role, number)))?;
    let (began, mut totals, mut first_reason) = (Instant::now(), Totals::default(), None);
    while began.elapsed() < DURATION {
        crowd.set_target(usize::MAX);
        crowd.poll();
        for one in crowd.connections.iter_mut().filter(|one| one.ended.is_some() || is_finished(one)) {
            totals.add(one);
            first_reason = first_reason.or_else(|| one.ended.take());
            // The names are new, since the broker may still have the exclusive queues of the old connection.
            *one = Connection::open(Spec { number: one.spec.number + CLIENTS, ..one.spec.clone() })?;
        }
    }
    crowd.connections.iter().for_each(|one| totals.add(one));
    if let Some(reason) = first_reason {
        verdict.note(format!("refused ({reason})"));
    }
    Ok(totals)
}

fn written_mib(crowd: &Crowd) -> usize {
    crowd.sum(|one| one.written_bytes) / MIB
}
