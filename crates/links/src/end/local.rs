//! An end in this cluster: a client without a socket, which has the rights and limits of the link's owner.

mod results;

use std::sync::Arc;

use broker_core::{
    Client, ClientEvent, Connection, LoginProtocol, ProtocolLabel,
    listing::Tuning,
    request::{Call, Cancel, Disposition, Forward, ForwardId, Prefetch, Publish, Request, Subscribe},
};
use message::Stored;
use tokio::sync::watch;
use types::{FieldTable, FieldValue, MessageRecord, ShortStr};

use self::results::{Identity, Results};
use super::{Error, Event, Events, Outcome, Requests, client_properties};
use crate::{
    run::Link,
    spec::Target,
    store::{Owner, stable_hash},
    tables,
};

const CHANNEL: u16 = 1;
/// RabbitMQ's name for its connections without a socket.
const PROTOCOL: ProtocolLabel = ProtocolLabel { name: "Direct 0-9-1", counted_as: LoginProtocol::Amqp };
/// A queue assigns up to twice the prefetch, and a group remembers 4,096 scattered positions of one source.
const PREFETCH_MAX: u16 = 2000;

pub(super) struct Local {
    link: Link,
    vhost: ShortStr,
    connection: Connection,
    results: Results,
    published: u64,
    is_consuming: bool,
    /// Unlike a client's consumer, a link's never ends by itself, so it has to notice when it loses its rights.
    metadata_changes: watch::Receiver<()>,
    is_closing: bool,
}

/// Returns a client that has begun to log in with the rights of the link's owner.
pub(crate) fn local_client(link: &Link) -> Client {
    let mut client = Client::direct(&link.node.broker, PROTOCOL);
    let user = match &link.start.owner {
        Owner::Operator => None,
        Owner::User(name) => Some(ShortStr::truncated(name)),
    };
    client.log_in_for_link(user.as_ref(), &client_properties(&link.id.to_string()));
    client
}

impl Local {
    pub(super) fn new(link: &Link, vhost: &ShortStr) -> Self {
        let (connection, results) = (Connection::new(local_client(link)), Results::default());
        Local {
            link: link.clone(),
            vhost: vhost.clone(),
            connection,
            results,
            published: 0,
            is_consuming: false,
            metadata_changes: link.node.broker.changes_except_bindings(),
            is_closing: false,
        }
    }

    pub(super) async fn progress(&mut self, events: &mut Events, has_room: bool) -> Result<(), Error> {
        let (mailbox, could_publish) = (Arc::clone(self.connection.client().mailbox()), self.can_publish());
        self.results.has_room = has_room;
        if self.is_consuming && self.metadata_changes.borrow_and_update().has_changed() {
            self.connection.recheck(&mut self.results);
        }
        loop {
            tokio::task::coop::consume_budget().await;
            self.connection.on_mail(&mut self.results);
            self.log_in()?;
            self.connection.flush(&mut self.results);
            while let Some(held) = self.results.next_to_locate() {
                self.call(Call::Locate(held));
                self.connection.flush(&mut self.results);
            }
            if self.is_closing && self.results.calls == 0 {
                self.requeue();
                self.connection.flush(&mut self.results);
                events.extend((self.connection.client().in_flight_bytes() == 0).then_some(Event::Closed));
            }
            self.results.move_events(events);
            if let Some(error) = self.results.error.take() {
                self.close_session();
                (self.results, self.is_consuming) = (Results::default(), false);
                if matches!(error, Error::Refused { .. }) {
                    self.connection.open_link_session(CHANNEL).map_err(Error::lost)?;
                }
                return Err(error);
            }
            if !events.is_empty() || (!could_publish && self.can_publish()) {
                return Ok(());
            }
            mailbox.arrived().await;
        }
    }

    /// Takes the next steps of the login, if there are any.
    fn log_in(&mut self) -> Result<(), Error> {
        loop {
            self.connection.on_client_events(&mut self.results);
            match self.results.login_step.take() {
                Some(ClientEvent::LoggedIn) => self.connection.client_mut().open(&self.vhost, Tuning::default()),
                Some(_) => {
                    self.connection.open_link_session(CHANNEL).map_err(Error::lost)?;
                    self.results.events.push_back(Event::Opened(self.link.node.site(&self.vhost)));
                }
                None => return Ok(()),
            }
        }
    }

    fn request(&mut self, request: Request) {
        self.connection.request(&mut self.results, CHANNEL, request);
    }

    fn settle(&mut self, up_to: u64, disposition: Disposition) {
        let deliveries = self.results.release(up_to);
        if !deliveries.is_empty() {
            self.request(Request::Settle { disposition, deliveries, transactional: false });
        }
    }

    /// Returns how the messages of a queue are identified. That helps only a destination in this cluster, and the
    /// positions of a queue in memory do not outlive its node. A forced recovery skips the positions that it may have lost.
    fn identity(&self, queue: &ShortStr) -> Option<Identity> {
        self.link.spec.to.local_vhost()?;
        let machine = self.link.node.broker.read_metadata();
        let cluster = crate::store::receipts_id(&machine, &self.link.node.config.cluster_id);
        let queue = machine.queue(self.vhost.as_bytes(), queue.as_bytes()).filter(|queue| !queue.is_local())?;
        // Several links may copy one stream, while a queue's message is moved by any one of them.
        let source = stable_hash(&(cluster, queue.id.0, queue.is_stream().then(|| self.link.course())));
        Some(Identity { queue: queue.id, source, is_stream: queue.is_stream() })
    }

    /// Checks a message from another broker, as a protocol checks those of its clients.
    fn check(&self, stored: &Stored) -> Result<(), String> {
        if self.link.spec.from.local_vhost().is_some() {
            return Ok(());
        }
        stored.validate()
    }
}

impl Requests for Local {
    fn call(&mut self, call: Call) {
        self.results.calls += 1;
        self.request(Request::Call(call));
    }

    fn subscribe(&mut self, queue: &ShortStr, mut arguments: FieldTable, prefetch: u16) {
        // A link may hold messages for any time, and a view of senders is meant for the queue's own consumers.
        for (name, default) in [("x-consumer-timeout", FieldValue::I64(0)), ("x-sender-identity", tables::text("off"))]
        {
            if arguments.get(name).is_none() {
                tables::set(&mut arguments, name, default);
            }
        }
        (self.is_consuming, self.results.identity) = (true, self.identity(queue));
        let count = if self.results.identity.is_some() { prefetch.min(PREFETCH_MAX) } else { prefetch };
        self.call(Call::SetPrefetch(Prefetch { count, is_shared: false }));
        let (queue, consumer_tag) = (queue.clone(), self.link.spec.consumer_tag.clone());
        self.call(Call::Subscribe(Subscribe { queue, consumer_tag, arguments, ..Subscribe::default() }));
    }

    fn cancel(&mut self) {
        if std::mem::take(&mut self.is_consuming) {
            self.call(Call::Cancel(Cancel { consumer_tag: self.link.spec.consumer_tag.clone(), no_wait: false }));
        }
    }

    fn ack(&mut self, tag: u64) {
        self.settle(tag, Disposition::Ack);
    }

    fn requeue(&mut self) {
        self.results.forget_unlocated();
        self.settle(u64::MAX, Disposition::Requeue { failed: false });
    }

    fn begin_publishing(&mut self) {
        self.results.is_publisher = true;
        self.results.events.push_back(Event::Done);
        self.connection.note_publisher(&mut self.results);
    }

    fn can_publish(&mut self) -> bool {
        self.connection.client().wants_input()
    }

    fn publish(&mut self, stored: &Stored, id: Option<ForwardId>) {
        self.published += 1;
        if let Err(why) = self.check(stored) {
            return self
                .results
                .events
                .push_back(Event::Confirm(self.published..=self.published, Outcome::Refused(why)));
        }
        let queue =
            if let Target::Queue { queue, .. } = &self.link.spec.target { Some(queue.name.clone()) } else { None };
        let MessageRecord { exchange, routing_key, properties, body } = stored.message.clone();
        self.results.unconfirmed += 1;
        self.request(Request::Publish(Publish {
            exchange,
            routing_key,
            mandatory: self.link.spec.is_mandatory,
            format: stored.format,
            properties,
            body: body.into(),
            confirm_seq: Some(self.published),
            transactional: false,
            forward: Some(Box::new(Forward { queue, id, needs_room: false })),
        }));
    }

    fn close(&mut self) {
        self.cancel();
        self.is_closing = true;
    }
}

impl Local {
    /// Ends the session. A link that stops has not failed on its messages.
    fn close_session(&mut self) {
        self.connection.client_mut().note_interruption();
        self.connection.close_session(CHANNEL);
    }
}

impl Drop for Local {
    fn drop(&mut self) {
        self.close_session();
        self.connection.close(&mut self.results);
        self.connection.flush(&mut self.results);
    }
}
