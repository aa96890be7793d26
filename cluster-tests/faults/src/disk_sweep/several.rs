//! The cells with faults on more than one of three nodes.

use std::path::PathBuf;

use anyhow::{Context, Result, bail, ensure};
use rand::rngs::StdRng;
use types::FieldTable;

use super::{
    Harm, Kind,
    cell::Finder,
    harm,
    messages::Queue,
    replicated::{prove_whole, read_through, recover},
    rig::Rig,
    wait::{eventually, require},
};
use crate::{amqp::Client, numbered::PADDING};

/// The message of the small queue that each node loses. They are more than a table's block of 32 KiB apart.
const SMALL_NUMBERS: [usize; 3] = [15, 100, 185];
/// The message of the large queue that each node loses.
const LARGE_NUMBERS: [usize; 3] = [6, 16, 30];
/// A queue whose removal makes the stores compact their tables and collect their blob files.
const BALLAST: &str = "ballast";
/// The number of its messages. After a restart, a store compacts once a quarter of its entries are deleted.
const BALLAST_MESSAGES: usize = 160;
/// The size of their bodies. A store ignores less than 16 MiB of garbage. Unit: bytes.
const BALLAST_BODY_BYTES: usize = 128 * 1024;
/// The number of its messages between two portions of the other queues.
const BALLAST_MESSAGES_PER_PORTION: usize = 16;
/// Files above this size were written with the ballast, and have none of the messages above. Unit: bytes.
const BALLAST_FILE_BYTES: usize = 1024 * 1024;

/// Flips a bit in another body on each victim. Every message still has two good copies, so none may be lost.
pub(super) fn different_bodies(rig: &mut Rig, kind: Kind, victims: usize, finder: Finder) -> Result<()> {
    let (all, victims) = (rig.world.all(), Vec::from_iter(1..=victims));
    rig.fill_wal()?;
    match finder {
        Finder::Consumer => {}
        Finder::Start => rig.world.kill(&all)?,
        Finder::Compaction => add_ballast(rig, kind)?,
    }
    let mut damaged = Vec::new();
    for node in &victims {
        // A compaction may replace the file just then.
        damaged.push((*node, eventually(|| flip_body(rig, *node, kind))?));
    }
    match finder {
        Finder::Consumer => victims.iter().try_for_each(|node| read_through(rig, *node))?,
        Finder::Start => rig.world.start(&all)?,
        Finder::Compaction => remove_ballast(rig, &damaged)?,
    }
    victims.iter().try_for_each(|node| recover(rig, *node))?;
    rig.stock.publish(rig.world.amqp(1), 1).context("publishing after the damage")?;
    // The damaged blocks may still be in the files, where the compaction of the next start meets them.
    rig.world.kill(&all)?;
    rig.world.start(&all)?;
    victims.iter().try_for_each(|node| recover(rig, *node)).context("after a restart")?;
    all.iter().try_for_each(|node| prove_whole(rig, *node))
}

/// Flips a bit in the newest file of a kind that has the node's message, and returns the file's path.
fn flip_body(rig: &mut Rig, node: usize, kind: Kind) -> Result<PathBuf> {
    let (queue, numbers) =
        if kind == Kind::Blob { (Queue::Large, LARGE_NUMBERS) } else { (Queue::Small, SMALL_NUMBERS) };
    let (label, files) = (queue.label(numbers[node - 1]), rig.files(node)?);
    for file in files.of(kind).into_iter().filter(|file| file.content.len() < BALLAST_FILE_BYTES) {
        if let Some(start) = file.content.windows(label.len()).position(|bytes| bytes == label.as_bytes()) {
            let (path, offset) = (rig.world.data_dir(node).join(file.path), start + label.len());
            harm::write_at(&path, offset, &[file.content[offset] ^ 1])?;
            rig.notes.push(format!("node{node}'s {}: a bit is flipped in {label}", file.path));
            return Ok(path);
        }
    }
    bail!("no {kind} file of node{node} has the body {label}")
}

/// Publishes the ballast between other messages, so that its blob files cannot simply be deleted.
///
/// Its flushes rewrite the table of bodies. That matters, because a compaction would take the blocks of the old table
/// from the cache that the scrub has filled.
fn add_ballast(rig: &mut Rig, kind: Kind) -> Result<()> {
    let mut client = Client::open(rig.world.amqp(1), BALLAST)?;
    client.declare(BALLAST, FieldTable::default(), false)?;
    client.confirm_select()?;
    for number in 0..BALLAST_MESSAGES {
        if number.is_multiple_of(BALLAST_MESSAGES_PER_PORTION) {
            rig.stock.publish(rig.world.amqp(1), 1)?;
        }
        client.publish(BALLAST, true, None, &PADDING[..BALLAST_BODY_BYTES])?;
        client.wait_for_confirm()?;
    }
    client.close()?;
    rig.wait_until_level()?;
    if kind == Kind::Blob {
        // Only what is in blob files becomes garbage, and a start writes the rest there.
        rig.world.kill_running()?;
        rig.world.restart(&rig.world.all())?;
        rig.scrub_all()?;
    }
    Ok(())
}

/// Purges the ballast, and waits until a compaction has come to each damaged file: it fails, or replaces the file.
fn remove_ballast(rig: &Rig, damaged: &[(usize, PathBuf)]) -> Result<()> {
    Client::open(rig.world.amqp(1), BALLAST)?.purge(BALLAST)?;
    damaged.iter().try_for_each(|(node, path)| {
        eventually(|| {
            let has_met_body = rig.world.data_dir(*node).join("store/SUSPECT").exists();
            let has_come = rig.world.has_found_damage(*node) || has_met_body || !path.exists();
            ensure!(has_come, "node{node} neither replaces {} nor reports its damage", path.display());
            Ok(())
        })
    })
}

/// Damages a node while another is down. Without it there is no majority, so it must stop and keep everything. Once the
/// other is back, it must recover at its next start.
pub(super) fn while_a_peer_is_down(rig: &mut Rig, kind: Kind, harm: Harm, rng: &mut StdRng) -> Result<()> {
    let (victim, down) = (1, 2);
    rig.fill_wal()?;
    rig.world.kill(&[down])?;
    // Only the victim and the third node have these messages.
    eventually(|| rig.lead(victim))?;
    rig.stock.publish(rig.world.amqp(victim), 1)?;
    rig.world.kill(&[victim])?;
    rig.damage(victim, kind, harm, rng)?;
    let before = rig.files(victim)?;
    rig.world.start(&[victim])?;
    eventually(|| {
        let is_kept = rig.world.stores_set_aside(victim).is_empty();
        require(is_kept, || "the store is set aside without a majority elsewhere".to_owned())?;
        rig.check_refusal(victim)
    })?;
    let changes = before.changes(&rig.files(victim)?, |file| file.is_data());
    ensure!(changes.is_empty(), "the node ends, but has changed {changes:?}");
    rig.world.restart(&[down])?;
    rig.world.start(&[victim])?;
    recover(rig, victim).context("after the other node is back")?;
    rig.world.all().into_iter().try_for_each(|node| prove_whole(rig, node))
}
