//! Notes that a node's store is of no use to its cluster any more: the node was removed while it was away, or runs on an old
//! copy of its data. It stops then, and its next start acts on the note.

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

use crate::data_dir::{exists, has_store};

/// The file that says that the store belongs to no cluster any more.
const NOTE: &str = "removed";
/// The file that says that the store is an old copy.
const REVERTED: &str = "reverted";

fn note(data_dir: &Path) -> PathBuf {
    data_dir.join(NOTE)
}

/// Moves the store aside if the node was removed from its cluster and `may_rejoin`. The next cluster that it finds lets it in
/// as a new member. Returns the reason, if the node joins anew.
///
/// # Errors
/// When the store cannot be moved.
pub(crate) fn begin(data_dir: &Path, may_rejoin: bool) -> anyhow::Result<Option<&'static str>> {
    let reason = "this node was removed from its cluster";
    if !may_rejoin || !exists(&note(data_dir))? {
        return Ok(None);
    }
    if has_store(data_dir)? {
        let kept = damage::set_aside(data_dir, true)?;
        tracing::warn!(kept = %kept.display(), reason, "the old store was moved aside, this node joins as a new node");
    }
    remove(&note(data_dir))?;
    Ok(Some(reason))
}

/// Returns whether the store may be replaced at this start.
///
/// # Errors
/// When the disk fails.
pub(crate) fn is_noted(data_dir: &Path) -> anyhow::Result<bool> {
    Ok(exists(&note(data_dir))? || exists(&data_dir.join(REVERTED))?)
}

/// Returns whether the store was found to be an old copy. That ends with the store, and with a new `cluster.restored`.
///
/// # Errors
/// When the note cannot be read or removed.
pub(crate) fn is_old_copy(data_dir: &Path, restored: &str) -> anyhow::Result<bool> {
    let note = data_dir.join(REVERTED);
    if !exists(&note)? {
        return Ok(false);
    }
    let text = fs::read(&note).with_context(|| format!("cannot read {}", note.display()))?;
    let is_restored = !restored.is_empty() && !text.ends_with(label_line(restored).as_bytes());
    if is_restored || !has_store(data_dir)? {
        return forget_old_copy(data_dir).map(|()| false);
    }
    Ok(true)
}

/// Removes the note that the store is an old copy.
///
/// # Errors
/// When the disk fails.
pub(crate) fn forget_old_copy(data_dir: &Path) -> anyhow::Result<()> {
    remove(&data_dir.join(REVERTED))
}

fn remove(note: &Path) -> anyhow::Result<()> {
    damage::remove_note(note).with_context(|| format!("cannot remove {}", note.display()))
}

fn label_line(restored: &str) -> String {
    format!("cluster.restored was {restored:?}.\n")
}

/// Stops the node when it finds that it runs on an old copy of its data, and notes that for [`restart_if_needed`].
pub(crate) async fn watch(data_dir: PathBuf, restored: String, replication: Replication, root: Shutdown) {
    let evidence = tokio::select! {
        evidence = replication.reverted() => evidence,
        () = root.triggered() => return,
    };
    tracing::error!(
        %evidence,
        witness = replication.name_of(evidence.witness),
        "this node runs on an old copy of its data, such as a restored backup, and may have lost votes and confirmed messages: \
         it restarts, and joins as a new member if the other nodes have all its data"
    );
    let note = data_dir.join(REVERTED);
    match damage::write_note(
        &note,
        &format!("This node's store is an old copy: {evidence}.\n{}", label_line(&restored)),
    ) {
        Ok(()) => {
            crate::recovery::restart_to_recover();
            root.request("the store is an old copy");
        }
        Err(error) => root.fail(format!("cannot write {}: {error}; run `quorate set-aside --anyway`", note.display())),
    }
}

/// Replaces the process with a new start of the same command, if the node has stopped because its store is an old copy, or
/// is damaged and is to be recovered.
///
/// # Errors
/// When the program cannot be started again.
pub(crate) fn restart_if_needed() -> anyhow::Result<()> {
    if !crate::recovery::wants_restart() {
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
    damage::write_note(&note, "This node was removed from its cluster; it joins as a new one.\n")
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
    fn a_store_is_an_old_copy_until_it_is_gone_or_all_volumes_are_restored_under_a_new_label() {
        let folder = tempfile::tempdir().unwrap();
        let data = folder.path();
        fs::create_dir(damage::store(data)).unwrap();
        let is_old_with = |label| is_old_copy(data, label).unwrap();
        fs::write(data.join(REVERTED), label_line("monday")).unwrap();
        assert_eq!(begin(data, true).unwrap(), None, "only the other nodes can say that it may go");
        assert_eq!(["", "monday", "tuesday", ""].map(is_old_with), [true, true, false, false]);
        fs::write(data.join(REVERTED), "").unwrap();
        fs::remove_dir(damage::store(data)).unwrap();
        assert!(!is_old_with("") && !is_noted(data).unwrap());
    }
}
