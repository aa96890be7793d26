//! The files of an image or a package, and a tar archive of them that depends on nothing else.

use std::io::Write;

use anyhow::{Context, Result};
use flate2::{Compression, GzBuilder};
use tar::{Builder, EntryType, Header};

/// The names that clients of RabbitMQ call the binary by. It looks at its own name.
pub(crate) const OTHER_NAMES: [&str; 6] = [
    "rabbitmqctl",
    "rabbitmq-diagnostics",
    "rabbitmq-plugins",
    "rabbitmq-queues",
    "rabbitmq-streams",
    "rabbitmq-upgrade",
];

/// What stands at a path.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A folder.
    Folder,
    /// A file with this text.
    File(Vec<u8>),
    /// A symbolic link to that path.
    Link(String),
}

/// A file, folder or link.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    /// The path below the root, without a slash in front.
    pub(crate) path: String,
    /// What it is.
    pub(crate) kind: Kind,
    /// Its permissions.
    pub(crate) mode: u32,
    /// The number of the user and the group that own it.
    pub(crate) owner: u32,
}

impl Entry {
    /// A folder that anybody may look into.
    pub(crate) fn folder(path: &str) -> Self {
        Entry { path: path.to_owned(), kind: Kind::Folder, mode: 0o755, owner: 0 }
    }

    /// A file that anybody may read.
    pub(crate) fn file(path: &str, bytes: impl Into<Vec<u8>>) -> Self {
        Entry { path: path.to_owned(), kind: Kind::File(bytes.into()), mode: 0o644, owner: 0 }
    }

    /// A link to a path, relative to the folder that the link is in.
    pub(crate) fn link(path: &str, to: &str) -> Self {
        Entry { path: path.to_owned(), kind: Kind::Link(to.to_owned()), mode: 0o777, owner: 0 }
    }

    /// The same with other permissions.
    pub(crate) fn mode(self, mode: u32) -> Self {
        Entry { mode, ..self }
    }

    /// The same with another owner.
    pub(crate) fn owner(self, owner: u32) -> Self {
        Entry { owner, ..self }
    }
}

/// Writes the entries as a tar archive, in their order and all with the same date.
///
/// # Errors
/// When the target cannot be written to, or a path is too long.
pub(crate) fn write_tar(entries: &[Entry], epoch: u32, target: impl Write) -> Result<()> {
    let mut archive = Builder::new(target);
    for entry in entries {
        let mut header = Header::new_gnu();
        header.set_mode(entry.mode);
        header.set_uid(entry.owner.into());
        header.set_gid(entry.owner.into());
        header.set_mtime(epoch.into());
        let written = match &entry.kind {
            Kind::Folder => {
                header.set_entry_type(EntryType::Directory);
                header.set_size(0);
                archive.append_data(&mut header, format!("{}/", entry.path), [].as_slice())
            }
            Kind::File(bytes) => {
                header.set_size(u64::try_from(bytes.len())?);
                archive.append_data(&mut header, &entry.path, bytes.as_slice())
            }
            Kind::Link(to) => {
                header.set_entry_type(EntryType::Symlink);
                header.set_size(0);
                archive.append_link(&mut header, &entry.path, to)
            }
        };
        written.with_context(|| format!("cannot archive {}", entry.path))?;
    }
    archive.into_inner().and_then(|mut target| target.flush()).context("cannot end the archive")
}

/// Packs bytes as gzip does, without a date.
///
/// # Errors
/// Never, as it writes to memory.
pub(crate) fn gzip(bytes: &[u8]) -> Result<Vec<u8>> {
    let mut packed = GzBuilder::new().write(Vec::new(), Compression::best());
    packed.write_all(bytes)?;
    Ok(packed.finish()?)
}
