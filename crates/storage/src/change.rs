//! A change of a group on its way from [`LogStore`]'s methods into a store's queue.

use std::{
    any::{TypeId, type_name},
    fmt,
};

use crate::{
    InstalledSnapshot, LogStore,
    keys::Tag,
    op::{InstallOp, Op, SnapshotOp},
};

/// A change for [`LogStore::queue_change`]. Only this crate looks inside.
pub struct Change {
    pub(crate) op: Op,
    /// The type of the store whose default method made the change.
    origin: TypeId,
}

impl fmt::Debug for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Change").field("group", &self.op.group()).finish_non_exhaustive()
    }
}

impl Change {
    /// Makes a change in a default method of the store `S`.
    pub(crate) fn of<S: LogStore + ?Sized>(op: Op) -> Self {
        Change { op, origin: TypeId::of::<S>() }
    }

    /// Calls the store's method for this change, for a store that implements those and not
    /// [`LogStore::queue_change`]. A change never returns to the default method that made it.
    pub(crate) fn dispatch<S: LogStore + ?Sized>(self, store: &S) {
        assert!(
            self.origin != TypeId::of::<S>() || matches!(self.op, Op::ReplaceBlobs { .. }),
            "{} must implement LogStore::queue_change, or each method that changes a group",
            type_name::<S>()
        );
        match self.op {
            Op::Append { group, records, done } => store.append(group, records, done),
            Op::Value { group, tag: Tag::Vote, value, done: Some(done) } => store.save_vote(group, value, done),
            Op::Value { group, value, .. } => store.save_committed(group, value),
            Op::Truncate { group, last_kept, done } => store.truncate_after(group, last_kept, done),
            Op::Purge { group, up_to, last_purged } => store.purge(group, up_to, last_purged),
            Op::DeleteBlobs { group, indexes } => store.delete_blobs(group, indexes),
            // Such a store need not know of replacing: storing the blobs again has the same effect.
            Op::PutBlobs { group, blobs } | Op::ReplaceBlobs { group, blobs, .. } => store.put_blobs(group, blobs),
            Op::Install(install) => {
                let InstallOp { group, checkpoint, snapshot, done } = *install;
                match snapshot {
                    None => store.write_checkpoint(group, checkpoint, done),
                    Some(SnapshotOp { up_to, last_purged, live }) => {
                        let snapshot = InstalledSnapshot { up_to, last_purged, checkpoint, live };
                        store.install_snapshot(group, snapshot, done);
                    }
                }
            }
            Op::Forget { group, done } => store.forget(group, done),
            Op::Barrier { done } => store.barrier(done),
            // No method makes a change of these: stores queue them by themselves.
            Op::DropOrphans { .. } | Op::NodeValue { .. } => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{ops::Range, sync::Arc};

    use bytes::Bytes;
    use parking_lot::Mutex;
    use types::GroupId;

    use crate::{Checkpoint, Completion, Error, GroupState, InstalledSnapshot, LogRecord, LogStore};

    const GROUP: GroupId = GroupId(1);

    /// A store that implements each method of a change by itself, and notes which were called.
    #[derive(Debug, Default)]
    struct ByMethod(Mutex<Vec<&'static str>>);

    impl ByMethod {
        fn note(&self, name: &'static str, done: Option<Completion>) {
            self.0.lock().push(name);
            if let Some(done) = done {
                done(Ok(()));
            }
        }
    }

    #[rustfmt::skip]
    impl LogStore for ByMethod {
        fn append(&self, _: GroupId, _: Vec<LogRecord>, done: Completion) { self.note("append", Some(done)); }
        fn save_vote(&self, _: GroupId, _: Bytes, done: Completion) { self.note("save_vote", Some(done)); }
        fn save_committed(&self, _: GroupId, _: Bytes) { self.note("save_committed", None); }
        fn truncate_after(&self, _: GroupId, _: Option<u64>, done: Completion) { self.note("truncate_after", Some(done)); }
        fn purge(&self, _: GroupId, _: u64, _: Bytes) { self.note("purge", None); }
        fn delete_blobs(&self, _: GroupId, _: Vec<u64>) { self.note("delete_blobs", None); }
        fn put_blobs(&self, _: GroupId, _: Vec<(u64, Bytes)>) { self.note("put_blobs", None); }
        fn write_checkpoint(&self, _: GroupId, _: Checkpoint, done: Completion) { self.note("write_checkpoint", Some(done)); }
        fn install_snapshot(&self, _: GroupId, snapshot: InstalledSnapshot, done: Completion) {
            assert_eq!((snapshot.up_to, snapshot.live), (7, vec![3]));
            self.note("install_snapshot", Some(done));
        }
        fn forget(&self, _: GroupId, done: Completion) { self.note("forget", Some(done)); }
        fn barrier(&self, done: Completion) { self.note("barrier", Some(done)); }
        fn recover(&self, _: GroupId) -> Result<GroupState, Error> { Ok(GroupState::default()) }
        fn read_log(&self, _: GroupId, _: Range<u64>, _: usize) -> Result<Vec<LogRecord>, Error> { Ok(Vec::new()) }
        fn read_blob(&self, _: GroupId, _: u64) -> Result<Option<Bytes>, Error> { Ok(None) }
        fn read_checkpoint(&self, _: GroupId) -> Result<Option<Checkpoint>, Error> { Ok(None) }
        fn read_node_value(&self, _: &str) -> Result<Option<Bytes>, Error> { Ok(None) }
        fn write_node_value(&self, _: &str, _: Bytes) -> Result<(), Error> { Ok(()) }
        fn queued_bytes(&self) -> usize { 0 }
        fn stalled_ms(&self) -> u64 { 0 }
    }

    /// Passes every change on, as a store does that stands before another one.
    #[derive(Debug)]
    struct Before(Arc<ByMethod>);

    #[rustfmt::skip]
    impl LogStore for Before {
        fn queue_change(&self, change: crate::Change) { self.0.queue_change(change); }
        fn recover(&self, group: GroupId) -> Result<GroupState, Error> { self.0.recover(group) }
        fn read_log(&self, _: GroupId, _: Range<u64>, _: usize) -> Result<Vec<LogRecord>, Error> { Ok(Vec::new()) }
        fn read_blob(&self, _: GroupId, _: u64) -> Result<Option<Bytes>, Error> { Ok(None) }
        fn read_checkpoint(&self, _: GroupId) -> Result<Option<Checkpoint>, Error> { Ok(None) }
        fn read_node_value(&self, _: &str) -> Result<Option<Bytes>, Error> { Ok(None) }
        fn write_node_value(&self, _: &str, _: Bytes) -> Result<(), Error> { Ok(()) }
        fn queued_bytes(&self) -> usize { 0 }
        fn stalled_ms(&self) -> u64 { 0 }
    }

    /// Implements neither `queue_change` nor the methods that call it.
    #[derive(Debug)]
    struct Incomplete;

    #[rustfmt::skip]
    impl LogStore for Incomplete {
        fn recover(&self, _: GroupId) -> Result<GroupState, Error> { Ok(GroupState::default()) }
        fn read_log(&self, _: GroupId, _: Range<u64>, _: usize) -> Result<Vec<LogRecord>, Error> { Ok(Vec::new()) }
        fn read_blob(&self, _: GroupId, _: u64) -> Result<Option<Bytes>, Error> { Ok(None) }
        fn read_checkpoint(&self, _: GroupId) -> Result<Option<Checkpoint>, Error> { Ok(None) }
        fn read_node_value(&self, _: &str) -> Result<Option<Bytes>, Error> { Ok(None) }
        fn write_node_value(&self, _: &str, _: Bytes) -> Result<(), Error> { Ok(()) }
        fn queued_bytes(&self) -> usize { 0 }
        fn stalled_ms(&self) -> u64 { 0 }
    }

    #[test]
    #[should_panic(expected = "Incomplete must implement LogStore::queue_change")]
    fn a_store_that_implements_no_change_is_named_instead_of_recursing() {
        Incomplete.replace_blobs(GROUP, Vec::new(), 0);
    }

    #[test]
    fn a_store_without_replace_blobs_stores_the_blobs_again() {
        let store = ByMethod::default();
        store.replace_blobs(GROUP, Vec::new(), 0);
        assert_eq!(*store.0.lock(), ["put_blobs"]);
    }

    #[test]
    fn a_store_that_implements_each_method_gets_every_change_by_its_method() {
        let store = Arc::new(ByMethod::default());
        let before = Before(Arc::clone(&store));
        let completed = Arc::new(Mutex::new(0));
        let done = || -> Completion {
            let completed = Arc::clone(&completed);
            Box::new(move |result| *completed.lock() += usize::from(result.is_ok()))
        };
        before.append(GROUP, Vec::new(), done());
        before.save_vote(GROUP, Bytes::new(), done());
        before.save_committed(GROUP, Bytes::new());
        before.truncate_after(GROUP, None, done());
        before.purge(GROUP, 1, Bytes::new());
        before.delete_blobs(GROUP, vec![1]);
        before.put_blobs(GROUP, Vec::new());
        before.write_checkpoint(GROUP, Checkpoint::default(), done());
        let snapshot = InstalledSnapshot { up_to: 7, live: vec![3], ..InstalledSnapshot::default() };
        before.install_snapshot(GROUP, snapshot, done());
        before.forget(GROUP, done());
        before.barrier(done());
        let names = [
            "append",
            "save_vote",
            "save_committed",
            "truncate_after",
            "purge",
            "delete_blobs",
            "put_blobs",
            "write_checkpoint",
            "install_snapshot",
            "forget",
            "barrier",
        ];
        assert_eq!(*store.0.lock(), names);
        assert_eq!(*completed.lock(), 7);
    }
}
