//! A drain that ends when the node is started again, as that of RabbitMQ does: hooks drain a node before its process
//! stops, and nobody tells the next process to serve clients.
//!
//! The cluster knows only that the node is drained. A file in the node's data directory says that the next process ends
//! that.

use std::{
    fs, io,
    path::{Path, PathBuf},
    time::Duration,
};

use metadata::MemberState;
use replication::{OwnState, Replication};

/// Name of the file.
const FILE: &str = "drained-until-restart";
/// The pause between two attempts to end a drain. It needs a majority.
const ROUND: Duration = Duration::from_secs(1);

/// Notes whether a drain of this node ends with its process.
pub(super) async fn note(data_dir: String, until_restart: bool) -> io::Result<()> {
    let path = PathBuf::from(data_dir).join(FILE);
    let write = move || if until_restart { fs::write(path, "") } else { remove(&path) };
    tokio::task::spawn_blocking(write).await.map_err(io::Error::other)?
}

/// Ends the drain that an earlier process of this node has noted.
pub(super) async fn end(replication: Replication, data_dir: String) {
    let path = PathBuf::from(data_dir).join(FILE);
    if !path.exists() {
        return;
    }
    // Before that the state of the member may be an old one.
    replication.caught_up().await;
    let Some(name) = replication.name_of(replication.node()) else { return };
    while replication.own_state() == OwnState::Member(MemberState::Draining) {
        match replication.undrain(&name).await {
            Ok(_) => tracing::info!("this node was drained until its restart and serves clients again"),
            Err(error) => {
                tracing::debug!(%error, "cannot end the drain of this node yet");
                tokio::time::sleep(ROUND).await;
            }
        }
    }
    if let Err(error) = remove(&path) {
        tracing::warn!(%error, path = %path.display(), "cannot delete the file that marks this node as drained");
    }
}

fn remove(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        Ok(()) | Err(_) => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_note_is_there_until_it_is_taken_back() {
        let dir = tempfile::tempdir().unwrap();
        let (data_dir, file) = (dir.path().display().to_string(), dir.path().join(FILE));
        note(data_dir.clone(), false).await.unwrap();
        note(data_dir.clone(), true).await.unwrap();
        assert!(file.exists());
        note(data_dir, false).await.unwrap();
        assert!(!file.exists());
    }
}
