//! A client's publishers, subscriptions and offsets on streams, for protocols that address streams directly (ADR 0051).
//!
//! [`Streams`] takes one [`StreamRequest`] at a time, and reports its response and everything else as [`StreamEvent`]s.
//! Appends and credit do not wait, and confirms and deliveries go on while a request does.

mod access;
mod deliver;
mod dispatch;
mod gateway;
mod group;
mod publish;
mod request;
mod subscribe;
mod topology;
mod tracking;

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
};

use types::ConsumerKey;

use self::{access::Stream, dispatch::Pending, gateway::Gateway, publish::Publisher, subscribe::Subscription};
pub use self::{
    deliver::{Batch, Sent},
    group::ACTIVATION_TIMEOUT,
    publish::{AppendError, Appender},
    request::{Extent, GroupName, Start, StreamEvent, StreamRequest, StreamResponse, Subscribe},
};
use crate::{
    Broker, Client,
    services::mailbox::{Address, Mail},
};

/// The publishers and subscriptions of one client. Each call takes the client for which it was made.
#[derive(Debug)]
pub struct Streams {
    broker: Arc<Broker>,
    gateway: Arc<Gateway>,
    /// The address at which it hears of deleted streams, back ends and the metadata.
    address: Address,
    /// The request that has no response yet.
    pending: Option<Pending>,
    events: VecDeque<StreamEvent>,
    publishers: BTreeMap<u32, Publisher>,
    subscriptions: BTreeMap<u32, Subscription>,
    /// The subscription that was sent a batch last.
    last_served: u32,
    /// Numbers publishers and subscriptions, whose ids the client uses again.
    last_number: u32,
    /// The version of the rights at which publishers and subscriptions were checked.
    access_version: u64,
}

impl Streams {
    /// Makes the state of a client that has no publishers or subscriptions yet.
    pub fn new(broker: &Arc<Broker>, client: &Client) -> Self {
        let session = client.services.registry().open(Arc::clone(&client.mailbox), 0);
        Streams {
            broker: Arc::clone(broker),
            gateway: Gateway::open(client),
            address: Address { channel: 0, session },
            pending: None,
            events: VecDeque::new(),
            publishers: BTreeMap::new(),
            subscriptions: BTreeMap::new(),
            last_served: 0,
            last_number: 0,
            access_version: 0,
        }
    }

    /// Acts on all mail of the client. That can cause [`ClientEvent`](crate::ClientEvent)s, too.
    pub fn on_mail(&mut self, client: &mut Client) {
        let mut mails = Vec::new();
        client.mailbox.take(&mut mails);
        for mail in mails {
            match mail {
                Mail::Wake => self.gateway.take().into_iter().for_each(|step| step(self, client)),
                Mail::Resume { .. } => self.retry(None),
                Mail::Completed { completion, .. } => self.retry(Some(completion.is_ok())),
                Mail::Cancelled { number, .. } => self.close_streams(|there, _| there == number),
                Mail::SessionsLost(group, affected) => {
                    if affected.includes(self.gateway.session) {
                        self.close_streams(|_, stream| stream.group == group);
                    }
                }
                other => client.on_mail(other),
            }
        }
    }

    /// Returns the next event.
    pub fn poll_event(&mut self) -> Option<StreamEvent> {
        self.events.pop_front()
    }

    /// Submits what was appended, and updates the statistics. To be called after each batch of requests or mail.
    pub fn flush(&mut self, client: &mut Client) {
        self.publishers.values_mut().for_each(|publisher| publisher.submit(client, &self.gateway));
        client.note_state();
        client.end_batch();
    }

    /// Returns the number of a new publisher or subscription, which ends when its stream is deleted.
    fn watch(&mut self, stream: &Stream) -> u32 {
        self.last_number = self.last_number.wrapping_add(1).max(1);
        let key = ConsumerKey { session: self.address.session, number: self.last_number };
        self.gateway.services.registry().watch(stream.id, key);
        self.last_number
    }

    fn unwatch(&self, number: u32, stream: &Stream) {
        self.gateway.services.registry().unwatch(stream.id, ConsumerKey { session: self.address.session, number });
    }

    /// Closes all publishers and subscriptions of each stream that has one for whose number `is_affected` holds.
    fn close_streams(&mut self, is_affected: impl Fn(u32, &Stream) -> bool) {
        let publishers = self.publishers.values().map(|one| (one.number, &one.stream));
        let all = publishers.chain(self.subscriptions.values().map(|one| (one.number, &one.stream)));
        let affected = all.filter(|(number, stream)| is_affected(*number, stream));
        for name in affected.map(|(_, stream)| stream.name.clone()).collect::<BTreeSet<_>>() {
            self.close_where(|stream| stream.name == name);
            self.events.push_back(StreamEvent::Closed(name));
        }
    }

    fn close_where(&mut self, is_closed: impl Fn(&Stream) -> bool) {
        let publishers = self.publishers.iter().filter(|(_, one)| is_closed(&one.stream));
        for id in publishers.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.remove_publisher(id);
        }
        let subscriptions = self.subscriptions.iter().filter(|(_, one)| is_closed(&one.stream));
        for id in subscriptions.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.remove_subscription(id);
        }
    }
}

impl Drop for Streams {
    fn drop(&mut self) {
        self.gateway.close();
        self.close_where(|_| true);
        self.gateway.services.registry().close(self.address.session);
    }
}
