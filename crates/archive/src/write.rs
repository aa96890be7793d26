//! Encodes the frames of an archive.

use bytes::{BufMut, Bytes, BytesMut};

use crate::{
    BLOB, Chain, END, FAILURE, LIVE, MAGIC, MANIFEST, Manifest, Runs, SEGMENT, VERSION, VERSION_PARTIAL, VERSION_ROUND,
};

/// Writes one group: its segments, then its blobs, then its end.
#[derive(Debug)]
pub struct GroupWriter(Chain);

impl Manifest {
    /// Returns the beginning of the archive.
    pub fn encode(&self) -> Bytes {
        let (mut out, mut payload) = (BytesMut::from(&MAGIC[..]), Vec::new());
        payload.put_u64_le(self.id);
        payload.put_u64_le(self.time_ms);
        payload.put_u32_le(self.shards);
        payload.put_u64_le(self.blobs);
        payload.put_u64_le(self.pause_us);
        let version = match &self.origin {
            Some(_) => VERSION_ROUND,
            None if self.left_out.is_empty() => VERSION,
            None => VERSION_PARTIAL,
        };
        if version != VERSION {
            payload.put_u32_le(u32::try_from(self.left_out.len()).expect("groups have 32-bit numbers"));
            self.left_out.iter().for_each(|group| payload.put_u32_le(*group));
        }
        if let Some(origin) = &self.origin {
            origin.encode(&mut payload);
        }
        payload.put_slice(self.cluster_name.as_bytes());
        frame(&mut Chain::default(), MANIFEST, version, &payload, &mut out);
        out.freeze()
    }
}

impl GroupWriter {
    /// Begins a group of the archive with this id.
    pub fn new(id: u64, group: u32) -> Self {
        GroupWriter(Chain::of_group(id, group))
    }

    /// Appends a segment of the machine's snapshot.
    pub fn segment(&mut self, key: u64, segment: &[u8], out: &mut BytesMut) {
        frame(&mut self.0, SEGMENT, key, segment, out);
    }

    /// Appends the indexes of all blobs that the state refers to. Only a round has them.
    pub fn live(&mut self, indexes: &Runs, out: &mut BytesMut) {
        let mut payload = Vec::new();
        indexes.encode(&mut payload);
        frame(&mut self.0, LIVE, 0, &payload, out);
    }

    /// Appends the blob of a log entry.
    pub fn blob(&mut self, index: u64, blob: &[u8], out: &mut BytesMut) {
        frame(&mut self.0, BLOB, index, blob, out);
    }

    /// Appends the end of the group.
    pub fn end(&mut self, out: &mut BytesMut) {
        frame(&mut self.0, END, 0, &[], out);
    }
}

/// Returns the frame that ends an archive which cannot be completed.
pub fn failure(reason: &str) -> Bytes {
    let mut out = BytesMut::new();
    frame(&mut Chain::default(), FAILURE, 0, reason.as_bytes(), &mut out);
    out.freeze()
}

pub(crate) fn frame(chain: &mut Chain, kind: u8, key: u64, payload: &[u8], out: &mut BytesMut) {
    let start = out.len();
    out.put_u8(kind);
    out.put_u64_le(key);
    out.put_u32_le(u32::try_from(payload.len()).expect("blobs and segments are below 4 GiB"));
    out.put_u32_le(crc32fast::hash(payload));
    *chain = chain.with(&out[start..]);
    out.put_u32_le(chain.0);
    out.put_slice(payload);
}
