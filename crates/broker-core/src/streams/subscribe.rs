//! Subscriptions: attaches them to their streams, takes their credit, and ends them.

use std::sync::Arc;

use auth::Access;
use queue::{Command, Reply};

use super::{
    Start, Stream, StreamResponse, Streams, Subscribe, deliver::Cursor, dispatch::Served, gateway::Gateway,
    group::Membership,
};
use crate::{Client, StreamError, listing::LiveSubscription, message::streamed::Filter, metrics};

#[derive(Debug)]
pub(super) struct Subscription {
    pub(super) number: u32,
    pub(super) stream: Stream,
    _charge: crate::Charge,
    /// The place that it has asked for.
    pub(super) start: Start,
    /// The number of batches that may be sent.
    pub(super) credit: u32,
    pub(super) filter: Filter,
    /// Its place in the stream, while it gets messages.
    pub(super) cursor: Option<Cursor>,
    /// Its part in a consumer group.
    pub(super) membership: Option<Membership>,
    pub(super) live: Arc<LiveSubscription>,
}

impl Subscription {
    /// Attaches it unless it is attached, and returns a cursor at that place of the stream as it is now.
    pub(super) fn attach(
        &self,
        gateway: &Arc<Gateway>,
        start: Start,
    ) -> impl Future<Output = Result<Cursor, StreamError>> + use<> {
        let (stream, number) = (&self.stream, self.number);
        let group = self.membership.as_ref().map(|membership| membership.group.clone());
        let subscribe =
            Command::Stream(stream::Command::Subscribe { stream: stream.id, number, exclusive: false, group });
        let reply = Arc::clone(gateway).ask(stream.group, subscribe);
        async move {
            let Reply::Subscribed { next_offset: end } = reply.await? else { return Err(StreamError::Unavailable) };
            Ok(Cursor::at(start.unresolved().before(end)))
        }
    }
}

impl Streams {
    /// Lets a subscription be sent so many more batches.
    ///
    /// # Errors
    /// When there is no such subscription.
    pub fn add_credit(&mut self, id: u32, credit: u32) -> Result<(), StreamError> {
        let subscription = self.subscriptions.get_mut(&id).ok_or(StreamError::NoSuchSubscription)?;
        subscription.credit = subscription.credit.saturating_add(credit);
        Ok(())
    }

    pub(super) fn subscribe(&mut self, client: &mut Client, subscribe: &Subscribe) -> Served {
        let &Subscribe { id, start, credit, matches_unfiltered, ref group, ref properties, .. } = subscribe;
        let stream = Stream::find(client, Access::Read, &subscribe.stream)?;
        if self.subscriptions.contains_key(&id) {
            return Err(StreamError::SubscriptionExists.into());
        }
        let membership =
            group.as_ref().map(|group| Membership::new(&self.broker, client, &stream, group)).transpose()?;
        let filter = Filter { values: subscribe.filter.clone(), matches_unfiltered };
        let live = Arc::new(LiveSubscription::new(id, stream.name.clone(), stream.id, properties, group.is_some()));
        client.listing.note_subscription(&live);
        metrics::consumer_added();
        client.services.activities().stream_consumer_added();
        let number = self.watch(&stream);
        // The listing has its properties, and the filter some of them again.
        let sizes = properties.iter().map(|pair| 2 * (size_of_val(pair) + pair.0.len() + pair.1.len()));
        let _charge = client.charge(crate::Holding::Subscriptions, size_of::<Subscription>() + sizes.sum::<usize>());
        let subscription =
            Subscription { _charge, number, stream, start, credit, filter, cursor: None, membership, live };
        let cursor = subscription.attach(&self.gateway, start);
        self.subscriptions.insert(id, subscription);
        Ok(self.finish_after(cursor, move |streams, _, cursor| {
            cursor
                .and_then(|cursor| streams.subscribed(id, cursor))
                .inspect_err(|_| _ = streams.remove_subscription(id))
        }))
    }

    pub(super) fn remove_subscription(&mut self, id: u32) -> Option<()> {
        let Subscription { number, stream, .. } = self.subscriptions.remove(&id)?;
        self.unwatch(number, &stream);
        self.gateway.tell(stream.group, Command::Detach { queue: stream.id, number });
        self.gateway.listing.forget_subscription(id);
        metrics::consumer_removed();
        self.gateway.services.activities().stream_consumer_removed();
        Some(())
    }

    /// Returns a subscription for a task's result, unless another has its id by now.
    pub(super) fn subscription(&mut self, id: u32, number: u32) -> Option<&mut Subscription> {
        self.subscriptions.get_mut(&id).filter(|subscription| subscription.number == number)
    }

    fn subscribed(&mut self, id: u32, cursor: Cursor) -> Result<StreamResponse, StreamError> {
        let subscription = self.subscriptions.get_mut(&id).ok_or(StreamError::Unavailable)?;
        if subscription.membership.is_some() {
            self.follow_group(id);
        } else {
            subscription.cursor = Some(cursor);
        }
        Ok(StreamResponse::Done)
    }
}
