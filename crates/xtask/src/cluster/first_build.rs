//! Tells before a machine's first build how long it will take, and what it installs.

use std::{path::Path, thread};

use anyhow::Result;

use crate::{
    cargo, install,
    rocksdb::{self, Library},
};

/// The CPU time of the broker's build with empty caches, without RocksDB, on a 2.0 GHz Xeon.
const BROKER_MINUTES: usize = 30;
/// The same of compiling RocksDB.
const ROCKSDB_MINUTES: usize = 17;
/// The time of the crates that wait for each other, which more cores do not shorten.
const MINUTES_MIN: usize = 6;

/// Where a build gets RocksDB from.
#[derive(Clone, Copy, Debug)]
enum RocksDb {
    Cache,
    CondaForge,
    Source,
}

/// Prints the announcement, unless the broker has been built on this machine.
pub(super) fn announce(root: &Path) -> Result<()> {
    if cargo::binary(cargo::BROKER).is_ok() {
        return Ok(());
    }
    let rocksdb = if Library::find(root)?.is_some() {
        RocksDb::Cache
    } else if rocksdb::conda_tool(root)?.is_some() {
        RocksDb::CondaForge
    } else {
        RocksDb::Source
    };
    let cores = thread::available_parallelism().map_or(1, usize::from);
    println!("{}\n", announcement(cores, rocksdb, &install::missing_build_tools()));
    Ok(())
}

fn announcement(cores: usize, rocksdb: RocksDb, packages: &[&str]) -> String {
    let cpu_minutes = match rocksdb {
        RocksDb::Cache | RocksDb::CondaForge => BROKER_MINUTES,
        RocksDb::Source => BROKER_MINUTES + ROCKSDB_MINUTES,
    };
    let minutes = cpu_minutes.div_ceil(cores).max(MINUTES_MIN);
    let noun = if cores == 1 { "core" } else { "cores" };
    let mut lines = vec![format!("The first build takes about {minutes} minutes on this machine's {cores} {noun}.")];
    if !packages.is_empty() {
        lines.push(format!("It installs these system packages: {}.", packages.join(", ")));
    }
    match rocksdb {
        RocksDb::Cache => {}
        RocksDb::CondaForge => lines.push("It installs RocksDB from conda-forge into the user's cache.".to_owned()),
        RocksDb::Source => lines.push(format!(
            "It compiles RocksDB, which takes {ROCKSDB_MINUTES} CPU minutes. On x86-64 Linux, micromamba, mamba or conda on PATH \
             saves that."
        )),
    }
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_follows_the_cores_and_the_source_of_rocksdb() {
        let says = |cores, rocksdb, minutes: usize| {
            announcement(cores, rocksdb, &[]).contains(&format!("about {minutes} minutes"))
        };
        assert!(says(1, RocksDb::CondaForge, BROKER_MINUTES));
        assert!(says(1, RocksDb::Source, BROKER_MINUTES + ROCKSDB_MINUTES));
        assert!(says(2, RocksDb::Cache, BROKER_MINUTES.div_ceil(2)));
        assert!(says(256, RocksDb::Source, MINUTES_MIN));
    }

    #[test]
    fn only_what_is_missing_is_announced() {
        assert!(!announcement(2, RocksDb::Cache, &[]).contains("installs"));
        let text = announcement(2, RocksDb::CondaForge, &["make", "g++"]);
        assert!(text.contains("packages: make, g++.") && text.contains("from conda-forge"), "{text}");
    }
}
