//! The broker's state of a link, and the calls that a link makes to its session of the core.

use std::{collections::VecDeque, fmt};

use amqp10_codec::{Attach, Error};
use amqp10_connection::LinkId;
use broker_core::{
    FailureKind, FlowResponse, Response,
    request::{Call, Request},
};
use types::{ShortStr, Timestamp};

use crate::{
    Amqp10Connection, consume::Consumer, detach::Ending, direct::Direct, errors, listing::Description,
    management::Requests, publish::Publisher, transaction::Coordinator, wire::Failed,
};

/// The result of a step of a link. An error ends the link.
pub(crate) type Step = Result<(), Error>;

/// The step that follows a call.
type Continuation = Box<dyn FnOnce(&mut Amqp10Connection, Result<Response, Failed>) -> Step + Send>;

/// One link.
#[derive(Default)]
pub(crate) struct Link {
    pub(crate) role: Role,
    /// The channel of its session, which is opened when it is first needed.
    pub(crate) channel: Option<u16>,
    /// One for each call that has had no response, in order.
    pub(crate) waiting: VecDeque<Continuation>,
    /// The queue that is deleted when the link ends.
    pub(crate) owned_queue: Option<ShortStr>,
    /// The queue that is deleted if the client closes the link for good.
    pub(crate) subscription: Option<ShortStr>,
    /// Set if it reads a shared subscription in one node's memory.
    pub(crate) is_volatile: bool,
    /// Set if no other link can ever get the messages of its queue.
    pub(crate) is_only_taker: bool,
    /// When its client was last asked whether it is alive, since another wants its subscription.
    pub(crate) asked_at: Option<Timestamp>,
    pub(crate) ending: Option<Ending>,
    pub(crate) description: Description,
    /// For its compiled filters.
    pub(crate) charge: Option<broker_core::Charge>,
}

/// The work of a link, with the state that only that work has.
#[derive(Debug, Default)]
pub(crate) enum Role {
    #[default]
    Attaching,
    Publisher(Publisher),
    Consumer(Consumer),
    /// A browser, or the replies of `/management`.
    Direct(Direct),
    Coordinator(Coordinator),
    Requests(Requests),
}

impl fmt::Debug for Link {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Link").field("channel", &self.channel).field("ending", &self.ending).finish_non_exhaustive()
    }
}

impl Amqp10Connection {
    pub(crate) fn on_attach(&mut self, id: LinkId, attach: Box<Attach>) {
        self.links.insert(id, Link { description: Description::new(&attach), ..Link::default() });
        let step = if attach.role == amqp10_codec::Role::Sender {
            self.attach_target(id, attach)
        } else {
            self.attach_source(id, attach)
        };
        self.proceed(id, step);
    }

    /// Changes a link, unless it is gone.
    pub(crate) fn change(&mut self, id: LinkId, change: impl FnOnce(&mut Link)) {
        self.links.entry(id).and_modify(change);
    }

    /// Returns the channel of a link's session, and opens one if there is none.
    pub(crate) fn session(&mut self, id: LinkId) -> Result<u16, Error> {
        let link = self.links.get_mut(&id).ok_or_else(errors::unexpected_response)?;
        if let Some(channel) = link.channel {
            return Ok(channel);
        }
        let channel = self.open_channel(id)?;
        self.change(id, |link| link.channel = Some(channel));
        Ok(channel)
    }

    /// Opens a session of the core for a link.
    pub(crate) fn open_channel(&mut self, id: LinkId) -> Result<u16, Error> {
        let channel =
            self.wire.add_channel(id).ok_or_else(|| errors::over_limit("the connection has too many links"))?;
        if let Err(failure) = self.core.open_link_session(channel) {
            self.wire.remove_channel(channel);
            return Err(errors::over_limit(failure.text));
        }
        Ok(channel)
    }

    pub(crate) fn close_session(&mut self, id: LinkId) {
        let channel = self.links.get_mut(&id).and_then(|link| link.channel.take());
        self.close_channel(channel);
    }

    pub(crate) fn close_channel(&mut self, channel: Option<u16>) {
        if let Some(channel) = channel {
            self.core.close_session(channel);
            self.wire.remove_channel(channel);
        }
    }

    /// Makes a call, and continues with its response. A failure ends the link.
    pub(crate) fn call(
        &mut self,
        id: LinkId,
        call: Call,
        then: impl FnOnce(&mut Self, Response) -> Step + Send + 'static,
    ) -> Step {
        self.try_call(id, call, |this, result| then(this, result?))
    }

    /// Makes a call, and continues with its response or with the failure that has ended the session.
    pub(crate) fn try_call(
        &mut self,
        id: LinkId,
        call: Call,
        then: impl FnOnce(&mut Self, Result<Response, Failed>) -> Step + Send + 'static,
    ) -> Step {
        let channel = self.session(id)?;
        self.change(id, |link| link.waiting.push_back(Box::new(then)));
        self.core.request(&mut self.wire, channel, Request::Call(call));
        Ok(())
    }

    pub(crate) fn on_response(&mut self, id: LinkId, response: Response) {
        let step = match response {
            Response::Flow(FlowResponse::Drained(number)) => return self.on_drained(id, number),
            Response::Flow(FlowResponse::Available(count)) => return self.on_available(id, count),
            Response::Flow(FlowResponse::Refused { confirm_seq, failure }) => {
                self.on_refused(id, confirm_seq, &failure)
            }
            response => match self.links.get_mut(&id).and_then(|link| link.waiting.pop_front()) {
                Some(then) => then(self, Ok(response)),
                None => return,
            },
        };
        self.proceed(id, step);
    }

    /// Acts on the end of a link's session. Links that only make calls go on with a new one.
    pub(crate) fn on_failed(&mut self, id: LinkId, failed: &Failed) {
        self.close_session(id);
        let Some(link) = self.links.get_mut(&id) else { return };
        let mut step = match &mut link.role {
            Role::Requests(_) => Ok(()),
            // The step that has made the call decides.
            Role::Attaching if link.waiting.len() == 1 && failed.failure.kind != FailureKind::Internal => Ok(()),
            Role::Consumer(consumer) => {
                consumer.has_lost_deliveries = true;
                Err(failed.clone().into())
            }
            Role::Attaching | Role::Coordinator(_) | Role::Publisher(_) | Role::Direct(_) => Err(failed.clone().into()),
        };
        let waiting = std::mem::take(&mut link.waiting);
        if step.is_err() && link.ending.is_none() && failed.failure.kind == FailureKind::Internal {
            self.force_reconnect(&failed.failure.text);
        }
        for then in waiting {
            step = step.and(then(self, Err(failed.clone())));
        }
        self.proceed(id, step);
    }
}
