//! What nodes tell each other of themselves once a second: the time on their clock, how slow their disk is, how far their
//! replicas are and which have failed or are stuck, and whether they may have clients.
//!
//! The clocks of all nodes determine the time with which leaders stamp entries ([`Health::time`]): this node's clock,
//! but never far from those of the others. Machines never let time run backwards. So one leader whose clock is an hour
//! ahead would stop time for an hour after it has gone, and whatever waits for a time would end early (ADR 0030).
//! Between two readings of another node's clock, its time is carried on with this process's monotonic clock. Raft's
//! timers use the monotonic clock only.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use parking_lot::Mutex;
use proto::generated::peer as p;
use tokio::time::Instant;
use types::{GroupId, NodeId, Timestamp};

use crate::{
    bodies::Findings,
    clock::{Clock, ClusterTime, millis},
    injected_bugs, metrics,
    peers::{
        Peers,
        delays::{self, Delays, SYNC_MAX},
        history::Position,
        room::DiskSpace,
        starvation::{ALLOWANCE_MAX, Starvation},
        wire,
    },
    raft_types::LogId,
};

/// How often a node tells the others of itself.
pub const ROUND: Duration = Duration::from_secs(1);
/// How long a peer's report counts. A corrected clock is reported in the next round; the report of a node that has gone
/// remains useful for a while.
const HEARD_FOR: Duration = Duration::from_secs(60);
/// How long a peer's report of its disk's speed and of its replicas' progress counts: two reports may be late.
const FRESH_FOR: Duration = Duration::from_secs(3);
/// Largest difference between a stamp and the clocks of the other nodes. Clocks that are synchronised differ by far
/// less, so they are used as they are. A clock that is ahead makes nothing expire earlier than by this much.
pub(crate) const DRIFT_MAX: Duration = Duration::from_secs(1);

/// How far a replica is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReplicaReport {
    /// What the replica has on its disk.
    pub durable: Position,
    /// Index of the last entry that it has applied.
    pub applied: u64,
    /// Its last entry, durable or not.
    pub last: Option<LogId>,
    /// Whether it leads, and a majority answers it.
    pub leads: bool,
}

impl ReplicaReport {
    fn to_wire(self, group: GroupId) -> p::ReplicaReport {
        let ReplicaReport { durable, applied, last, leads } = self;
        p::ReplicaReport {
            durable: Some(durable.to_wire(group)),
            applied,
            last: last.as_ref().map(wire::log_id),
            leads,
        }
    }

    fn from_wire(report: &p::ReplicaReport) -> Option<(GroupId, Self)> {
        let (group, durable) = Position::from_wire(report.durable.as_ref()?);
        let last = report.last.map(wire::log_id_from);
        Some((group, ReplicaReport { durable, applied: report.applied, last, leads: report.leads }))
    }
}

/// What a replica lacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lag {
    /// Entries that the leader has proposed, and that are not committed.
    Proposed,
    /// Entries that the group has committed without it.
    Committed,
}

/// The state of this node that it reports to the others, and the latest reports of the others.
#[derive(Debug, Default)]
pub struct Health {
    clock: Clock,
    pub(crate) delays: Delays,
    pub(crate) starvation: Starvation,
    /// The times that this node has stood still.
    pub pauses: super::pauses::Pauses,
    /// How far this node's replicas were at the last look.
    reports: Mutex<BTreeMap<GroupId, ReplicaReport>>,
    /// This node's replicas that are behind and make no progress.
    stuck: Mutex<BTreeMap<GroupId, Lag>>,
    heard: Mutex<BTreeMap<NodeId, Heard>>,
    /// Set while the cluster has a format in which this version does not serve. This node then leads no shard group.
    pub awaits_format: AtomicBool,
    /// This node's disk hangs.
    stalled: AtomicBool,
    /// This node's replicas that have failed.
    failed: Mutex<BTreeSet<GroupId>>,
    /// This node serves no clients, and has none left.
    has_no_clients: AtomicBool,
    /// Whether the log says that this node's clock is off.
    is_off: AtomicBool,
    /// Whether the cluster needs other nodes than this one. Then this node's clock alone is not trusted.
    needs_peers: AtomicBool,
    /// The damage that this node's replicas have found.
    pub findings: Arc<Findings>,
    /// This node's replicas that lack message bodies which no other replica has supplied.
    incomplete: Mutex<Vec<GroupId>>,
    /// The space on this node's disk.
    pub disk: Mutex<DiskSpace>,
}

#[derive(Clone, Debug)]
struct Heard {
    at: Instant,
    clock: Timestamp,
    stalled: bool,
    failed: Vec<GroupId>,
    may_have_clients: bool,
    sync: Duration,
    starvation: Duration,
    replicas: BTreeMap<GroupId, ReplicaReport>,
    stuck: Vec<GroupId>,
    incomplete: Vec<GroupId>,
    disk: DiskSpace,
}

impl Heard {
    fn is_fresh(&self) -> bool {
        self.at.elapsed() < FRESH_FOR
    }

    /// Returns the reported allowance while it counts. The next report may be late by as much.
    fn starvation(&self) -> Duration {
        if self.at.elapsed() < FRESH_FOR + self.starvation { self.starvation } else { Duration::ZERO }
    }
}

/// Delays of disks and links.
impl Health {
    /// Returns how long a node's syncs take; zero when that is not known, or its disk hangs.
    pub fn sync_of(&self, own: NodeId, node: NodeId) -> Duration {
        self.working_sync(own, node).unwrap_or_default()
    }

    /// Returns how long the fastest majority of the voters takes for a sync.
    pub(crate) fn sync_of_majority(&self, own: NodeId, voters: &BTreeSet<NodeId>) -> Duration {
        delays::of_majority(voters.len(), voters.iter().filter_map(|voter| self.working_sync(own, *voter)))
    }

    /// Returns the round trip to a peer, with the allowance for the lack of CPU time at either end.
    pub(crate) fn round_trip(&self, peer: NodeId) -> Duration {
        let reported = self.heard.lock().get(&peer).map(Heard::starvation).unwrap_or_default();
        self.delays.round_trip(peer) + reported.max(self.starvation.allowance())
    }

    /// Notes that a peer's process has ended: nothing more will come from it, however long others wait.
    pub(crate) fn forget_starvation(&self, peer: NodeId) {
        if let Some(heard) = self.heard.lock().get_mut(&peer) {
            heard.starvation = Duration::ZERO;
        }
    }

    /// Returns the round trip to the nearest majority of the voters.
    pub(crate) fn round_trip_to_majority(&self, own: NodeId, voters: &BTreeSet<NodeId>) -> Duration {
        let reachable = voters.iter().filter(|voter| **voter == own || self.silent_for(**voter) < FRESH_FOR);
        delays::of_majority(
            voters.len(),
            reachable.map(|voter| if *voter == own { Duration::ZERO } else { self.round_trip(*voter) }),
        )
    }

    fn working_sync(&self, own: NodeId, node: NodeId) -> Option<Duration> {
        if node == own {
            return (!self.is_stalled()).then(|| self.delays.sync.read());
        }
        self.heard.lock().get(&node).filter(|heard| heard.is_fresh() && !heard.stalled).map(|heard| heard.sync)
    }
}

/// The progress of replicas.
impl Health {
    /// Notes how far this node's replicas are.
    pub fn set_reports(&self, reports: BTreeMap<GroupId, ReplicaReport>) {
        *self.reports.lock() = reports;
    }

    /// Returns how far the replicas of a group on other nodes are, by their recent reports.
    pub fn reports_of(&self, group: GroupId) -> Vec<ReplicaReport> {
        let heard = self.heard.lock();
        heard
            .values()
            .filter(|heard| heard.is_fresh())
            .filter_map(|heard| heard.replicas.get(&group).copied())
            .collect()
    }

    /// Notes which replicas of this node are stuck.
    pub fn set_stuck(&self, stuck: BTreeMap<GroupId, Lag>) {
        metrics::groups_stuck(stuck.len());
        *self.stuck.lock() = stuck;
    }

    /// Returns the replicas of this node that are stuck.
    pub fn stuck(&self) -> BTreeMap<GroupId, Lag> {
        self.stuck.lock().clone()
    }

    /// Returns the nodes with replicas that are stuck, and their groups: this node, and those that have reported recently.
    pub fn stuck_replicas(&self, own: NodeId) -> BTreeMap<NodeId, Vec<GroupId>> {
        let mut all = BTreeMap::from([(own, self.stuck().into_keys().collect::<Vec<_>>())]);
        let heard = self.heard.lock();
        all.extend(
            heard.iter().filter(|(_, heard)| heard.is_fresh()).map(|(node, heard)| (*node, heard.stuck.clone())),
        );
        all.retain(|_, groups| !groups.is_empty());
        all
    }

    /// Notes which replicas of this node lack message bodies that no other replica has supplied.
    pub fn set_incomplete(&self, groups: Vec<GroupId>) {
        *self.incomplete.lock() = groups;
    }

    /// Returns the peers that have recently reported such replicas, with their groups.
    pub fn incomplete_peers(&self) -> BTreeMap<NodeId, Vec<GroupId>> {
        let heard = self.heard.lock();
        let incomplete = heard.iter().filter(|(_, heard)| heard.is_fresh() && !heard.incomplete.is_empty());
        incomplete.map(|(node, heard)| (*node, heard.incomplete.clone())).collect()
    }

    /// Returns the recent report of one replica.
    pub(crate) fn report_of(&self, node: NodeId, group: GroupId) -> Option<ReplicaReport> {
        self.heard.lock().get(&node).filter(|heard| heard.is_fresh())?.replicas.get(&group).copied()
    }

    /// Returns the peers that report a replica with a log, whether or not this node knows them as members.
    pub fn peers_with_data(&self) -> Vec<NodeId> {
        let heard = self.heard.lock();
        let fresh = heard.iter().filter(|(_, heard)| heard.is_fresh());
        fresh
            .filter(|(_, heard)| heard.replicas.values().any(|report| report.last.is_some()))
            .map(|(node, _)| *node)
            .collect()
    }

    fn is_peer_stuck(&self, node: NodeId, group: GroupId) -> bool {
        self.heard.lock().get(&node).is_some_and(|heard| heard.is_fresh() && heard.stuck.contains(&group))
    }
}

impl Health {
    /// Creates the state of a node with this clock.
    pub(crate) fn new(clock: Clock) -> Self {
        Health { clock, ..Health::default() }
    }

    /// Notes what a peer reports.
    pub fn heard(&self, node: NodeId, told: &p::Health) {
        let failed = told.failed_groups.iter().map(|group| GroupId(*group)).collect();
        let heard = Heard {
            at: Instant::now(),
            clock: Timestamp(told.clock_ms),
            stalled: told.disk_stalled,
            failed,
            may_have_clients: told.may_have_clients,
            sync: Duration::from_millis(told.sync_ms).min(SYNC_MAX),
            starvation: Duration::from_millis(told.starvation_ms).min(ALLOWANCE_MAX),
            replicas: told.replicas.iter().filter_map(ReplicaReport::from_wire).collect(),
            stuck: told.stuck_groups.iter().map(|group| GroupId(*group)).collect(),
            disk: DiskSpace::from_wire(told),
            incomplete: told.incomplete_groups.iter().map(|group| GroupId(*group)).collect(),
        };
        self.heard.lock().insert(node, heard);
    }

    /// Notes whether this node's disk hangs.
    pub fn set_stalled(&self, stalled: bool) {
        self.stalled.store(stalled, Ordering::Relaxed);
    }

    /// Whether this node's disk hangs.
    pub fn is_stalled(&self) -> bool {
        self.stalled.load(Ordering::Relaxed)
    }

    /// Returns whether a peer's disk hangs, by its latest report.
    pub(crate) fn is_peer_stalled(&self, node: NodeId) -> bool {
        self.heard.lock().get(&node).is_some_and(|heard| heard.stalled && heard.at.elapsed() < HEARD_FOR)
    }

    /// Notes that a replica of this node has failed. Returns whether that was not known yet.
    pub(crate) fn replica_fails(&self, group: GroupId) -> bool {
        self.failed.lock().insert(group)
    }

    /// Forgets that a replica of this node has failed, because it is closed or opened.
    pub(crate) fn forget_failure(&self, group: GroupId) {
        self.failed.lock().remove(&group);
    }

    /// Returns the replicas that have failed: those of this node, and those that other nodes have reported lately.
    pub fn failed_replicas(&self, own: NodeId) -> Vec<(NodeId, GroupId)> {
        let mut all: Vec<_> = self.failed.lock().iter().map(|group| (own, *group)).collect();
        let heard = self.heard.lock();
        let fresh = heard.iter().filter(|(_, heard)| heard.at.elapsed() < HEARD_FOR);
        all.extend(fresh.flat_map(|(node, heard)| heard.failed.iter().map(|group| (*node, *group))));
        all
    }

    /// Returns whether a replica of another node has failed, by that node's latest report.
    pub(crate) fn has_failed(&self, node: NodeId, group: GroupId) -> bool {
        let heard = self.heard.lock();
        heard.get(&node).is_some_and(|heard| heard.failed.contains(&group) && heard.at.elapsed() < HEARD_FOR)
    }

    /// Returns the space on a node's disk, as far as it has said so lately.
    pub fn disk_of(&self, own: NodeId, node: NodeId) -> DiskSpace {
        if node == own {
            return self.disk.lock().clone();
        }
        self.heard
            .lock()
            .get(&node)
            .filter(|heard| heard.is_fresh())
            .map(|heard| heard.disk.clone())
            .unwrap_or_default()
    }

    /// Returns how long ago a peer reported last.
    pub fn silent_for(&self, node: NodeId) -> Duration {
        self.heard.lock().get(&node).map_or(Duration::MAX, |heard| heard.at.elapsed())
    }

    /// Returns whether a reachable node, or this one, can take part in what a group decides. It cannot while its disk
    /// hangs, since it can write nothing down, nor when its replica has failed or is stuck.
    pub fn takes_part(&self, own: NodeId, node: NodeId, group: GroupId) -> bool {
        if node == own {
            !self.is_stalled() && !self.failed.lock().contains(&group) && !self.stuck.lock().contains_key(&group)
        } else {
            self.could_lead(node, group)
        }
    }

    /// Returns whether a peer has clients or may get some, by its latest report.
    pub fn may_have_clients(&self, node: NodeId) -> bool {
        self.heard.lock().get(&node).is_some_and(|heard| heard.may_have_clients && heard.at.elapsed() < HEARD_FOR)
    }

    /// Returns whether a peer could lead a group, by its latest report.
    pub fn could_lead(&self, node: NodeId, group: GroupId) -> bool {
        !self.is_peer_stalled(node) && !self.has_failed(node, group) && !self.is_peer_stuck(node, group)
    }

    /// Returns the time with which a leader stamps entries.
    pub fn time(&self) -> Timestamp {
        self.cluster_time().earliest
    }

    /// Returns the time by the clocks of all nodes.
    pub(crate) fn cluster_time(&self) -> ClusterTime {
        self.time_by(self.clock.now())
    }

    fn time_by(&self, own: Timestamp) -> ClusterTime {
        let time = near(own, &self.other_clocks(HEARD_FOR));
        if time.latest == time.earliest {
            return time;
        }
        // The last clocks of nodes that are down can break the tie.
        let time = near(own, &self.other_clocks(Duration::MAX));
        if injected_bugs::earlier_clock_counts() { time.earliest.into() } else { time }
    }

    /// Notes whether the cluster needs other nodes than this one.
    pub fn set_needs_peers(&self, needs_peers: bool) {
        self.needs_peers.store(needs_peers, Ordering::Relaxed);
    }

    /// Returns whether [`Health::time`] can be trusted: this node has heard another clock, or there is none to hear.
    pub fn knows_time(&self) -> bool {
        !self.needs_peers.load(Ordering::Relaxed) || !self.heard.lock().is_empty()
    }

    fn other_clocks(&self, heard_for: Duration) -> Vec<Timestamp> {
        let heard = self.heard.lock();
        let aged = || heard.values().map(|heard| (heard, heard.at.elapsed()));
        // A node that is cut off still leads its groups of one replica, and goes by the clocks that it heard last.
        let cut_off_for = aged().map(|(_, age)| age).min().filter(|_| self.needs_peers.load(Ordering::Relaxed));
        let limit = heard_for.saturating_add(cut_off_for.unwrap_or_default());
        aged().filter(|(_, age)| *age < limit).map(|(heard, age)| heard.clock.plus_ms(millis(age))).collect()
    }

    /// Returns the groups that no leader may hand to this node. A transfer that it refuses stops the group's writes.
    fn unfit_to_lead(&self) -> BTreeSet<GroupId> {
        let mut groups: BTreeSet<GroupId> = self.stuck().into_keys().collect();
        if self.awaits_format.load(Ordering::Relaxed) {
            groups.extend(self.reports.lock().keys().filter(|group| **group != GroupId::META));
        }
        groups
    }

    fn message(&self) -> p::Message {
        let failed_groups = self.failed.lock().iter().map(|group| group.0).collect();
        let replicas = self.reports.lock().iter().map(|(group, report)| report.to_wire(*group)).collect();
        let disk = self.disk.lock().clone();
        let health = p::Health {
            clock_ms: self.clock.now().0,
            disk_stalled: self.is_stalled(),
            failed_groups,
            may_have_clients: !self.has_no_clients.load(Ordering::Relaxed),
            sync_ms: millis(self.delays.sync.read()),
            starvation_ms: millis(self.starvation.allowance()),
            replicas,
            stuck_groups: self.unfit_to_lead().into_iter().map(|group| group.0).collect(),
            disk_room_bytes: disk.room,
            disk_spare_bytes: disk.spare,
            replica_sizes: disk
                .replicas
                .iter()
                .map(|(group, bytes)| p::ReplicaSize { group: group.0, bytes: *bytes })
                .collect(),
            incomplete_groups: self.incomplete.lock().iter().map(|group| group.0).collect(),
        };
        wire::message(p::message::Kind::Health(health))
    }

    /// Reports to all peers now.
    pub fn tell(&self, peers: &Peers) {
        peers.control_all(&self.message());
    }

    /// Reports to one peer, whose link has come up.
    pub(crate) fn tell_one(&self, peers: &Peers, peer: NodeId) {
        peers.control(peer, self.message());
    }

    /// Reports to all peers, and logs when this node's clock begins or ceases to be off. To be called every [`ROUND`].
    pub fn round(&self, peers: &Peers, may_have_clients: bool) {
        self.has_no_clients.store(!may_have_clients, Ordering::Relaxed);
        self.tell(peers);
        let clock = self.clock.now();
        let ClusterTime { earliest, latest } = self.time_by(clock);
        let off_ms = earliest.0.abs_diff(clock.0).max(latest.0.abs_diff(clock.0));
        metrics::clock_off(off_ms);
        metrics::groups_failed(self.failed.lock().len());
        let is_off = off_ms > 0;
        if self.is_off.swap(is_off, Ordering::Relaxed) != is_off {
            if is_off {
                let beyond_ms = millis(DRIFT_MAX);
                tracing::error!(
                    off_ms,
                    beyond_ms,
                    "this node's clock differs from those of the other nodes, check its time synchronisation (NTP)"
                );
            } else {
                tracing::info!("this node's clock agrees with those of the other nodes again");
            }
        }
    }
}

/// Returns this node's clock, moved to within [`DRIFT_MAX`] of the median of all clocks, its own included. An even
/// number of clocks has two medians.
fn near(own: Timestamp, others: &[Timestamp]) -> ClusterTime {
    let mut all: Vec<u64> = others.iter().map(|clock| clock.0).chain([own.0]).collect();
    all.sort_unstable();
    let drift = millis(DRIFT_MAX);
    let near = |middle: u64| Timestamp(own.0.clamp(middle.saturating_sub(drift), middle.saturating_add(drift)));
    ClusterTime { earliest: near(all[(all.len() - 1) / 2]), latest: near(all[all.len() / 2]) }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: u64 = 3_600_000;
    const NOW: u64 = 1_000 * HOUR;

    fn at(own: u64, others: &[u64]) -> u64 {
        near(Timestamp(own), &others.iter().map(|ms| Timestamp(*ms)).collect::<Vec<_>>()).earliest.0
    }

    #[test]
    fn clocks_that_are_kept_are_taken_as_they_are() {
        assert_eq!(at(NOW, &[]), NOW);
        assert_eq!(at(NOW, &[NOW + 40, NOW - 90]), NOW);
        assert_eq!(at(NOW + 900, &[NOW, NOW]), NOW + 900);
    }

    #[test]
    fn a_clock_that_is_an_hour_ahead_or_behind_is_held_near_the_others() {
        assert_eq!(at(NOW + HOUR, &[NOW, NOW + 10]), NOW + 10 + 1000);
        assert_eq!(at(NOW - HOUR, &[NOW, NOW + 10]), NOW - 1000);
    }

    #[test]
    fn others_that_are_off_move_nobody() {
        assert_eq!(at(NOW, &[NOW + HOUR, NOW]), NOW);
        assert_eq!(at(NOW, &[NOW - HOUR, NOW + HOUR]), NOW);
        assert_eq!(at(NOW, &[NOW + HOUR, NOW + HOUR, NOW, NOW]), NOW);
    }

    #[test]
    fn a_node_that_awaits_the_format_is_offered_no_shard_group() {
        let (waiting, leader, groups) = (Health::default(), Health::default(), [GroupId::META, GroupId(1)]);
        waiting.set_reports(groups.map(|group| (group, ReplicaReport::default())).into());
        for awaits in [true, false] {
            waiting.awaits_format.store(awaits, Ordering::Relaxed);
            let Some(p::message::Kind::Health(told)) = waiting.message().kind else { panic!("no report") };
            leader.heard(NodeId(2), &told);
            assert_eq!(groups.map(|group| leader.could_lead(NodeId(2), group)), [true, !awaits]);
        }
    }

    #[test]
    fn of_two_clocks_the_earlier_counts() {
        assert_eq!(at(NOW + HOUR, &[NOW]), NOW + 1000);
        assert_eq!(at(NOW, &[NOW + HOUR]), NOW);
    }

    #[tokio::test(start_paused = true)]
    async fn two_clocks_that_disagree_are_a_doubt_unless_a_third_was_ever_heard() {
        let health = Health::new(Clock::of(|| Timestamp(NOW)));
        let hear = |node, clock_ms| health.heard(NodeId(node), &p::Health { clock_ms, ..p::Health::default() });
        hear(2, NOW - HOUR);
        assert_eq!(
            health.cluster_time(),
            ClusterTime { earliest: Timestamp(NOW - HOUR + 1000), latest: Timestamp(NOW) }
        );
        hear(3, NOW - HOUR);
        tokio::time::advance(Duration::from_millis(HOUR)).await;
        hear(2, NOW - HOUR);
        assert_eq!(health.cluster_time(), Timestamp(NOW).into());
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_with_peers_never_goes_by_its_own_clock_alone() {
        let health = Health::new(Clock::of(|| Timestamp(NOW + 24 * HOUR)));
        health.set_needs_peers(true);
        assert!(!health.knows_time());
        health.heard(NodeId(2), &p::Health { clock_ms: NOW, ..p::Health::default() });
        tokio::time::advance(Duration::from_millis(HOUR)).await;
        assert!(health.knows_time());
        assert_eq!(health.time().0, NOW + HOUR + 1000);
        health.set_needs_peers(false);
        assert_eq!(health.time().0, NOW + 24 * HOUR);
    }

    #[tokio::test(start_paused = true)]
    async fn a_peer_that_lacks_cpu_time_has_a_longer_round_trip_until_its_report_expires() {
        let health = Health::default();
        health.heard(NodeId(2), &p::Health { starvation_ms: u64::MAX, ..p::Health::default() });
        health.heard(NodeId(3), &p::Health::default());
        assert_eq!([2, 3].map(|peer| health.round_trip(NodeId(peer))), [ALLOWANCE_MAX, Duration::ZERO]);
        let of_majority =
            |voters: &[u64]| health.round_trip_to_majority(NodeId(1), &voters.iter().copied().map(NodeId).collect());
        assert_eq!(of_majority(&[1, 2]), ALLOWANCE_MAX);
        assert_eq!(of_majority(&[1, 2, 3]), Duration::ZERO);
        tokio::time::advance(FRESH_FOR + ALLOWANCE_MAX).await;
        assert_eq!(health.round_trip(NodeId(2)), Duration::ZERO);
        health.heard(NodeId(2), &p::Health { starvation_ms: 900, ..p::Health::default() });
        health.forget_starvation(NodeId(2));
        assert_eq!(health.round_trip(NodeId(2)), Duration::ZERO);
    }

    #[test]
    fn what_was_heard_goes_on_with_the_monotonic_clock_and_a_stalled_disk_is_known() {
        let health = Health::default();
        let told = p::Health {
            clock_ms: health.clock.now().0.saturating_sub(HOUR),
            disk_stalled: true,
            ..p::Health::default()
        };
        health.heard(NodeId(2), &told);
        let other = health.other_clocks(HEARD_FOR)[0].0;
        assert!(other >= told.clock_ms && other < told.clock_ms + HOUR / 2);
        assert!(health.is_peer_stalled(NodeId(2)) && !health.is_peer_stalled(NodeId(3)));
        assert!(health.time().0 <= other + 2 * millis(DRIFT_MAX));
    }
}
