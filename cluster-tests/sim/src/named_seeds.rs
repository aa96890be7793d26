//! The seeds that every run of the tests repeats. A change of the product or of the simulation can shift what a seed meets.

use anyhow::Result;
use clap::ValueEnum;

use crate::{
    batch,
    injected_bug::{CAUGHT, InjectedBug},
};

/// Seeds of each family, and those that have met a fault.
const SEEDS: [(u64, &str); 11] = [
    (1_000_000, "backups"),
    (2_000_005, "moves of queues and streams"),
    (3_000_000, "a disaster"),
    (3_000_001, "another disaster"),
    (4_000_004, "the bank, with moves and with transactions that leaders have to finish"),
    (4_500_000, "the bank, with a follower that takes rounds"),
    (5_000_014, "MQTT devices, with moves, partitions and kills"),
    (6_000_002, "message groups, with moves and backups"),
    (7_000_000, "the swarm"),
    (334, "a shovel that reorders messages unless its new owner waits for the old one"),
    (5_000_599, "the only good copy of a body passes to another replica while a third looks for it"),
];

/// Returns a seed with which the bug's own invariant is the first that breaks.
fn seed_of(bug: InjectedBug) -> u64 {
    match bug {
        InjectedBug::SkipFsync => 5,
        InjectedBug::VoteNotPersisted => 1,
        InjectedBug::ConfirmBeforeCommit => 2,
        InjectedBug::RedeliveredDropped => 1,
        InjectedBug::AckOfOldTerm => 6_000_008,
        InjectedBug::GcAheadOfAck => 1,
        InjectedBug::FanoutTargetDropped => 8,
        InjectedBug::SkipDeduplication => 5,
        InjectedBug::TwoActiveMembers => 5,
        InjectedBug::LoseOffsetInCheckpoint => 65,
        InjectedBug::MissingIsConsumed => 4,
        InjectedBug::BackupWithoutPause => 1_000_000,
        InjectedBug::HandOverStaleState => 2_000_041,
        InjectedBug::AbortWithoutAsking => 4_000_002,
        InjectedBug::PacketIdsNotStored => 5_000_007,
        InjectedBug::SocketNotDrained => 5_000_000,
        InjectedBug::GroupLabelDropped => 6_000_003,
        InjectedBug::StaleRouteInCommit => 7_000_639,
        InjectedBug::InterruptionCounts => 7_000_072,
        InjectedBug::ImpatientExpiry => 7_000_006,
        InjectedBug::EarlierClockCounts => 7_000_356,
        InjectedBug::ReserveOvertakes => 7_000_051,
        InjectedBug::DefaultLimitDrops => 7_000_345,
        InjectedBug::DefaultStrategyDrops => 7_000_005,
        InjectedBug::ConfirmWithoutLease => 7_000_175,
    }
}

/// Runs [`SEEDS`]; returns `false` if one fails.
pub(crate) fn run() -> Result<bool> {
    let mut is_right = true;
    for (seed, what) in SEEDS {
        let (is_ok, text) = batch::process(seed, None)?;
        if is_ok {
            println!("ok - seed {seed}: {what}");
        } else {
            println!("{text}not ok - seed {seed}: {what}. Replay it: cargo xtask sim --seed {seed}");
            is_right = false;
        }
    }
    Ok(is_right)
}

/// Runs each injected bug with its seed; returns `false` if one is not caught.
pub(crate) fn catch_bugs() -> Result<bool> {
    let mut is_right = true;
    for &bug in InjectedBug::value_variants() {
        let (name, seed) = (bug.name(), seed_of(bug));
        let (_, text) = batch::process(seed, Some(bug))?;
        if let Some(found) = text.lines().find(|line| line.contains(CAUGHT)) {
            println!("ok - {name}: {found}");
        } else {
            println!(
                "{text}not ok - {name}: the invariant {} does not catch it with seed {seed}. Name another in {}; \
                 cargo xtask sim --mutation {name} --from {seed} looks for one",
                bug.invariant().name(),
                file!()
            );
            is_right = false;
        }
    }
    Ok(is_right)
}
