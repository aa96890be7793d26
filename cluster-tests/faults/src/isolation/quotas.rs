//! S39: rate limits and the quota of stored bytes hold for a tenant whose publishers are on several nodes.

use std::time::{Duration, Instant};

use amqp_codec::{Method, methods::basic};
use anyhow::{Result, bail, ensure};
use types::FieldTable;

use super::{
    KIB, MIB,
    cell::{Leader, Protocol, Rate, Spread},
    client::{DURABLE, Role},
    connection::Connection,
    crowd::{Crowd, TIMEOUT},
    rig::{HOME, Rig, VICTIM},
    verdict::Verdict,
};
use crate::amqp::{Client, Incoming};

const PUBLISHERS: usize = 6;
/// The most unconfirmed messages of a publisher.
const WINDOW: usize = 16;
const BODY_BYTES: usize = 4 * KIB;
/// The bytes that a message counts towards `max-stored-bytes`.
const STORED_BYTES: usize = BODY_BYTES + 64;
const QUOTA_BYTES: usize = 32 * MIB;
const MESSAGES_PER_S: usize = 1000;
/// The time in which the first burst passes, and the nodes divide a rate among themselves.
const WARM_UP: Duration = Duration::from_secs(2);
const MEASUREMENT: Duration = Duration::from_secs(10);
/// The time for which blocked publishers keep trying before the stored bytes are counted.
const BLOCKED: Duration = Duration::from_secs(2);

/// Checks that the confirmed rate is within a tenth of its limit. Each rate and each spread is tried once with the
/// limit of a virtual host, and once with that of a user.
pub(super) fn rate(rig: &Rig, rate: Rate, spread: Spread, verdict: &mut Verdict) -> Result<()> {
    let (name, cost) = match rate {
        Rate::Messages => ("max-publish-rate", 1),
        Rate::Bytes => ("max-publish-byte-rate", BODY_BYTES),
    };
    let limit = MESSAGES_PER_S * cost;
    match (rate, spread) {
        (Rate::Messages, Spread::Even) | (Rate::Bytes, Spread::Uneven) => {
            rig.api().limit_vhost(&rig.tenant, name, limit)?
        }
        (Rate::Messages, Spread::Uneven) | (Rate::Bytes, Spread::Even) => {
            rig.api().limit_user(&rig.tenant, name, limit)?
        }
    }
    rig.declare_durable(Protocol::Amqp091, HOME, "#")?;
    let mut crowd = publishers(rig, spread)?;
    crowd.run_for(WARM_UP);
    let (before, began) = (confirmed(&crowd), Instant::now());
    crowd.run_for(MEASUREMENT);
    let measured = (confirmed(&crowd) - before) * cost * 1000 / usize::try_from(began.elapsed().as_millis())?;
    verdict.note(format!("{measured} a second with {name} {limit}"));
    crowd.check_connected()?;
    ensure!(crowd.all(|one| one.progress.refused == 0), "a message is refused instead of delayed");
    ensure!(measured.abs_diff(limit) <= limit / 10, "the rate is not within 10 % of the limit");
    Ok(())
}

/// Fills a queue until its publishers are blocked, and then consumes until they go on.
pub(super) fn stored_bytes(rig: &mut Rig, leader: Leader, verdict: &mut Verdict) -> Result<()> {
    rig.api().limit_vhost(&rig.tenant, "max-stored-bytes", QUOTA_BYTES)?;
    rig.declare_durable(Protocol::Amqp091, VICTIM, "#")?;
    let mut crowd = publishers(rig, Spread::Even)?;
    let is_filling = crowd.run_until(TIMEOUT, |crowd| confirmed(crowd) * STORED_BYTES >= QUOTA_BYTES / 4 * 3);
    ensure!(is_filling, "only {} messages are confirmed", confirmed(&crowd));
    if leader == Leader::Killed {
        rig.world.kill(&[VICTIM])?;
        crowd.connections.retain(|one| one.spec.address != rig.world.amqp(VICTIM));
    }
    let result = fill(rig, &mut crowd, verdict);
    verdict.record(result);
    let result = unblock(rig, &mut crowd, verdict);
    verdict.record(result);
    drop(crowd);
    if leader == Leader::Killed {
        rig.world.restart(&[VICTIM])?;
    }
    Ok(())
}

fn fill(rig: &Rig, crowd: &mut Crowd, verdict: &mut Verdict) -> Result<()> {
    let is_blocked =
        |one: &Connection| one.progress.blocked.as_ref().is_some_and(|why| why.contains("max-stored-bytes"));
    let is_far_over = |crowd: &Crowd| confirmed(crowd) * STORED_BYTES > 2 * QUOTA_BYTES;
    crowd.run_until(TIMEOUT, |crowd| crowd.all(is_blocked) || is_far_over(crowd));
    crowd.run_until(BLOCKED, is_far_over);
    let (stored, in_flight) = (rig.stored()? * STORED_BYTES, PUBLISHERS * WINDOW * STORED_BYTES);
    verdict.note(format!("{} KiB stored of {}, with {} in flight", stored / KIB, QUOTA_BYTES / KIB, in_flight / KIB));
    crowd.check_connected()?;
    ensure!(stored <= QUOTA_BYTES + in_flight, "the quota is overshot by more than is in flight");
    ensure!(stored >= QUOTA_BYTES / 100 * 95, "the publishers are stopped below 95 % of the quota");
    ensure!(crowd.all(is_blocked), "a publisher has no connection.blocked that names max-stored-bytes");
    Ok(())
}

/// Consumes half of the quota. Each publisher must then be unblocked, and get a confirm for a new message.
fn unblock(rig: &Rig, crowd: &mut Crowd, verdict: &mut Verdict) -> Result<()> {
    let answered = |one: &Connection| one.progress.accepted + one.progress.refused;
    crowd.connections.iter_mut().for_each(|one| one.target = answered(one) + WINDOW + 1);
    let refused = crowd.sum(|one| one.progress.refused);
    let mut consumer = Client::open_vhost(rig.world.amqp(HOME), "consumer", &rig.tenant)?;
    consumer.consume(DURABLE, u16::try_from(WINDOW * PUBLISHERS)?, FieldTable::default())?;
    let began = Instant::now();
    for _ in 0..QUOTA_BYTES / STORED_BYTES / 2 {
        let Some(Incoming::Content { method: Method::BasicDeliver(deliver), .. }) = consumer.next(began + TIMEOUT)?
        else {
            bail!("the consumer of the blocked tenant gets no delivery");
        };
        consumer.push(&basic::Ack { delivery_tag: deliver.delivery_tag, multiple: false });
    }
    consumer.close()?;
    crowd.wait_for_all("unblocked", |one| one.progress.blocked.is_none() && answered(one) == one.target)?;
    verdict.note(format!("unblocked in {} ms", began.elapsed().as_millis()));
    ensure!(crowd.sum(|one| one.progress.refused) == refused, "a message is refused instead of delayed");
    Ok(())
}

fn publishers(rig: &Rig, spread: Spread) -> Result<Crowd> {
    let nodes: [usize; PUBLISHERS] = match spread {
        Spread::Even => [1, 1, 2, 2, 3, 3],
        Spread::Uneven => [1, 2, 2, 2, 2, 2],
    };
    let role = Role::Publisher { body_bytes: BODY_BYTES, window: WINDOW };
    let mut crowd = Crowd::open(nodes.map(|node| rig.spec(Protocol::Amqp091, node, role, 0)))?;
    crowd.set_target(usize::MAX);
    Ok(crowd)
}

fn confirmed(crowd: &Crowd) -> usize {
    crowd.sum(|one| one.progress.accepted)
}
