//! The case of a node that is started with a small limit of open files, as most shells and service managers give it,
//! and of very many clients that do nothing. Others must be able to come, work and go as always.

use std::{
    fs,
    os::unix::fs::PermissionsExt,
    path::Path,
    process::Command,
    sync::mpsc::{RecvTimeoutError, sync_channel},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, anyhow, ensure};
use xtask::cluster::Cluster;

use crate::{
    DEADLINE, block_on,
    bystander::Bystander,
    program::follow,
    report::Report,
    rust_client::{RustClient, bounded, fetch, publish},
};

/// The number of the node that gets the limit.
const NODE: usize = 2;
/// The usual soft limit of open files.
const FILES: u32 = 1024;
/// The number of clients that do nothing.
const IDLE: u32 = 2000;
/// How long the idle clients stay once all are there. Unit: seconds.
const HOLD: &str = "5";
/// How long the program with the idle clients may run.
const LIMIT: Duration = Duration::from_secs(60);

/// Runs the case on a cluster that is up. The cluster is up afterwards, with its usual limit.
pub(super) fn run(cluster: &Cluster, report: &mut Report) {
    let hard = fs::read_to_string("/proc/self/limits").ok().as_deref().and_then(hard_limit);
    if hard.is_some_and(|hard| hard < 2 * IDLE) {
        report.skipped(&format!("{IDLE} idle clients: the hard limit of open files is {hard:?}"));
        return;
    }
    let begin = Instant::now();
    let limited = restart(cluster, Some(&format!("ulimit -Sn {FILES}"))).and_then(|()| serve(cluster));
    let behaviour = format!("a node that was started with {FILES} files serves others beside {IDLE} idle clients");
    report.record(&format!("{behaviour} ({:.1} s)", begin.elapsed().as_secs_f64()), limited);
    report.record("the node comes back with its usual limit", restart(cluster, None));
}

/// Restarts the node. `line` is a line of shell that is run before it; without one, the node is as usual again.
fn restart(cluster: &Cluster, line: Option<&str>) -> Result<()> {
    let own = cluster.spec().own_binary(NODE);
    let usual = own.with_extension("usual");
    if cluster.pid(NODE)?.is_some() {
        cluster.stop(NODE)?;
    }
    match line {
        Some(line) => {
            // In the middle of an upgrade a node may have a binary of its own.
            let binary = if own.exists() { fs::rename(&own, &usual).map(|()| usual)? } else { cluster.spec().binary() };
            let script = own.with_extension("sh");
            fs::write(&script, format!("#!/bin/sh\n{line}\nexec '{}' \"$@\"\n", binary.display()))?;
            fs::set_permissions(&script, fs::Permissions::from_mode(0o755))?;
            cluster.give_binary(NODE, &script)?;
        }
        None if usual.exists() => fs::rename(&usual, &own)?,
        None => fs::remove_file(&own)?,
    }
    cluster.start(NODE)
}

fn serve(cluster: &Cluster) -> Result<()> {
    let uris = [cluster.spec().uris()[NODE - 1].clone()];
    let bystander = Bystander::start(&uris)?;
    let done = beside_idle(&cluster.spec().binary(), &uris);
    let other = bystander.finish().context("a client that was there before suffered");
    done.and(other)
}

/// Lets clients come and go while the idle ones are there.
fn beside_idle(broker: &Path, uris: &[String; 1]) -> Result<()> {
    let (sender, events) = sync_channel(1);
    thread::scope(|scope| {
        let idle = scope.spawn(move || {
            follow(&mut idle_clients(broker, &uris[0]), LIMIT, |line| {
                if line.starts_with("opened ") {
                    // Nobody listens any more when the others have failed.
                    sender.send(()).ok();
                }
            })
        });
        let opened = events.recv_timeout(LIMIT);
        let client = RustClient::new(uris);
        let mut rounds = 0;
        let mut worked = Ok(());
        // The sender is gone when the idle clients are.
        while opened.is_ok() && worked.is_ok() && events.try_recv() != Err(std::sync::mpsc::TryRecvError::Disconnected)
        {
            worked = block_on(bounded(come_and_go(&client))).context("a new client beside the idle ones");
            rounds += 1;
        }
        let held = idle.join().map_err(|_| anyhow!("the idle clients' thread panicked"))?;
        held.context("the idle clients")?;
        ensure!(opened != Err(RecvTimeoutError::Timeout), "not within {} s", DEADLINE.as_secs());
        worked?;
        ensure!(rounds > 0, "nobody worked beside the idle clients");
        Ok(())
    })
}

/// Makes the command that starts the idle clients: the load generator as a process of its own, which may open as many
/// files as the system allows.
fn idle_clients(broker: &Path, uri: &str) -> Command {
    let mut command = Command::new("sh");
    command.args(["-c", "ulimit -Sn \"$(ulimit -Hn)\"; exec \"$0\" \"$@\""]).arg(broker);
    command.args(["perf", "connect", "--channel", "--uri", uri, "--count", &IDLE.to_string(), "--hold", HOLD]);
    command
}

/// Lives the whole life of a client: a queue, a message, and nothing left.
async fn come_and_go(client: &RustClient) -> Result<()> {
    client
        .with_queue(1, "guest", async |channel, queue| {
            publish(channel, "", queue, b"hello").await?;
            ensure!(fetch(channel, queue, true).await?.data == b"hello", "another message");
            Ok(())
        })
        .await
}

fn hard_limit(limits: &str) -> Option<u32> {
    let line = limits.lines().find_map(|line| line.strip_prefix("Max open files"))?;
    line.split_whitespace().nth(1)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hard_limit_is_the_second_number() {
        assert_eq!(
            hard_limit("Max open files            1024                 524288               files"),
            Some(524_288)
        );
        assert_eq!(hard_limit("Max open files            1024                 unlimited            files"), None);
    }
}
