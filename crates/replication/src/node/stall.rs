//! Takes the leadership from a node whose disk hangs. Heartbeats do not need the disk, so without this nobody else
//! would notice.

use std::time::Duration;

use replication_core::{machine::Machine, raft::group::Group};

use super::{Inner, Replication};

/// How long a handover of all groups may take. While the disk hangs, the next call tries again.
const HAND_OVER: Duration = Duration::from_secs(1);

/// A sync that takes longer than this costs the node its leaderships: half of the time for which publishers may wait when a
/// leader's disk hangs.
const STALL: Duration = Duration::from_secs(5);
/// The store syncs up to this many files in a row when it begins a new log file.
const SYNCS_IN_A_ROW: u32 = 3;

impl Replication {
    /// Returns how long this node's disk may go without completing a sync before it counts as hanging. That is longer while a
    /// majority of the nodes has slow disks, since no other node would lead better.
    pub fn disk_stall_timeout(&self) -> Duration {
        STALL + self.0.host.sync_of_cluster() * SYNCS_IN_A_ROW
    }

    /// Notes whether this node's disk hangs. To be called again and again while it does.
    ///
    /// While the disk hangs, this node hands the groups that it leads to other voters. For a group that nobody can take
    /// over, it stops sending heartbeats until another node stands for election. It neither stands for election itself
    /// nor accepts the leadership of a group.
    pub async fn set_disk_stalled(&self, stalled: bool) {
        let inner = &self.0;
        let news = inner.host.health.is_stalled() != stalled;
        inner.host.health.set_stalled(stalled);
        if news {
            inner.host.health.tell(&inner.host.peers);
        }
        inner.be_silent(stalled);
        if stalled {
            self.hand_over(HAND_OVER).await;
        }
    }

    /// Returns how many groups this node leads that have other voters, too.
    pub fn leads_for_others(&self) -> usize {
        fn counts<M: Machine>(group: &Group<M>) -> bool {
            group.raft.is_leader() && group.voters().len() > 1
        }
        let meta = self.0.host.meta_group.get().is_some_and(|meta| counts(meta));
        usize::from(meta) + self.0.host.shards.read().values().filter(|group| counts(group)).count()
    }
}

impl Inner {
    fn be_silent(&self, silent: bool) {
        if let Some(meta) = self.host.meta_group.get() {
            meta.be_silent(silent);
        }
        for group in self.host.shards.read().values() {
            group.be_silent(silent);
        }
    }
}
