//! What becomes of a store that is damaged: the node does not serve with it. It is rebuilt, or moved aside so that the node
//! starts with an empty one. Nothing here deletes a store.
//!
//! A note in the data directory has a node that stopped for damage [examine](reexamine) its store before it starts again:
//! what is damaged may be found only when it is read, and a read may have failed for a passing reason.

use std::{
    fs,
    io::{self, Write},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    sync::Arc,
    time::UNIX_EPOCH,
};

pub use crate::rocks::rebuild::References;
use crate::{
    Error, Options,
    error::may_pass,
    rocks::{
        Ballast,
        examine::examine,
        files, folder_bytes,
        rebuild::{self, discard},
        suspect_blobs,
    },
};

/// The store, in the data directory.
const STORE: &str = "store";
/// The note, beside it.
const NOTE: &str = "DAMAGED";
/// The last note that an examination has not confirmed.
const CLEARED: &str = "damage.cleared";
/// Ends the note if the damage is that of a file, and may be confined to message bodies.
const MAY_BE_REBUILT: &str = "\nThe store may be rebuilt.\n";
/// The copy of the store while it is made, and when it is complete.
const REBUILDING: &str = "store.rebuilding";
const REBUILT: &str = "store.rebuilt";
/// Lies in the complete copy if the old store is to keep only the files that the copy lacks.
const PRUNE: &str = "PRUNE";
/// The beginning of the name of a store that was moved aside.
const SET_ASIDE: &str = "store.damaged-";

/// The store in a data directory was found damaged before, and has not been moved aside since.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{what}; {}", advice(.what, .data_dir))]
pub struct KnownDamage {
    what: String,
    data_dir: PathBuf,
    may_be_rebuilt: bool,
}

impl KnownDamage {
    /// Returns whether [`rebuild()`] is worth trying.
    pub fn may_be_rebuilt(&self) -> bool {
        self.may_be_rebuilt
    }

    /// Returns the damage that was found.
    pub fn what(&self) -> &str {
        &self.what
    }
}

/// What an examination has found in a store that was noted as damaged.
#[derive(Clone, Debug)]
pub enum Finding {
    /// It can be used, and the note is removed. Message bodies may still be unreadable.
    Sound,
    /// It has tables that [`rebuild()`] can do without.
    DamagedTables(Error),
    /// It cannot be used as it is.
    Unusable(Error),
}

/// The reason why a store was not moved aside.
#[derive(Debug, thiserror::Error)]
pub enum SetAsideError {
    /// There is no store in this data directory.
    #[error("{} contains no store", .0.display())]
    NoStore(PathBuf),
    /// Another process has the store open.
    #[error(transparent)]
    InUse(Error),
    /// The store in this data directory shows no damage.
    #[error(
        "the store in {} opens without errors and shows no damage now; use --anyway to move it aside regardless",
        .0.display()
    )]
    Undamaged(PathBuf),
    /// It is not known whether the store is damaged.
    #[error("cannot examine the store; use --anyway to move it aside regardless")]
    Unexamined(#[source] Error),
    /// The folder of the store could not be renamed.
    #[error("cannot move {}", .0.display())]
    Move(PathBuf, #[source] io::Error),
    /// The note about the damage could not be removed. The store is moved already.
    #[error("cannot remove {}", .0.display())]
    RemoveNote(PathBuf, #[source] io::Error),
}

/// Returns the folder of the store in a data directory.
pub fn store(data_dir: &Path) -> PathBuf {
    data_dir.join(STORE)
}

/// Returns whether a data directory has a store, counting a rebuilt one that [`finish_replacement`] will put in its place.
///
/// # Errors
/// When the disk fails to tell. Taking that for "no" would start an empty store beside the real one.
pub fn has_store(data_dir: &Path) -> io::Result<bool> {
    Ok(store(data_dir).try_exists()? || data_dir.join(REBUILT).try_exists()?)
}

/// Returns whether a folder is that of a store, in use or set aside.
///
/// # Errors
/// When the disk fails to tell.
pub fn is_store(folder: &Path) -> io::Result<bool> {
    folder.join(files::CURRENT).try_exists()
}

/// Returns the file that a process locks with `fcntl` while it runs with the store in a data directory.
pub fn lock_file(data_dir: &Path) -> PathBuf {
    store(data_dir).join(files::LOCK)
}

/// Checks whether the store in a data directory was found damaged before.
///
/// # Errors
/// When it was; the text says what is damaged, and what to do.
pub fn refuse_known(data_dir: &Path) -> Result<(), KnownDamage> {
    let note = match fs::read_to_string(data_dir.join(NOTE)) {
        Ok(note) => note,
        Err(_) if matches!(data_dir.join(NOTE).try_exists(), Ok(false)) => return Ok(()),
        Err(error) => format!("the file {NOTE} cannot be read: {error}"),
    };
    let may_be_rebuilt = note.ends_with(MAY_BE_REBUILT);
    let what = note.strip_suffix(MAY_BE_REBUILT).unwrap_or(&note).trim_end();
    Err(KnownDamage { what: what.to_owned(), data_dir: data_dir.to_owned(), may_be_rebuilt })
}

/// Notes in the data directory what is wrong with its store, and logs it.
pub fn note(data_dir: &Path, error: &Error) {
    let what = error.with_cause();
    let end = if matches!(error, Error::Unreadable { .. }) { MAY_BE_REBUILT } else { "\n" };
    if let Err(failed) = write_note(&data_dir.join(NOTE), &format!("{what}{end}")) {
        tracing::error!(error = %failed, "cannot write the file DAMAGED");
    }
    tracing::error!(what, "the store is damaged, the node cannot run with it");
}

/// Writes a small file in a data directory durably.
///
/// # Errors
/// When the disk fails.
pub fn write_note(path: &Path, text: &str) -> io::Result<()> {
    let mut file = fs::File::create(path)?;
    file.write_all(text.as_bytes())?;
    file.sync_all()?;
    sync_parent(path)
}

/// Removes such a file durably, if it exists.
///
/// # Errors
/// When the disk fails.
pub fn remove_note(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed.and_then(|()| sync_parent(path)),
    }
}

fn sync_parent(path: &Path) -> io::Result<()> {
    let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty());
    fs::File::open(parent.unwrap_or_else(|| Path::new(".")))?.sync_all()
}

fn rename(from: &Path, to: &Path) -> io::Result<()> {
    fs::rename(from, to)?;
    sync_parent(to)
}

/// Judges a store that was found damaged by what it is now.
///
/// # Errors
/// When it cannot be examined, as without its key, or the note cannot be removed.
pub fn reexamine(known: &KnownDamage, options: &Options) -> Result<Finding, Error> {
    let KnownDamage { what, data_dir, .. } = known;
    let (store, cleared) = (store(data_dir), data_dir.join(CLEARED));
    match examine(&store, options, Some(what)).map(|examined| examined.error) {
        Ok(None) => {}
        Ok(Some(error)) => return Ok(Finding::DamagedTables(error)),
        Err(error) if error.is_damage() => return Ok(Finding::Unusable(error)),
        Err(error) => return Err(error),
    }
    let failed = |error: io::Error| Error::disk("removing the file DAMAGED", error);
    // The note may be written, and the store opened, only with this space.
    Ballast::remove(&store).map_err(failed)?;
    if files::names_blob(what) {
        suspect_blobs(&store).map_err(failed)?;
    } else if !may_pass(what) {
        // Records may be readable and yet contradict each other, which only their use shows.
        if fs::read_to_string(&cleared).is_ok_and(|earlier| earlier == *what) {
            return Ok(Finding::Unusable(Error::StoreDamaged { path: store, what: format!("twice, {what}") }));
        }
        write_note(&cleared, what).map_err(failed)?;
    }
    remove_note(&data_dir.join(NOTE)).map_err(failed)?;
    Ok(Finding::Sound)
}

/// Returns the size of the store in a data directory, and the free space beside it. Unit: bytes.
///
/// # Errors
/// When the directory cannot be read.
pub fn size_and_free(data_dir: &Path) -> io::Result<(u64, u64)> {
    let space = rustix::fs::statvfs(data_dir)?;
    // It is deleted when the store is set aside.
    let ballast = Ballast::bytes_in(&store(data_dir))?;
    let free = space.f_bavail.saturating_mul(space.f_frsize);
    Ok((folder_bytes(&store(data_dir))?.saturating_sub(ballast), free.saturating_add(ballast)))
}

/// Returns the number of stores in a data directory that were moved aside.
pub fn stores_set_aside(data_dir: &Path) -> usize {
    set_aside_paths(data_dir).len()
}

/// Returns the folders of those stores, the newest first.
pub(crate) fn set_aside_paths(data_dir: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(data_dir).into_iter().flatten().flatten();
    let stores = entries.filter(|entry| entry.file_name().to_string_lossy().starts_with(SET_ASIDE));
    let mut paths: Vec<PathBuf> = stores.map(|entry| entry.path()).collect();
    paths.sort_by(|one, other| other.cmp(one));
    paths
}

/// Replaces a store with one that lacks its damaged tables and has all that can be read of them, and moves the old one
/// aside. Returns the number of log entries whose bodies are left out. Reading one of those gives [`Error::Body`].
///
/// # Errors
/// When anything else is damaged, or the new store cannot be written or lacks a write of the old one. The store is unchanged then,
/// unless only the exchange of the two has failed. So [`finish_replacement`] must succeed before the store is used again.
pub fn rebuild(data_dir: &Path, options: &Options, references: References<'_>) -> Result<u64, Error> {
    let failed = |error: io::Error| Error::disk("replacing the store with its copy", error);
    let (store, new) = (store(data_dir), data_dir.join(REBUILDING));
    let known = refuse_known(data_dir).err().filter(|known| files::names_table(&known.what));
    let old = examine(&store, options, known.as_ref().map(KnownDamage::what))?;
    Ballast::remove(&store).map_err(failed)?;
    let rebuilt = rebuild::rebuild(old, &new, options, references);
    let left_out = rebuilt.or_else(|error| discard(&new).map_err(failed).and(Err(error)))?;
    suspect_blobs(&new).map_err(failed)?;
    let (size, free) = size_and_free(data_dir).map_err(failed)?;
    if free < size && !left_out.may_return {
        write_note(&new.join(PRUNE), "").map_err(failed)?;
    }
    rename(&new, &data_dir.join(REBUILT)).map_err(failed)?;
    finish_replacement(data_dir).map_err(failed)?;
    Ok(left_out.entries)
}

/// Removes the files from an old store that it shares with the new one. It would keep their space from being freed.
fn prune(old: &Path) -> io::Result<()> {
    for entry in fs::read_dir(old)? {
        let entry = entry?;
        if entry.metadata()?.nlink() > 1 {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

/// Completes a [`rebuild()`] or [`set_aside`] that a crash or an error has interrupted. Changes nothing otherwise.
///
/// # Errors
/// When a folder cannot be found or renamed, or the note cannot be removed.
pub fn finish_replacement(data_dir: &Path) -> io::Result<()> {
    discard(&data_dir.join(REBUILDING))?;
    adopt_rebuilt(data_dir)?;
    if store(data_dir).try_exists()? { Ok(()) } else { remove_note(&data_dir.join(NOTE)) }
}

/// Puts a complete copy in the place of the store, if there is one. Left there, it would later replace a store with newer writes.
fn adopt_rebuilt(data_dir: &Path) -> io::Result<()> {
    let (store, rebuilt) = (store(data_dir), data_dir.join(REBUILT));
    if !rebuilt.try_exists()? {
        return Ok(());
    }
    if store.try_exists()? {
        if rebuilt.join(PRUNE).try_exists()? {
            prune(&store)?;
        }
        rename(&store, &free_name(data_dir, &store)?)?;
    }
    remove_note(&data_dir.join(NOTE))?;
    remove_note(&rebuilt.join(PRUNE))?;
    rename(&rebuilt, &store)
}

/// What an operator does about it.
fn advice(what: &str, data_dir: &Path) -> String {
    let first = if may_pass(what) { "start the node again when its storage works. If the error stays, " } else { "" };
    let data_dir = data_dir.display();
    format!(
        "{first}make sure that the other nodes are healthy, then run `quorate set-aside --data-dir {data_dir}` and start the node \
         again; `quorate backup salvage` saves the messages that only this node has"
    )
}

/// Checks the key of a store that is about to be replaced, as far as that store can be read. Changes nothing.
///
/// # Errors
/// When it is sealed, and these keys do not open it.
pub fn check_key(data_dir: &Path, keys: crate::SealKeys) -> Result<(), Error> {
    let options = Options { keys, ..Options::new(Arc::new(|_| {})) };
    match crate::rocks::check_key(&store(data_dir), &options, &rocksdb::Cache::new_lru_cache(0)) {
        Err(error @ (Error::KeyMissing | Error::KeyWrong)) => Err(error),
        // Any other error is the recovery's to deal with.
        Err(_) | Ok(()) => Ok(()),
    }
}

/// Moves a damaged store aside, so that the node starts with an empty one, and returns where it is now. With `anyway`,
/// moves a store that shows no damage, too.
///
/// # Errors
/// When there is no store, it is in use or shows no damage, or it cannot be moved.
pub fn set_aside(data_dir: &Path, anyway: bool) -> Result<PathBuf, SetAsideError> {
    let (from, note) = (store(data_dir), data_dir.join(NOTE));
    let is_there = adopt_rebuilt(data_dir).and_then(|()| from.try_exists());
    if !is_there.map_err(|error| SetAsideError::Move(from.clone(), error))? {
        return Err(SetAsideError::NoStore(data_dir.to_owned()));
    }
    let mut options = Options::new(Arc::new(|_| {}));
    options.memory_bytes = Options::MEMORY_BYTES_MIN;
    let known = refuse_known(data_dir).err();
    let what = known.as_ref().map_or("", KnownDamage::what);
    let needs_damage = !anyway && (known.is_none() || may_pass(what));
    match examine(&from, &options, Some(what)).map(|examined| examined.error) {
        Err(error @ Error::Locked { .. }) => return Err(SetAsideError::InUse(error)),
        Ok(None) | Err(Error::KeyMissing | Error::Format { .. }) if needs_damage => {
            return Err(SetAsideError::Undamaged(data_dir.to_owned()));
        }
        Err(error) if needs_damage && !error.is_damage() => return Err(SetAsideError::Unexamined(error)),
        Err(_) | Ok(_) => {}
    }
    let to = Ballast::remove(&from).and_then(|()| free_name(data_dir, &from));
    let to = to.and_then(|to| rename(&from, &to).map(|()| to)).map_err(|error| SetAsideError::Move(from, error))?;
    for note in [data_dir.join(CLEARED), note] {
        remove_note(&note).map_err(|error| SetAsideError::RemoveNote(note, error))?;
    }
    Ok(to)
}

/// A name that nothing in the data directory has, made of the time at which the store was changed last.
fn free_name(data_dir: &Path, store: &Path) -> io::Result<PathBuf> {
    let modified = fs::metadata(store)?.modified()?.duration_since(UNIX_EPOCH).unwrap_or_default();
    let mut number = modified.as_secs();
    loop {
        let name = data_dir.join(format!("{SET_ASIDE}{number}"));
        if !name.try_exists()? {
            return Ok(name);
        }
        number += 1;
    }
}

#[cfg(test)]
mod tests {
    use types::GroupId;

    use super::*;
    use crate::RocksStore;

    fn options() -> Options {
        let mut options = Options::new(Arc::new(|_| {}));
        options.memory_bytes = Options::MEMORY_BYTES_MIN;
        options
    }

    #[test]
    fn a_store_that_was_found_damaged_is_refused_until_it_is_set_aside() {
        let folder = tempfile::tempdir().unwrap();
        drop(RocksStore::open(store(folder.path()), options()).unwrap());
        refuse_known(folder.path()).unwrap();
        let error = Error::Damaged { group: GroupId(3), what: "an entry is cut short" };
        note(folder.path(), &error);
        let refused = refuse_known(folder.path()).unwrap_err().to_string();
        assert!(refused.contains("cut short") && refused.contains("quorate set-aside"), "{refused}");
        let kept = set_aside(folder.path(), false).unwrap();
        assert!(kept.join("CURRENT").exists());
        refuse_known(folder.path()).unwrap();
        assert!(!store(folder.path()).exists());
    }

    #[test]
    fn a_store_that_is_well_or_in_use_stays_where_it_is() {
        let folder = tempfile::tempdir().unwrap();
        let open = RocksStore::open(store(folder.path()), options()).unwrap();
        assert!(set_aside(folder.path(), true).unwrap_err().to_string().contains("in use"));
        drop(open);
        assert!(set_aside(folder.path(), false).is_err());
        assert!(store(folder.path()).exists());
        set_aside(folder.path(), true).unwrap();
    }

    #[test]
    fn a_store_that_cannot_be_opened_can_be_set_aside() {
        let folder = tempfile::tempdir().unwrap();
        drop(RocksStore::open(store(folder.path()), options()).unwrap());
        fs::write(store(folder.path()).join("CURRENT"), "nonsense\n").unwrap();
        set_aside(folder.path(), false).unwrap();
        assert!(!store(folder.path()).exists());
    }
}
