//! `cargo xtask long`: for a given time, runs the tests that the release gate has no room for, with new seeds.
//!
//! The step that has waited longest goes first, so a later run continues where this one ends.

use std::{
    collections::BTreeMap,
    fs,
    hash::{BuildHasher, RandomState},
    io::ErrorKind,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};

use super::{
    costs::Costs,
    plan::{self, BROKER, DEBUG_FOLDER, ROCKSDB, ROCKSDB_SOURCE, TESTS, on_broker},
    runner::{Outcome, Runner},
    step::{Kind, Step, select},
};
use crate::{
    cargo, chart, conformance, faults, fuzz, git, paths,
    released::{self, Build},
    shared_target, shell, shipped, sim, soak, verify,
};

const SIMULATION: &str = "build the optimised simulation";
const LAST_RELEASE: &str = "build the last release, optimised";
const FUZZERS: &str = "build the fuzz targets";
/// The start of the names of the steps that draw a seed. Only they run more than once in a run.
const SEEDED: &str = "new seed";
/// The minutes for each family of the simulation's seeds.
const FAMILY_MINUTES: u64 = 3;
/// The number of steps over which the fault scenarios are spread.
const FAULT_SHARDS: u8 = 8;

/// For how long to test, and what.
#[derive(Clone, Debug, clap::Args)]
pub struct LongArgs {
    /// The time for the tests, without their builds; a step that would not end within it is left to a later run
    #[arg(long, default_value_t = 60)]
    minutes: u32,
    /// Run only the steps whose name contains this; may be given several times
    #[arg(long, value_name = "TEXT")]
    only: Vec<String>,
    /// Print the steps in the order of their turns, each with the commit of its last pass, and run nothing
    #[arg(long)]
    list: bool,
}

/// A step, and about how long it takes on two cores.
type Turn = (Step, u64);

/// Runs steps until no other fits into the time. A failed one does not end the run, and goes first in the next.
///
/// # Errors
/// When a step fails or skips a test for lack of a tool, or none fits into the time.
pub fn run(args: &LongArgs) -> Result<()> {
    let root = paths::root()?;
    let mut history = History::read(paths::cache()?.join("long.json"))?;
    let mut turns: Vec<(String, u64)> = turns().into_iter().map(|(step, minutes)| (step.name, minutes)).collect();
    for text in &args.only {
        ensure!(
            turns.iter().any(|(name, _)| name.contains(text)),
            "no step has \"{text}\" in its name; --list prints them"
        );
    }
    turns.retain(|(name, _)| args.only.is_empty() || args.only.iter().any(|text| name.contains(text)));
    if args.list {
        history.sort(&mut turns);
        for (name, minutes) in &turns {
            let last = history.passes.get(name).map_or("no commit", |(_, commit)| commit);
            println!("{name}: about {minutes} minutes, last passed at {last:.9}");
        }
        return Ok(());
    }
    shared_target::claim(&root)?;
    let commit = git::resolve(&root, "HEAD").context("cannot find the commit of this checkout")?;
    let runner = Runner::new(root.join("target/long-logs"), Vec::new(), None)?;
    let (begin, mut left) = (Instant::now(), Duration::from_mins(args.minutes.into()));
    let mut outcomes: Vec<Outcome> = Vec::new();
    while let Some(name) = history.next(&mut turns, left) {
        let mut steps = select(steps(), |step| step.name == name);
        let is_built = |step: &Step| outcomes.iter().any(|done| done.name == step.name && done.is_complete());
        steps.retain(|step| step.name == name || !is_built(step));
        outcomes.extend(runner.run(&steps, &Costs::default(), false, |_| Ok(())));
        // It is missing if one of its builds has failed.
        let own = outcomes.last().filter(|last| last.name == name);
        left = left.saturating_sub(own.map_or(Duration::ZERO, |own| own.elapsed));
        let has_passed = own.is_some_and(Outcome::is_complete);
        if has_passed {
            history.note(&name, &commit)?;
        }
        // Another turn would replace the logs of a failure, or repeat the same work.
        if !has_passed || !name.starts_with(SEEDED) {
            turns.retain(|(other, _)| *other != name);
        }
    }
    turns.retain(|(name, _)| outcomes.iter().all(|done| done.name != *name));
    let waiting = turns.iter().map(|(name, minutes)| format!("{name} ({minutes} min)")).collect::<Vec<_>>().join("; ");
    ensure!(!outcomes.is_empty(), "no step fits into {} minutes: {waiting}", args.minutes);
    if !turns.is_empty() {
        println!("\nLeft to a later run: {waiting}");
    }
    super::conclude(&outcomes, outcomes.len(), begin, true)
}

/// Returns all steps, behind their builds.
pub(super) fn steps() -> Vec<Step> {
    let mut steps = Vec::from(plan::builds());
    steps.extend([
        plan::rocksdb_from_source(),
        Step::new(SIMULATION, Kind::Build, |root| sim::build(root).map(drop)).after(&[ROCKSDB]).holding(DEBUG_FOLDER),
        Step::new(LAST_RELEASE, Kind::Build, |root| with_release(root, |_| Ok(())))
            .after(&[TESTS])
            .holding(DEBUG_FOLDER),
        Step::new(FUZZERS, Kind::Build, fuzz::build).after(&[ROCKSDB]),
    ]);
    steps.extend(turns().into_iter().map(|(step, _)| step));
    steps
}

fn turns() -> Vec<Turn> {
    let families = sim::FAMILIES.map(|(name, first)| {
        let work = move |_: &Path| sim::explore(first, new_seed(), Duration::from_mins(FAMILY_MINUTES));
        (
            Step::new(&format!("{SEEDED}: simulation of {name}"), Kind::Computes, work).after(&[SIMULATION]),
            FAMILY_MINUTES,
        )
    });
    let scenarios = (1..=FAULT_SHARDS).map(|number| {
        let shard = format!("{number}/{FAULT_SHARDS}");
        let name = format!("{SEEDED}: timed faults {shard}");
        let work = move |root: &Path| with_release(root, |old| faults::timed_scenarios(root, old, &shard, new_seed()));
        (Step::new(&name, Kind::Timed, work).after(&[BROKER, LAST_RELEASE]), 8)
    });
    let pods = |root: &Path| {
        with_release(root, |old| chart::with_helm(root, &["pods", "--old-binary", &old.to_string_lossy()]))
    };
    let properties =
        |root: &Path| shell::run(plan::unit_tests(root, &[])?.env("PROPTEST_RNG_SEED", new_seed().to_string()));
    let mut turns = vec![
        (on_broker(&format!("{SEEDED}: disk sweep"), 1, |root| faults::sweep_disks(root, new_seed())), 6),
        (Step::new(&format!("{SEEDED}: property tests"), Kind::Waits(1), properties).after(&[TESTS]), 8),
    ];
    turns.extend(families.into_iter().chain(scenarios));
    turns.extend([
        (
            Step::new(&format!("{SEEDED}: isolation and quotas"), Kind::Timed, |root| {
                faults::isolation(root, new_seed())
            })
            .after(&[BROKER]),
            12,
        ),
        (on_broker("whole repair sweep", 1, |root| faults::sweep_repairs(root, false)), 20),
        (
            on_broker("all of links", 1, |root| conformance::run(root, &cargo::binary(cargo::BROKER)?, "links", false)),
            45,
        ),
        (Step::new("timed pods", Kind::Timed, pods).after(&[BROKER, LAST_RELEASE]), 15),
        (
            Step::new(&format!("{SEEDED}: libFuzzer"), Kind::Computes, |_| fuzz::run(&fuzz::FuzzArgs::default()))
                .after(&[FUZZERS]),
            7,
        ),
        (Step::new("dependencies", Kind::Computes, verify::dependencies), 5),
        (Step::new("rustdoc", Kind::Computes, verify::documentation).after(&[ROCKSDB]), 10),
        (Step::new("cargo install --git", Kind::Computes, shipped::check_cargo_install).after(&[ROCKSDB_SOURCE]), 15),
        (Step::new("size test", Kind::Timed, |_| soak::run_size(&soak::SizeArgs::default())).after(&[BROKER]), 40),
        (on_broker("soak", 1, |_| soak::run(&soak::SoakArgs::default())), soak::MINUTES.into()),
    ]);
    turns
}

/// Draws a seed, and prints it. A counter would repeat the same seeds on each new machine.
fn new_seed() -> u64 {
    let seed = RandomState::new().hash_one(()) % 1_000_000_000;
    println!("seed {seed}");
    seed
}

/// Nodes of an unoptimised build miss time bounds.
fn with_release(root: &Path, work: impl FnOnce(PathBuf) -> Result<()>) -> Result<()> {
    released::broker(root, released::LAST, Build::Optimised)?.map_or(Ok(()), work)
}

/// The order in which steps have passed on this machine.
struct History {
    file: PathBuf,
    /// The number of each step's last pass, counted over all steps, and its commit.
    passes: BTreeMap<String, (u64, String)>,
}

impl History {
    fn read(file: PathBuf) -> Result<Self> {
        let passes = match fs::read(&file) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(BTreeMap::new()),
            read => serde_json::from_slice(&read?),
        };
        Ok(History { passes: passes.with_context(|| format!("{} is damaged: delete it", file.display()))?, file })
    }

    fn sort(&self, turns: &mut [(String, u64)]) {
        turns.sort_by_key(|(name, _)| self.passes.get(name));
    }

    /// Returns the step that has waited longest, of those that fit into the time.
    fn next(&self, turns: &mut [(String, u64)], left: Duration) -> Option<String> {
        self.sort(turns);
        turns.iter().find(|(_, minutes)| Duration::from_mins(*minutes) <= left).map(|(name, _)| name.clone())
    }

    fn note(&mut self, name: &str, commit: &str) -> Result<()> {
        let last = self.passes.values().map(|(number, _)| *number).max().unwrap_or(0);
        self.passes.insert(name.to_owned(), (last + 1, commit.to_owned()));
        let fresh = self.file.with_extension("new");
        let written =
            fs::write(&fresh, serde_json::to_vec(&self.passes)?).and_then(|()| fs::rename(&fresh, &self.file));
        written.with_context(|| format!("cannot write {}", self.file.display()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_continues_after_the_last_and_leaves_out_what_does_not_fit() {
        let folder = tempfile::tempdir().unwrap();
        let run = |minutes| {
            let mut turns = [("a", 1), ("long", 60), ("b", 1)].map(|(name, minutes)| (name.to_owned(), minutes));
            let mut history = History::read(folder.path().join("long.json")).unwrap();
            history.next(&mut turns, Duration::from_mins(minutes)).inspect(|name| history.note(name, "").unwrap())
        };
        assert_eq!([5, 5, 5, 60, 60].map(|minutes| run(minutes).unwrap()), ["a", "b", "a", "long", "b"]);
        assert_eq!(run(0), None);
    }

    #[test]
    fn each_step_has_its_builds_and_a_name_that_the_gate_does_not_use() {
        let (steps, gate) = (steps(), plan::steps(true, &[]));
        for (turn, _) in turns() {
            assert!(turn.after.iter().all(|build| steps.iter().any(|step| step.name == *build)), "{}", turn.name);
            assert!(gate.iter().all(|step| step.name != turn.name), "{}", turn.name);
        }
    }
}
