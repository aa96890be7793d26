//! `quorate ctl backup follow`: fetches rounds into a directory, for a standby site and restore points (ADR 0080).

use std::{
    io::{self, Cursor, Read},
    path::{Path, PathBuf},
    sync::mpsc::{self, Receiver, RecvTimeoutError},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail, ensure};
use archive::rounds::{self, Claim, Directory, Follower, Keep, Stored, Summary};
use serde_json::{Value, json};
use time::OffsetDateTime;

use super::Packing;
use crate::{
    bytes,
    client::{Client, Error},
    progress::{exact_utc, size},
    terminal::complain,
};

pub(super) const FOLLOWER: &str = "quorate/backup/follower";
/// The longest wait after failures, unless the rounds are rarer anyway.
const BACK_OFF_MAX: Duration = Duration::from_secs(60);
/// The silence after which a line counts as dead. A node may take two minutes for the cut.
const SILENCE_MAX: Duration = Duration::from_secs(180);
/// A partial round with a longer pause has waited for a slow group. Unit: microseconds.
const FUTILE_PAUSE_US: u64 = 100_000;
/// A node whose clock is further ahead is warned of. Unit: milliseconds.
const CLOCK_AHEAD_MS_MAX: u64 = 60_000;
const CHUNK_BYTES: usize = 128 * 1024;

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Follow {
    /// The directory, which is created if it is missing; `quorate restore` takes it
    directory: PathBuf,
    /// The time from one round to the next
    #[arg(long, default_value = "10s", value_name = "TIME", value_parser = rounds::duration_ms)]
    every: u64,
    /// The rounds that stay, as pairs of a step and an age: at first all:1h,1h:1d, which is all for an hour and one of each hour for a day, and later the rule that was last given
    #[arg(long, value_name = "RULE")]
    keep: Option<Keep>,
    /// Store one round and exit; fail if it is partial
    #[arg(long)]
    pub(in crate::commands) once: bool,
    /// Most bytes per second, before compression; 0 for no limit
    #[arg(long, default_value = "20MiB", value_name = "BYTES", value_parser = bytes::parsed)]
    rate: u64,
    /// Seconds after which a round is given up
    #[arg(long, default_value_t = 43_200, value_name = "SECONDS")]
    timeout: u32,
    #[command(flatten)]
    packing: Packing,
}

/// The answer of a node, read on another thread so that silence is noticed. The client limits only the total time.
struct Download {
    node: String,
    chunks: Receiver<Result<Vec<u8>, Error>>,
    unread: Cursor<Vec<u8>>,
}

impl Follow {
    pub(super) fn run(&self, client: &Client) -> Result<()> {
        let packing = rounds::Packing::new(self.packing.compress, self.packing.recipients()?)?;
        let cannot_use = || format!("cannot keep rounds in {}", self.directory.display());
        let folder = Box::new(Claim::take(&self.directory).with_context(cannot_use)?);
        let mut follower =
            Follower::open(folder, packing, self.keep.clone(), &mut report_damage).with_context(cannot_use)?;
        let (every, mut failures, mut has_worked) = (Duration::from_millis(self.every), 0, false);
        loop {
            let begin = Instant::now();
            let wait = match self.round(client, &mut follower) {
                Ok(Summary { gaps, .. }) if self.once => {
                    ensure!(gaps.is_empty(), "the round is partial: repeat the command");
                    return Ok(());
                }
                Ok(Summary { gaps, manifest, .. }) if !gaps.is_empty() && manifest.pause_us > FUTILE_PAUSE_US => {
                    (failures, has_worked) = (failures + 1, true);
                    back_off(every, failures)
                }
                Ok(_) => {
                    (failures, has_worked) = (0, true);
                    every.saturating_sub(begin.elapsed())
                }
                Err(error) if self.once => return Err(error),
                Err(error) if !has_worked && error.downcast_ref().is_some_and(is_of_settings) => return Err(error),
                Err(error) if matches!(error.downcast_ref(), Some(rounds::Error::OtherFollower)) => return Err(error),
                Err(error) => {
                    failures += 1;
                    let wait = back_off(every, failures);
                    complain(&format!("Warning: {error:#}. Trying again in {} s.", wait.as_secs()));
                    wait
                }
            };
            thread::sleep(wait);
        }
    }

    fn round(&self, client: &Client, follower: &mut Follower) -> Result<Summary> {
        // Before the round too, since a full disk would otherwise stay full.
        follower.prune(now_ms()).context("cannot delete old rounds")?;
        follower.scrub(&mut report_damage).context("cannot check the stored files")?;
        let stored = match self.fetch(client, follower) {
            Err(error) if matches!(error.downcast_ref(), Some(rounds::Error::Incomplete(_))) => {
                complain(&format!("Warning: {error:#}. Fetching a full copy."));
                self.fetch(client, follower)?
            }
            stored => stored?,
        };
        report_stored(&stored);
        follower.prune(now_ms()).context("cannot delete old rounds")?;
        // The alert goes on while rounds are partial.
        if stored.summary.gaps.is_empty() {
            let told = client.put(&format!("{FOLLOWER}?time_ms={}", stored.summary.manifest.time_ms), &json!({}));
            told.context("the round is stored, but the cluster does not know that")?;
        }
        Ok(stored.summary)
    }

    fn fetch(&self, client: &Client, follower: &mut Follower) -> Result<Stored> {
        let (path, base) = (format!("quorate/backup/round?rate={}", self.rate), follower.base().encode().to_vec());
        let mut download = match Download::start(client, path, base, Duration::from_secs(self.timeout.into())) {
            Err(Error::NotFound(_)) => bail!("the node's version has no rounds: upgrade it"),
            download => download?,
        };
        follower.store(&mut download).context("the round is not stored")
    }
}

fn report_stored(Stored { summary, blob_bytes, bytes, is_of_other_cluster, .. }: &Stored) {
    let Summary { number, manifest, gaps, .. } = summary;
    let kind = if gaps.is_empty() { "round" } else { "partial round" };
    complain(&format!(
        "Stored {kind} {number} of {}: {} of messages, {} of state. Queues were paused for {} ms.",
        exact_utc(manifest.time_ms),
        size(*blob_bytes),
        size(bytes - blob_bytes),
        manifest.pause_us.div_ceil(1000),
    ));
    for gap in gaps {
        complain(&format!("Warning: round {number} is partial: {gap}."));
    }
    if *is_of_other_cluster {
        complain("Warning: this is another cluster than before. The last round of the earlier one stays.");
    }
    if manifest.time_ms > now_ms() + CLOCK_AHEAD_MS_MAX {
        complain("Warning: the node's clock is ahead of this machine's, so --at may miss the round: check NTP.");
    }
}

/// Returns the time of this machine. Unit: milliseconds since 1970.
fn now_ms() -> u64 {
    u64::try_from(OffsetDateTime::now_utc().unix_timestamp_nanos() / 1_000_000).unwrap_or(0)
}

/// Returns what the cluster knows of its follower's last round, if it has a follower and the user may see that.
pub(in crate::commands) fn stored_round(client: &Client) -> Result<Option<Value>, Error> {
    match client.get(FOLLOWER) {
        Err(Error::Refused(_) | Error::NotFound(_)) => Ok(None),
        found => found.map(Some),
    }
}

/// Lists the rounds in a directory.
pub(super) fn list(directory: &Path) -> Result<String> {
    let rounds = rounds::list(&Directory(directory.to_owned()));
    let rounds = rounds.with_context(|| format!("cannot read {}", directory.display()))?;
    let row = |(number, summary): (u64, Result<Summary, rounds::Error>)| match summary {
        Ok(Summary { manifest, gaps, .. }) => {
            let age_s = now_ms().cast_signed().saturating_sub_unsigned(manifest.time_ms) / 1000;
            let id = manifest.origin.iter().flat_map(|origin| &origin.cluster_id);
            let cluster = String::from_iter(id.take(4).map(|byte| format!("{byte:02x}")));
            let gaps = Vec::from_iter(gaps.iter().map(ToString::to_string)).join("; ");
            format!("{number}\t{}\t{age_s}\t{cluster}\t{gaps}\n", exact_utc(manifest.time_ms))
        }
        Err(error) => format!("{number}\t\t\t\t{error}\n"),
    };
    Ok(format!("round\ttime\tage_seconds\tcluster\tlacks\n{}", String::from_iter(rounds.into_iter().map(row))))
}

fn report_damage(error: rounds::Error) {
    complain(&format!("Warning: {error}. The next round does not depend on it."));
}

fn is_of_settings(error: &Error) -> bool {
    matches!(error, Error::Refused(_) | Error::NoCredentials(_) | Error::Failed { status: 400, .. })
}

/// Each attempt may pause the queues in vain, so attempts become rarer while they fail.
fn back_off(every: Duration, failures: u32) -> Duration {
    every.saturating_mul(2_u32.saturating_pow(failures)).min(BACK_OFF_MAX.max(every))
}

impl Download {
    fn start(client: &Client, path: String, body: Vec<u8>, timeout: Duration) -> Result<Self, Error> {
        let (client, node, (sender, chunks)) = (client.clone(), client.node().to_owned(), mpsc::sync_channel(8));
        thread::spawn(move || {
            let copy = || {
                let (mut answer, mut buffer) = (client.download(&path, &body, timeout)?, vec![0; CHUNK_BYTES]);
                loop {
                    let broken = |error: io::Error| Error::Unreachable {
                        node: client.node().to_owned(),
                        why: error.to_string(),
                    };
                    let count = answer.read(&mut buffer).map_err(broken)?;
                    if count == 0 || sender.send(Ok(buffer[..count].to_vec())).is_err() {
                        return Ok(());
                    }
                }
            };
            // A round that was given up needs no reason.
            copy().map_err(|error| sender.send(Err(error)).ok()).ok();
        });
        let mut this = Download { node, chunks, unread: Cursor::default() };
        this.receive().map(|()| this)
    }

    fn receive(&mut self) -> Result<(), Error> {
        self.unread = Cursor::new(match self.chunks.recv_timeout(SILENCE_MAX) {
            Ok(chunk) => chunk?,
            Err(RecvTimeoutError::Disconnected) => Vec::new(),
            Err(RecvTimeoutError::Timeout) => return Err(Error::Timeout(self.node.clone())),
        });
        Ok(())
    }
}

impl Read for Download {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if usize::try_from(self.unread.position()) == Ok(self.unread.get_ref().len()) {
            self.receive().map_err(io::Error::other)?;
        }
        self.unread.read(buffer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attempts_become_rarer_while_they_fail() {
        let waits = |every| [1, 2, 3, 1000].map(|failures| back_off(Duration::from_secs(every), failures).as_secs());
        assert_eq!([waits(10), waits(300)], [[20, 40, 60, 60], [300; 4]]);
    }
}
