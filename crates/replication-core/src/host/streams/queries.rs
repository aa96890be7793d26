//! Answers queries about a stream from the memory of its leader.

use std::sync::Arc;

use proto::{
    generated::peer::{self as p, message::Kind},
    stream_query::{decode_answer, decode_query, encode_answer, encode_query},
};
use stream::{Answer, Query};
use telemetry::TaskKind;
use tokio::time::{sleep, timeout};
use types::{GroupId, NodeId, QueueId};

use super::{Host, PAUSE, WAIT_TIMEOUT, replica::Replica};
use crate::{
    peers::wire,
    queues::shard::{Lookup, ShardMachine},
};

impl Host {
    /// Asks until there is an answer. Cancel safe.
    pub(in crate::host) async fn query(self: Arc<Self>, group: GroupId, id: QueueId, query: Query) -> Answer {
        loop {
            match self.until_moved(group, id, |group| self.try_query(group, id, &query)).await {
                Some(Answer::NoSuchStream) if self.may_have_moved(group, id).await => sleep(PAUSE).await,
                Some(answer) => return answer,
                None => sleep(PAUSE).await,
            }
        }
    }

    /// Returns whether a stream that a leader lacks may exist all the same. A command in the log follows a move.
    async fn may_have_moved(&self, address: GroupId, queue: QueueId) -> bool {
        let is_declared = self.meta.read().queue_by_id(queue).is_some_and(metadata::Queue::is_stream);
        let inspect = || self.router.ask(address, queue::Command::Inspect { queue }, types::Blob::default());
        is_declared && !matches!(inspect().await, Some(queue::Reply::Refused(_)))
    }

    async fn try_query(&self, group: GroupId, id: QueueId, query: &Query) -> Option<Answer> {
        let leader = self.client(group).known_leader()?;
        if leader == self.node {
            return self.replica(group)?.look_up(|machine| machine.query_stream(id, query)).await;
        }
        if !self.liveness.is_up(leader) {
            return None;
        }
        let ask = |number| {
            let read =
                p::StreamRead { number, group: group.0, queue: id.0, boot: self.boot, ..p::StreamRead::default() };
            let query = Some(encode_query(query));
            Kind::StreamQuestion(p::StreamQuestion { read: Some(read), query })
        };
        decode_answer(self.ask_node(leader, ask).await?.answer?).ok()
    }

    /// Answers another node.
    pub(in crate::host) fn answer_stream_question(&self, from: NodeId, asked: &p::StreamQuestion) {
        let (read, query) = (asked.read.unwrap_or_default(), asked.query.clone());
        let (replica, peers) = (self.replica(GroupId(read.group)), Arc::clone(&self.peers));
        telemetry::spawn(TaskKind::Background, "stream-query", async move {
            let answer = match (replica, query.map(decode_query)) {
                (Some(replica), Some(Ok(query))) => {
                    replica.look_up(|machine| machine.query_stream(QueueId(read.queue), &query)).await
                }
                _ => None,
            };
            let answer = answer.as_ref().map(encode_answer);
            let page = p::StreamPage { number: read.number, boot: read.boot, answer, ..p::StreamPage::default() };
            peers.forward(from, wire::message(Kind::StreamPage(page)));
        });
    }
}

impl Replica {
    /// Asks the machine until its answer is ready. Returns `None` unless the replica leads, and after a long wait.
    pub(super) async fn look_up<T>(&self, ask: impl Fn(&mut ShardMachine) -> Option<Lookup<T>>) -> Option<T> {
        let answer = async {
            loop {
                let mut consumers = match ask(&mut self.group.machine.lock())? {
                    Lookup::Ready(answer) => return Some(answer),
                    Lookup::Unchanged(consumers) => consumers,
                };
                consumers.changed().await.ok();
            }
        };
        timeout(WAIT_TIMEOUT, answer).await.ok()?
    }
}
