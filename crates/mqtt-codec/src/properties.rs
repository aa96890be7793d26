//! The properties of MQTT 5 (§2.2.2). They stay encoded, so that a message's are stored and forwarded as they came.

use bytes::{BufMut, Bytes};

pub use crate::values::is_text;
use crate::{
    Error, Reason,
    values::{Reader, put_binary, put_varint},
};

/// The largest properties of one packet. Unit: bytes.
pub const BYTES_MAX: usize = 128 * 1024;

// The places where a property may stand.
pub(crate) const CONNECT: u8 = 1;
pub(crate) const WILL: u8 = 1 << 1;
pub(crate) const CONNACK: u8 = 1 << 2;
pub(crate) const PUBLISH: u8 = 1 << 3;
pub(crate) const ACK: u8 = 1 << 4;
pub(crate) const SUBSCRIBE: u8 = 1 << 5;
pub(crate) const UNSUBSCRIBE: u8 = 1 << 6;
pub(crate) const DISCONNECT: u8 = 1 << 7;

/// The name of a property.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names are those of the standard")]
pub enum Property {
    PayloadFormat,
    MessageExpiry,
    ContentType,
    ResponseTopic,
    CorrelationData,
    SubscriptionId,
    SessionExpiry,
    AssignedClientId,
    ServerKeepAlive,
    AuthenticationMethod,
    AuthenticationData,
    RequestProblemInformation,
    WillDelay,
    RequestResponseInformation,
    ResponseInformation,
    ServerReference,
    ReasonString,
    ReceiveMaximum,
    TopicAliasMaximum,
    TopicAlias,
    MaximumQos,
    RetainAvailable,
    User,
    MaximumPacketSize,
    WildcardsAvailable,
    SubscriptionIdsAvailable,
    SharedSubscriptionsAvailable,
}

#[derive(Clone, Copy, Debug)]
enum Kind {
    Flag,
    U16,
    U32,
    Varint,
    Text,
    Binary,
    Pair,
}

/// Each property with its identifier, its type and its places.
const ALL: [(Property, u8, Kind, u8); 27] = [
    (Property::PayloadFormat, 1, Kind::Flag, PUBLISH | WILL),
    (Property::MessageExpiry, 2, Kind::U32, PUBLISH | WILL),
    (Property::ContentType, 3, Kind::Text, PUBLISH | WILL),
    (Property::ResponseTopic, 8, Kind::Text, PUBLISH | WILL),
    (Property::CorrelationData, 9, Kind::Binary, PUBLISH | WILL),
    (Property::SubscriptionId, 11, Kind::Varint, PUBLISH | SUBSCRIBE),
    (Property::SessionExpiry, 17, Kind::U32, CONNECT | CONNACK | DISCONNECT),
    (Property::AssignedClientId, 18, Kind::Text, CONNACK),
    (Property::ServerKeepAlive, 19, Kind::U16, CONNACK),
    (Property::AuthenticationMethod, 21, Kind::Text, CONNECT | CONNACK),
    (Property::AuthenticationData, 22, Kind::Binary, CONNECT | CONNACK),
    (Property::RequestProblemInformation, 23, Kind::Flag, CONNECT),
    (Property::WillDelay, 24, Kind::U32, WILL),
    (Property::RequestResponseInformation, 25, Kind::Flag, CONNECT),
    (Property::ResponseInformation, 26, Kind::Text, CONNACK),
    (Property::ServerReference, 28, Kind::Text, CONNACK | DISCONNECT),
    (Property::ReasonString, 31, Kind::Text, CONNACK | ACK | DISCONNECT),
    (Property::ReceiveMaximum, 33, Kind::U16, CONNECT | CONNACK),
    (Property::TopicAliasMaximum, 34, Kind::U16, CONNECT | CONNACK),
    (Property::TopicAlias, 35, Kind::U16, PUBLISH),
    (Property::MaximumQos, 36, Kind::Flag, CONNACK),
    (Property::RetainAvailable, 37, Kind::Flag, CONNACK),
    (Property::User, 38, Kind::Pair, u8::MAX),
    (Property::MaximumPacketSize, 39, Kind::U32, CONNECT | CONNACK),
    (Property::WildcardsAvailable, 40, Kind::Flag, CONNACK),
    (Property::SubscriptionIdsAvailable, 41, Kind::Flag, CONNACK),
    (Property::SharedSubscriptionsAvailable, 42, Kind::Flag, CONNACK),
];

/// The value of a property.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Value {
    /// An integer of any width.
    Number(u32),
    /// A string or binary data.
    Bytes(Bytes),
    /// The name and the value of a user property.
    Pair(Bytes, Bytes),
}

/// Encoded properties, without their length. They are collected from pairs of a name and a value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Properties(pub Bytes);

impl Properties {
    /// Returns the properties in order, up to the first that is malformed.
    pub fn iter(&self) -> impl Iterator<Item = (Property, Value)> + use<> {
        let mut reader = Reader(self.0.clone());
        std::iter::from_fn(move || read_one(&mut reader, u8::MAX).ok()).fuse()
    }

    /// Returns the first value of a numeric property.
    pub fn number(&self, property: Property) -> Option<u32> {
        if let Value::Number(number) = self.get(property)? { Some(number) } else { None }
    }

    /// Returns the value of a property that is a string or binary data.
    pub fn bytes(&self, property: Property) -> Option<Bytes> {
        if let Value::Bytes(bytes) = self.get(property)? { Some(bytes) } else { None }
    }

    /// Returns all but one property.
    #[must_use]
    pub fn without(&self, property: Property) -> Self {
        self.iter().filter(|(name, _)| *name != property).collect()
    }

    fn get(&self, property: Property) -> Option<Value> {
        if self.0.is_empty() {
            return None;
        }
        self.iter().find(|(name, _)| *name == property).map(|(_, value)| value)
    }

    /// Checks properties that did not come in a packet, such as those of a message in a backup.
    ///
    /// # Errors
    /// When one is malformed, or not allowed in a PUBLISH.
    pub fn check_for_publish(&self) -> Result<(), Error> {
        self.check(PUBLISH)
    }

    /// Reads and checks the properties at one place of a packet.
    pub(crate) fn read(packet: &mut Reader, place: u8) -> Result<Self, Error> {
        let len = packet.varint()?;
        let all = packet.take(len)?;
        if len > BYTES_MAX {
            return Err(Error::new(Reason::PACKET_TOO_LARGE, format!("properties may have at most {BYTES_MAX} bytes")));
        }
        let properties = Properties(all);
        properties.check(place)?;
        Ok(properties)
    }

    fn check(&self, place: u8) -> Result<(), Error> {
        let (mut reader, mut seen) = (Reader(self.0.clone()), 0_u64);
        while let Some(&id) = reader.0.first() {
            let (property, value) = read_one(&mut reader, place)?;
            let may_repeat = property == Property::User || (property, place) == (Property::SubscriptionId, PUBLISH);
            if seen & (1 << id) != 0 && !may_repeat {
                return Err(Error::protocol(format!("the property {property:?} is there twice")));
            }
            seen |= 1 << id;
            let is_positive =
                matches!(property, Property::SubscriptionId | Property::ReceiveMaximum | Property::MaximumPacketSize);
            if is_positive && value == Value::Number(0) {
                return Err(Error::protocol(format!("the property {property:?} may not be zero")));
            }
        }
        Ok(())
    }
}

impl FromIterator<(Property, Value)> for Properties {
    /// Each value must have the type of its property.
    fn from_iter<I: IntoIterator<Item = (Property, Value)>>(properties: I) -> Self {
        let mut out = Vec::new();
        for (property, value) in properties {
            let &(_, id, kind, _) = ALL.iter().find(|row| row.0 == property).expect("each property has a row");
            out.put_u8(id);
            match (value, kind) {
                (Value::Number(number), Kind::Flag) => out.put_u8((number != 0).into()),
                (Value::Number(number), Kind::U16) => out.put_u16(number.try_into().unwrap_or(u16::MAX)),
                (Value::Number(number), Kind::Varint) => put_varint(&mut out, number.try_into().unwrap_or_default()),
                (Value::Number(number), _) => out.put_u32(number),
                (Value::Bytes(bytes), _) => put_binary(&mut out, &bytes),
                (Value::Pair(name, value), _) => [name, value].iter().for_each(|text| put_binary(&mut out, text)),
            }
        }
        Properties(out.into())
    }
}

fn read_one(reader: &mut Reader, place: u8) -> Result<(Property, Value), Error> {
    let id = reader.u8()?;
    let Some(&(property, _, kind, _)) = ALL.iter().find(|row| row.1 == id && row.3 & place != 0) else {
        return Err(Error::malformed(format!("the property {id} is not allowed in this packet")));
    };
    let value = match kind {
        Kind::Flag => match reader.u8()? {
            flag @ (0 | 1) => Value::Number(flag.into()),
            _ => return Err(Error::protocol(format!("the property {property:?} must be 0 or 1"))),
        },
        Kind::U16 => Value::Number(reader.u16()?.into()),
        Kind::U32 => Value::Number(reader.u32()?),
        Kind::Varint => Value::Number(reader.varint()?.try_into().expect("it has 28 bits")),
        Kind::Text => Value::Bytes(reader.text()?),
        Kind::Binary => Value::Bytes(reader.binary()?),
        Kind::Pair => Value::Pair(reader.text()?, reader.text()?),
    };
    Ok((property, value))
}
