//! Reads an archive in one pass, and checks every byte of it.

use std::io::{self, Read};

use bytes::{Buf, Bytes};

use crate::{
    BLOB, CHAINED_BYTES, Chain, END, FAILURE, HEAD_BYTES, LIVE, MAGIC, MANIFEST, Manifest, Origin, Runs, SEGMENT,
    VERSION, VERSION_PARTIAL, VERSION_ROUND,
};

/// The most memory that is reserved for a payload before it has come. Unit: bytes.
const RESERVED_MAX: usize = 4 * 1024 * 1024;

/// The reason why an archive cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// It has another beginning.
    #[error("this is not a backup of Quorate; if it is packed with anything but zstd and binary age, unpack it first")]
    NoArchive,
    /// Its version is not known.
    #[error("the backup has format {0}, which needs a later version of Quorate")]
    Version(u64),
    /// It ends after this many bytes.
    #[error("the backup is truncated after {0} bytes")]
    Truncated(u64),
    /// The frame at this position is not as it was written.
    #[error("the backup is damaged at or after byte {0}")]
    Damaged(u64),
    /// The cluster could not complete it.
    #[error("the backup was not completed: {0}")]
    Failed(String),
    /// The source has failed.
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// A part of a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Item {
    /// A segment of the machine's snapshot, with its key.
    Segment(u64, Bytes),
    /// In a round: the indexes of all blobs that the state refers to.
    Live(Runs),
    /// A blob, with its log index.
    Blob(u64, Bytes),
    /// The end of the group.
    End,
}

/// Reads the groups of an archive in order.
#[derive(Debug)]
pub struct Reader<R> {
    source: R,
    position: u64,
    manifest: Manifest,
    /// `None` after the last one.
    group: Option<u32>,
    chain: Chain,
}

impl<R: Read> Reader<R> {
    /// Reads the manifest.
    ///
    /// # Errors
    /// When the source is no archive of a known version.
    pub fn open(source: R) -> Result<Self, Error> {
        let mut this =
            Reader { source, position: 0, manifest: Manifest::default(), group: Some(0), chain: Chain::default() };
        if !MAGIC.starts_with(&this.up_to(MAGIC.len())?) {
            return Err(Error::NoArchive);
        }
        this.manifest = match this.frame()? {
            (MANIFEST, version @ (VERSION | VERSION_PARTIAL | VERSION_ROUND), payload) => {
                manifest(version, payload).ok_or(Error::Damaged(0))?
            }
            (MANIFEST, version, _) => return Err(Error::Version(version)),
            _ => return Err(Error::Damaged(0)),
        };
        this.chain = Chain::of_group(this.manifest.id, 0);
        Ok(this)
    }

    /// Returns the archive's description.
    pub fn manifest(&self) -> &Manifest {
        &self.manifest
    }

    /// Returns the number of bytes that were read. The last item's payload ends there.
    pub fn position(&self) -> u64 {
        self.position
    }

    /// Returns the next item; `None` once the archive is known to be whole.
    ///
    /// # Errors
    /// When it is damaged, truncated or followed by anything.
    pub fn next_item(&mut self) -> Result<Option<Item>, Error> {
        let (Some(group), start) = (self.group, self.position) else { return Ok(None) };
        Ok(Some(match self.frame()? {
            (SEGMENT, key, segment) => Item::Segment(key, segment),
            (BLOB, index, blob) => Item::Blob(index, blob),
            (LIVE, _, mut runs) if self.manifest.origin.is_some() => {
                Item::Live(Runs::decode(&mut runs).ok_or(Error::Damaged(start))?)
            }
            (END, ..) => {
                let next = (group < self.manifest.shards).then(|| group + 1);
                self.group = next;
                match next {
                    Some(next) => self.chain = Chain::of_group(self.manifest.id, next),
                    None if self.up_to(1)?.is_empty() => {}
                    None => return Err(Error::Damaged(self.position - 1)),
                }
                Item::End
            }
            _ => return Err(Error::Damaged(start)),
        }))
    }

    pub(crate) fn frame(&mut self) -> Result<(u8, u64, Bytes), Error> {
        let start = self.position;
        let mut head = self.exactly(HEAD_BYTES)?;
        self.chain = if head[0] == FAILURE { Chain::default() } else { self.chain }.with(&head[..CHAINED_BYTES]);
        let (kind, key, length, checksum) = (head.get_u8(), head.get_u64_le(), head.get_u32_le(), head.get_u32_le());
        if head.get_u32_le() != self.chain.0 {
            return Err(Error::Damaged(start));
        }
        let payload = self.exactly(usize::try_from(length).unwrap_or(usize::MAX))?;
        match kind {
            _ if crc32fast::hash(&payload) != checksum => Err(Error::Damaged(start)),
            FAILURE => Err(Error::Failed(String::from_utf8_lossy(&payload).replace(char::is_control, " "))),
            _ => Ok((kind, key, payload)),
        }
    }

    fn exactly(&mut self, length: usize) -> Result<Bytes, Error> {
        Some(self.up_to(length)?).filter(|bytes| bytes.len() == length).ok_or(Error::Truncated(self.position))
    }

    fn up_to(&mut self, length: usize) -> io::Result<Bytes> {
        let (mut bytes, limit) =
            (Vec::with_capacity(length.min(RESERVED_MAX)), u64::try_from(length).unwrap_or(u64::MAX));
        let mut limited = self.source.by_ref().take(limit);
        limited.read_to_end(&mut bytes)?;
        self.position += limit - limited.limit();
        Ok(bytes.into())
    }
}

fn manifest(version: u64, mut payload: Bytes) -> Option<Manifest> {
    Some(Manifest {
        id: payload.try_get_u64_le().ok()?,
        time_ms: payload.try_get_u64_le().ok()?,
        shards: payload.try_get_u32_le().ok()?,
        blobs: payload.try_get_u64_le().ok()?,
        pause_us: payload.try_get_u64_le().ok()?,
        left_out: if version == VERSION { Vec::new() } else { groups(&mut payload)? },
        origin: if version == VERSION_ROUND { Some(Origin::decode(&mut payload)?) } else { None },
        cluster_name: String::from_utf8(payload.into()).ok()?,
    })
}

fn groups(payload: &mut Bytes) -> Option<Vec<u32>> {
    (0..payload.try_get_u32_le().ok()?).map(|_| payload.try_get_u32_le().ok()).collect()
}
