//! Makes a dead letter of a message: its death history and the headers beside it, as RabbitMQ writes them.

mod history;

use amqp_codec::BasicProperties;
use bytes::Bytes;
use types::{FieldValue, MessageRecord, RecordError, ShortStr, Timestamp};

use self::history::Entry;
pub(crate) use self::history::History;
use crate::{
    Format, Stored,
    amqp10::{Section, Value},
    convert::{CC_ANNOTATION, text_value},
    encoded::{Encoded, HeadEdit},
    options::{Options, routing_keys},
};

/// The header that has the history in AMQP 0-9-1.
pub(crate) const DEATHS_HEADER: &str = "x-death";
/// The annotation that has the history in AMQP 1.0.
pub(crate) const DEATHS_ANNOTATION: &str = "x-opt-deaths";
const DELIVERY_COUNT: &str = "x-delivery-count";
const FIRST: [&str; 3] = ["x-first-death-reason", "x-first-death-queue", "x-first-death-exchange"];
const LAST: [&str; 3] = ["x-last-death-reason", "x-last-death-queue", "x-last-death-exchange"];

/// The death of a message in a queue, and that queue's settings for dead letters.
#[derive(Clone, Copy, Debug)]
pub struct Death<'a> {
    /// The queue's name.
    pub queue: &'a ShortStr,
    /// RabbitMQ's word for the reason: `rejected`, `expired`, `maxlen` or `delivery_limit`.
    pub reason: &'static str,
    /// The time of the death.
    pub time: Timestamp,
    /// The number of deliveries that have failed in that queue.
    pub delivery_count: u32,
    /// The queue's dead letter exchange.
    pub exchange: &'a ShortStr,
    /// The routing key that replaces the message's own keys.
    pub routing_key: Option<&'a ShortStr>,
}

/// A message after its death.
#[derive(Clone, Debug)]
pub struct DeadLetter {
    /// The message as the next queue stores it: in its old format, with the history and without an expiration.
    pub stored: Stored,
    /// Its priority.
    pub priority: Option<u8>,
    /// Its routing keys; the first is shown to consumers.
    pub routing_keys: Vec<ShortStr>,
    history: History,
}

/// The results of rewriting a message of one format.
struct Rewritten {
    properties: Bytes,
    body: Bytes,
    priority: Option<u8>,
    /// The routing keys that it was published with.
    own_keys: Vec<ShortStr>,
    history: History,
}

impl Stored {
    /// Returns the dead letter that the message becomes. A history that a client has written is overwritten.
    ///
    /// # Errors
    /// When the properties are damaged, or the message is a sub-entry or a placeholder, which only streams have.
    pub fn dead_letter(&self, death: &Death<'_>) -> Result<DeadLetter, RecordError> {
        let Rewritten { properties, body, priority, own_keys, history } = match self.format {
            Format::Amqp091 => rewrite_amqp091(self, death)?,
            Format::Amqp10 => rewrite_amqp10(self, death),
            Format::Mqtt => return self.editable().dead_letter(death),
            Format::CompressedSubEntry | Format::Placeholder => return Err(RecordError),
        };
        let routing_key = death.routing_key.unwrap_or(&self.message.routing_key).clone();
        let routing_keys = death.routing_key.map_or(own_keys, |key| vec![key.clone()]);
        let stored = Stored {
            format: self.format,
            message: MessageRecord { exchange: death.exchange.clone(), routing_key, properties, body },
            stamp: self.stamp.clone(),
            is_dead_letter: true,
            filter: self.filter.clone(),
        };
        Ok(DeadLetter { stored, priority, routing_keys, history })
    }
}

impl DeadLetter {
    /// Returns a will, which is routed like a dead letter but stays as it is.
    pub fn unchanged(stored: Stored) -> Self {
        DeadLetter {
            routing_keys: vec![stored.message.routing_key.clone()],
            stored,
            priority: None,
            history: History::default(),
        }
    }

    /// Returns the names of the queues in which the message has died since a consumer last rejected it. To send it to one
    /// of them would be a cycle that never ends.
    pub fn cycle_queues(&self) -> impl Iterator<Item = &[u8]> {
        self.history.0.iter().take_while(|entry| &entry.reason[..] != b"rejected").map(|entry| &entry.queue[..])
    }
}

fn rewrite_amqp091(stored: &Stored, death: &Death<'_>) -> Result<Rewritten, RecordError> {
    let mut p = BasicProperties::decode(stored.message.properties.clone()).map_err(|_| RecordError)?;
    let mut headers = p.headers.take().unwrap_or_default();
    let mut own_keys = vec![stored.message.routing_key.clone()];
    own_keys.extend(routing_keys(headers.get("CC")));
    let mut history = History::from_amqp091(headers.get(DEATHS_HEADER).filter(|_| stored.is_dead_letter));
    let expiration = p.expiration.take().map(|expiration| expiration.bytes());
    history.add(entry(stored, death, &own_keys, expiration));
    own_keys.extend(routing_keys(headers.get("BCC")));

    let summary = summary(stored, death).map(|(name, text)| (name, FieldValue::LongStr(text)));
    let count = (death.delivery_count > 0).then(|| (DELIVERY_COUNT, FieldValue::I64(death.delivery_count.into())));
    let written = summary.chain(count).chain([(DEATHS_HEADER, history.to_amqp091())]);
    headers.0.retain(|(name, _)| name != "BCC" && (death.routing_key.is_none() || name != "CC"));
    // RabbitMQ sorts them too. Of two with one name the first stays, so the broker's replace the client's.
    headers.0.splice(0..0, written.map(|(name, value)| (ShortStr::from_static(name), value)));
    headers.0.sort_by(|(one, _), (other, _)| one.cmp(other));
    headers.0.dedup_by(|(later, _), (first, _)| later == first);
    p.headers = Some(headers);
    Ok(Rewritten {
        properties: p.to_bytes(),
        body: stored.message.body.clone(),
        priority: p.priority,
        own_keys,
        history,
    })
}

fn rewrite_amqp10(stored: &Stored, death: &Death<'_>) -> Rewritten {
    let message = Encoded { head: &stored.message.properties, rest: &stored.message.body };
    let options = Options::of_amqp10(message).unwrap_or_default();
    let mut own_keys = vec![stored.message.routing_key.clone()];
    own_keys.extend(options.more_keys.into_iter().filter_map(|key| ShortStr::from_bytes(key).ok()));
    let earlier = message.sections().ok().filter(|_| stored.is_dead_letter).and_then(|sections| {
        let [deaths] = Section::items(sections.annotations).lookup([DEATHS_ANNOTATION]).ok()?;
        History::from_amqp10(message, deaths?)
    });
    let mut history = earlier.unwrap_or_default();
    history.add(entry(stored, death, &own_keys, options.ttl_ms.map(|ms| ms.to_string().into())));

    let mut edit = HeadEdit::without_ttl();
    edit.set_with(DEATHS_ANNOTATION, |out| history.put_amqp10(out));
    summary(stored, death).for_each(|(name, text)| edit.set(name, text_value(&text)));
    if death.delivery_count > 0 {
        edit.set(DELIVERY_COUNT, Value::Long(death.delivery_count.into()));
    }
    if death.routing_key.is_some() {
        edit.remove(CC_ANNOTATION);
    }
    let (properties, body) = edit.apply(message);
    Rewritten { properties, body, priority: options.priority, own_keys, history }
}

fn entry(stored: &Stored, death: &Death<'_>, keys: &[ShortStr], expiration: Option<Bytes>) -> Entry {
    Entry {
        queue: death.queue.bytes(),
        reason: Bytes::from_static(death.reason.as_bytes()),
        count: 1,
        first_time: death.time,
        last_time: death.time,
        exchange: stored.message.exchange.bytes(),
        routing_keys: keys.iter().map(ShortStr::bytes).collect(),
        expiration,
    }
}

/// Returns the names and texts that describe the last death, and the first if this is the first.
fn summary(stored: &Stored, death: &Death<'_>) -> impl Iterator<Item = (&'static str, Bytes)> + use<> {
    let texts = [Bytes::from_static(death.reason.as_bytes()), death.queue.bytes(), stored.message.exchange.bytes()];
    let first = (!stored.is_dead_letter).then_some(FIRST);
    LAST.into_iter().chain(first.into_iter().flatten()).zip(texts.into_iter().cycle())
}

#[cfg(test)]
mod tests;
