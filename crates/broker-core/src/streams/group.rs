//! Single active consumers: of the subscriptions with one name on a stream, one at a time gets messages.
//!
//! The stream machine grants the role to a member, and revokes it. The member tells its client, and releases the role
//! only when the client has stopped. So two are never active, on whichever nodes they are.

use std::{sync::Arc, time::Duration};

use capabilities::Capability;
use queue::{Command, GroupMember};
use replication::BoxFuture;
use stream::{Answer, Query, Role};
use types::ConsumerKey;

use super::{
    GroupName, Start, Stream, StreamEvent, StreamResponse, Streams,
    dispatch::{DONE, Served},
    gateway::{Gateway, Task},
    legacy,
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
    election: Election,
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

/// The protocol by which a member gets the role. It is that of the data format at the time of joining.
#[derive(Debug)]
enum Election {
    Grants(Grants),
    Legacy(legacy::Claims),
}

#[derive(Debug)]
struct Grants {
    group: stream::Membership,
    /// The role that the leader has reported last.
    role: Option<Role>,
    /// The epoch of the last grant that the member has acted on. A leader that was replaced may report an older one.
    epoch: u64,
    releasing: Option<Task>,
}

/// The leader's report on a group.
enum Report {
    Role(Role),
    Legacy(Vec<GroupMember>),
}

/// Identifies a member, with its way to the stream's group.
pub(super) struct Member<'a> {
    pub(super) gateway: &'a Arc<Gateway>,
    pub(super) stream: &'a Stream,
    pub(super) number: u32,
}

impl Member<'_> {
    pub(super) fn key(&self) -> ConsumerKey {
        ConsumerKey { session: self.gateway.session, number: self.number }
    }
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
        let has_stream_machine = broker.read_metadata().has(Capability::StreamMachine);
        let election = if has_stream_machine {
            let group = stream::Membership { name, partition: u32::try_from(partition).unwrap_or(u32::MAX) };
            Election::Grants(Grants { group, role: None, epoch: 0, releasing: None })
        } else {
            Election::Legacy(legacy::Claims::new(stream, &name, partition))
        };
        Ok(Membership { election, phase: Phase::Idle, watching: None, deadline: None })
    }

    /// Returns the command that subscribes the member, unless it is subscribed.
    pub(super) fn join(&self, stream: &Stream, number: u32) -> Command {
        match &self.election {
            Election::Grants(grants) => {
                let group = Some(grants.group.clone());
                Command::Stream(stream::Command::Subscribe { stream: stream.id, number, exclusive: false, group })
            }
            Election::Legacy(claims) => legacy::attach(stream, number, Some(claims)),
        }
    }

    /// Returns the phase that follows from the last report. A member whose client has yet to answer stays in its phase.
    fn next_phase(&mut self, member: &Member<'_>) -> Option<Phase> {
        let (is_active, next) = match self.phase {
            Phase::Idle => (false, Phase::Beginning),
            Phase::Active => (true, Phase::Ending),
            Phase::Beginning | Phase::Ending => return None,
        };
        let has_to_change = match &mut self.election {
            Election::Grants(grants) => grants.advance(member, is_active),
            Election::Legacy(claims) => claims.advance(member, is_active),
        };
        has_to_change.then_some(next)
    }
}

impl Election {
    /// Returns the next report that differs from the last.
    fn watch(&self, member: &Member<'_>) -> BoxFuture<Report> {
        match self {
            Election::Grants(grants) => {
                let (stream, query) = (member.stream, Query::Role { consumer: member.key(), known: grants.role });
                let answer = member.gateway.services.groups().query_stream(stream.group, stream.id, query);
                Box::pin(async {
                    Report::Role(if let Answer::Role(role) = answer.await { role } else { Role::Absent })
                })
            }
            Election::Legacy(claims) => {
                let members = claims.watch(member);
                Box::pin(async { Report::Legacy(members.await) })
            }
        }
    }

    fn note(&mut self, report: Report) {
        match (self, report) {
            (Election::Grants(grants), Report::Role(role)) => grants.role = Some(role),
            (Election::Legacy(claims), Report::Legacy(members)) => claims.members = members,
            _ => {}
        }
    }

    /// Gives the role up, after the client has stopped.
    fn release(&mut self, member: &Member<'_>) {
        match self {
            Election::Grants(grants) => grants.release(member),
            Election::Legacy(claims) => claims.count_up(member),
        }
    }
}

impl Grants {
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
        let report = membership.election.watch(&Member { gateway: &self.gateway, stream, number });
        membership.watching = Some(self.gateway.later(report, move |streams, _, report| {
            if let Some(Subscription { membership: Some(membership), .. }) = streams.subscription(id, number) {
                membership.election.note(report);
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
                Phase::Idle => membership.election.release(&member),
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
