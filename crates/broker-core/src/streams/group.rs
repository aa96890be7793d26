//! Single active consumers: of the subscriptions with one name on a stream, one at a time gets messages.
//!
//! The stream machine grants the role to a member, and revokes it. The member tells its client, and releases the role
//! only when the client has stopped. So two are never active, on whichever nodes they are.

use std::{sync::Arc, time::Duration};

use queue::Command;
use stream::{Answer, Query, Role};
use types::ConsumerKey;

use super::{
    GroupName, Start, Stream, StreamEvent, StreamResponse, Streams,
    dispatch::{DONE, Served},
    gateway::{Gateway, Task},
    subscribe::Subscription,
    tracking::checked_name,
};
use crate::{Broker, Client, StreamError};

/// The time in which a client has to answer an activation, as in RabbitMQ. Its group waits meanwhile.
pub const ACTIVATION_TIMEOUT: Duration = Duration::from_secs(60);
/// The pause before a release is submitted again that the group has not answered.
const RELEASE_RETRY_PAUSE: Duration = Duration::from_secs(1);

/// One subscription's part in its group.
#[derive(Debug)]
pub(super) struct Membership {
    pub(super) group: stream::Membership,
    /// The role that the leader has reported last.
    role: Option<Role>,
    /// The epoch of the last grant that the member has acted on. A leader that was replaced may report an older one.
    epoch: u64,
    releasing: Option<Task>,
    phase: Phase,
    watching: Option<Task>,
    /// Closes the connection unless the client answers.
    deadline: Option<Task>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Idle,
    Beginning,
    Active,
    Ending,
}

/// Identifies a member, with its way to the stream's group.
struct Member<'a> {
    gateway: &'a Arc<Gateway>,
    stream: &'a Stream,
    number: u32,
}

impl Membership {
    pub(super) fn new(
        broker: &Broker,
        client: &Client,
        stream: &Stream,
        group: &GroupName,
    ) -> Result<Self, StreamError> {
        let name = checked_name(&group.name)?;
        let partitions = group.super_stream.as_ref().and_then(|name| broker.partitions(&client.vhost, name));
        let partition = partitions.iter().flatten().position(|(id, _)| *id == stream.id).unwrap_or(0);
        let group = stream::Membership { name, partition: u32::try_from(partition).unwrap_or(u32::MAX) };
        Ok(Membership {
            group,
            role: None,
            epoch: 0,
            releasing: None,
            phase: Phase::Idle,
            watching: None,
            deadline: None,
        })
    }

    /// Returns the phase that follows from the last report. A member whose client has yet to answer stays in its phase.
    fn next_phase(&mut self, member: &Member<'_>) -> Option<Phase> {
        let (is_active, next) = match self.phase {
            Phase::Idle => (false, Phase::Beginning),
            Phase::Active => (true, Phase::Ending),
            Phase::Beginning | Phase::Ending => return None,
        };
        self.advance(member, is_active).then_some(next)
    }

    /// Returns whether the member has to start or to stop. A grant that is revoked before it was seen is released at once.
    fn advance(&mut self, member: &Member<'_>, is_active: bool) -> bool {
        match self.role {
            Some(Role::Revoked { epoch }) if is_active => epoch == self.epoch,
            Some(Role::Active { epoch }) if !is_active && epoch > self.epoch => {
                self.epoch = epoch;
                true
            }
            Some(Role::Revoked { epoch }) if epoch > self.epoch => {
                self.epoch = epoch;
                self.release(member);
                false
            }
            _ => false,
        }
    }

    /// The group has no active member until this is applied, so it is repeated for as long as the member exists.
    fn release(&mut self, member: &Member<'_>) {
        let (gateway, group) = (Arc::clone(member.gateway), member.stream.group);
        let release = stream::Command::Release { stream: member.stream.id, number: member.number, epoch: self.epoch };
        let released = async move {
            while Arc::clone(&gateway).ask(group, Command::Stream(release.clone())).await.is_err() {
                tokio::time::sleep(RELEASE_RETRY_PAUSE).await;
            }
        };
        self.releasing = Some(member.gateway.later(released, |_, _, ()| ()));
    }
}

impl Streams {
    /// Waits for the next report on a subscription's group, and then acts on it.
    pub(super) fn follow_group(&mut self, id: u32) {
        let Some(Subscription { number, stream, membership: Some(membership), .. }) = self.subscriptions.get_mut(&id)
        else {
            return;
        };
        let number = *number;
        let consumer = ConsumerKey { session: self.gateway.session, number };
        let query = Query::Role { consumer, known: membership.role };
        let report = self.gateway.services.groups().query_stream(stream.group, stream.id, query);
        membership.watching = Some(self.gateway.later(report, move |streams, _, report| {
            if let Some(Subscription { membership: Some(membership), .. }) = streams.subscription(id, number) {
                membership.role = Some(if let Answer::Role(role) = report { role } else { Role::Absent });
                streams.follow_group(id);
                streams.enter(id, None);
            }
        }));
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

    /// Enters that phase, and then those that follow from the last report.
    fn enter(&mut self, id: u32, mut phase: Option<Phase>) {
        let Some(Subscription { number, stream, cursor, membership: Some(membership), .. }) =
            self.subscriptions.get_mut(&id)
        else {
            return;
        };
        let member = Member { gateway: &self.gateway, stream, number: *number };
        while let Some(phase) = phase.take().or_else(|| membership.next_phase(&member)) {
            (membership.phase, membership.deadline) = (phase, None);
            match phase {
                Phase::Idle => membership.release(&member),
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
