//! Runs several scenarios, one after the other, and leaves nothing behind but histories and reports.

use std::{
    fs,
    path::{Path, PathBuf},
    str::FromStr,
    thread,
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use tokio::signal::unix::{SignalKind, signal};

use crate::{
    cover, disk_sweep, isolation, report,
    scenario::ALL,
    secure, slot,
    stage::{self, Outcome, Setting},
    world,
};

/// A file system in memory, which no other program slows down. The nodes' disks are put there when it has room for all
/// disks of a run, which take up what is written to them.
const IN_MEMORY: &str = "/dev/shm";
/// The free space that the file system in memory must have. Unit: bytes.
const IN_MEMORY_ROOM: u64 = 4 * 1024 * 1024 * 1024;

/// The scenarios to run, and their parameters.
#[derive(Clone, Debug)]
pub struct Tour {
    /// The broker that is tested.
    pub binary: PathBuf,
    /// The library that can stand between nodes and their kernels.
    pub shim: PathBuf,
    /// The last release of the broker. Without it, the scenarios that upgrade from it are skipped.
    pub old_binary: Option<PathBuf>,
    /// The folder for histories and reports. A run replaces what an earlier one with the same scenario and seed has
    /// left.
    pub folder: PathBuf,
    /// Runs only scenarios whose name is one of these, or begins with one and a dash; all if it is empty.
    pub scenarios: Vec<String>,
    /// Leaves out the scenarios that are named in the same way.
    pub except: Vec<String>,
    /// Runs only the scenarios that every change must pass, or with `false` only the others.
    pub is_quick: Option<bool>,
    /// Runs only a sample of the chosen cells, which the seed determines.
    pub is_sample: bool,
    /// The part of the chosen scenarios that this run takes.
    pub shard: Shard,
    /// The seed of everything that happens by chance.
    pub seed: u64,
    /// How long each scenario makes faults.
    pub faults_for: Duration,
    /// Whether times without confirms that are longer than their bounds are findings.
    pub is_timed: bool,
}

/// One of several equal parts, written as `2/3`.
#[derive(Clone, Copy, Debug)]
pub struct Shard {
    number: usize,
    count: usize,
}

impl FromStr for Shard {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Self> {
        let (number, count) = text.split_once('/').context("write it as 2/3")?;
        let (number, count) = (number.parse()?, count.parse()?);
        ensure!((1..=count).contains(&number), "the parts are numbered 1 to {count}");
        Ok(Shard { number, count })
    }
}

impl Shard {
    fn of<T>(self, all: Vec<T>) -> Vec<T> {
        all.into_iter().skip(self.number - 1).step_by(self.count).collect()
    }
}

/// Removes what is left of nodes however the run ends, short of SIGKILL: then the next run does it.
struct Cleaner(PathBuf);

impl Drop for Cleaner {
    fn drop(&mut self) {
        world::sweep(&self.0);
        fs::remove_dir_all(&self.0).ok();
    }
}

/// Runs the chosen scenarios, prints their results and writes the reports. Returns whether at least one scenario ran
/// and nothing wrong was found.
///
/// # Errors
/// When no scenario has such a name, or a run fails in a way that says nothing about the broker.
pub fn run(tour: &Tour) -> Result<bool> {
    let mut known: Vec<String> = ALL.iter().map(|scenario| scenario.id.to_owned()).collect();
    known.extend(disk_sweep::cells().iter().map(ToString::to_string));
    known.extend(isolation::cells().iter().flat_map(isolation::Cell::names));
    for name in tour.scenarios.iter().chain(&tour.except) {
        ensure!(known.iter().any(|id| is_called(id, name)), "no scenario is called {name}; see --list");
    }
    let chosen = ALL.iter().filter(|scenario| is_chosen(tour, scenario.id, scenario.is_quick)).collect::<Vec<_>>();
    let mut cells = disk_sweep::cells();
    cells.retain(|cell| is_chosen(tour, &cell.to_string(), cell.is_quick()));
    let mut tenant_cells = isolation::cells();
    tenant_cells.retain(|cell| cell.names().iter().any(|name| is_chosen(tour, name, false)));
    if tour.is_sample {
        cells = cover::sample(&cells, tour.seed, disk_sweep::Cell::features);
        tenant_cells = cover::sample(&tenant_cells, tour.seed, isolation::Cell::features);
    }
    let (chosen, cells, mut tenant_cells) = (tour.shard.of(chosen), tour.shard.of(cells), tour.shard.of(tenant_cells));
    ensure!(chosen.len() + cells.len() + tenant_cells.len() > 0, "the options leave no scenario; see --list");
    fs::create_dir_all(&tour.folder)?;
    let place = place(&tour.folder);
    let cleaner = Cleaner(place.clone());
    clean_on_signals(&place)?;
    let host = world::probe(&place);
    print!("{host}");
    println!("disks are in {}; seed {}", place.display(), tour.seed);
    let setting = Setting {
        binary: tour.binary.clone(),
        shim: tour.shim.clone(),
        old_binary: None,
        folder: tour.folder.clone(),
        world: place.clone(),
        seed: tour.seed,
        faults_for: tour.faults_for,
        is_timed: tour.is_timed,
    };
    let (mut outcomes, mut skipped) = (Vec::new(), Vec::new());
    for scenario in chosen {
        let old_binary = tour.old_binary.clone().filter(|_| scenario.upgrades);
        let no_upgrade = (scenario.upgrades && old_binary.is_none()).then_some("no --old-binary is given");
        if let Some(why) = host.lacks(scenario.need).or(no_upgrade) {
            println!("\n{} {}: skipped, {why}", scenario.id, scenario.title);
            skipped.push((scenario.id, why.to_owned()));
            continue;
        }
        println!("\n{} {}", scenario.id, scenario.title);
        let outcome = stage::run(scenario, &Setting { old_binary, ..setting.clone() })?;
        keep_logs(&place, &outcome)?;
        tell(&outcome);
        outcomes.push(outcome);
    }
    if secure::folder().is_some() && !tenant_cells.is_empty() {
        println!("\nS38 and S39: skipped, their clients have no TLS");
        skipped.push(("S38 and S39", "their clients have no TLS".to_owned()));
        tenant_cells.clear();
    }
    let passed_cells = disk_sweep::run(&cells, &setting) + isolation::run(&tenant_cells, &setting);
    drop(cleaner);
    let table = report::write(&tour.folder, &outcomes, &skipped)?;
    if !outcomes.is_empty() {
        println!("\n{table}");
    }
    println!("\nreports, pictures and histories are in {}", tour.folder.display());
    let passed = passed_cells + outcomes.iter().filter(|outcome| outcome.findings.is_empty()).count();
    let failed = cells.len() + tenant_cells.len() + outcomes.len() - passed;
    println!("{passed} passed, {failed} failed, {} skipped", skipped.len());
    Ok(failed == 0 && passed > 0)
}

fn is_called(id: &str, name: &str) -> bool {
    id.strip_prefix(name).is_some_and(|rest| rest.is_empty() || rest.starts_with('-'))
}

fn is_chosen(tour: &Tour, id: &str, is_quick: bool) -> bool {
    let matches = |name: &String| is_called(id, name);
    let is_named = tour.scenarios.is_empty() || tour.scenarios.iter().any(matches);
    is_named && !tour.except.iter().any(matches) && tour.is_quick.is_none_or(|wanted| wanted == is_quick)
}

fn place(folder: &Path) -> PathBuf {
    let df = std::process::Command::new("df").args(["-B1", "--output=avail", IN_MEMORY]).output();
    let room = df.ok().and_then(|df| String::from_utf8(df.stdout).ok()?.lines().nth(1)?.trim().parse::<u64>().ok());
    if room.is_some_and(|room| room >= IN_MEMORY_ROOM) {
        Path::new(IN_MEMORY).join(slot::folder("quorate-faults"))
    } else {
        folder.join("world")
    }
}

/// Copies the nodes' logs to the folder of the history.
fn keep_logs(place: &Path, outcome: &Outcome) -> Result<()> {
    for entry in fs::read_dir(place)?.flatten() {
        let log = entry.path().join("log");
        if log.is_file() {
            let name = format!("{}.log", entry.file_name().to_string_lossy());
            fs::copy(&log, outcome.history.join(name)).context("cannot keep a log")?;
        }
    }
    Ok(())
}

fn tell(outcome: &Outcome) {
    for (mark, gap, stall) in &outcome.faults {
        let bound = mark.bound.map_or_else(String::new, |bound| format!(" of {} ms", bound.as_millis()));
        let stall = if stall.is_zero() { String::new() } else { format!(", machine stalls {} ms", stall.as_millis()) };
        println!("   {}: no confirms for {} ms{bound}{stall}", mark.name, gap.length().as_millis());
    }
    let counts = outcome.counts;
    println!(
        "   {} confirmed, {} unknown, {} delivered, {} of them again",
        counts.confirmed, counts.unknown, counts.delivered, counts.repeated
    );
    if counts.confirmed_amqp10 + counts.delivered_amqp10 > 0 {
        println!("   over AMQP 1.0: {} confirmed, {} delivered", counts.confirmed_amqp10, counts.delivered_amqp10);
    }
    for finding in &outcome.findings {
        println!("   not ok - {finding}");
    }
    if outcome.findings.is_empty() {
        println!("   ok - {} {}", outcome.scenario, outcome.title);
    }
}

/// Makes Ctrl-C and SIGTERM clean up before they end the process.
fn clean_on_signals(place: &Path) -> Result<()> {
    let place = place.to_owned();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    thread::Builder::new().name("signals".to_owned()).spawn(move || {
        let came = runtime.block_on(async {
            let (mut interrupt, mut terminate) = (signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?);
            tokio::select! {
                _ = interrupt.recv() => {}
                _ = terminate.recv() => {}
            }
            std::io::Result::Ok(())
        });
        if came.is_ok() {
            world::sweep(&place);
            fs::remove_dir_all(&place).ok();
            std::process::exit(130);
        }
    })?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_shards_have_each_scenario_once() {
        let part = |text: &str| text.parse::<Shard>().map(|shard| shard.of(vec![1, 2, 3, 4]));
        assert_eq!(["1/3", "2/3", "3/3"].map(|text| part(text).unwrap()), [vec![1, 4], vec![2], vec![3]]);
        assert!(["0/3", "4/3", "1/0", "3"].into_iter().all(|text| part(text).is_err()));
    }
}
