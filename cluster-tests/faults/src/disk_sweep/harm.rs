//! The ways in which a file is damaged. Content changes in place, so that a node that has the file open sees it.

use std::{cmp::Reverse, fmt, fs, os::unix::fs::FileExt, path::Path};

use anyhow::{Context, Result, ensure};
use rand::{RngExt, rngs::StdRng};

use super::files::{Family, File, Files, Kind};
use crate::world::{World, without_filler};

/// The size of a block of the file system. Unit: bytes.
const BLOCK_BYTES: usize = 4096;

/// A way to damage a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Harm {
    /// One bit is flipped.
    Flip,
    /// One block is zeroed.
    Zero,
    Truncate,
    Delete,
    /// All reads fail.
    Eio,
    /// The file has its earlier content, or that of its predecessor.
    Older,
}

/// The damage that was done.
#[derive(Debug)]
pub(crate) struct Done {
    /// The file's path in the data directory.
    pub(super) path: String,
    pub(super) description: String,
}

impl Harm {
    pub(super) const ALL: [Harm; 6] = [Harm::Flip, Harm::Zero, Harm::Truncate, Harm::Delete, Harm::Eio, Harm::Older];

    pub(super) fn changes_content(self) -> bool {
        !matches!(self, Harm::Delete | Harm::Eio)
    }

    /// Damages a node's file of a kind. `history` has earlier copies of the data directory, the oldest first.
    pub(crate) fn apply(
        self,
        world: &mut World,
        node: usize,
        kind: Kind,
        history: &[Files],
        rng: &mut StdRng,
    ) -> Result<Done> {
        let files = Files::read(&world.data_dir(node))?;
        let file = self.target(&files, kind, history).with_context(|| format!("no {kind} file suits {self}"))?;
        let path = world.data_dir(node).join(file.path);
        let size = if kind == Kind::Wal { without_filler(file.content).len() } else { file.content.len() };
        ensure!(size > 0 || !self.changes_content(), "{} is empty", file.path);
        let detail = match self {
            Harm::Flip => {
                // Most of a small table is properties, which the other harms hit.
                let end = file.family_offset().filter(|_| matches!(kind, Kind::Table(_))).unwrap_or(size);
                let offset = rng.random_range(0..end);
                write_at(&path, offset, &[file.content[offset] ^ (1 << rng.random_range(0..8))])?;
                format!("a bit is flipped at {offset}")
            }
            Harm::Zero => {
                let offset = rng.random_range(0..size) / BLOCK_BYTES * BLOCK_BYTES;
                write_at(&path, offset, &vec![0; BLOCK_BYTES.min(size - offset)])?;
                format!("the block at {offset} is zeroed")
            }
            Harm::Truncate => {
                let length = rng.random_range(0..size);
                truncate(&path, length)?;
                format!("is cut at {length}")
            }
            Harm::Delete => {
                fs::remove_file(&path)?;
                "is deleted".to_owned()
            }
            Harm::Eio => {
                world.fail_reads(node, &path)?;
                "is unreadable".to_owned()
            }
            Harm::Older => {
                let content = older_content(file, history).context("the file has no older version")?;
                write_at(&path, 0, &content)?;
                truncate(&path, content.len())?;
                format!("has an older version of {} bytes", content.len())
            }
        };
        let description = format!("node{node}'s {} of {size} bytes: {detail}", file.path);
        Ok(Done { path: file.path.to_owned(), description })
    }

    /// Chooses the file of a kind that has the most live data.
    fn target<'a>(self, files: &'a Files, kind: Kind, history: &[Files]) -> Option<File<'a>> {
        let mut candidates = files.of(kind);
        // Newer tables of these families have only deletions, or the number of the last start.
        if matches!(kind, Kind::Table(Family::Bodies | Family::Default)) {
            candidates.sort_by_key(|file| Reverse(file.content.len()));
        }
        candidates.into_iter().find(|file| self != Harm::Older || older_content(*file, history).is_some())
    }
}

impl fmt::Display for Harm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&format!("{self:?}").to_lowercase())
    }
}

/// Returns the latest other content that the file or a predecessor has had. Tables and blob files never change, so they
/// get that of an earlier file, as when a disk loses the writes to reused blocks.
fn older_content(file: File<'_>, history: &[Files]) -> Option<Vec<u8>> {
    let kind = file.kind()?;
    if matches!(kind, Kind::Identity | Kind::Token) {
        // These are random digits that are written once, so an earlier installation had other digits.
        let other = |digit: &u8| if digit.is_ascii_digit() { b'0' + b'9' - digit } else { *digit };
        return Some(file.content.iter().map(other).collect());
    }
    let mut earlier = history.iter().rev().flat_map(|files| files.of(kind));
    let older = earlier.find(|older| older.serial() <= file.serial() && older.content != file.content)?;
    Some(older.content.to_vec())
}

pub(super) fn write_at(path: &Path, offset: usize, bytes: &[u8]) -> Result<()> {
    Ok(fs::File::options().write(true).open(path)?.write_all_at(bytes, u64::try_from(offset)?)?)
}

fn truncate(path: &Path, length: usize) -> Result<()> {
    Ok(fs::File::options().write(true).open(path)?.set_len(u64::try_from(length)?)?)
}
