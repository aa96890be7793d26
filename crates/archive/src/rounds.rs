//! A directory of rounds: backups that share the files of what has not changed (ADR 0080).
//!
//! | File of round `N` | Content |
//! |---|---|
//! | `N-G.state` | the state of group `G`, if it has changed; packed |
//! | `N-G.blobs` | the blobs of group `G` that came with the round, if any; packed |
//! | `N.list` | the index and size of each of those blobs, and the checksums of their files; plain |
//! | `N.round` | the manifest, and for each group its state's file, its live blobs and the rounds that have them; plain |
//!
//! A packed file is an archive of one group. No file changes, and `N.round` is written last and deleted first.
//!
//! Architecture invariant: only joining a round needs a secret key. Checksums are those of the files as they are stored.

mod folder;
mod follow;
mod index;
mod join;
mod keep;
mod scrub;

use std::io;

pub use self::{
    folder::{Directory, Folder, Memory},
    follow::{Follower, Packing, Stored},
    join::{Whole, list},
    keep::{Keep, duration_ms},
};

/// The reason why a round cannot be stored or read.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The round did not come whole, or a file is of a later version.
    #[error(transparent)]
    Archive(#[from] crate::Error),
    /// The directory has failed.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The file of this name is needed, and is not there.
    #[error("{0} is missing")]
    Missing(String),
    /// The file of this name is not as it was written.
    #[error("{0} is damaged")]
    Damaged(String),
    /// A round needs more of this group than the directory has.
    #[error("the round lacks a part of group {0}")]
    Incomplete(u32),
    /// The directory has no rounds at all.
    #[error("it is a directory without rounds of `quorate ctl backup follow`: name the backup in it")]
    Empty,
    /// All rounds are damaged, or later than the time that was asked for.
    #[error("the directory has no whole round of that time or before; see `quorate ctl backup rounds`")]
    NoWholeRound,
}

impl Error {
    /// Returns whether another file can make up for it. A wrong permission or an old program must not pass for damage.
    fn is_damage(&self) -> bool {
        matches!(self, Error::Missing(_) | Error::Damaged(_) | Error::Incomplete(_))
    }
}
