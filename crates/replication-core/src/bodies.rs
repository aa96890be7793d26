//! The message bodies of one replica. Everything that reads them from the store does so through [`BodyStore`].
//!
//! Invariant: each log entry that the replica's machine refers to has a readable blob, or is among the known [`Faults`].
//! Only the machine says that messages are consumed. A blob that is absent says nothing: it is a fault while the machine refers
//! to it. The replica's repair task (`queues/repair.rs`) works through the faults.

mod faults;
mod log;

use std::{
    collections::BTreeMap,
    fmt,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};
use storage::LogStore;
use tokio::{
    sync::{Notify, oneshot, watch},
    time::{Instant, timeout},
};
use types::{Blob, GroupId};

pub use self::faults::{Faults, Standing, Summary};
use crate::{blocking, injected_bugs, metrics};

/// The answer to a request for the message bodies of one log entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Body {
    /// The blob. It may lack the records of consumed messages.
    Found(Blob),
    /// No message of the entry is left.
    Consumed,
    /// The blob cannot be read, and is being fetched from another replica.
    Awaited,
    /// The blob cannot be read, and no other replica has supplied it.
    Lost,
}

/// The result of a read from the disk.
#[derive(Debug)]
pub enum Stored {
    /// The blob is there and intact.
    Blob(Blob),
    /// There is none. That is right if the entry's messages are consumed.
    Absent,
    /// The disk has lost it; the text says how that shows.
    Damaged(String),
    /// The read failed for a reason that says nothing about the blob.
    Unknown(String),
}

impl Stored {
    pub(crate) fn of(read: Result<Option<Bytes>, storage::Error>) -> Self {
        match read {
            Ok(Some(bytes)) => {
                Blob::from_bytes(bytes).map_or_else(|error| Stored::Damaged(error.to_string()), Stored::Blob)
            }
            Ok(None) => Stored::Absent,
            Err(error @ storage::Error::Body { .. }) => Stored::Damaged(error.with_cause()),
            Err(error) => Stored::Unknown(error.with_cause()),
        }
    }
}

/// Counts the damage that the replicas of a node have found since it started. The counts are of log entries.
#[derive(Debug, Default)]
pub struct Findings {
    /// The entries that were found damaged.
    pub damaged: AtomicU64,
    /// The entries that were repaired.
    pub repaired: AtomicU64,
    /// Set when a replica has installed a snapshot that no scrub has checked.
    pub has_new_snapshot: AtomicBool,
    /// Wakes the scrubber.
    pub changed: Notify,
}

/// Says whether the machine refers to an entry; `None` when it has not applied the entry, or is closed.
type IsReferenced = Box<dyn Fn(u64) -> Option<bool> + Send + Sync>;

/// The replica that a [`BodyStore`] belongs to.
struct Replica {
    is_referenced: IsReferenced,
    findings: Arc<Findings>,
    /// The end of the log when the replica was opened.
    last_stored: u64,
}

/// The message bodies of one replica. Its methods lock the machine, unless they say otherwise.
pub struct BodyStore {
    /// The group of the replica.
    pub group: GroupId,
    /// The node's store.
    pub store: Arc<dyn LogStore>,
    replica: OnceLock<Replica>,
    /// Locked after the machine by those that lock both.
    faults: Mutex<Faults>,
    /// The entries that a follower is to get, and whose bodies cannot be read.
    unsendable: Mutex<BTreeMap<u64, log::Unsendable>>,
    has_new_unsendable: Notify,
    /// Set when the repair task is to look at the machine: for withheld messages, and for lost ones that are gone.
    is_review_due: AtomicBool,
    wake: Notify,
    changes: watch::Sender<()>,
}

impl fmt::Debug for BodyStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BodyStore").field("group", &self.group).finish_non_exhaustive()
    }
}

/// For readers.
impl BodyStore {
    pub(crate) fn new(group: GroupId, store: Arc<dyn LogStore>) -> Self {
        BodyStore {
            group,
            store,
            replica: OnceLock::new(),
            faults: Mutex::default(),
            unsendable: Mutex::default(),
            has_new_unsendable: Notify::new(),
            is_review_due: AtomicBool::new(false),
            wake: Notify::new(),
            changes: watch::Sender::new(()),
        }
    }

    /// Connects the bodies with their replica, whose log ends at `last_stored`.
    pub(crate) fn attach(&self, is_referenced: IsReferenced, findings: Arc<Findings>, last_stored: u64) {
        self.replica.set(Replica { is_referenced, findings, last_stored }).ok();
    }

    /// Reads the bodies of an applied entry. If that fails, their repair begins. May wait for the disk.
    pub fn read(&self, index: u64) -> Body {
        self.known_fault(index).unwrap_or_else(|| self.judge(index, self.read_stored(index)))
    }

    /// Reads as [`BodyStore::read`] does, and waits for one attempt to repair the bodies, for at most `limit`.
    pub async fn read_repaired(self: &Arc<Self>, index: u64, limit: Duration) -> Body {
        let read = || {
            let this = Arc::clone(self);
            async move { blocking::read(this.store.is_in_memory(), move || this.read(index)).await.unwrap_or(Body::Awaited) }
        };
        match read().await {
            Body::Awaited => {
                self.attempted(index, limit).await;
                read().await
            }
            body => body,
        }
    }

    /// Waits until the repair of an entry has been attempted once, for at most `limit`. Does not lock the machine.
    async fn attempted(&self, index: u64, limit: Duration) {
        self.wait_for(limit, |faults| !faults.is_untried(index)).await;
    }

    /// Waits until the faults are as wanted, for at most `limit`. Returns whether they are. Does not lock the machine.
    pub async fn wait_for(&self, limit: Duration, is_so: impl Fn(&Faults) -> bool) -> bool {
        let mut changes = self.changes.subscribe();
        let waiting = async { while !is_so(&self.faults.lock()) && changes.changed().await.is_ok() {} };
        timeout(limit, waiting).await.is_ok()
    }

    /// Returns the answer for an entry that is known to be unreadable, whose repair then comes first. Does not lock the machine.
    pub(crate) fn known_fault(&self, index: u64) -> Option<Body> {
        match self.faults.lock().request(index)? {
            Standing::Suspect => None,
            Standing::Wanted => Some(Body::Awaited),
            Standing::Lost => Some(Body::Lost),
        }
    }

    /// Reads from the disk, and notes nothing. Does not lock the machine.
    pub fn read_stored(&self, index: u64) -> Stored {
        Stored::of(self.store.read_blob(self.group, index))
    }

    /// Says what the result of a read means, and begins a repair if one is needed.
    pub(crate) fn judge(&self, index: u64, stored: Stored) -> Body {
        let damage = match stored {
            Stored::Blob(blob) => return Body::Found(blob),
            Stored::Damaged(cause) => Some(cause),
            Stored::Absent | Stored::Unknown(_) => None,
        };
        match self.is_referenced(index) {
            Some(true) => {}
            Some(false) => return Body::Consumed,
            None => return Body::Awaited,
        }
        self.faults.lock().want(index, Instant::now());
        if let Some(cause) = damage {
            self.confirm_damage(index, &cause);
        }
        self.wake.notify_one();
        self.known_fault(index).unwrap_or(Body::Awaited)
    }

    /// Returns whether the machine refers to an entry; `None` when it has not applied the entry, or is closed.
    pub fn is_referenced(&self, index: u64) -> Option<bool> {
        let is_referenced = (self.replica.get()?.is_referenced)(index)?;
        Some(is_referenced && !injected_bugs::missing_is_consumed())
    }

    /// Has the repair task check entries after `delay`. Readers are not held up meanwhile. Does not lock the machine.
    pub fn suspect(&self, indexes: impl IntoIterator<Item = u64>, delay: Duration) {
        let (mut faults, now) = (self.faults.lock(), Instant::now());
        let was_empty = faults.is_empty();
        indexes.into_iter().for_each(|index| faults.suspect(index, now, delay));
        if !faults.is_empty() && (was_empty || delay.is_zero()) {
            self.wake.notify_one();
        }
    }

    /// Waits until the store has written everything that was queued. Returns `None` when it has failed.
    pub(crate) async fn written(&self) -> Option<()> {
        let (sender, done) = oneshot::channel();
        self.store.barrier(Box::new(move |result| drop(sender.send(result))));
        done.await.ok()?.ok()
    }
}

/// For the machine and the repair task. None of these locks the machine.
impl BodyStore {
    /// The time in which a replica that catches up applies, as a rule, the entries that consume what came without bodies.
    pub(crate) const CATCH_UP: Duration = Duration::from_secs(1);

    /// Notes an applied entry with messages that came without their bodies. A leader sends it so once they are consumed.
    pub(crate) fn applied_without_blob(&self, index: u64) {
        // After a start, entries are applied from their heads alone. The first scrub checks those.
        if self.replica.get().is_some_and(|replica| index > replica.last_stored) {
            self.suspect([index], Self::CATCH_UP);
        }
    }

    /// Notes that the replica has installed a snapshot, of whose blobs the sender has left out these as consumed.
    pub(crate) fn installed_snapshot(&self, unsent: Vec<u64>) {
        self.suspect(unsent, Self::CATCH_UP);
        self.faults.lock().retry_all(Instant::now());
        if let Some(Replica { findings, .. }) = self.replica.get() {
            findings.has_new_snapshot.store(true, Ordering::Relaxed);
            findings.changed.notify_one();
        }
    }

    /// Has the repair task look at the machine.
    pub fn review(&self) {
        self.is_review_due.store(true, Ordering::Relaxed);
        self.wake.notify_one();
    }

    /// Returns whether [`BodyStore::review`] was called since the last call.
    pub(crate) fn take_review(&self) -> bool {
        self.is_review_due.swap(false, Ordering::Relaxed)
    }

    /// Waits until the repair task may have work. Cancel safe.
    pub(crate) async fn woken(&self) {
        self.wake.notified().await;
    }

    /// Locks the record of the bodies that are damaged or missing.
    pub fn faults(&self) -> MutexGuard<'_, Faults> {
        self.faults.lock()
    }

    /// Wakes those that wait for a change of the faults.
    pub(crate) fn announce(&self) {
        self.changes.send_replace(());
    }

    /// Counts a fault as damage, once.
    pub fn confirm_damage(&self, index: u64, cause: &str) {
        let Some(is_first) = self.faults.lock().confirm(index, Instant::now()) else { return };
        if is_first {
            tracing::warn!(group_id = %self.group, index, cause, "cannot read message bodies, fetching them from another replica");
        }
        metrics::entry_damaged();
        if let Some(Replica { findings, .. }) = self.replica.get() {
            findings.damaged.fetch_add(1, Ordering::Relaxed);
            findings.changed.notify_one();
        }
    }

    /// Ends the fault of an entry whose bodies were written again.
    pub(crate) fn repaired(&self, index: u64) {
        self.confirm_damage(index, "the store lacks them");
        self.faults.lock().resolve(index);
        metrics::entry_repaired();
        if let Some(Replica { findings, .. }) = self.replica.get() {
            findings.repaired.fetch_add(1, Ordering::Relaxed);
        }
    }
}

#[cfg(test)]
pub(crate) mod tests;
