//! Messages of MQTT as records, and the mapping between topics and routing keys.

use bytes::{Buf, BufMut, Bytes};
use mqtt_codec::{Properties, Property, Qos, properties::Value};
use origin::{Seal, Stamped};
use types::{MessageRecord, RecordError, ShortStr, Timestamp};

/// The size of the fields before the properties. Unit: bytes.
const FIELDS_BYTES: usize = 19;

/// The properties of a record in [`Format::Mqtt`](crate::Format::Mqtt). Its body is the payload.
///
/// ```text
/// QoS * 2 + retain (1) | publisher (8) | serial (2) | received at, or 0 (8) | properties of MQTT 5
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Head {
    /// The QoS at which the message was published.
    pub qos: Qos,
    /// Set if it was published to be retained.
    pub retain: bool,
    /// A hash of the publisher's client id; zero for other protocols.
    pub publisher: u64,
    /// Differs between the recent messages of one publisher. Deliveries prefer it as their packet id.
    pub serial: u16,
    /// The time from which its expiry counts, if it has one and that is known.
    pub received_at: Option<Timestamp>,
    /// The properties that subscribers get.
    pub properties: Properties,
}

impl Head {
    /// Reads the properties of a record; `None` if they are damaged.
    pub fn decode(bytes: &Bytes) -> Option<Head> {
        let mut fields = bytes.get(..FIELDS_BYTES)?;
        let flags = fields.get_u8();
        Some(Head {
            qos: Qos::from_number(flags >> 1)?,
            retain: flags & 1 != 0,
            publisher: fields.get_u64(),
            serial: fields.get_u16(),
            received_at: Some(Timestamp(fields.get_u64())).filter(|at| at.0 != 0),
            properties: Properties(bytes.slice(FIELDS_BYTES..)),
        })
    }

    /// Returns the properties of a record.
    pub fn encode(&self) -> Bytes {
        let mut out = Vec::with_capacity(FIELDS_BYTES + self.properties.0.len());
        out.put_u8(self.qos.number() << 1 | u8::from(self.retain));
        out.put_u64(self.publisher);
        out.put_u16(self.serial);
        out.put_u64(self.received_at.unwrap_or_default().0);
        out.put_slice(&self.properties.0);
        out.into()
    }

    pub(crate) fn without_ttl(self) -> Self {
        let properties = self.properties.iter().filter(|(property, _)| *property != Property::MessageExpiry).collect();
        Head { properties, received_at: None, ..self }
    }

    /// Returns the message's time to live. Unit: milliseconds.
    pub(crate) fn ttl_ms(&self) -> Option<u64> {
        self.properties.number(Property::MessageExpiry).map(|s| u64::from(s) * 1000)
    }
}

/// Replaces the user properties that name senders. A signature covers exchange, routing key and payload, as a message of
/// AMQP 0-9-1 whose only property is the `type` `mqtt-payload`.
///
/// # Errors
/// When the view cannot be written. None of the messages may be delivered then.
pub fn show_senders(view: origin::View, messages: &mut [Stamped], seal: Option<Seal<'_>>) -> Result<(), RecordError> {
    let signed =
        crate::BasicProperties { type_: Some(ShortStr::from_static("mqtt-payload")), ..Default::default() }.to_bytes();
    let stand_in = |one: &Stamped| Stamped {
        message: MessageRecord { properties: signed.clone(), ..one.message.clone() },
        stamp: one.stamp.clone(),
    };
    let mut stand_ins: Vec<_> = messages.iter().map(stand_in).collect();
    // MQTT has no user id.
    let view = if view == origin::View::UserId { origin::View::Headers } else { view };
    view.show(&mut stand_ins, seal).map_err(|_| RecordError)?;
    for (Stamped { message, .. }, stand_in) in messages.iter_mut().zip(stand_ins) {
        let (mut head, shown) = (
            Head::decode(&message.properties).ok_or(RecordError)?,
            crate::convert::to_mqtt(stand_in.message.properties, &[])?,
        );
        let own = head
            .properties
            .iter()
            .filter(|(_, value)| !matches!(value, Value::Pair(name, _) if origin::is_sender_header(name)));
        head.properties = own.chain(shown.properties.iter()).collect();
        message.properties = head.encode();
    }
    Ok(())
}

/// Returns the properties of a record with another value for a user property that it has.
pub(crate) fn with_user_property(properties: &Bytes, name: &str, value: String) -> Option<Bytes> {
    let (mut head, value) = (Head::decode(properties)?, Bytes::from(value));
    let replace = |(property, old)| match old {
        Value::Pair(there, _) if there == name => (property, Value::Pair(there, value.clone())),
        other => (property, other),
    };
    head.properties = head.properties.iter().map(replace).collect();
    Some(head.encode())
}

pub(crate) fn has_properties(head: &[u8]) -> bool {
    head.len() > FIELDS_BYTES
}

/// Returns the routing key of a topic, or the binding key of a filter; `None` if it is too long.
pub fn routing_key(topic: &[u8]) -> Option<ShortStr> {
    ShortStr::from_bytes(translate(topic, b'/').into()).ok()
}

/// Returns whether a routing key is that of a topic below `$SYS`, which is reserved for the broker.
#[inline]
pub fn is_system_key(key: &[u8]) -> bool {
    key == b"$SYS" || key.starts_with(b"$SYS.")
}

/// Returns the client id of the Mosquitto bridge that reports its state under a routing key.
pub fn bridge_of(key: &[u8]) -> Option<Bytes> {
    key.strip_prefix(b"$SYS.broker.connection.")?.strip_suffix(b".state").map(topic)
}

/// Returns the topic of a routing key. It is a valid topic name, whatever the key is.
pub fn topic(key: &[u8]) -> Bytes {
    let topic = translate(key, b'.');
    if mqtt_codec::topic::is_name(&topic) && mqtt_codec::properties::is_text(&topic) {
        return topic.into();
    }
    if topic.is_empty() {
        return Bytes::from_static(b"_");
    }
    String::from_utf8_lossy(&topic).replace(['+', '#', '\0', char::REPLACEMENT_CHARACTER], "_").into()
}

/// Swaps `.` with `/`, and the levels `*` and `+`.
pub(crate) fn translate(text: &[u8], separator: u8) -> Vec<u8> {
    let is_level = |at: usize| {
        [at.wrapping_sub(1), at + 1].into_iter().all(|at| text.get(at).is_none_or(|byte| *byte == separator))
    };
    let swap = |(at, byte): (usize, &u8)| match byte {
        b'.' => b'/',
        b'/' => b'.',
        b'*' if is_level(at) => b'+',
        b'+' if is_level(at) => b'*',
        other => *other,
    };
    text.iter().enumerate().map(swap).collect()
}
