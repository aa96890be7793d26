//! Answers the questions of data format 2 about a stream from the memory of its leader, which may run an older version.

use std::sync::Arc;

use capabilities::Capability;
use proto::generated::peer::{self as p, message::Kind};
use queue::{GroupMember, Mark, StreamFacts, StreamQuestion};
use telemetry::TaskKind;
use tokio::time::sleep;
use types::{ConsumerKey, GroupId, NodeId, QueueId, SessionId};

use super::{Host, PAUSE, remote};
use crate::peers::wire;

impl Host {
    /// Asks until a leader answers. No mark is told, and so none is made, while a member has an older version.
    /// Cancel safe.
    pub(in crate::host) async fn ask_legacy_question(
        self: Arc<Self>,
        group: GroupId,
        queue: QueueId,
        question: StreamQuestion,
    ) -> StreamFacts {
        loop {
            match self.try_ask(group, queue, &question).await {
                Some(facts) => return facts,
                None => sleep(PAUSE).await,
            }
        }
    }

    async fn try_ask(&self, group: GroupId, queue: QueueId, question: &StreamQuestion) -> Option<StreamFacts> {
        if matches!(question, StreamQuestion::Mark(_)) && self.require(Capability::StreamMarks).is_err() {
            return None;
        }
        let leader = self.client(group).known_leader()?;
        if leader == self.node {
            return self.replica(group)?.look_up(|machine| machine.ask_stream(queue, question)).await;
        }
        let mut read = p::StreamRead { group: group.0, queue: queue.0, boot: self.boot, ..p::StreamRead::default() };
        let mut asked = p::StreamQuestion::default();
        match question {
            _ if !self.liveness.is_up(leader) => return None,
            StreamQuestion::Offset(start) => read = remote::from_start(read, *start)?,
            StreamQuestion::Mark(mark) => asked.mark = Some(mark.bits()),
            StreamQuestion::Group(key, seen) => (asked.group, asked.seen) = (Some(*key), to_wire(seen)),
            _ => return None,
        }
        let ask =
            |number| Kind::StreamQuestion(p::StreamQuestion { read: Some(p::StreamRead { number, ..read }), ..asked });
        let (told, mut facts) = (self.ask_node(leader, ask).await?.facts?, StreamFacts::default());
        (facts.first, facts.last_batch, facts.end) = (told.first, told.last_batch, told.end);
        (facts.value, facts.other_marks, facts.members) = (told.value, told.other_marks, from_wire(&told.members));
        Some(facts)
    }

    /// Answers another node.
    pub(super) fn answer_legacy_question(&self, from: NodeId, asked: &p::StreamQuestion) {
        let read = asked.read.unwrap_or_default();
        let question = match (asked.mark, asked.group) {
            (Some(bits), _) => StreamQuestion::Mark(Mark::new(bits)),
            (None, Some(key)) => StreamQuestion::Group(key, from_wire(&asked.seen)),
            (None, None) => StreamQuestion::Offset(remote::start_of(&read)),
        };
        let (replica, peers) = (self.replica(GroupId(read.group)), Arc::clone(&self.peers));
        telemetry::spawn(TaskKind::Background, "stream-question", async move {
            let facts =
                async { replica?.look_up(|machine| machine.ask_stream(QueueId(read.queue), &question)).await }.await;
            let facts = facts.map(|StreamFacts { first, last_batch, end, value, other_marks, members, .. }| {
                p::StreamFacts { first, last_batch, end, value, other_marks, members: to_wire(&members) }
            });
            let page = p::StreamPage { number: read.number, boot: read.boot, facts, ..p::StreamPage::default() };
            peers.forward(from, wire::message(Kind::StreamPage(page)));
        });
    }
}

fn to_wire(members: &[GroupMember]) -> Vec<p::GroupMember> {
    let one = |&GroupMember { consumer: ConsumerKey { session, number }, claims }| p::GroupMember {
        node: session.node.0,
        serial: session.serial,
        number,
        claims,
    };
    members.iter().map(one).collect()
}

fn from_wire(members: &[p::GroupMember]) -> Vec<GroupMember> {
    let one = |&p::GroupMember { node, serial, number, claims }| GroupMember {
        consumer: ConsumerKey { session: SessionId { node: NodeId(node), serial }, number },
        claims,
    };
    members.iter().map(one).collect()
}
