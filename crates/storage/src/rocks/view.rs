//! A fixed view of the blobs, on a snapshot of RocksDB.

use std::sync::{Arc, atomic::Ordering};

use bytes::Bytes;
use rocksdb::{ReadOptions, Snapshot};
use types::GroupId;

use super::{Disk, classify, reads::unpacked};
use crate::{BlobView, Error, keys};

/// Counts as an open view.
struct Viewed(Arc<Disk>);

self_cell::self_cell!(
    struct View {
        owner: Viewed,
        #[covariant]
        dependent: Snapshot,
    }
);

pub(super) fn open(disk: &Arc<Disk>) -> BlobView {
    disk.views.fetch_add(1, Ordering::Relaxed);
    let view = View::new(Viewed(Arc::clone(disk)), |disk| disk.0.db.snapshot());
    Arc::new(move |group, index| view.read(group, index))
}

impl View {
    fn read(&self, group: GroupId, index: u64) -> Result<Option<Bytes>, Error> {
        let (disk, mut options) = (&self.borrow_owner().0, ReadOptions::default());
        options.set_snapshot(self.borrow_dependent());
        options.fill_cache(false);
        let blob = disk.db.get_pinned_cf_opt(disk.families().body, keys::entry(group, index), &options);
        blob.map_err(|e| classify::of_body(group, index, &e))?.map(|blob| unpacked(group, index, &blob)).transpose()
    }
}

impl Disk {
    pub(super) fn has_views(&self) -> bool {
        self.views.load(Ordering::Relaxed) > 0
    }
}

impl Drop for Viewed {
    fn drop(&mut self) {
        self.0.views.fetch_sub(1, Ordering::Relaxed);
    }
}
