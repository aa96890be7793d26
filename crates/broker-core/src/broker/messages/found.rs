//! Deletes, moves and returns the messages that a search has found.

use message::Stored;
use origin::Stamped;
use routing::Properties;
use types::{FieldValue, QueueId, ShortStr};

use super::{
    Moved, SearchCursor,
    holder::{Held, Holder},
    unrepaired,
};
use crate::{Broker, ClientError, Settlement};

/// A message that matches a search.
#[derive(Clone, Debug)]
pub struct FoundMessage {
    /// Its place.
    pub cursor: SearchCursor,
    pub(super) stored: Stored,
}

/// The queue in which a message died last, and its way there.
pub(super) struct Origin {
    pub(super) queue: ShortStr,
    exchange: ShortStr,
    routing_key: ShortStr,
}

#[derive(Clone, Copy)]
enum Action {
    Delete,
    Move(QueueId),
    Return(QueueId),
}

impl FoundMessage {
    /// Returns the name of the queue in which it died last; `None` unless this cluster has dead-lettered it.
    pub fn origin(&self) -> Option<ShortStr> {
        Some(Origin::of(&self.stored)?.queue)
    }

    /// Returns whether this cluster knows where it comes from: it has dead-lettered it, or parked it in its own queue.
    pub fn has_verified_origin(&self) -> bool {
        self.cursor.parked().is_some() || self.origin().is_some()
    }

    /// Returns the queue that its `x-death` header names, whoever has written that: a migration, a restore, or any publisher.
    pub fn claimed_origin(&self) -> Option<ShortStr> {
        Some(Origin::claimed_by(&self.stored)?.queue)
    }

    /// Returns it in AMQP 0-9-1, as a consumer of that queue gets it.
    pub fn into_amqp091(self, queue: &ShortStr) -> Stamped {
        self.stored.into_amqp091(queue)
    }
}

impl Origin {
    /// A history that a publisher has written does not count: it could send the message into any queue of the operator.
    pub(super) fn of(stored: &Stored) -> Option<Self> {
        stored.is_dead_letter.then(|| Self::claimed_by(stored))?
    }

    fn claimed_by(stored: &Stored) -> Option<Self> {
        let FieldValue::Array(deaths) = stored.view().header(b"x-death")? else { return None };
        let FieldValue::Table(last) = deaths.first()? else { return None };
        let FieldValue::Array(keys) = last.get("routing-keys")? else { return None };
        let name = |value: &FieldValue| {
            let FieldValue::LongStr(text) = value else { return None };
            ShortStr::from_bytes(text.clone()).ok()
        };
        Some(Origin {
            queue: name(last.get("queue")?)?,
            exchange: name(last.get("exchange")?)?,
            routing_key: name(keys.first()?)?,
        })
    }
}

impl Broker {
    /// Deletes messages of one page, as far as they are still there and unchanged. They are not dead-lettered.
    pub async fn delete_found(&self, messages: &[FoundMessage]) -> Moved {
        self.act_on_found(messages, Action::Delete).await
    }

    /// Moves such messages to another queue: exactly once if both queues are replicated, and else at least once.
    pub async fn move_found(&self, messages: &[FoundMessage], to: QueueId) -> Moved {
        self.act_on_found(messages, Action::Move(to)).await
    }

    /// Moves such messages to their [origin](FoundMessage::claimed_origin), with the exchange and routing key that they had there
    /// and without a delivery count. Parked messages go to the tail of their own queue.
    pub async fn return_found(&self, messages: &[FoundMessage], origin: QueueId) -> Moved {
        self.act_on_found(messages, Action::Return(origin)).await
    }

    async fn act_on_found(&self, found: &[FoundMessage], action: Action) -> Moved {
        let mut messages = 0;
        let stopped = self.take_and_act(found, action, &mut messages).await.err();
        Moved { messages, stopped }
    }

    async fn take_and_act(&self, found: &[FoundMessage], action: Action, done: &mut u64) -> Result<(), ClientError> {
        let Some(first) = found.first() else { return Ok(()) };
        if let Some(reason) = self.services.alarm().filter(|_| !matches!(action, Action::Delete)) {
            return Err(ClientError::Blocked(reason));
        }
        let mut holder = Holder::new(&self.services, first.cursor.queue)?;
        let places: Vec<_> = found.iter().map(|message| message.cursor.place).collect();
        let mut held = holder.take_at(&places).await?;
        // The selector and the origin were checked on the records that were found. A consumer may have annotated one since.
        held.retain(|held| found.iter().any(|message| message.stored == held.stored));
        // Like a dead letter, a parked message must not expire once more.
        for Held { stored, .. } in &mut held {
            if found.iter().any(|message| message.cursor.parked().is_some() && message.stored == *stored) {
                stored.remove_expiration().map_err(|_| unrepaired())?;
            }
        }
        match action {
            Action::Delete => {
                holder.settle(held.iter().map(|held| held.got.seq).collect(), Settlement::Ack).await?;
                *done += u64::try_from(held.len()).unwrap_or(u64::MAX);
                Ok(())
            }
            Action::Move(to) => holder.transfer(&held, to, done).await,
            Action::Return(to) => {
                let is_parked = to == holder.queue;
                held.iter_mut().try_for_each(|held| revive(held, is_parked))?;
                holder.transfer(&held, to, done).await
            }
        }
    }
}

/// The history stays, so that it counts the next death too.
fn revive(Held { stored, .. }: &mut Held, is_parked: bool) -> Result<(), ClientError> {
    // A parked message has not left its queue, so its history is that of earlier deaths.
    let Some(origin) = Origin::claimed_by(stored).filter(|_| !is_parked) else { return Ok(()) };
    stored.message.exchange = origin.exchange;
    stored.message.routing_key = origin.routing_key;
    stored.edit_headers([("x-delivery-count", None)]).map_err(|_| unrepaired())
}
