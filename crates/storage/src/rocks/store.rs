//! [`LogStore`] on RocksDB: changes go to the writer, reads to the disk.

use std::{ops::Range, sync::Arc};

use bytes::Bytes;
use capabilities::DataFormat;
use types::GroupId;

use super::{RocksStore, view};
use crate::{
    BlobView, Change, Checkpoint, Completion, Error, GroupState, LogRecord, LogStore, Verified, handoff::bounded, keys,
    op::Op,
};

impl RocksStore {
    pub(super) fn unseal<'a>(&self, group: GroupId, values: impl Iterator<Item = &'a mut Bytes>) -> Result<(), Error> {
        let Some(seal) = self.seal.as_ref().filter(|_| group == GroupId::META) else { return Ok(()) };
        for value in values {
            *value = self.checked(seal.decrypt(value))?;
        }
        Ok(())
    }
}

impl LogStore for RocksStore {
    fn queue_change(&self, mut change: Change) {
        if let Some(seal) = &self.seal
            && change.op.group() == Some(GroupId::META)
        {
            seal.apply_to(&mut change.op);
        }
        self.queue(change.op);
    }

    fn recover(&self, group: GroupId) -> Result<GroupState, Error> {
        let recovered = self.checked(self.disk.recover(group));
        if let (Err(Error::Missing { .. }), Some(_)) = (&recovered, &self.operations) {
            // Later an entry may be purged while it is read; not now.
            self.watch.fail(Error::Damaged { group, what: "an entry of the log is missing" });
        }
        let (mut state, orphans) = recovered?;
        self.unseal(group, state.last.iter_mut().map(|record| &mut record.head))?;
        if orphans {
            self.queue(Op::DropOrphans { group });
        }
        Ok(state)
    }

    fn read_log(&self, group: GroupId, range: Range<u64>, max_bytes: usize) -> Result<Vec<LogRecord>, Error> {
        let mut records = self.checked(self.disk.read_log(group, range, max_bytes))?;
        self.unseal(group, records.iter_mut().map(|record| &mut record.head))?;
        Ok(records)
    }

    fn read_heads(&self, group: GroupId, range: Range<u64>, max_bytes: usize) -> Result<Vec<LogRecord>, Error> {
        let mut records = self.checked(self.disk.read_heads(group, range, max_bytes))?;
        self.unseal(group, records.iter_mut().map(|record| &mut record.head))?;
        Ok(records)
    }

    fn read_blob(&self, group: GroupId, index: u64) -> Result<Option<Bytes>, Error> {
        self.disk.read_blob(group, index)
    }

    fn view_blobs(&self) -> Option<BlobView> {
        Some(view::open(&self.disk))
    }

    fn read_checkpoint(&self, group: GroupId) -> Result<Option<Checkpoint>, Error> {
        let Some(mut checkpoint) = self.checked(self.disk.read_checkpoint(group))? else { return Ok(None) };
        self.unseal(group, checkpoint.segments.iter_mut().map(|(_, segment)| segment))?;
        Ok(Some(checkpoint))
    }

    fn read_node_value(&self, name: &str) -> Result<Option<Bytes>, Error> {
        self.checked(self.disk.read_node_value(name))
    }

    fn write_node_value(&self, name: &str, value: Bytes) -> Result<(), Error> {
        let (done, result) = bounded(1);
        let done: Completion = Box::new(move |r| done.send(r).expect("the caller waits for it"));
        self.queue(Op::NodeValue { key: keys::node_value(name), value, done });
        result.recv().map_err(|_| Error::Closed)?
    }

    fn format(&self) -> DataFormat {
        *self.format.lock()
    }

    fn raise_format(&self, to: DataFormat) -> Result<(), Error> {
        let mut format = self.format.lock();
        if !format.includes(to) {
            super::open::write_format(&self.disk.db, to)?;
            *format = to;
        }
        Ok(())
    }

    fn set_aside_stores(&self) -> Vec<Arc<dyn LogStore>> {
        self.open_set_aside()
    }

    fn evict_caches(&self) {
        self.evict();
    }

    fn lacks_blob_files(&self) -> bool {
        self.disk.lacks_blob_files(&self.path)
    }

    fn verify(&self, from: &[u8], max_bytes: usize) -> Result<Verified, Error> {
        if from.is_empty() {
            self.checked(self.disk.verify_files(&self.path))?;
        }
        self.checked(self.disk.verify(from, max_bytes))
    }

    fn fail(&self, error: Error) {
        self.watch.fail(error);
    }

    fn queued_bytes(&self) -> usize {
        self.watch.queued_bytes()
    }

    fn is_full(&self) -> bool {
        self.watch.is_full()
    }

    fn stalled_ms(&self) -> u64 {
        self.watch.stalled_ms()
    }
}
