//! The one check of disk space that all writers pass (ADR 0079).
//!
//! Copies of replicas and queues need [room](DiskSpace::room) before the disk alarm. An alarm stops publishers, and whatever
//! still has messages then takes them from the [`Allowance`]: dead letters, commits, and the requests that the broker excuses.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use parking_lot::Mutex;
use proto::generated::peer as p;
use tokio::time::Instant;
use types::{GroupId, NodeId};

use super::health::{Health, ROUND};

/// A new replica stops copying with less room than this, so that it raises no alarm. Unit: bytes.
pub const COPY_ROOM_MIN: u64 = 16 << 20;
/// A copy is on the disk twice until it is flushed, which it is at this size at the latest. Unit: bytes.
const COPY_UNFLUSHED_MAX: u64 = 256 << 20;
/// An allowance lasts until the disks are reported again.
const PERIOD: Duration = ROUND;
/// Each byte is written twice, and the reports may lack what was written in the last period.
const SHARE: u64 = 4;
/// The limit on new metadata while a disk is full. It is above zero because consumers declare too. Unit: bytes.
const METADATA_BYTES: u64 = 4 << 20;

/// The space on a node's disk. `None` is unknown, and limits nothing. Unit: bytes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DiskSpace {
    /// The free space above the threshold of the disk alarm.
    pub room: Option<u64>,
    /// The free space above the reserve that the node needs to free space.
    pub spare: Option<u64>,
    /// Upper bounds of the sizes of its replicas.
    pub replicas: BTreeMap<GroupId, u64>,
}

impl DiskSpace {
    pub(super) fn from_wire(told: &p::Health) -> Self {
        let replicas = told.replica_sizes.iter().map(|size| (GroupId(size.group), size.bytes)).collect();
        DiskSpace { room: told.disk_room_bytes, spare: told.disk_spare_bytes, replicas }
    }

    /// Returns whether a new replica of this size can be copied without raising the alarm.
    pub fn fits_replica(&self, bytes: u64) -> bool {
        let needed = bytes.saturating_add((bytes / 4).min(COPY_UNFLUSHED_MAX)).saturating_add(COPY_ROOM_MIN);
        self.room.is_none_or(|room| room >= needed)
    }
}

/// This node's write budget for the groups during a disk alarm.
#[derive(Debug, Default)]
pub struct Allowance {
    node: NodeId,
    health: Arc<Health>,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// The nodes whose disk alarm stands.
    alarmed: Vec<NodeId>,
    /// The number of nodes that may be writing.
    writers: u64,
    period: Option<Period>,
    /// What the metadata has got since the alarms began, while nothing was spare. Unit: bytes.
    declared: u64,
}

/// Unit: bytes.
#[derive(Debug)]
struct Period {
    began: Instant,
    /// This node's share. The last request may exceed it, so that large messages pass too.
    left: u64,
    spare: u64,
}

impl Allowance {
    pub(crate) fn new(node: NodeId, health: Arc<Health>) -> Self {
        Allowance { node, health, state: Mutex::default() }
    }

    /// Notes whose disk alarms stand, in a cluster of so many nodes.
    pub(crate) fn follow(&self, alarmed: Vec<NodeId>, nodes: usize) {
        let mut state = self.state.lock();
        let declared = if alarmed.is_empty() { 0 } else { state.declared };
        *state = State { alarmed, writers: u64::try_from(nodes).unwrap_or(u64::MAX).max(1), period: None, declared };
    }

    /// Returns whether messages of this size may be written now, and counts them if so.
    pub(crate) fn take(&self, bytes: usize) -> bool {
        bytes == 0 || self.take_from(&mut self.state.lock(), bytes)
    }

    /// Does as [`Allowance::take`] for a change that adds to the metadata. `bytes` is only called under an alarm.
    pub fn take_for_metadata(&self, bytes: impl FnOnce() -> usize) -> bool {
        let mut state = self.state.lock();
        if state.alarmed.is_empty() {
            return true;
        }
        let bytes = bytes();
        if self.take_from(&mut state, bytes) {
            return true;
        }
        let fits = state.declared < METADATA_BYTES;
        if fits {
            state.declared = state.declared.saturating_add(wide(bytes));
        }
        fits
    }

    fn take_from(&self, state: &mut State, bytes: usize) -> bool {
        state.period.take_if(|period| period.began.elapsed() >= PERIOD);
        if state.period.is_none() {
            let spare = state.alarmed.iter().filter_map(|node| self.health.disk_of(self.node, *node).spare).min();
            state.period =
                spare.map(|spare| Period { began: Instant::now(), left: spare / SHARE / state.writers, spare });
        }
        let Some(period) = &mut state.period else { return true };
        let written = wide(bytes).saturating_mul(2);
        let fits = period.left > 0 && written <= period.spare;
        if fits {
            period.left = period.left.saturating_sub(wide(bytes));
            period.spare -= written;
        }
        fits
    }
}

fn wide(bytes: usize) -> u64 {
    u64::try_from(bytes).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: usize = 1 << 20;

    fn alarmed(spare_mib: Option<u64>) -> Allowance {
        let allowance = Allowance::new(NodeId(1), Arc::default());
        let told = p::Health { disk_spare_bytes: spare_mib.map(|mib| mib << 20), ..p::Health::default() };
        allowance.health.heard(NodeId(2), &told);
        allowance.follow(vec![NodeId(2)], 3);
        allowance
    }

    fn passing(allowance: &Allowance, bytes: usize) -> usize {
        (0..100).filter(|_| allowance.take(bytes)).count()
    }

    #[tokio::test(start_paused = true)]
    async fn under_an_alarm_a_node_writes_its_share_of_the_spare_space_in_each_period() {
        let allowance = alarmed(Some(120));
        assert_eq!(passing(&allowance, MIB), 10);
        assert!(allowance.take(0), "acknowledgements and purges always pass");
        tokio::time::advance(PERIOD).await;
        assert_eq!([passing(&allowance, 61 * MIB), passing(&allowance, 32 * MIB)], [0, 1]);
        allowance.follow(Vec::new(), 3);
        assert_eq!(passing(&allowance, 61 * MIB), 100);
        assert_eq!(passing(&alarmed(None), MIB), 100, "an older version does not say what it can spare");
    }

    #[tokio::test(start_paused = true)]
    async fn a_disk_with_nothing_to_spare_takes_no_messages_and_few_declarations() {
        let allowance = alarmed(Some(0));
        assert_eq!(passing(&allowance, 1), 0);
        assert_eq!((0..100).filter(|_| allowance.take_for_metadata(|| MIB)).count(), 4);
    }
}
