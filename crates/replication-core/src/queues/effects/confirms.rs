//! Sends a group's replies. Those to publishes and acks do not wait while the bodies of a backlog are read from the disk.

use std::{collections::BTreeMap, sync::Arc};

use queue::{ChunkReply, ChunkResult};
use types::{GroupId, NodeId};

use super::{EffectQueue, Effects};
use crate::{
    api::Answer,
    peers::{
        Peers,
        answers::{AnswerResult, Answered},
        wire,
    },
    queues::client::GroupClient,
};

/// The way of a group's replies to the nodes.
pub(super) struct Replier {
    group: GroupId,
    node: NodeId,
    queue: Arc<EffectQueue>,
    client: Arc<GroupClient>,
    peers: Arc<Peers>,
}

impl Replier {
    pub(super) fn of(effects: &Effects) -> Self {
        Replier {
            group: effects.group,
            node: effects.node,
            queue: Arc::clone(&effects.queue),
            client: Arc::clone(&effects.client),
            peers: Arc::clone(&effects.peers),
        }
    }

    /// Sends answers to the node whose chunks they answer.
    pub(super) fn reply(&self, node: NodeId, answers: Vec<Answered>) {
        if node == self.node {
            self.client.answered(answers);
        } else {
            self.peers.forward(node, wire::replies(self.group, answers));
        }
    }

    /// Does `work`, and sends the confirms of later entries whenever it waits. All earlier replies must have been sent.
    pub(super) async fn confirm_during(&self, work: impl Future<Output = ()>) {
        let confirming = self.queue.pass_confirms(|replies| self.confirm(replies));
        tokio::select! {
            biased;
            () = work => {}
            () = confirming => {}
        }
    }

    fn confirm(&self, replies: Vec<ChunkReply>) {
        let mut by_node = BTreeMap::<NodeId, Vec<Answered>>::new();
        for ChunkReply { producer, seq, result, .. } in replies {
            let result = match result {
                ChunkResult::Applied(replies) => {
                    AnswerResult::Applied(replies.into_iter().map(Answer::Reply).collect())
                }
                other => AnswerResult::plain(other),
            };
            by_node.entry(producer.node).or_default().push(Answered { boot: producer.boot, seq, result });
        }
        // The group's own commands are nobody's.
        by_node.remove(&NodeId::default());
        for (node, answers) in by_node {
            self.reply(node, answers);
        }
    }
}
