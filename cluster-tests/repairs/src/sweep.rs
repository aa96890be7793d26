//! Runs a subject once for each of its file operations and each scope of a fault. One such run is a cell.

use std::{
    path::Path,
    process,
    sync::mpsc::{self, RecvTimeoutError},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};

use crate::{
    disk::{Disk, Scope},
    files::Files,
};

/// A cell that takes this long hangs.
const DEADLINE: Duration = Duration::from_secs(120);

/// Something that a node or an operator does with the files in a folder.
pub(crate) trait Subject {
    /// Does it while the disk fails, heals the disk, and checks the result. An error is a finding.
    fn run(&self, disk: &Disk) -> Result<Outcome>;

    /// Does it again on the healthy disk, and checks that result.
    fn run_again(&self, folder: &Path, first: &Outcome) -> Result<()>;
}

/// The result of a cell's first run, apart from its files.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Outcome {
    pub(crate) has_succeeded: bool,
    /// Set if the node has decided to give up its store, because the other nodes have its data.
    pub(crate) is_replacing: bool,
    /// Set if the node has confirmed another write.
    pub(crate) has_confirmed: bool,
}

/// The cells that are run.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Choice {
    /// The distance between the operations that fail.
    pub(crate) step: usize,
    /// The faults that are tried after the one that passes.
    pub(crate) lasting: &'static [Scope],
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Tally {
    pub(crate) cells: u64,
    pub(crate) wrong: u64,
}

struct Sweep<'a> {
    name: &'a str,
    subject: &'a dyn Subject,
    disk: &'a Disk,
    /// The files with which each cell begins.
    files: Files,
    /// The states after failed runs from which a second run has recovered. Most failed runs leave the same files.
    checked: Vec<(Outcome, Files)>,
    tally: Tally,
}

/// Runs the cells of a subject, each on the files that the disk has now. Prints those that are wrong, and a summary.
pub(crate) fn run(name: &str, subject: &dyn Subject, disk: &Disk, choice: Choice) -> Result<Tally> {
    let (files, began) = (Files::read(disk.folder())?, Instant::now());
    let mut sweep = Sweep { name, subject, disk, files, checked: Vec::new(), tally: Tally::default() };
    let mut operations = 0;
    for number in (1..).step_by(choice.step) {
        sweep.cell(number, Scope::Once)?;
        if !disk.has_failed()? {
            break;
        }
        operations += 1;
        // A fault that would meet no later operation gives the same cell again.
        let mut lasting = Vec::new();
        for &scope in choice.lasting {
            lasting.extend(disk.has_reached(scope)?.then_some(scope));
        }
        lasting.into_iter().try_for_each(|scope| sweep.cell(number, scope))?;
    }
    ensure!(operations > 0, "no operation of {name} fails, so the library is not at work");
    let (Tally { cells, wrong }, seconds) = (sweep.tally, began.elapsed().as_secs());
    println!("{name}: {operations} operations failed, {} of {cells} cells hold ({seconds} s)", cells - wrong);
    Ok(sweep.tally)
}

impl Sweep<'_> {
    fn cell(&mut self, number: u64, scope: Scope) -> Result<()> {
        self.files.write(self.disk.folder())?;
        self.disk.fail(number, scope)?;
        let cell = format!("{}, operation {number}, {scope:?}", self.name);
        let result = within_deadline(&cell, || self.run_twice());
        self.disk.heal()?;
        self.tally.cells += 1;
        if let Err(error) = result {
            self.tally.wrong += 1;
            println!("not ok - {cell} ({}): {error:#}", self.disk.first_failure()?);
        }
        Ok(())
    }

    fn run_twice(&mut self) -> Result<()> {
        let outcome = self.subject.run(self.disk)?;
        let left = if outcome.has_succeeded { None } else { Some((outcome, Files::read(self.disk.folder())?)) };
        if left.as_ref().is_none_or(|left| !self.checked.contains(left)) {
            self.subject.run_again(self.disk.folder(), &outcome)?;
            self.checked.extend(left);
        }
        Ok(())
    }
}

/// Ends the process if the work hangs, since a thread inside RocksDB cannot be stopped.
fn within_deadline<T>(cell: &str, work: impl FnOnce() -> T) -> T {
    let (running, ended) = mpsc::channel::<()>();
    thread::scope(|scope| {
        scope.spawn(move || {
            if ended.recv_timeout(DEADLINE) == Err(RecvTimeoutError::Timeout) {
                println!("not ok - {cell}: it does not end");
                process::exit(1);
            }
        });
        let _running = running;
        work()
    })
}
