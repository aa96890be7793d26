//! Keys and fixed value layouts of all column families. Integers are big endian, so that byte order is number order.
//!
//! | Family | Key | Value |
//! |---|---|---|
//! | `default` | `format`; `node/` name; `written/` u64 | decimal format version; bytes; empty: zero, and the number of the last batch; older versions ignore them |
//! | `rlog` | group u32, index u64 | head |
//! | `rbody` | group u32, index u64 | blob; from format 3 on a replaced one may be [packed](crate::packed) |
//! | `rmeta` | group u32, [`Tag`] u8 | vote; committed; purged index u64 + last purged; epoch u32, segment count u64, checkpoint meta |
//! | `ckpt` | group u32, epoch u32, segment key u64 | segment |
//!
//! The numbers here are on disks: they are added to, never changed or used again.

use capabilities::DataFormat;
use types::GroupId;

use crate::Error;

/// Key of the store's [`DataFormat`] in the default family. All formats have the same layouts.
pub(crate) const FORMAT_KEY: &[u8] = b"format";

/// Key of the record of a sealed store, in the default family.
pub(crate) const SEAL_KEY: &[u8] = b"seal";
/// Present while files may have values from before the last change of the seal.
pub(crate) const UNSWEPT_KEY: &[u8] = b"seal-unswept";

pub(crate) const CF_DEFAULT: &str = "default";
pub(crate) const CF_LOG: &str = "rlog";
pub(crate) const CF_BODY: &str = "rbody";
pub(crate) const CF_META: &str = "rmeta";
pub(crate) const CF_CHECKPOINT: &str = "ckpt";

/// Length of an entry's key. Unit: bytes.
pub(crate) const ENTRY_KEY_BYTES: usize = 12;

/// Names the values that `rmeta` holds of each group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Tag {
    Vote,
    Committed,
    Purged,
    Checkpoint,
}

impl Tag {
    /// All tags.
    pub(crate) const ALL: [Tag; 4] = [Tag::Vote, Tag::Committed, Tag::Purged, Tag::Checkpoint];
}

/// Decodes the value of [`FORMAT_KEY`]; `None` if this version does not know the format.
pub(crate) fn format_of(value: &[u8]) -> Option<DataFormat> {
    DataFormat::ALL.into_iter().find(|format| format.to_string().as_bytes() == value)
}

/// Key of a log entry, in `rlog` and in `rbody`.
pub(crate) fn entry(group: GroupId, index: u64) -> [u8; ENTRY_KEY_BYTES] {
    let mut key = [0; ENTRY_KEY_BYTES];
    key[..4].copy_from_slice(&group.0.to_be_bytes());
    key[4..].copy_from_slice(&index.to_be_bytes());
    key
}

/// The index in an entry's key.
pub(crate) fn entry_index(key: &[u8]) -> Option<u64> {
    let index = key.get(4..ENTRY_KEY_BYTES)?;
    Some(u64::from_be_bytes(index.try_into().ok()?))
}

pub(crate) fn meta(group: GroupId, tag: Tag) -> [u8; 5] {
    let mut key = [0; 5];
    key[..4].copy_from_slice(&group.0.to_be_bytes());
    key[4] = match tag {
        Tag::Vote => 1,
        Tag::Committed => 2,
        Tag::Purged => 3,
        Tag::Checkpoint => 4,
    };
    key
}

/// Key of a checkpoint's segment. The first key of an epoch is that of segment zero.
pub(crate) fn segment(group: GroupId, epoch: u32, segment: u64) -> [u8; 16] {
    let mut key = [0; 16];
    key[..4].copy_from_slice(&group.0.to_be_bytes());
    key[4..8].copy_from_slice(&epoch.to_be_bytes());
    key[8..].copy_from_slice(&segment.to_be_bytes());
    key
}

/// The segment in a segment's key.
pub(crate) fn segment_number(key: &[u8]) -> Option<u64> {
    let segment = key.get(8..16)?;
    Some(u64::from_be_bytes(segment.try_into().ok()?))
}

pub(crate) fn node_value(name: &str) -> Vec<u8> {
    [b"node/", name.as_bytes()].concat()
}

const BATCH_PREFIX: &[u8; 8] = b"written/";

/// Key that says that the batch with this number was written.
pub(crate) fn batch(number: u64) -> [u8; 16] {
    let mut key = [0; 16];
    key[..8].copy_from_slice(BATCH_PREFIX);
    key[8..].copy_from_slice(&number.to_be_bytes());
    key
}

/// The number in the key of a batch; `None` for any other key.
pub(crate) fn batch_number(key: &[u8]) -> Option<u64> {
    Some(u64::from_be_bytes(key.strip_prefix(BATCH_PREFIX)?.try_into().ok()?))
}

/// The group in a key of any family but the default one.
pub(crate) fn group_of(key: &[u8]) -> Option<GroupId> {
    Some(GroupId(u32::from_be_bytes(*key.first_chunk()?)))
}

/// The value of [`Tag::Purged`].
pub(crate) fn encode_purged(up_to: u64, last_purged: &[u8]) -> Vec<u8> {
    [&up_to.to_be_bytes(), last_purged].concat()
}

pub(crate) fn decode_purged(group: GroupId, value: &[u8]) -> Result<(u64, &[u8]), Error> {
    let (up_to, rest) =
        value.split_first_chunk().ok_or(Error::Damaged { group, what: "record of the last purge is cut short" })?;
    Ok((u64::from_be_bytes(*up_to), rest))
}

/// The value of [`Tag::Checkpoint`]: describes the group's current checkpoint.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct CurrentCheckpoint<'a> {
    pub(crate) epoch: u32,
    pub(crate) segments: u64,
    pub(crate) meta: &'a [u8],
}

impl<'a> CurrentCheckpoint<'a> {
    pub(crate) fn encode(&self) -> Vec<u8> {
        [&self.epoch.to_be_bytes(), self.segments.to_be_bytes().as_slice(), self.meta].concat()
    }

    pub(crate) fn decode(group: GroupId, value: &'a [u8]) -> Result<Self, Error> {
        let damaged = || Error::Damaged { group, what: "record of the checkpoint is cut short" };
        let (epoch, rest) = value.split_first_chunk().ok_or_else(damaged)?;
        let (segments, meta) = rest.split_first_chunk().ok_or_else(damaged)?;
        Ok(CurrentCheckpoint { epoch: u32::from_be_bytes(*epoch), segments: u64::from_be_bytes(*segments), meta })
    }
}
