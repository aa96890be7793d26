//! The kinds of files in a data directory, and copies of a directory in memory.

use std::{collections::BTreeMap, fmt, fs, io::ErrorKind, path::Path};

use anyhow::{Context, Result, ensure};

use super::Harm;

/// The folder of RocksDB in a data directory.
const STORE: &str = "store";
/// The start of the property with a table's column family. Its key `rocksdb.column.family.name` is stored as 22 bytes
/// shared with the key before it, and 4 of its own. The length of the value and `name` follow.
const FAMILY_PROPERTY: [u8; 2] = [22, 4];

/// A kind of file in a data directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Wal,
    Manifest,
    Current,
    Options,
    Identity,
    Lock,
    /// RocksDB's diagnostics, `LOG` and `LOG.old.*`.
    Log,
    Synced,
    Blob,
    Table(Family),
    Token,
    /// A file that has no content to damage.
    Empty,
}

/// A column family of the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Family {
    Default,
    Log,
    Bodies,
    Votes,
    Checkpoints,
}

/// The content of a data directory's files, by their paths in it.
#[derive(Clone, Debug)]
pub(crate) struct Files(BTreeMap<String, Vec<u8>>);

/// One of the [`Files`].
#[derive(Clone, Copy, Debug)]
pub(super) struct File<'a> {
    pub(super) path: &'a str,
    pub(super) content: &'a [u8],
}

impl Kind {
    pub(super) const ALL: [Kind; 15] = [
        Kind::Wal,
        Kind::Manifest,
        Kind::Current,
        Kind::Blob,
        Kind::Table(Family::Bodies),
        Kind::Table(Family::Log),
        Kind::Table(Family::Votes),
        Kind::Table(Family::Checkpoints),
        Kind::Table(Family::Default),
        Kind::Options,
        Kind::Identity,
        Kind::Lock,
        Kind::Log,
        Kind::Synced,
        Kind::Token,
    ];

    /// Returns whether a node must go on with its store when this happens to such a file. A failed read may pass, so it must not
    /// cost the proof that writes are lost.
    pub(super) fn is_harmless(self, harm: Harm) -> bool {
        matches!(self, Kind::Options | Kind::Lock | Kind::Log | Kind::Token)
            || (self == Kind::Synced && harm != Harm::Eio)
    }

    /// Returns whether a scrub must read such a file. The live votes and identity may be in memory instead.
    pub(super) fn is_scrubbed(self) -> bool {
        let is_live_table = matches!(self, Kind::Table(Family::Bodies | Family::Log | Family::Checkpoints));
        is_live_table || matches!(self, Kind::Blob | Kind::Manifest | Kind::Current)
    }

    /// Returns whether the store's data depends on such a file.
    pub(super) fn is_data(self) -> bool {
        matches!(self, Kind::Wal | Kind::Manifest | Kind::Current | Kind::Blob | Kind::Table(_))
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Kind::Table(Family::Default) => f.write_str("default"),
            Kind::Table(Family::Log) => f.write_str("rlog"),
            Kind::Table(Family::Bodies) => f.write_str("rbody"),
            Kind::Table(Family::Votes) => f.write_str("rmeta"),
            Kind::Table(Family::Checkpoints) => f.write_str("ckpt"),
            other => f.write_str(&format!("{other:?}").to_lowercase()),
        }
    }
}

impl Files {
    /// Reads a data directory and its store. Any other folder counts as an empty file.
    pub(super) fn read(data_dir: &Path) -> Result<Self> {
        let mut files = BTreeMap::new();
        for folder in [data_dir, &data_dir.join(STORE)] {
            for entry in fs::read_dir(folder).with_context(|| format!("cannot list {}", folder.display()))? {
                let path = entry?.path();
                if path.ends_with("BALLAST") {
                    continue;
                }
                let content = match fs::read(&path) {
                    Ok(content) => content,
                    // A running node deletes obsolete files.
                    Err(error) if error.kind() == ErrorKind::NotFound => continue,
                    Err(error) if error.kind() == ErrorKind::IsADirectory => Vec::new(),
                    Err(error) => return Err(error.into()),
                };
                files.insert(path.strip_prefix(data_dir)?.to_string_lossy().into_owned(), content);
            }
        }
        files.remove(STORE);
        Ok(Files(files))
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = File<'_>> {
        self.0.iter().map(|(path, content)| File { path, content })
    }

    /// Returns the files of a kind, the newest first.
    pub(super) fn of(&self, kind: Kind) -> Vec<File<'_>> {
        let mut files: Vec<_> = self.iter().filter(|file| file.kind() == Some(kind)).collect();
        files.sort_by_key(|file| u64::MAX - file.serial());
        files
    }

    /// Checks that there is a file of each kind, and none that the sweep does not know.
    pub(super) fn check_kinds(&self) -> Result<()> {
        for file in self.iter() {
            ensure!(file.kind().is_some(), "the sweep does not know the kind of the file {}", file.path);
        }
        for kind in Kind::ALL {
            ensure!(!self.of(kind).is_empty(), "the data directory has no file of the kind {kind}");
        }
        Ok(())
    }

    /// Returns the paths of the chosen files that differ between two copies, or that only one of them has.
    pub(super) fn changes(&self, later: &Files, is_chosen: impl Fn(File<'_>) -> bool) -> Vec<String> {
        let new = later.iter().filter(|file| !self.0.contains_key(file.path));
        let changed = self.iter().filter(|file| later.0.get(file.path).is_none_or(|content| content != file.content));
        changed.chain(new).filter(|file| is_chosen(*file)).map(|file| file.path.to_owned()).collect()
    }
}

impl File<'_> {
    pub(super) fn kind(self) -> Option<Kind> {
        let Some(name) = self.path.strip_prefix("store/") else {
            return match self.path {
                "admin.token" => Some(Kind::Token),
                "last-contact" | "peer-port-closed" => Some(Kind::Empty),
                _ => None,
            };
        };
        let pattern: String = name.chars().filter(|letter| !letter.is_ascii_digit()).collect();
        match &*pattern {
            ".log" => Some(Kind::Wal),
            "MANIFEST-" => Some(Kind::Manifest),
            "CURRENT" => Some(Kind::Current),
            "OPTIONS-" => Some(Kind::Options),
            "IDENTITY" => Some(Kind::Identity),
            "LOCK" => Some(Kind::Lock),
            "LOG" | "LOG.old." => Some(Kind::Log),
            "SYNCED" => Some(Kind::Synced),
            "SUSPECT" => Some(Kind::Empty),
            ".blob" => Some(Kind::Blob),
            ".sst" => self.table_kind(),
            _ => None,
        }
    }

    /// Returns whether the store's data depends on the file. A damaged table may not show its family.
    pub(super) fn is_data(self) -> bool {
        self.path.ends_with(".sst") || self.kind().is_some_and(Kind::is_data)
    }

    /// Returns the number in the file's name, which grows with time. A name without one is that of the newest file.
    pub(super) fn serial(self) -> u64 {
        self.path.chars().filter(char::is_ascii_digit).collect::<String>().parse().unwrap_or(u64::MAX)
    }

    /// Returns the offset of a table's property with its family, which is shortly after its data and index.
    pub(super) fn family_offset(self) -> Option<usize> {
        self.content.windows(7).rposition(|bytes| bytes.starts_with(&FAMILY_PROPERTY) && bytes.ends_with(b"name"))
    }

    fn table_kind(self) -> Option<Kind> {
        let property = &self.content[self.family_offset()?..];
        let name = property[7..].get(..usize::from(property[2]))?;
        Kind::ALL.into_iter().find(|kind| matches!(kind, Kind::Table(_)) && kind.to_string().as_bytes() == name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn files(list: &[(&str, &[u8])]) -> Files {
        Files(list.iter().map(|(path, content)| ((*path).to_owned(), content.to_vec())).collect())
    }

    #[test]
    fn a_table_is_classified_by_its_family() {
        let kind = |content| File { path: "store/000012.sst", content }.kind();
        assert_eq!(kind(b"data\x16\x04\x05namerbodymore"), Some(Kind::Table(Family::Bodies)));
        assert_eq!(kind(b"data\x16\x04\x05nameothermore"), None);
    }

    #[test]
    fn unknown_and_missing_kinds_are_rejected() {
        let error = |list| files(list).check_kinds().unwrap_err().to_string();
        assert!(error(&[("store/000004.idx", b"")]).contains("does not know"));
        assert!(error(&[("store/000004.log", b"")]).contains("no file of the kind manifest"));
    }

    #[test]
    fn changed_missing_and_new_files_are_changes() {
        let before = files(&[("store/1.sst", b"a"), ("store/2.sst", b"b"), ("store/3.log", b""), ("store/LOG", b"")]);
        let after = files(&[("store/1.sst", b"a"), ("store/2.sst", b"c"), ("store/4.log", b""), ("store/LOG", b"x")]);
        assert_eq!(before.changes(&after, |file| file.is_data()), ["store/2.sst", "store/3.log", "store/4.log"]);
    }
}
