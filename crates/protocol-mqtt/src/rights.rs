//! Applies the client's current rights to what its session has stored: subscriptions, messages and the will.

use broker_core::{
    Delivery, TopicRight,
    request::{Disposition, Request, Settled, StateCall},
};
use message::mqtt;
use mqtt_codec::{Error, Reason, topic};
use types::{QueueId, SeqRange, ShortStr};

use crate::{
    MqttConnection, errors,
    progress::{Pending, state},
};

/// How often a back end is asked about one message. Its answers may leave the cache before they are used.
const QUESTIONS_MAX: u8 = 64;

/// A connection's state of these checks.
#[derive(Debug, Default)]
pub(crate) struct Rights {
    /// The next delivery, with its queue, and the key that a back end has to be asked about first.
    pub(crate) waiting: Option<Box<(ShortStr, Delivery, ShortStr)>>,
    questions: u8,
    has_logged: bool,
    /// See [`Note::Untrusted`](crate::notes::Note::Untrusted).
    pub(crate) is_untrusted: bool,
    /// `None` until it is needed after a change of rights.
    pub(crate) has_denied_filter: Option<bool>,
    /// Set if the will is not permitted any more, and is still stored.
    pub(crate) must_drop_will: bool,
}

impl MqttConnection {
    /// Returns the delivery if the client may read it. Otherwise it is discarded, or [waits](Rights::waiting).
    #[inline]
    pub(crate) fn authorize(&mut self, queue: &ShortStr, delivery: Delivery) -> Result<Option<Delivery>, Error> {
        let key = delivery.message.routing_key.as_bytes();
        if mqtt::is_system_key(key) && mqtt::bridge_of(key).is_none() {
            // It has come as a dead letter or through another exchange, and would pass for the broker's own.
            return self.discard(queue, &delivery).map(|()| None);
        }
        // The core cancels the consumer of a shared queue instead, whose messages other members may read.
        if self.driver.core.client_mut().reads_all_topics(&self.config.exchange)
            || self.session.queues.qos_of(queue).is_none()
        {
            return Ok(Some(delivery));
        }
        let (right, key) = self.best_right(&delivery);
        let questions = std::mem::take(&mut self.rights.questions);
        match right {
            TopicRight::Granted => return Ok(Some(delivery)),
            TopicRight::NotAsked if questions < QUESTIONS_MAX => {
                self.rights.questions = questions + 1;
                self.rights.waiting = Some(Box::new((queue.clone(), delivery, key)));
            }
            TopicRight::NotAsked | TopicRight::Undecided => {
                return Err(Error::new(
                    Reason::NOT_AUTHORIZED,
                    "the token has expired, or the login back end is unavailable",
                ));
            }
            TopicRight::Denied => self.discard(queue, &delivery)?,
        }
        Ok(None)
    }

    /// Asks the back end about the delivery that waits, if there is one.
    pub(crate) fn ask_about_delivery(&mut self) {
        let Some((_, _, key)) = self.rights.waiting.as_deref() else { return };
        let call = StateCall::Authorize { exchange: self.config.exchange.clone(), key: key.clone() };
        self.call(state(call), Pending::Authorize);
    }

    /// Returns whether the user is known to lack the right to a shared subscription's filter.
    pub(crate) fn is_share_denied(&mut self, filter: &[u8]) -> bool {
        let key = topic::split_shared(filter).and_then(|(_, own)| mqtt::routing_key(own));
        key.is_some_and(|key| {
            self.driver.core.client_mut().right_to_read(&self.config.exchange, &key) == TopicRight::Denied
        })
    }

    /// Marks the will for removal if the user has lost the right to publish it.
    pub(crate) fn recheck_will(&mut self) {
        let client = self.driver.core.client_mut();
        if let Some(key) =
            self.session.will_key.take_if(|key| client.has_lost_right_to_write(&self.config.exchange, key))
        {
            client.note_refusal(&format!(
                "dropped the will with the routing key '{key}', which the user may not publish"
            ));
            self.rights.must_drop_will = true;
        }
    }

    /// Removes a will that is marked. Returns whether that takes a call.
    pub(crate) fn drop_will(&mut self) -> bool {
        if !std::mem::take(&mut self.rights.must_drop_will) {
            return false;
        }
        let release = StateCall::Release { expiry_ms: self.session.expiry_ms(), keeps_will: false };
        self.driver.request(Request::Call(state(release)));
        true
    }

    /// A permission names filters, so a message may be read by any filter that matches it, or by its own topic.
    fn best_right(&mut self, delivery: &Delivery) -> (TopicRight, ShortStr) {
        let (message, mut keys) = (&delivery.message, Vec::new());
        self.subscriptions.for_each_match(message.routing_key.as_bytes(), &mut |key, _| keys.push(key.clone()));
        if keys.is_empty() && self.trusts_unmatched(delivery) {
            return (TopicRight::Granted, ShortStr::EMPTY);
        }
        keys.push(message.routing_key.clone());
        let mut best = (TopicRight::Denied, ShortStr::EMPTY);
        for key in keys {
            let right = self.right_to_filter(delivery.queue, &key);
            if right < best.0 {
                best = (right, key);
            }
            if right == TopicRight::Granted {
                break;
            }
        }
        best
    }

    /// A binding that an operator has added to the session is a grant to its user.
    fn right_to_filter(&mut self, queue: QueueId, key: &ShortStr) -> TopicRight {
        let (client, exchange) = (self.driver.core.client_mut(), &self.config.exchange);
        match client.right_to_read(exchange, key) {
            TopicRight::Denied if !self.rights.is_untrusted && client.is_bound_by_other(queue, exchange, key) => {
                TopicRight::Granted
            }
            right => right,
        }
    }

    /// A message that matches no filter has come by `CC` or by an operator's binding, or its subscription has ended.
    fn trusts_unmatched(&mut self, Delivery { queue, message, .. }: &Delivery) -> bool {
        let is_foreign = message.exchange != self.config.exchange;
        if is_foreign && self.driver.core.client().is_bound(*queue, &message.exchange) {
            return true;
        }
        if self.rights.is_untrusted {
            return false;
        }
        if self.rights.has_denied_filter.is_none() {
            let filters: Vec<ShortStr> = self.subscriptions.own.keys().cloned().collect();
            self.rights.has_denied_filter =
                Some(filters.iter().any(|key| self.right_to_filter(*queue, key) == TopicRight::Denied));
        }
        self.rights.has_denied_filter == Some(false)
    }

    fn discard(&mut self, queue: &ShortStr, delivery: &Delivery) -> Result<(), Error> {
        let client = self.driver.core.client_mut();
        // A user that has lost the queue too, perhaps for a moment, leaves its messages in it.
        client.recheck_readable(queue).map_err(|failure| errors::of_failure(&failure))?;
        if !std::mem::replace(&mut self.rights.has_logged, true) {
            let key = &delivery.message.routing_key;
            client.note_refusal(&format!(
                "discarding the messages of queue '{queue}' that the user may not read, first '{key}'"
            ));
        }
        let held = Settled { consumer: delivery.consumer, queue: delivery.queue, range: SeqRange::one(delivery.seq) };
        self.settle((!delivery.no_ack).then_some(held), Disposition::Discard);
        Ok(())
    }
}
