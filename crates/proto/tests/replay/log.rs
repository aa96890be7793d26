//! The file of a log with its digests, and its replay.

use std::{
    fs,
    panic::{AssertUnwindSafe, catch_unwind},
    path::{Path, PathBuf},
    sync::Once,
};

use bytes::Bytes;
use prost::Message;

use crate::{digest, record};

/// A state machine as the replay sees it.
pub(crate) trait Replica: Default {
    /// The name of its crate, with which the names of its logs begin.
    const CRATE: &str;

    /// Applies an entry, and returns the digest of its outcome.
    fn replay(&mut self, entry: &Entry) -> u32;
    /// Returns the digest of what readers take from the state without an entry.
    fn observe(&self) -> u32;
    fn save(&self) -> Vec<(u64, Bytes)>;
    fn load(segments: Vec<(u64, Bytes)>) -> Result<Self, String>;
}

/// The content of a file, which is this Protobuf message in one frame of zstd.
#[derive(Clone, Message)]
pub(crate) struct Log {
    #[prost(string, tag = "1")]
    pub(crate) name: String,
    #[prost(message, repeated, tag = "2")]
    pub(crate) entries: Vec<Entry>,
}

#[derive(Clone, Message)]
pub(crate) struct Entry {
    #[prost(uint64, tag = "1")]
    pub(crate) index: u64,
    /// Unit: milliseconds.
    #[prost(uint64, tag = "2")]
    pub(crate) proposed_at: u64,
    /// The chunks of a group or the commands of the metadata, as a node stores them.
    #[prost(bytes = "bytes", repeated, tag = "3")]
    pub(crate) commands: Vec<Bytes>,
    #[prost(fixed32, tag = "4")]
    pub(crate) outcome: u32,
    /// Only some entries have it.
    #[prost(message, optional, tag = "5")]
    pub(crate) state: Option<State>,
    /// The description of the scene that begins at this entry, if one does.
    #[prost(string, optional, tag = "6")]
    pub(crate) scene: Option<String>,
}

/// The digests of the state after an entry.
#[derive(Clone, Copy, Message)]
pub(crate) struct State {
    #[prost(fixed32, tag = "1")]
    snapshot: u32,
    #[prost(fixed32, tag = "2")]
    observed: u32,
}

/// When a replay replaces its machine with one from a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Restores {
    Never,
    AtEachSnapshot,
}

fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden/replay")
}

/// Returns the logs of a machine, the shortest first.
pub(crate) fn all<R: Replica>() -> Vec<Log> {
    static RECORDING: Once = Once::new();
    if std::env::var_os("QUORATE_WRITE_GOLDEN").is_some() {
        RECORDING.call_once(record::missing_logs);
    }
    let mut logs = Vec::new();
    for file in fs::read_dir(folder()).expect("the folder is there") {
        let file = file.expect("the folder can be read");
        if file.file_name().to_string_lossy().starts_with(R::CRATE) {
            let packed = fs::read(file.path()).expect("the file can be read");
            let bytes = zstd::decode_all(&packed[..]).expect("the file is a frame of zstd");
            logs.push(Log::decode(Bytes::from(bytes)).expect("the file is a log"));
        }
    }
    assert!(!logs.is_empty(), "{} has no log of `{}`", folder().display(), R::CRATE);
    logs.sort_by_cached_key(|log| (log.encoded_len(), log.name.clone()));
    logs
}

/// Writes the file of a log with the digests of this version, unless it exists.
pub(crate) fn write_if_missing<R: Replica>(name: &str, entries: impl FnOnce() -> Vec<Entry>) {
    let name = format!("{}-{name}", R::CRATE);
    let path = folder().join(format!("{name}.bin"));
    if path.exists() {
        return;
    }
    let mut log = Log { name, entries: entries() };
    log.entries.last_mut().expect("a log has entries").state = Some(State::default());
    let mut machine = R::default();
    for entry in &mut log.entries {
        entry.outcome = machine.replay(entry);
        if let Some(state) = &mut entry.state {
            *state = State { snapshot: digest::of(&machine.save()), observed: machine.observe() };
        }
    }
    let packed = zstd::bulk::compress(&log.encode_to_vec(), 19).expect("the log can be compressed");
    fs::write(path, packed).expect("the file can be written");
}

impl Log {
    /// Applies all entries to a new machine. The error describes the first difference from the digests.
    pub(crate) fn replay<R: Replica>(&self, restores: Restores) -> Result<(), String> {
        let mut machine = R::default();
        let mut scene = String::new();
        let mut equal_at = 0;
        for entry in &self.entries {
            if let Some(title) = &entry.scene {
                scene = format!(" ({title})");
            }
            let result = catch_unwind(AssertUnwindSafe(|| compare(&mut machine, entry, restores)));
            if let Err(difference) = result.unwrap_or_else(|_| Err("the replay panics".to_owned())) {
                let (name, index) = (&self.name, entry.index);
                return Err(format!("{name}, entry {index}{scene}: {difference}; the state was right at {equal_at}"));
            }
            if entry.state.is_some() {
                equal_at = entry.index;
            }
        }
        Ok(())
    }
}

fn compare<R: Replica>(machine: &mut R, entry: &Entry, restores: Restores) -> Result<(), String> {
    if machine.replay(entry) != entry.outcome {
        return Err("the outcome differs".to_owned());
    }
    let Some(state) = entry.state else { return Ok(()) };
    let segments = machine.save();
    if digest::of(&segments) != state.snapshot {
        return Err("the snapshot differs".to_owned());
    }
    if restores == Restores::AtEachSnapshot {
        *machine = R::load(segments).map_err(|error| format!("the snapshot does not open ({error})"))?;
    }
    if machine.observe() != state.observed {
        return Err("readers see something else".to_owned());
    }
    Ok(())
}
