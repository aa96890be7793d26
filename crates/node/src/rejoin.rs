//! A node whose store is of no use to its cluster any more joins as a new member: it notes that in its data directory and
//! stops, and at its next start its old store is moved aside. That happens when it was removed while it was away and may join
//! anew, and when it runs on an old copy of its data.

use std::{
    env, fs,
    os::unix::process::CommandExt,
    path::{Path, PathBuf},
    process::{Command, ExitCode},
};

use anyhow::Context;
use replication::{OwnState, Replication};
use storage::damage;
use telemetry::Shutdown;

/// The file that says that the store belongs to no cluster any more.
const NOTE: &str = "removed";
/// The file that says that the store is an old copy.
const REVERTED: &str = "reverted";

fn note(data_dir: &Path) -> PathBuf {
    data_dir.join(NOTE)
}

/// Moves the store aside if it was found to be an old copy, or if the node was removed from its cluster and `may_rejoin`. The
/// next cluster that it finds lets it in as a new member. Returns the reason, if the node joins anew.
///
/// # Errors
/// When the store cannot be moved.
pub(crate) fn begin(data_dir: &Path, may_rejoin: bool) -> anyhow::Result<Option<&'static str>> {
    let removed = may_rejoin.then(|| (note(data_dir), "this node was removed from its cluster"));
    let reverted = (data_dir.join(REVERTED), "this node's store was an old copy");
    let mut why_new = None;
    for (note, reason) in removed.into_iter().chain([reverted]).filter(|(note, _)| note.exists()) {
        move_aside(data_dir, &note, reason)?;
        why_new = Some(reason);
    }
    Ok(why_new)
}

/// Returns whether [`begin`] may replace the store.
pub(crate) fn is_noted(data_dir: &Path) -> bool {
    note(data_dir).exists() || data_dir.join(REVERTED).exists()
}

fn move_aside(data_dir: &Path, note: &Path, reason: &str) -> anyhow::Result<()> {
    if damage::store(data_dir).exists() {
        let kept = damage::set_aside(data_dir, true)?;
        tracing::warn!(kept = %kept.display(), reason, "the old store was moved aside, this node joins as a new node");
    }
    fs::remove_file(note).with_context(|| format!("cannot remove {}", note.display()))
}

/// Stops the node when it finds that it runs on an old copy of its data, and notes that for [`restart_if_needed`].
pub(crate) async fn watch(data_dir: PathBuf, replication: Replication, root: Shutdown) {
    let evidence = tokio::select! {
        evidence = replication.reverted() => evidence,
        () = root.triggered() => return,
    };
    tracing::error!(
        %evidence,
        witness = replication.name_of(evidence.witness),
        "this node runs on an old copy of its data, such as a restored backup, and may have lost votes and confirmed messages: \
         it restarts, moves the store aside, and copies the data from the other nodes as a new member"
    );
    let note = data_dir.join(REVERTED);
    match fs::write(&note, format!("This node's store is an old copy: {evidence}.\n")) {
        Ok(()) => root.request("the store is an old copy"),
        Err(error) => root.fail(format!("cannot write {}: {error}; run `quorate set-aside --anyway`", note.display())),
    }
}

/// Replaces the process with a new start of the same command, if the node has stopped because its store is an old copy, or
/// is damaged and is to be recovered.
///
/// # Errors
/// When the program cannot be started again.
pub(crate) fn restart_if_needed(data_dir: &Path) -> anyhow::Result<()> {
    if !data_dir.join(REVERTED).exists() && !crate::recovery::wants_restart() {
        return Ok(());
    }
    let error = match env::current_exe() {
        Ok(program) => {
            let mut arguments = env::args_os();
            Command::new(program).arg0(arguments.next().unwrap_or_default()).args(arguments).exec()
        }
        Err(error) => error,
    };
    Err(error).context("cannot restart this node, whose store has to be replaced: start it again")
}

/// Waits until this node learns that it is no member any more.
pub(crate) async fn is_removed(replication: &Replication) {
    let mut changes = replication.own_state_changes();
    while replication.own_state() != OwnState::Gone {
        // The sender lives as long as the node.
        changes.changed().await.ok();
    }
}

/// Ends the start of a node that was removed: started again, it joins as a new one.
///
/// # Errors
/// When that cannot be noted.
pub(crate) fn stop(data_dir: &Path) -> anyhow::Result<ExitCode> {
    prepare(data_dir)?;
    tracing::warn!("this node was removed from its cluster: it stops, and will join as a new node at its next start");
    Ok(ExitCode::FAILURE)
}

/// Notes that the store can be moved aside.
///
/// # Errors
/// When the note cannot be written.
pub(crate) fn prepare(data_dir: &Path) -> anyhow::Result<()> {
    let note = note(data_dir);
    fs::write(&note, "This node was removed from its cluster; it joins as a new one.\n")
        .with_context(|| format!("cannot write {}", note.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_store_is_moved_aside_once_and_only_after_the_removal() {
        let folder = tempfile::tempdir().unwrap();
        let data = folder.path();
        fs::create_dir(damage::store(data)).unwrap();
        begin(data, true).unwrap();
        assert!(damage::store(data).exists(), "nobody has removed it");
        prepare(data).unwrap();
        begin(data, false).unwrap();
        assert!(damage::store(data).exists(), "it may not join anew");
        begin(data, true).unwrap();
        assert!(!damage::store(data).exists() && !note(data).exists());
        begin(data, true).unwrap();
    }

    #[test]
    fn an_old_copy_is_moved_aside_whatever_the_setting_and_is_kept() {
        let folder = tempfile::tempdir().unwrap();
        let data = folder.path();
        fs::create_dir(damage::store(data)).unwrap();
        fs::write(data.join(REVERTED), "").unwrap();
        assert_eq!(begin(data, false).unwrap(), Some("this node's store was an old copy"));
        let left: Vec<_> = fs::read_dir(data).unwrap().map(|entry| entry.unwrap().path()).collect();
        assert!(matches!(&left[..], [kept] if kept.is_dir() && *kept != damage::store(data)), "{left:?}");
    }
}
