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
//! A round is *partial* if it has a [`Gap`], or needs a damaged file. Otherwise it is *whole*, and of one moment.
//!
//! Architecture invariant: only joining a round needs a secret key. Checksums are those of the files as they are stored.

mod choose;
mod claim;
mod folder;
mod follow;
mod index;
mod join;
mod keep;
mod scrub;

use std::io;

use crate::Manifest;

pub use self::{
    choose::{Choice, Chosen, list},
    claim::Claim,
    folder::{Directory, Folder, FolderMut, Memory},
    follow::{Follower, Packing, Stored},
    keep::{Keep, duration_ms},
};

/// Describes a round in a directory.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Summary {
    /// Its number in the directory.
    pub number: u64,
    /// Its description, with its origin.
    pub manifest: Manifest,
    /// What the cluster could not supply.
    pub gaps: Vec<Gap>,
}

/// A part of a round that the cluster could not supply.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Gap {
    /// The round has the group's state of an earlier round.
    #[error("Raft group {group} was unavailable or slow, and is as it was {age_s} s earlier")]
    Older {
        /// The group.
        group: u32,
        /// The time from that round to this one. Unit: seconds.
        age_s: u64,
    },
    /// The round has nothing of this group.
    #[error("Raft group {0} was unavailable or slow, and has no messages")]
    Absent(u32),
    /// The round lacks some blobs of this group.
    #[error("Raft group {0} could not supply some message bodies")]
    Bodies(u32),
}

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
    /// The disk has failed to read the file of this name, which may be whole.
    #[error("cannot read {0} ({1})")]
    Unreadable(String, io::Error),
    /// A round's index has this damage, so nothing tells which files it needs.
    #[error("{0}, so the messages of earlier rounds stay until you delete it, or a restart can read it")]
    Index(Box<Error>),
    /// The round is partial.
    #[error(transparent)]
    Partial(#[from] Gap),
    /// A round needs more of this group than the directory has.
    #[error("the round lacks a part of group {0}")]
    Incomplete(u32),
    /// The directory has no rounds at all.
    #[error("it is a directory without rounds of `quorate ctl backup follow`: name the backup in it")]
    Empty,
    /// All rounds are later than the time that was asked for, or lack their metadata.
    #[error("the directory has no usable round of that time or before; see `quorate ctl backup rounds`")]
    NoRound,
    /// The rounds of that time are damaged or partial.
    #[error("the directory has no whole round of that time or before: add --partial to take what there is")]
    NoWholeRound,
    /// The last round is of another cluster than this one.
    #[error(
        "the rounds after round {0} are of another cluster, which may be an empty one: \
         choose a time of `quorate ctl backup rounds` with --at"
    )]
    OtherCluster(u64),
    /// Another follower has the directory, or has stored a round in it.
    #[error("another follower writes there: stop it first")]
    OtherFollower,
    /// The last round is encrypted, and the next would not be.
    #[error("its rounds are encrypted: add --recipient or --recipients-file, or begin a new directory")]
    Encrypted,
}

impl Error {
    /// Returns whether another file can make up for it. A wrong permission or an old program must not pass for damage.
    fn is_damage(&self) -> bool {
        matches!(self, Error::Missing(_) | Error::Damaged(_) | Error::Unreadable(..) | Error::Incomplete(_))
    }
}
