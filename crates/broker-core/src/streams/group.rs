//! Single active consumers: of the subscriptions with one name on a stream, one at a time gets messages.
//!
//! The oldest member is to be active, or in partition N of a super stream the Nth. That member claims the role through
//! the log, and begins once it sees its own claim and no other. So two are never active, on whichever nodes they are.

use std::time::Duration;

use queue::{Command, GroupMember, StreamQuestion};
use types::ConsumerKey;

use super::{
    GroupName, Start, Stream, StreamEvent, StreamResponse, Streams,
    dispatch::{DONE, Served},
    gateway::Task,
    subscribe::Subscription,
    tracking::NameKind,
};
use crate::{Broker, Client, StreamError};

/// The time in which a client has to answer an activation, as in RabbitMQ. Its group waits meanwhile.
pub const ACTIVATION_TIMEOUT: Duration = Duration::from_secs(60);

/// One subscription's part in its group.
#[derive(Debug)]
pub(super) struct Membership {
    key: i64,
    partition: usize,
    /// Odd from a claim until the role is given up.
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

impl Membership {
    pub(super) fn new(
        broker: &Broker,
        client: &Client,
        stream: &Stream,
        group: &GroupName,
    ) -> Result<Self, StreamError> {
        let key = NameKind::Group.mark(stream, &group.name)?.bits().cast_signed();
        let partitions = group.super_stream.as_ref().and_then(|name| broker.partitions(&client.vhost, name));
        let partition = partitions.iter().flatten().position(|(id, _)| *id == stream.id).unwrap_or(0);
        Ok(Membership {
            key,
            partition,
            claims: 0,
            phase: Phase::Idle,
            members: Vec::new(),
            watching: None,
            deadline: None,
        })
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

impl Streams {
    /// Acts on the members of a subscription's group, and waits for their next change.
    pub(super) fn follow_group(&mut self, id: u32, members: Vec<GroupMember>) {
        let Some(Subscription { number, stream, membership: Some(membership), .. }) = self.subscriptions.get_mut(&id)
        else {
            return;
        };
        let (number, question) = (*number, StreamQuestion::Group(membership.key, members.clone()));
        let changed = self.gateway.services.groups().ask_stream(stream.group, stream.id, question);
        membership.members = members;
        membership.watching = Some(self.gateway.later(changed, move |streams, _, facts| {
            if streams.subscription(id, number).is_some() {
                streams.follow_group(id, facts.members);
            }
        }));
        self.enter(id, None);
    }

    /// Takes a client's answer to an activation, whose token is the subscription's number.
    pub(super) fn activated(&mut self, number: u32, start: Option<Start>) -> Served {
        let Some((&id, subscription)) = self.subscriptions.iter().find(|(_, one)| one.number == number) else {
            return DONE;
        };
        match subscription.membership.as_ref().map(|membership| membership.phase) {
            Some(Phase::Ending) => self.enter(id, Some(Phase::Idle)),
            Some(Phase::Beginning) => {
                let cursor = subscription.attach(&self.gateway, start.unwrap_or(subscription.start));
                return Ok(self.finish_after(cursor, move |streams, _, cursor| {
                    if let (Some(subscription), Ok(cursor)) = (streams.subscription(id, number), cursor) {
                        subscription.cursor = Some(cursor);
                        streams.enter(id, Some(Phase::Active));
                    } else {
                        streams.close_streams(|there, _| there == number);
                    }
                    Ok(StreamResponse::Done)
                }));
            }
            _ => {}
        }
        DONE
    }

    /// Enters that phase, and then those that follow from the group.
    fn enter(&mut self, id: u32, mut phase: Option<Phase>) {
        let Some(Subscription { number, stream, cursor, membership: Some(membership), .. }) =
            self.subscriptions.get_mut(&id)
        else {
            return;
        };
        let consumer = ConsumerKey { session: self.gateway.session, number: *number };
        while let Some(phase) = phase.take().or_else(|| membership.next_phase(consumer)) {
            (membership.phase, membership.deadline) = (phase, None);
            match phase {
                Phase::Idle | Phase::Claimed => {
                    membership.claims += 1;
                    self.gateway.tell(
                        stream.group,
                        Command::Credit { queue: stream.id, number: *number, up_to: membership.claims },
                    );
                }
                Phase::Beginning | Phase::Ending => {
                    *cursor = None;
                    let is_active = phase == Phase::Beginning;
                    self.events.push_back(StreamEvent::Activation { subscription: id, token: *number, is_active });
                    membership.deadline =
                        Some(self.gateway.later(tokio::time::sleep(ACTIVATION_TIMEOUT), |streams, _, ()| {
                            streams.events.push_back(StreamEvent::ActivationTimedOut);
                        }));
                }
                Phase::Active => {}
            }
        }
    }
}
