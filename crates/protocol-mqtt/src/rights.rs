//! Applies the client's current rights to what its session has stored: subscriptions, messages and the will.

use broker_core::{
    Delivery, TopicRight,
    request::{Disposition, Request, Settled, StateCall},
};
use message::mqtt;
use mqtt_codec::{Error, Reason, topic};
use types::{SeqRange, ShortStr};

use crate::{
    MqttConnection, errors,
    progress::{Pending, state},
};

/// How often a back end is asked about one message. Its answers may leave the cache before they are used.
const QUESTIONS_MAX: u8 = 64;

/// A connection's state of these checks.
#[derive(Debug, Default)]
pub(crate) struct Rights {
    pub(crate) waiting: Option<Box<Waiting>>,
    questions: u8,
    has_logged: bool,
    /// See [`Note::Inherited`](crate::notes::Note::Inherited).
    pub(crate) is_inherited: bool,
    /// Set if the last message has taken a search of the session's bindings, which may be slow.
    pub(crate) has_searched: bool,
    /// Set if the will is not permitted any more, and is still stored.
    pub(crate) must_drop_will: bool,
}

/// The next delivery, while a back end is asked about an exchange and a key.
#[derive(Debug)]
pub(crate) struct Waiting {
    pub(crate) queue: ShortStr,
    pub(crate) delivery: Delivery,
    exchange: ShortStr,
    key: ShortStr,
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
        if (delivery.message.exchange == self.config.exchange && self.reads_all_topics())
            || self.session.queues.qos_of(queue).is_none()
        {
            return Ok(Some(delivery));
        }
        let (right, exchange, key) = self.best_right(&delivery);
        let questions = std::mem::take(&mut self.rights.questions);
        match right {
            TopicRight::Granted => return Ok(Some(delivery)),
            TopicRight::NotAsked if questions < QUESTIONS_MAX => {
                self.rights.questions = questions + 1;
                self.rights.waiting = Some(Box::new(Waiting { queue: queue.clone(), delivery, exchange, key }));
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
        let Some(Waiting { exchange, key, .. }) = self.rights.waiting.as_deref() else { return };
        let call = StateCall::Authorize { exchange: exchange.clone(), key: key.clone() };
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

    #[inline]
    fn reads_all_topics(&mut self) -> bool {
        self.driver.core.client_mut().reads_all_topics(&self.config.exchange)
    }

    /// Returns the right to a message, with the exchange and the key that decide it.
    fn best_right(&mut self, delivery: &Delivery) -> (TopicRight, ShortStr, ShortStr) {
        let source = &delivery.message.exchange;
        // The default exchange has no topics: the message was sent to this queue by its name.
        if source.is_empty() {
            return (TopicRight::Granted, ShortStr::EMPTY, ShortStr::EMPTY);
        }
        // The rights to the exchange of MQTT must not open a binding from another.
        let is_foreign = *source != self.config.exchange && self.driver.core.client().is_bound(delivery.queue, source);
        if is_foreign && let Some(found) = self.right_by_bindings(delivery) {
            return found;
        }
        let (right, key) = self.right_by_filters(delivery);
        let found = if right == TopicRight::Denied && !is_foreign { self.right_by_bindings(delivery) } else { None };
        found.unwrap_or_else(|| (right, self.config.exchange.clone(), key))
    }

    /// A permission names filters, so a message may be read by any filter that matches it, or by its own topic.
    fn right_by_filters(&mut self, Delivery { message, more_keys, .. }: &Delivery) -> (TopicRight, ShortStr) {
        if self.reads_all_topics() {
            return (TopicRight::Granted, ShortStr::EMPTY);
        }
        let mut keys = Vec::new();
        for topic in [message.routing_key.as_bytes()].into_iter().chain(more_keys.iter().map(|key| &key[..])) {
            self.subscriptions.for_each_match(topic, &mut |key, _| keys.push(key.clone()));
        }
        keys.sort_unstable();
        keys.dedup();
        keys.push(message.routing_key.clone());
        let mut best = (TopicRight::Denied, ShortStr::EMPTY);
        for key in keys {
            let right = self.driver.core.client_mut().right_to_read(&self.config.exchange, &key);
            if right < best.0 {
                best = (right, key);
            }
            if right == TopicRight::Granted {
                break;
            }
        }
        best
    }

    fn right_by_bindings(&mut self, delivery: &Delivery) -> Option<(TopicRight, ShortStr, ShortStr)> {
        self.rights.has_searched = true;
        self.driver.core.client_mut().right_by_bindings(&self.config.exchange, self.rights.is_inherited, delivery)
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
