//! The death history of a message, as the header `x-death` and as the annotation `x-opt-deaths`.

use bytes::{Bytes, BytesMut};
use types::{FieldTable, FieldValue, ShortStr, Timestamp};

use crate::{
    amqp10::{Value, put, put_map_array, put_string_array},
    convert::text_value,
    encoded::Encoded,
    expiration,
};

/// An entry for each queue and reason, the last death first.
#[derive(Clone, Debug, Default)]
pub(crate) struct History(pub(super) Vec<Entry>);

/// The deaths in one queue for one reason. Exchange, routing keys and expiration are those of the first.
#[derive(Clone, Debug)]
pub(super) struct Entry {
    pub(super) queue: Bytes,
    pub(super) reason: Bytes,
    pub(super) count: u64,
    pub(super) first_time: Timestamp,
    /// AMQP 0-9-1 does not keep this, and has the first time here.
    pub(super) last_time: Timestamp,
    pub(super) exchange: Bytes,
    pub(super) routing_keys: Vec<Bytes>,
    /// The time to live that the message had, as decimal digits. Unit: milliseconds.
    pub(super) expiration: Option<Bytes>,
}

impl History {
    /// Reads the header that the broker has written.
    pub(crate) fn from_amqp091(header: Option<&FieldValue>) -> Self {
        let Some(FieldValue::Array(entries)) = header else { return History::default() };
        History(entries.iter().filter_map(Entry::from_amqp091).collect())
    }

    /// Reads the annotation of a message; `None` if it has another shape.
    pub(crate) fn from_amqp10(message: Encoded<'_>, annotation: Value<'_>) -> Option<Self> {
        let entries = annotation.as_sequence()?.map(|entry| Entry::from_amqp10(message, entry.ok()?));
        entries.collect::<Option<_>>().map(History)
    }

    pub(crate) fn to_amqp091(&self) -> FieldValue {
        FieldValue::Array(self.0.iter().map(Entry::to_amqp091).collect())
    }

    pub(crate) fn put_amqp10(&self, out: &mut BytesMut) {
        put_map_array(out, &self.0, |entry| 7 + usize::from(entry.ttl().is_some()), |out, entry| entry.put_amqp10(out));
    }

    /// Adds a death. One in the same queue and for the same reason as an earlier one is counted in that entry.
    pub(super) fn add(&mut self, mut death: Entry) {
        if let Some(at) = self.0.iter().position(|entry| entry.queue == death.queue && entry.reason == death.reason) {
            let earlier = self.0.remove(at);
            death = Entry { count: earlier.count.saturating_add(1), last_time: death.last_time, ..earlier };
        }
        self.0.insert(0, death);
    }
}

impl Entry {
    fn from_amqp091(entry: &FieldValue) -> Option<Self> {
        let FieldValue::Table(table) = entry else { return None };
        let text = |value: &FieldValue| if let FieldValue::LongStr(text) = value { Some(text.clone()) } else { None };
        let (FieldValue::Timestamp(seconds), FieldValue::Array(keys)) =
            (table.get("time")?, table.get("routing-keys")?)
        else {
            return None;
        };
        let time = Timestamp(seconds.saturating_mul(1000));
        Some(Entry {
            queue: text(table.get("queue")?)?,
            reason: text(table.get("reason")?)?,
            count: u64::try_from(table.get("count")?.as_i64()?).ok()?,
            first_time: time,
            last_time: time,
            exchange: text(table.get("exchange")?)?,
            routing_keys: keys.iter().filter_map(text).collect(),
            expiration: table.get("original-expiration").and_then(text),
        })
    }

    fn from_amqp10(message: Encoded<'_>, entry: Value<'_>) -> Option<Self> {
        let Value::Map(map) = entry else { return None };
        let names = ["queue", "reason", "count", "first-time", "last-time", "exchange", "routing-keys", "ttl"];
        let [queue, reason, count, first_time, last_time, exchange, keys, ttl] = map.lookup(names).ok()?;
        let text = |value: Value<'_>| value.as_bytes().map(|text| message.share(text));
        let time = |value: Value<'_>| match value {
            Value::Timestamp(ms) => u64::try_from(ms).ok().map(Timestamp),
            _ => None,
        };
        Some(Entry {
            queue: text(queue?)?,
            reason: text(reason?)?,
            count: count?.as_integer()?,
            first_time: time(first_time?)?,
            last_time: time(last_time?)?,
            exchange: text(exchange?)?,
            routing_keys: keys?.as_sequence()?.map(|key| text(key.ok()?)).collect::<Option<_>>()?,
            expiration: ttl.and_then(Value::as_integer::<u32>).map(|ms| ms.to_string().into()),
        })
    }

    fn to_amqp091(&self) -> FieldValue {
        let text = |text: &Bytes| FieldValue::LongStr(text.clone());
        let expiration = self.expiration.as_ref().map(|expiration| ("original-expiration", text(expiration)));
        let fields = expiration.into_iter().chain([
            ("count", FieldValue::I64(i64::try_from(self.count).unwrap_or(i64::MAX))),
            ("reason", text(&self.reason)),
            ("queue", text(&self.queue)),
            ("time", FieldValue::from(self.first_time)),
            ("exchange", text(&self.exchange)),
            ("routing-keys", FieldValue::Array(self.routing_keys.iter().map(text).collect())),
        ]);
        FieldValue::Table(FieldTable(fields.map(|(name, value)| (ShortStr::from_static(name), value)).collect()))
    }

    /// Appends the keys and values of its map, in the one order that RabbitMQ reads.
    fn put_amqp10(&self, out: &mut BytesMut) {
        let [first_time, last_time] =
            [self.first_time, self.last_time].map(|time| Value::Timestamp(i64::try_from(time.0).unwrap_or(i64::MAX)));
        let ttl = self.ttl().map(|ms| ("ttl", Value::Uint(ms)));
        let fields = ttl.into_iter().chain([
            ("queue", text_value(&self.queue)),
            ("reason", Value::Symbol(&self.reason)),
            ("count", Value::Ulong(self.count)),
            ("first-time", first_time),
            ("last-time", last_time),
            ("exchange", text_value(&self.exchange)),
        ]);
        for (name, value) in fields {
            put(out, Value::Symbol(name.as_bytes()));
            put(out, value);
        }
        put(out, Value::Symbol(b"routing-keys"));
        let keys: Vec<_> = self.routing_keys.iter().map(|key| String::from_utf8_lossy(key)).collect();
        put_string_array(out, keys.iter().map(|key| key.as_bytes()));
    }

    fn ttl(&self) -> Option<u32> {
        expiration::to_ttl(self.expiration.as_ref()?)
    }
}
