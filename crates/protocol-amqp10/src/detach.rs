//! Ends links. The client's `detach` is answered when its messages have their outcomes, its deliveries are back in their
//! queue, and the queue that ends with the link is deleted.

use amqp10_codec::Error;
use amqp10_connection::{DetachCause, Detached, LinkId};
use broker_core::request::{Call, Cancel, DeleteQueue, Disposition};
use types::SeqRange;

use crate::{
    Amqp10Connection,
    link::{Role, Step},
    takeover::Takeovers,
};

/// The state of a link that has ended for the client.
#[derive(Debug, Default)]
pub(crate) struct Ending {
    /// Set if the client has closed it for good.
    is_closed: bool,
    has_cleaned_up: bool,
    /// The first error since, which goes into the answer.
    error: Option<Error>,
}

impl Amqp10Connection {
    pub(crate) fn on_detached(&mut self, Detached { link: id, cause, unsettled, unsent }: Detached) {
        let is_closed = cause == DetachCause::Client { closed: true };
        self.change(id, |link| link.ending = Some(Ending { is_closed, ..Ending::default() }));
        if self.consumer(id).is_some() {
            // A client that is gone without a word may have failed on a message.
            let released = Disposition::Requeue { failed: false };
            self.settle(
                id,
                unsettled,
                if cause == DetachCause::Failed { Disposition::Abandon } else { released },
                false,
            );
            self.settle(id, unsent.into_iter().map(SeqRange::one), released, false);
        }
        self.takeovers.forget(id);
        self.end_coordinator(id);
        let step = self.commit_outcomes_of(id);
        self.proceed(id, step);
    }

    /// Acts on the result of a step, and continues to end the link if it is ending.
    pub(crate) fn proceed(&mut self, id: LinkId, step: Step) {
        let Some(link) = self.links.get_mut(&id) else { return };
        let Some(ending) = &mut link.ending else {
            return step.unwrap_or_else(|error| self.wire.conn.detach(id, error));
        };
        ending.error = ending.error.take().or_else(|| step.err());
        if !link.waiting.is_empty() {
            return;
        }
        if !std::mem::replace(&mut ending.has_cleaned_up, true) {
            let is_closed = ending.is_closed;
            let step = self.clean_up(id, is_closed);
            return self.proceed(id, step);
        }
        if let Some(channel) = link.channel.and_then(|channel| self.wire.channel_mut(channel))
            && channel.unconfirmed > 0
        {
            channel.awaits_confirms = true;
            return;
        }
        match ending.error.take() {
            Some(error) => self.wire.conn.detach(id, error),
            None => self.wire.conn.release_link(id),
        }
        if !matches!(&link.role, Role::Consumer(consumer) if consumer.in_transactions > 0) {
            self.close_session(id);
            self.links.remove(&id);
        }
    }

    /// Ends the connection, whose links have all ended. Their sessions still act on the requests that they have.
    pub(crate) fn on_closed(&mut self) {
        for id in self.links.keys().copied().collect::<Vec<_>>() {
            self.close_session(id);
        }
        self.end_transactions();
        self.links.clear();
        self.takeovers = Takeovers::default();
        self.core.close(&mut self.wire);
    }

    fn clean_up(&mut self, id: LinkId, is_closed: bool) -> Step {
        let publishes =
            self.links.get(&id).is_some_and(|link| link.channel.is_some() && matches!(link.role, Role::Publisher(_)));
        if publishes && self.core.client().is_held_back() {
            // Settled messages that a quota holds have no outcome to wait for.
            self.call(id, Call::Barrier, |_, _| Ok(()))?;
        }
        let Some(link) = self.links.get_mut(&id) else { return Ok(()) };
        let tag = if let Role::Consumer(consumer) = &link.role { Some(consumer.tag.clone()) } else { None };
        let is_consuming = tag.is_some();
        let unsubscribed = link
            .subscription
            .take()
            .filter(|queue| (is_closed && is_consuming) || link.owned_queue.as_ref() == Some(queue));
        // A subscription may have other consumers, also one that this link has only just created.
        let (if_unused, queue) = (unsubscribed.is_some(), unsubscribed.or_else(|| link.owned_queue.take()));
        if let Some(consumer_tag) = tag.filter(|_| link.channel.is_some()) {
            self.call(id, Call::Cancel(Cancel { consumer_tag, no_wait: false }), |_, _| Ok(()))?;
        }
        let Some(queue) = queue else { return Ok(()) };
        self.call(id, Call::DeleteQueue(DeleteQueue { queue, if_unused, ..DeleteQueue::default() }), |_, _| Ok(()))
    }
}
