//! Reports on the disks of all nodes, starts their scrubs, and drops messages that no replica has.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use bytes::Bytes;
use futures_util::future::join_all;
use prost::Message as _;
use proto::generated::peer::{self as p, DiskReply, DiskRequest, disk_request::Kind};
use proto::requests::PeerRequest;
use queue::{Command, Reply};
use replication_core::{
    blocking, bodies::Summary, clock::millis, host::Host, metrics, queues::repair::COMMAND_ENTRIES_MAX,
};
use tokio::time::{Instant, timeout};
use types::{Blob, GroupId, NodeId, QueueId, Timestamp};

use super::{ClusterError, Replication, ScrubProgress, ScrubStatus, scrub::Scrubber};

/// How long a node may take to report, or to start a scrub.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a leader may take for each half of a drop: to ask the other replicas once more, and to commit it.
const DROP_TIMEOUT: Duration = Duration::from_secs(8);
/// The most queues with lost messages that one node reports.
const QUEUES_MAX: usize = 100_000;

/// The disks of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Disks {
    /// The reports of the nodes that have answered.
    pub nodes: Vec<DiskReport>,
    /// The names of the other nodes.
    pub silent: Vec<String>,
    /// The queues and streams with lost messages.
    pub lost: Vec<LostMessages>,
}

/// The report of one node. Its counts are of log entries, each of which holds the bodies of one or more messages.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DiskReport {
    /// The name of the node.
    pub node: String,
    /// Its scrubs.
    pub scrub: ScrubStatus,
    /// The entries that it has found damaged since it started.
    pub damaged: u64,
    /// Those that it has repaired.
    pub repaired: u64,
    /// Those that are damaged now.
    pub unrepaired: u64,
}

/// The messages of one queue or stream whose bodies no replica has supplied.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LostMessages {
    /// The group of the queue.
    pub group: GroupId,
    /// The queue or stream.
    pub queue: QueueId,
    /// The number of messages.
    pub messages: u64,
    /// The names of the nodes that have not answered, and may have the bodies.
    pub unanswered: Vec<String>,
}

/// The replicas on one node that have lost messages.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct IncompleteReplicas {
    /// The name of the node.
    pub node: String,
    /// The groups of the replicas.
    pub groups: Vec<GroupId>,
}

impl fmt::Display for IncompleteReplicas {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let groups: Vec<String> = self.groups.iter().map(GroupId::to_string).collect();
        write!(
            f,
            "replicas on node {} lack messages that no other replica has supplied (groups {}): see `quorate ctl disks status`",
            self.node,
            groups.join(", ")
        )
    }
}

impl Replication {
    /// Asks all nodes for the state of their disks, for at most two seconds.
    pub async fn disks(&self) -> Disks {
        let inner = &self.0.disks;
        let (mut disks, mut lost) = (Disks::default(), BTreeMap::<(u32, u64), LostMessages>::new());
        for (node, reply) in inner.ask_disks(inner.host.members.nodes(), Kind::Report(true)).await {
            let Ok(reply) = reply else {
                disks.silent.push(inner.host.members.name(node));
                continue;
            };
            disks.nodes.push(report_of(inner.host.members.name(node), &reply));
            for p::LostMessages { group, queue, messages, unanswered } in reply.lost {
                let known = lost.entry((group, queue)).or_default();
                if messages > known.messages {
                    let unanswered = unanswered.into_iter().map(|node| inner.host.members.name(NodeId(node))).collect();
                    *known = LostMessages { group: GroupId(group), queue: QueueId(queue), messages, unanswered };
                }
            }
        }
        disks.nodes.sort_by(|a, b| a.node.cmp(&b.node));
        Disks { lost: lost.into_values().collect(), ..disks }
    }

    /// Starts a scrub on one node or on all, in place of one that runs there. Without a rate, it has the configured one.
    ///
    /// # Errors
    /// When there is no such node, or a node does not answer. The others have started then.
    pub async fn start_scrub(&self, node: Option<&str>, bytes_per_second: Option<u64>) -> Result<(), ClusterError> {
        let inner = &self.0.disks;
        let mut nodes = inner.host.members.nodes();
        if let Some(name) = node {
            nodes.retain(|node| inner.host.members.name(*node) == name);
            if nodes.is_empty() {
                return Err(ClusterError::NoSuchNode(name.to_owned()));
            }
        }
        let (mut started, mut failures) = (BTreeSet::new(), BTreeMap::new());
        for (node, reply) in inner.ask_disks(nodes, Kind::Scrub(bytes_per_second.unwrap_or(0))).await {
            match reply {
                Ok(_) => drop(started.insert(inner.host.members.name(node))),
                Err(error) => drop(failures.insert(inner.host.members.name(node), error)),
            }
        }
        // A member that is being replaced has the name of its successor.
        match failures.into_iter().find(|(name, _)| !started.contains(name)) {
            Some((name, error)) => Err(ClusterError::Refused(format!("cannot start a scrub on node {name}: {error}"))),
            None => Ok(()),
        }
    }

    /// Drops the lost messages of a queue or stream, after asking all replicas for them once more. Returns their number.
    /// Messages that a consumer holds stay.
    ///
    /// # Errors
    /// When the queue's group has no leader, and without `force` while a replica has not answered.
    pub async fn drop_lost(&self, queue: QueueId, force: bool) -> Result<u64, ClusterError> {
        let inner = &self.0.disks;
        let refused = |why: &str| ClusterError::Refused(format!("cannot drop the lost messages: {why}"));
        let group = inner.host.meta.read().queue_by_id(queue).map(|queue| queue.group);
        let group = group.ok_or_else(|| refused("the queue was deleted"))?;
        if group.local_node().is_some() {
            return Ok(0);
        }
        // A leader that cannot commit has not announced itself, so only the replicas know it.
        let elected = inner.host.shards.read().get(&group).and_then(|shard| shard.leader());
        let leader = elected.or_else(|| self.leader(group)).ok_or_else(|| refused("the queue has no leader"))?;
        let order = Kind::DropLost(p::DropLost { group: group.0, queue: queue.0, force });
        let reply = inner.ask_disk(leader, order, DROP_TIMEOUT * 2 + ANSWER_TIMEOUT).await;
        reply.map(|reply| reply.dropped).map_err(|why| refused(&why))
    }

    /// Returns the replicas with lost messages, on this node and on those that it hears from.
    pub fn incomplete_replicas(&self) -> Vec<IncompleteReplicas> {
        let named = |(node, groups)| IncompleteReplicas { node: self.0.host.members.name(node), groups };
        self.0.disks.incomplete_replicas().into_iter().map(named).collect()
    }
}

/// Asks for the disks of all nodes, and answers for this one.
pub(super) struct DiskService {
    pub(super) host: Arc<Host>,
    pub(super) scrubber: Arc<Scrubber>,
}

/// Answers another node's request about this node's disk.
pub(super) async fn answer(disks: Arc<DiskService>, kind: Kind) -> Bytes {
    disks.serve_disk(kind).await.encode_to_vec().into()
}

impl DiskService {
    async fn ask_disks(&self, nodes: Vec<NodeId>, kind: Kind) -> Vec<(NodeId, Result<DiskReply, String>)> {
        join_all(nodes.into_iter().map(|node| async move { (node, self.ask_disk(node, kind, ANSWER_TIMEOUT).await) }))
            .await
    }

    async fn ask_disk(&self, node: NodeId, kind: Kind, limit: Duration) -> Result<DiskReply, String> {
        let reply = if node == self.host.node {
            self.serve_disk(kind).await
        } else {
            let request = PeerRequest::Disk(DiskRequest { kind: Some(kind) });
            let answer = self.host.asking.request(node, request, limit).await.map_err(|error| error.to_string())?;
            DiskReply::decode(answer).ok().filter(|reply| reply.is_known).ok_or("it does not know the request")?
        };
        if reply.error.is_empty() { Ok(reply) } else { Err(reply.error) }
    }

    async fn serve_disk(&self, kind: Kind) -> DiskReply {
        let done = DiskReply { is_known: true, ..DiskReply::default() };
        match kind {
            Kind::Report(_) => self.disk_report(),
            Kind::Scrub(bytes_per_second) => {
                self.scrubber.request(bytes_per_second);
                done
            }
            Kind::DropLost(order) => {
                match self.drop_as_leader(GroupId(order.group), QueueId(order.queue), order.force).await {
                    Ok(dropped) => DiskReply { dropped, ..done },
                    Err(error) => DiskReply { error, ..done },
                }
            }
        }
    }

    fn disk_report(&self) -> DiskReply {
        let (findings, scrub, summaries) = (&self.host.health.findings, self.scrubber.status(), self.summaries());
        let lost = summaries.iter().flat_map(|(group, summary)| {
            summary.lost_messages.iter().map(|(queue, messages)| p::LostMessages {
                group: group.0,
                queue: queue.0,
                messages: *messages,
                unanswered: summary.unanswered.iter().map(|node| node.0).collect(),
            })
        });
        DiskReply {
            is_known: true,
            damaged: findings.damaged.load(Ordering::Relaxed),
            repaired: findings.repaired.load(Ordering::Relaxed),
            unrepaired: summaries.iter().map(|(_, summary)| summary.unrepaired).sum(),
            scrub_passes: scrub.passes,
            scrub_finished_at: scrub.finished_at.map(|at| at.0),
            scrub_took_ms: scrub.took.map(millis),
            scrub_running: scrub.running.map(|ScrubProgress { started_at, bytes, entries_checked, entries }| {
                p::ScrubProgress { started_at: started_at.0, bytes, entries_checked, entries }
            }),
            lost: lost.take(QUEUES_MAX).collect(),
            ..DiskReply::default()
        }
    }

    async fn drop_as_leader(&self, group: GroupId, queue: QueueId, force: bool) -> Result<u64, String> {
        let shard = self.host.shards.read().get(&group).filter(|shard| shard.raft.is_leader()).cloned();
        let shard = shard.ok_or("the leader of the queue has changed, try again")?;
        let bodies = &shard.bodies;
        bodies.faults().retry_all(Instant::now());
        bodies.review();
        if !bodies.wait_for(DROP_TIMEOUT, |faults| faults.untried(Instant::now()) == 0).await && !force {
            return Err("the other replicas are still being asked for them, try again or use force".to_owned());
        }
        let lacking = bodies.faults().lacking();
        let queues = shard.machine.lock().queues().clone();
        let find = move || {
            let mut entries = BTreeSet::new();
            queues.for_each_reference_by_queue(|of, reference| {
                if of == queue && lacking.binary_search(&reference.index).is_ok() {
                    entries.insert(reference.index);
                }
            });
            Vec::from_iter(entries)
        };
        let damaged = blocking::read(self.host.store.is_in_memory(), find).await.map_err(|error| error.to_string())?;
        let lost = bodies.faults().lost();
        let entries: Vec<u64> = damaged.iter().copied().filter(|index| lost.binary_search(index).is_ok()).collect();
        if entries.is_empty() && !damaged.is_empty() {
            return Err("the leader still waits for other replicas to supply them, try again in 30 seconds".to_owned());
        }
        if !force && !entries.iter().all(|index| bodies.faults().is_lost_everywhere(*index)) {
            let unanswered = bodies.faults().summary.unanswered.clone();
            let names: Vec<String> = unanswered.into_iter().map(|node| self.host.members.name(node)).collect();
            return Err(format!(
                "the replicas on {} have not answered and may have them, start those nodes or use force",
                names.join(", ")
            ));
        }
        let address =
            self.host.meta.read().queue_by_id(queue).filter(|known| known.group == group).map(|known| known.address());
        let address = address.ok_or("the queue was moved or deleted meanwhile")?;
        // Any queue of the group will do: the one with the lost messages may be deleted already.
        if force {
            bodies.faults().waive();
        }
        let mut dropped = 0;
        for entries in entries.chunks(COMMAND_ENTRIES_MAX) {
            let command = Command::DropLost { queue, entries: entries.to_vec() };
            match timeout(DROP_TIMEOUT, self.host.router.ask(address, command, Blob::default())).await {
                Ok(Some(Reply::Purged { messages })) => dropped += messages,
                Ok(_) | Err(_) => {
                    return Err("the queue did not confirm it, see whether they are still reported".to_owned());
                }
            }
        }
        if dropped > 0 {
            tracing::warn!(group_id = %group, queue_id = %queue, dropped, "dropped lost messages on an operator's order");
            bodies.wait_for(ANSWER_TIMEOUT / 2, |faults| !faults.summary.lost_messages.contains_key(&queue)).await;
        }
        Ok(dropped)
    }

    /// Returns the summaries of this node's replicas that have damage.
    fn summaries(&self) -> Vec<(GroupId, Summary)> {
        let shards = self.host.shards.read();
        let summaries = shards.values().map(|shard| (shard.id, shard.bodies.faults().summary.clone()));
        summaries.filter(|(_, summary)| summary.unrepaired > 0).collect()
    }

    fn own_incomplete(&self) -> Vec<GroupId> {
        let shards = self.host.shards.read();
        shards.values().filter(|shard| shard.bodies.faults().summary.lost_entries > 0).map(|shard| shard.id).collect()
    }

    /// Returns the groups with lost messages, by the node whose replica lacks them.
    pub(super) fn incomplete_replicas(&self) -> BTreeMap<NodeId, Vec<GroupId>> {
        let mut all = self.host.health.incomplete_peers();
        all.insert(self.host.node, self.own_incomplete());
        all.retain(|_, groups| !groups.is_empty());
        all
    }

    /// Passes the faults of this node's replicas on to its metrics and its peers.
    pub(super) fn report_faults(&self) {
        let summaries = self.summaries();
        let unrepaired = summaries.iter().map(|(_, summary)| summary.unrepaired).sum();
        metrics::faults(unrepaired, summaries.iter().flat_map(|(_, summary)| summary.lost_messages.values()).sum());
        self.host.health.set_incomplete(self.own_incomplete());
    }
}

fn report_of(node: String, reply: &DiskReply) -> DiskReport {
    let running = reply.scrub_running.map(|p::ScrubProgress { started_at, bytes, entries_checked, entries }| {
        ScrubProgress { started_at: Timestamp(started_at), bytes, entries_checked, entries }
    });
    let scrub = ScrubStatus {
        running,
        passes: reply.scrub_passes,
        finished_at: reply.scrub_finished_at.map(Timestamp),
        took: reply.scrub_took_ms.map(Duration::from_millis),
    };
    DiskReport { node, scrub, damaged: reply.damaged, repaired: reply.repaired, unrepaired: reply.unrepaired }
}
