//! `quorate backup salvage` and `quorate restore`. Each must fail, give everything, or say what is missing.

use std::{
    fs,
    path::Path,
    process::{Command, Output},
};

use anyhow::{Context, Result, ensure};
use storage::damage;

use crate::{
    disk::Disk,
    files::{self, Files},
    node::{Broker, MESSAGES},
    sweep::{Outcome, Subject},
};

/// The names in the folder of a cell.
const DATA: &str = "data";
const BACKUP: &str = "backup";

pub(crate) struct Salvage<'a> {
    broker: &'a Broker,
    data: Files,
    /// The expected results, from a salvage on a healthy disk: the saved contents and the report of missing data.
    contents: String,
    missing: String,
}

pub(crate) struct Restore<'a> {
    broker: &'a Broker,
    contents: String,
}

impl<'a> Salvage<'a> {
    /// If `is_damaged`, the table with the log entries of the node's second run is, and the file `SYNCED` is lost.
    pub(crate) fn prepare(broker: &'a Broker, folder: &Path, is_damaged: bool) -> Result<Self> {
        let (data, backup) = (folder.join(DATA), folder.join(BACKUP));
        broker.write_data(&data)?;
        if is_damaged {
            files::flip(&files::newest(&damage::store(&data), "sst", "rlog")?, 1)?;
            fs::remove_file(damage::store(&data).join("SYNCED"))?;
        }
        let missing = missing(&succeed(&mut salvage(broker, &data, &backup))?);
        let contents = contents(broker, &backup)?;
        let messages = if is_damaged { MESSAGES * 2 / 3 } else { MESSAGES };
        ensure!(contents.contains(&format!("messages: {messages};")), "a salvage on a healthy disk saves {contents}");
        ensure!(missing.is_empty() != is_damaged, "a salvage on a healthy disk misses '{missing}'");
        fs::remove_file(backup)?;
        Ok(Salvage { broker, data: Files::read(&data)?, contents, missing })
    }
}

impl Subject for Salvage<'_> {
    fn run(&self, disk: &Disk) -> Result<Outcome> {
        let backup = disk.folder().join(BACKUP);
        let output = finish(&mut salvage(self.broker, &disk.folder().join(DATA), &backup))?;
        disk.heal()?;
        let has_succeeded = output.status.success();
        if has_succeeded {
            let (contents, missing) = (contents(self.broker, &backup)?, missing(&output));
            let is_reported = missing.lines().any(|line| !self.missing.contains(line));
            ensure!(contents == self.contents || is_reported, "it silently saves only {contents}");
        }
        Ok(Outcome { has_succeeded, ..Outcome::default() })
    }

    /// A salvage of the same files has been seen to save everything.
    fn run_again(&self, folder: &Path, _: &Outcome) -> Result<()> {
        ensure!(Files::read(&folder.join(DATA))? == self.data, "the salvage has changed the store");
        Ok(())
    }
}

impl<'a> Restore<'a> {
    pub(crate) fn prepare(broker: &'a Broker, folder: &Path) -> Result<Self> {
        let (data, contents) = (folder.join(DATA), Salvage::prepare(broker, folder, false)?.contents);
        succeed(&mut salvage(broker, &data, &folder.join(BACKUP)))?;
        fs::remove_dir_all(data)?;
        Ok(Restore { broker, contents })
    }

    fn command(&self, folder: &Path) -> Command {
        let mut command = self.broker.for_node("restore", &folder.join(DATA));
        command.arg(folder.join(BACKUP));
        command
    }
}

impl Subject for Restore<'_> {
    fn run(&self, disk: &Disk) -> Result<Outcome> {
        let has_succeeded = finish(&mut self.command(disk.folder()))?.status.success();
        disk.heal()?;
        Ok(Outcome { has_succeeded, ..Outcome::default() })
    }

    /// A node would serve with any store that is there, whatever the command has said.
    fn run_again(&self, folder: &Path, first: &Outcome) -> Result<()> {
        let (data, copy) = (folder.join(DATA), folder.join("copy"));
        if !first.has_succeeded && !damage::store(&data).try_exists()? {
            succeed(&mut self.command(folder)).context("once the fault has passed")?;
        }
        let missing = missing(&succeed(&mut salvage(self.broker, &data, &copy))?);
        ensure!(missing.is_empty(), "the restored store lacks {missing}");
        let contents = contents(self.broker, &copy)?;
        // The store gets the cluster's name at the node's first start.
        let is_same = |(found, expected): (&str, &str)| found == expected || found.starts_with("Backup of the cluster");
        let is_whole = contents.split("; ").zip(self.contents.split("; ")).all(is_same);
        ensure!(is_whole, "the restored store has only {contents}");
        Ok(())
    }
}

fn salvage(broker: &Broker, data: &Path, backup: &Path) -> Command {
    let mut command = broker.command(&["backup", "salvage"]);
    command.arg(data).arg(backup);
    command
}

/// Returns the lines in which a salvage says what is missing.
fn missing(salvage: &Output) -> String {
    let text = String::from_utf8_lossy(&salvage.stdout);
    text.lines().filter(|line| line.starts_with("  ")).collect::<Vec<_>>().join("\n")
}

/// Verifies a backup, and returns its description without the time and the size.
fn contents(broker: &Broker, backup: &Path) -> Result<String> {
    let text = String::from_utf8(succeed(broker.command(&["backup", "verify", "--list"]).arg(backup))?.stdout)?;
    let lines = text.lines().skip(1).map(|line| line.split_once("' at ").map_or(line, |(cluster, _)| cluster));
    Ok(lines.collect::<Vec<_>>().join("; "))
}

/// Runs a command, which must succeed or report an error, and not crash.
fn finish(command: &mut Command) -> Result<Output> {
    let output = command.output()?;
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(matches!(output.status.code(), Some(0 | 1)), "the command ends with {}: {errors}", output.status);
    Ok(output)
}

fn succeed(command: &mut Command) -> Result<Output> {
    let output = finish(command)?;
    ensure!(output.status.success(), "{command:?} fails: {}", String::from_utf8_lossy(&output.stderr).trim());
    Ok(output)
}
