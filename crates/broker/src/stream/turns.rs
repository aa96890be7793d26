//! Single active consumers: of the subscriptions with one name on a stream, one at a time gets messages.
//!
//! The turn is due to the oldest member, or in partition N of a super stream to the Nth. That member claims it through
//! the log, and begins once it sees its own claim and no other. So two never have it, on whichever nodes they are.

use std::time::Duration;

use bytes::Bytes;
use queue::{Command, GroupMember, StreamQuestion};
use stream_codec::{Code, Offset};
use types::ConsumerKey;

use super::{Stream, StreamSession, line::Task, subscribe::Subscription, topology, tracking::Named};
use crate::connection::Shared;

/// The time in which a client has to answer that its turn begins or ends, as in RabbitMQ. Its group waits meanwhile.
const PATIENCE: Duration = Duration::from_secs(60);

/// One subscription's part in its group.
#[derive(Debug)]
pub(super) struct Turns {
    key: i64,
    partition: usize,
    /// Odd from a claim until the turn is given up.
    claims: u64,
    phase: Phase,
    /// The group as it was seen last.
    members: Vec<GroupMember>,
    watching: Option<Task>,
    /// Closes the connection unless the client answers.
    deadline: Option<Task>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Idle,
    Claimed,
    Beginning,
    Active,
    Ending,
}

impl Turns {
    pub(super) fn new(
        shared: &Shared,
        stream: &Stream,
        name: Option<&Bytes>,
        of: Option<&Bytes>,
    ) -> Result<Self, Code> {
        let key = Named::Group.mark(stream, name.ok_or(Code::PRECONDITION_FAILED)?)?.bits().cast_signed();
        let partitions = of.and_then(|name| topology::partitions(shared, name).ok()).unwrap_or_default();
        let partition = partitions.iter().position(|partition| partition.id == stream.id).unwrap_or(0);
        Ok(Turns { key, partition, claims: 0, phase: Phase::Idle, members: Vec::new(), watching: None, deadline: None })
    }

    /// Returns the number that names the group in its stream.
    pub(super) fn key(&self) -> i64 {
        self.key
    }

    /// Returns the phase that follows from the group, if that was seen after the member's last change.
    fn next_phase(&self, consumer: ConsumerKey) -> Option<Phase> {
        let at = self.members.iter().position(|member| *member == GroupMember { consumer, claims: self.claims })?;
        let is_due = at == self.partition % self.members.len();
        let is_free = self.members.iter().all(|other| other.consumer == consumer || other.claims.is_multiple_of(2));
        match (self.phase, is_due) {
            (Phase::Idle, true) => Some(Phase::Claimed),
            (Phase::Claimed, true) => is_free.then_some(Phase::Beginning),
            (Phase::Claimed, false) => Some(Phase::Idle),
            (Phase::Active, false) => Some(Phase::Ending),
            _ => None,
        }
    }
}

impl StreamSession {
    /// Acts on the members of a subscription's group, and waits for their next change.
    pub(super) fn follow_group(&mut self, id: u8, members: Vec<GroupMember>) {
        let Some(Subscription { number, stream, turns: Some(turns), .. }) = self.subscriptions.get_mut(&id) else {
            return;
        };
        let (number, question) = (*number, StreamQuestion::Group(turns.key, members.clone()));
        let changed = self.line.services.groups().ask_stream(stream.group, stream.id, question);
        turns.members = members;
        turns.watching = Some(self.line.later(changed, move |session, _, facts| {
            if session.subscription(id, number).is_some() {
                session.follow_group(id, facts.members);
            }
        }));
        self.enter(id, None);
    }

    /// Takes a client's answer to `ConsumerUpdate`, whose correlation id is the subscription's number.
    pub(super) fn turn_answered(&mut self, number: u32, offset: Option<Offset>) {
        let Some((&id, subscription)) = self.subscriptions.iter().find(|(_, one)| one.number == number) else { return };
        match subscription.turns.as_ref().map(|turns| turns.phase) {
            Some(Phase::Ending) => self.enter(id, Some(Phase::Idle)),
            Some(Phase::Beginning) => {
                let cursor = subscription.attach(&self.line, offset.unwrap_or(subscription.offset));
                self.wait_for(cursor, move |session, cx, cursor| {
                    let (Some(subscription), Ok(cursor)) = (session.subscription(id, number), cursor) else {
                        return session.end_where(cx, |there, _| there == number);
                    };
                    subscription.cursor = Some(cursor);
                    session.enter(id, Some(Phase::Active));
                });
            }
            _ => {}
        }
    }

    /// Enters that phase, and then those that follow from the group.
    fn enter(&mut self, id: u8, mut phase: Option<Phase>) {
        let Some(Subscription { number, stream, cursor, turns: Some(turns), .. }) = self.subscriptions.get_mut(&id)
        else {
            return;
        };
        let consumer = ConsumerKey { session: self.line.session, number: *number };
        while let Some(phase) = phase.take().or_else(|| turns.next_phase(consumer)) {
            (turns.phase, turns.deadline) = (phase, None);
            match phase {
                Phase::Idle | Phase::Claimed => {
                    turns.claims += 1;
                    self.line
                        .tell(stream.group, Command::Credit { queue: stream.id, number: *number, up_to: turns.claims });
                }
                Phase::Beginning | Phase::Ending => {
                    *cursor = None;
                    self.output.consumer_update(*number, id, phase == Phase::Beginning);
                    turns.deadline = Some(self.line.later(tokio::time::sleep(PATIENCE), |session, cx, ()| {
                        session.fail(cx, Code::PRECONDITION_FAILED, "a consumer update was not answered within 60 s");
                    }));
                }
                Phase::Active => {}
            }
        }
    }
}
