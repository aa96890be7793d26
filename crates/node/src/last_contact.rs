//! Remembers when the node last took part in its cluster, so that a start without the others knows whether its users and queues
//! may be outdated.
//!
//! That time is the modification time of a file, which can be changed on a full disk. The file is empty, unless the node has
//! stopped while the cluster went on.

use std::{
    fs::{self, OpenOptions},
    io,
    path::{Path, PathBuf},
    time::{Duration, UNIX_EPOCH},
};

use ctl::progress::utc;
use replication::{Replication, clock};
use telemetry::Shutdown;
use types::Timestamp;

const FILE: &str = "last-contact";
const LEFT: &str = "The cluster went on when this node stopped.\n";
/// The file is touched this often.
const PERIOD: Duration = Duration::from_secs(60);
/// After a crash, the cluster is taken to have gone on if the node was away for this long.
const AWAY_MAX: Duration = Duration::from_secs(3600);

/// Returns why the node's data may be outdated, if it may.
pub(crate) fn doubt(data_dir: &Path, now: Timestamp) -> Option<String> {
    let file = fs::metadata(data_dir.join(FILE)).ok()?;
    let at: u64 = file.modified().ok()?.duration_since(UNIX_EPOCH).ok()?.as_millis().try_into().ok()?;
    let is_long_ago = Duration::from_millis(now.0.saturating_sub(at)) > AWAY_MAX;
    let at = utc(at);
    (file.len() > 0 || is_long_ago)
        .then(|| format!("this node has been out of its cluster since {at}, so its data may be outdated"))
}

/// Notes the contact while the node has one, until it stops.
pub(crate) async fn keep(data_dir: PathBuf, replication: Replication, root: Shutdown) {
    let touching = async {
        replication.caught_up().await;
        loop {
            if replication.lost_majority().is_none_or(|lost| !lost.is_most()) {
                write(data_dir.clone(), "").await;
            }
            tokio::time::sleep(PERIOD).await;
        }
    };
    tokio::select! {
        () = touching => {}
        () = root.triggered() => {}
    }
}

/// Notes that the node stops, if the other nodes have a majority without it.
pub(crate) async fn leave(data_dir: &Path, replication: &Replication) {
    let nodes = replication.cluster_status().nodes;
    if 2 * nodes.iter().filter(|node| node.live).count().saturating_sub(1) > nodes.len() {
        write(data_dir.to_owned(), LEFT).await;
    }
}

async fn write(data_dir: PathBuf, text: &'static str) {
    let write = move || {
        let mut file = OpenOptions::new().write(true).create(true).truncate(true).open(data_dir.join(FILE))?;
        io::Write::write_all(&mut file, text.as_bytes())?;
        file.set_modified(UNIX_EPOCH + Duration::from_millis(clock::now().0))
    };
    if let Ok(Err(error)) = tokio::task::spawn_blocking(write).await {
        tracing::warn!(%error, "cannot write the file last-contact, a start without the other nodes may take outdated users for current");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn data_is_in_doubt_after_a_stop_that_the_cluster_outlived_or_after_a_long_time() {
        let folder = tempfile::tempdir().unwrap();
        let is_in_doubt =
            |after: Duration| doubt(folder.path(), clock::now().plus_ms(after.as_secs() * 1000)).is_some();
        assert!(!is_in_doubt(2 * AWAY_MAX), "an older version has left no file");
        write(folder.path().to_owned(), LEFT).await;
        assert!(is_in_doubt(Duration::ZERO));
        write(folder.path().to_owned(), "").await;
        assert_eq!([Duration::ZERO, 2 * AWAY_MAX].map(is_in_doubt), [false, true]);
    }
}
