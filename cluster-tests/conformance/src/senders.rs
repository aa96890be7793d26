//! Senders and logins. Runs the tests of `clients/python`, which start nodes, Keystone and issuers of their
//! own; and alters a stored message, which `quorate ctl audit verify` has to find.

use std::{fs, path::Path, process::Command, sync::Arc, time::Duration};

use anyhow::{Context, Result, ensure};
use storage::{LogStore, Options, RocksStore, damage};
use types::GroupId;
use xtask::{
    cluster::{Cluster, ClusterSpec},
    python, shell,
};

use crate::{
    program::{Program, run_all},
    report::Report,
};

/// The longest time for all tests of the package.
const LIMIT: Duration = Duration::from_secs(1200);

/// Runs all of these.
///
/// # Errors
/// When a package cannot be installed, or nodes cannot be stopped.
pub fn run(root: &Path, broker: &Path, report: &mut Report) -> Result<()> {
    let (package, suites) = (root.join("clients/python"), root.join("cluster-tests/conformance/suites"));
    let (interpreter, _lock) = python::client_environment(root)?;
    report.heading("senders");
    let cluster = Cluster::new(ClusterSpec::beside(root, "audit"));
    report.record("a stored message that was altered on one node is found", audit(&cluster, broker));
    cluster.down()?;
    let mut command = Command::new(interpreter);
    let arguments = "-B -m pytest -p pytest_lines -p no:terminal -p no:cacheprovider --capture=sys tests";
    command.args(arguments.split(' ')).current_dir(package);
    command.env("QUORATE_BINARY", fs::canonicalize(broker)?).env("PYTHONPATH", &suites);
    command.env("SUITE", "senders").env("SKIPPED", suites.join("skipped.txt"));
    command.envs(report.is_quick().then_some(("QUICK", "1")));
    run_all(vec![Ok(Program { title: "clients/python and logins".to_owned(), command, limit: LIMIT })], report);
    Ok(())
}

fn audit(cluster: &Cluster, broker: &Path) -> Result<()> {
    cluster.clean()?;
    cluster.up(broker)?;
    let spec = cluster.spec();
    // More entries than one page of the comparison has.
    let fill = "perf run --messages 3000 --fill --confirm-window 1 --uri";
    shell::quiet(Command::new(broker).args(fill.split(' ')).arg(&spec.uris()[0]))?;
    let verify = || -> Result<(bool, String)> {
        let words = "ctl audit verify --user guest --password guest --node".split(' ');
        let output = Command::new(broker).args(words).arg(spec.node(1).http).output()?;
        Ok((output.status.success(), String::from_utf8([output.stdout, output.stderr].concat())?))
    };
    let (is_good, said) = verify()?;
    ensure!(is_good && !said.starts_with("0 "), "before anything was altered: {said}");
    cluster.stop(2)?;
    let (is_good, said) = verify()?;
    ensure!(!is_good && said.contains("node2 were not compared"), "without a node: {said}");
    alter(&spec.node(2).folder.join("data"), 2500)?;
    cluster.start(2)?;
    let (is_good, said) = verify()?;
    let findings: Vec<_> = said.lines().filter(|line| line.contains("guest")).collect();
    let is_found = matches!(findings[..], [one] if one.starts_with("│ node2 ┆") && one.contains(" 2500 "));
    ensure!(!is_good && is_found, "after one message was altered: {said}");
    Ok(())
}

/// Changes a bit in the body of the entry with that index, through RocksDB, so that all checksums are right.
fn alter(data: &Path, index: u64) -> Result<()> {
    let store = RocksStore::open(damage::store(data), Options::new(Arc::new(|_| ())))?;
    let found = (1..=64).map(GroupId).find_map(|group| Some((group, store.read_blob(group, index).ok()??)));
    let (group, blob) = found.context("no group has that entry")?;
    let mut altered = blob.to_vec();
    altered[blob.len() / 2] ^= 1;
    store.recover(group)?;
    store.put_blobs(group, vec![(index, altered.into())]);
    let (sender, done) = std::sync::mpsc::channel();
    store.barrier(Box::new(move |result| drop(sender.send(result))));
    Ok(done.recv()??)
}
