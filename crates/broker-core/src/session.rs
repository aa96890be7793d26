//! The sessions of a client: each publishes, consumes, settles, declares and commits, in the order of its requests.
//!
//! A protocol opens sessions on a [`Connection`], passes in [`Request`]s, and gets the results through its
//! implementation of [`Protocol`]. Everything is synchronous and runs in the connection's task. After a batch of
//! requests or mail, [`Connection::flush`] submits one chunk for each session and group. Nothing here waits: what takes
//! time answers by mail.
//!
//! Each session has an endpoint, and three parts that know nothing of each other's state: `publishing`, `consuming`
//! and `declaring`.

mod admission;
mod answers;
mod call;
mod caller;
mod close;
pub(crate) mod commit;
mod consuming;
mod declaring;
mod describe;
mod endpoint;
mod firehose;
mod flow;
mod leaving;
mod look_up;
mod mail;
mod order;
mod outbox;
mod pending;
mod progress;
mod protocol;
mod publishing;
mod recheck;
mod repair;
pub mod request;
mod retry;
mod selection;
mod shared;
mod state;
mod time_slices;

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use types::ShortStr;

use self::{
    order::Session,
    request::Request,
    shared::{Context, Shared},
};
pub use self::{
    protocol::{Delivery, FlowResponse, Protocol, QueueDescription, Response, SessionStats},
    shared::OUTPUT_HIGH,
};
use crate::{
    client::{Client, ClientEvent},
    failure::Failure,
    metrics,
    services::{Turnover, mailbox::Mail},
    time_slice::TimeSlice,
};

/// A client with its sessions.
#[derive(Debug)]
pub struct Connection {
    shared: Shared,
    /// The open sessions, by their channels. Boxed, because a node of the map has room for eleven and most clients have one.
    channels: BTreeMap<u16, Box<Session>>,
    /// Sessions that were closed while they still had requests to act on.
    #[expect(clippy::vec_box, reason = "they come from `channels`, and are walked together with those")]
    lingering: Vec<Box<Session>>,
    mails: Vec<Mail>,
    /// A mail whose selection takes several time slices, and those behind it.
    held_mails: VecDeque<(Mail, crate::Charge)>,
    is_closed: bool,
    /// Set if sessions still had requests to act on when it was closed.
    was_busy_at_close: bool,
}

impl Connection {
    /// Makes a connection without sessions.
    pub fn new(client: Client) -> Self {
        Connection {
            shared: Shared::new(client),
            channels: BTreeMap::new(),
            lingering: Vec::new(),
            mails: Vec::new(),
            held_mails: VecDeque::new(),
            is_closed: false,
            was_busy_at_close: false,
        }
    }

    /// Returns the client.
    pub fn client(&self) -> &Client {
        &self.shared.client
    }

    /// Returns the client. Calls that cause events are followed by [`Connection::on_client_events`].
    pub fn client_mut(&mut self) -> &mut Client {
        &mut self.shared.client
    }

    /// Acts on the client's events, and passes them to the protocol.
    pub fn on_client_events(&mut self, protocol: &mut impl Protocol) {
        while let Some(event) = self.shared.client.poll_event() {
            if event == ClientEvent::RightsChanged {
                self.recheck(protocol);
            }
            protocol.client_event(event);
        }
    }

    /// Notes that the protocol passes its publishes through a [`Gate`](crate::Gate) of its own.
    pub(crate) fn set_own_gate(&mut self) {
        self.shared.has_own_gate = true;
    }

    /// Sets whether a prefetch that is not shared becomes the limit of the session when it changes under existing consumers.
    pub fn set_prefetch_changes_consumers(&mut self, changes_consumers: bool) {
        self.shared.prefetch_changes_consumers = changes_consumers;
    }

    /// Opens a session on a channel that has none, for a client whose virtual host is open.
    ///
    /// # Errors
    /// When the node or the user has reached the limit of channels.
    pub fn open_session(&mut self, channel: u16) -> Result<(), Failure> {
        let client = &self.shared.client;
        client.check_channel_limits().inspect_err(|_| metrics::client_error())?;
        client.services.channel_opened(client.id, &client.user_name());
        let mut session = Session::new(channel, client.services.registry().open(Arc::clone(&client.mailbox), channel));
        session.endpoint.interruptions = client.interruptions();
        session.touch(&mut self.shared.touched);
        self.channels.insert(channel, Box::new(session));
        client.tell_channel_created(channel);
        metrics::channel_opened();
        client.services.activities().turn_over(Turnover::ChannelCreated);
        Ok(())
    }

    /// Opens a session that serves one link, as [`Connection::open_session`] does. A message that it cannot publish is
    /// [refused](FlowResponse::Refused) alone. In a transaction that ends the session, as does a mandatory message that
    /// no queue takes.
    ///
    /// # Errors
    /// When the node or the user has reached the limit of channels.
    pub fn open_link_session(&mut self, channel: u16) -> Result<(), Failure> {
        self.open_session(channel)?;
        self.channels.entry(channel).and_modify(|session| session.endpoint.serves_link = true);
        Ok(())
    }

    /// Opens a session as [`Connection::open_link_session`] does, in which a call [fails](Response::Failed) alone too, unless
    /// the failure is internal. The protocol must not declare or bind before its last declaration or binding is answered.
    ///
    /// # Errors
    /// When the node or the user has reached the limit of channels.
    pub fn open_tolerant_session(&mut self, channel: u16) -> Result<(), Failure> {
        self.open_link_session(channel)?;
        self.channels.entry(channel).and_modify(|session| session.endpoint.is_tolerant = true);
        Ok(())
    }

    /// Notes that the client is about to publish: from now on an alarm blocks it.
    pub fn note_publisher(&mut self, protocol: &mut impl Protocol) {
        Context::new(&mut self.shared, protocol).note_publisher();
    }

    /// Returns the name of a session's direct reply-to queue, while it has a consumer for that.
    pub fn reply_queue(&self, channel: u16) -> Option<ShortStr> {
        self.channels.get(&channel)?.endpoint.reply_name.clone()
    }

    /// Closes a session. It still acts on its earlier requests, but has no more results for the protocol.
    pub fn close_session(&mut self, channel: u16) {
        let Some(mut session) = self.channels.remove(&channel) else { return };
        let client = &self.shared.client;
        client.services.channel_closed(client.id, &client.user_name());
        client.tell_channel_closed(channel);
        client.listing.forget_channel(channel);
        session.hang_up();
        if !session.gate.is_empty() {
            session.gate.abandon();
            client.mailbox.push(Mail::Admit);
        }
        if session.may_end(&mut self.shared) {
            session.end(&mut self.shared);
        } else {
            self.lingering.push(session);
        }
    }

    /// Has a session act on a request, now or after its earlier ones. Does nothing if the channel has no session.
    #[inline]
    pub fn request(&mut self, protocol: &mut impl Protocol, channel: u16, request: Request) {
        if let Some(session) = self.channels.get_mut(&channel) {
            session.touch(&mut self.shared.touched);
            session.admit(&mut Context::new(&mut self.shared, protocol), request);
        }
    }

    /// Submits what was gathered, sends the deliveries that have waited for the client to read, and grants credit. To
    /// be called after each batch of requests or mail, and when output was written.
    pub fn flush(&mut self, protocol: &mut impl Protocol) {
        self.use_room(protocol);
        let mut cx = Context::new(&mut self.shared, protocol);
        for channel in std::mem::take(&mut cx.shared.busy) {
            if let Some(session) = self.channels.get_mut(&channel) {
                session.serve_consumers(&mut cx);
            }
        }
        for channel in std::mem::take(&mut cx.shared.dirty) {
            if let Some(session) = self.channels.get_mut(&channel) {
                session.flush(cx.shared);
            }
        }
        for session in &mut self.lingering {
            session.flush(cx.shared);
        }
        self.shared.time_slices.current = TimeSlice::default();
        self.count_by_session();
        self.shared.update_charges(self.channels.len() + self.lingering.len());
        self.shared.client.end_batch();
        self.note(protocol);
    }

    /// Returns whether the connection is closed, and has acted on all requests. Until then it needs its mail.
    pub fn is_finished(&self) -> bool {
        self.is_closed && self.lingering.is_empty()
    }

    /// Frees the memory that only a busy connection needs.
    pub fn trim(&mut self) {
        self.mails = Vec::new();
        self.held_mails.shrink_to_fit();
        self.shared.trim();
        for session in self.channels.values_mut() {
            session.endpoint.outbox.trim();
        }
    }

    /// Adds the counts of a batch to those of its sessions.
    fn count_by_session(&mut self) {
        let Shared { client, touched, .. } = &mut self.shared;
        for doing in &client.tally.doings {
            if let Some(session) = self.channels.get_mut(&doing.channel) {
                let has_published = session.has_published();
                session.activity.merge(&doing.counts);
                session.touch(touched);
                if !has_published && session.has_published() {
                    client.services.activities().publisher_added(client.protocol.counted_as);
                }
            }
        }
    }
}
