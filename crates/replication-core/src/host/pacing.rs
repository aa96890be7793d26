//! Passes on whether sessions have room for more messages of their consumers, to the leaders of the groups.

use types::{ConsumerKey, GroupId, NodeId, QueueId};

use super::Host;
use crate::{api::Pace, peers::wire, queues::shard};

impl Host {
    /// Passes a report of a session of this node to the group's leader. Without a leader it is dropped: the next leader
    /// sends everything again.
    pub(super) fn report_pace(&self, group: GroupId, consumer: ConsumerKey, queue: QueueId, pace: Pace) {
        match self.client(group).known_leader() {
            Some(leader) if leader == self.node => self.follow_pace(group, consumer, queue, pace),
            Some(leader) => {
                self.paced.lock().insert(leader);
                self.peers.forward(leader, wire::pace(group, consumer, queue, pace));
            }
            None => {}
        }
    }

    /// Follows a session's report on a consumer, if this node leads the consumer's queue.
    pub(super) fn follow_pace(&self, group: GroupId, consumer: ConsumerKey, queue: QueueId, pace: Pace) {
        if group == GroupId::local(self.node) {
            shard::follow_pace(&self.local_machine.lock(), &self.local_effects, consumer, queue, pace);
        } else if let Some(group) = self.shards.read().get(&group) {
            group.machine.lock().pace(consumer, queue, pace);
        }
    }

    /// Asks a peer whose link is back to send the sessions of this node everything again, if reports to it may have
    /// been lost.
    pub(super) fn ask_anew(&self, peer: NodeId) {
        if self.paced.lock().remove(&peer) {
            self.peers.forward(peer, wire::anew());
        }
    }

    /// Sends a peer again everything that its sessions hold in queues that this node leads.
    pub(super) fn reissue_to(&self, peer: NodeId) {
        for group in self.shards.read().values() {
            group.machine.lock().reissue_to(peer);
        }
        shard::reissue(&self.local_machine.lock(), &self.local_effects, peer);
    }
}
