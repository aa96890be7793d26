//! The cells in which reads fail for a while, as under network storage. No byte is harmed, so nothing may be lost, and no operator
//! may be needed.

use std::{thread, time::Duration};

use anyhow::{Context, Result, ensure};
use rand::rngs::StdRng;

use super::{
    Harm,
    cell::{Outage, State},
    replicated::{prove_whole, recover},
    rig::Rig,
    wait::eventually,
};

/// The lengths of the outages. A node tries a read again for 10 s before it gives anything up.
const SHORT: Duration = Duration::from_secs(3);
const LONG: Duration = Duration::from_secs(14);

pub(super) fn run(rig: &mut Rig, Outage { kind, victims, state, is_long }: Outage, rng: &mut StdRng) -> Result<()> {
    let (all, victims) = (rig.world.all(), Vec::from_iter(1..=victims));
    rig.fill_wal()?;
    if state == State::Stopped {
        rig.world.kill(&victims)?;
    }
    victims.iter().try_for_each(|node| rig.damage(*node, kind, Harm::Eio, rng).map(drop))?;
    match state {
        State::Running => victims.iter().try_for_each(|node| eventually(|| rig.world.api(*node).start_scrub(*node)))?,
        State::Stopped => rig.world.start(&victims)?,
    }
    thread::sleep(if is_long { LONG } else { SHORT });
    for node in &victims {
        if state == State::Stopped || kind.is_scrubbed() {
            eventually(|| rig.check_failed_reads(*node, "outage"))?;
        }
    }
    victims.iter().try_for_each(|node| rig.world.allow_reads(*node))?;
    all.iter().try_for_each(|node| recover(rig, *node))?;
    if !is_long {
        ensure!(!all.iter().any(|node| rig.world.has_found_damage(*node)), "a store is given up for a short outage");
    }
    rig.stock.publish(rig.world.amqp(1), 1).context("publishing after the outage")?;
    all.iter().try_for_each(|node| prove_whole(rig, *node))
}
