//! The packets, in the form of MQTT 5. Older versions have no properties, and fewer reason codes. Strings are checked UTF-8.

use bytes::Bytes;

use crate::{Properties, Reason};

/// A version of the protocol.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Version {
    /// MQTT 3.1, which differs from 3.1.1 only in CONNECT and CONNACK.
    V31,
    /// MQTT 3.1.1.
    #[default]
    V311,
    /// MQTT 5.
    V5,
}

/// A quality of service.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
#[expect(clippy::enum_variant_names, reason = "the names are those of the standard")]
pub enum Qos {
    /// QoS 0.
    #[default]
    AtMostOnce,
    /// QoS 1.
    AtLeastOnce,
    /// QoS 2.
    ExactlyOnce,
}

/// A control packet. AUTH is missing, since it only follows an authentication method that the server has accepted.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names are those of the standard")]
pub enum Packet {
    Connect(Box<Connect>),
    ConnAck { session_present: bool, reason: Reason, properties: Properties },
    Publish(Publish),
    Ack(Ack),
    Subscribe { id: u16, properties: Properties, filters: Vec<(Bytes, Options)> },
    SubAck { id: u16, properties: Properties, reasons: Vec<Reason> },
    Unsubscribe { id: u16, properties: Properties, filters: Vec<Bytes> },
    UnsubAck { id: u16, properties: Properties, reasons: Vec<Reason> },
    PingReq,
    PingResp,
    Disconnect { reason: Reason, properties: Properties },
}

/// A CONNECT.
#[derive(Clone, Default, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names are those of the standard")]
pub struct Connect {
    pub version: Version,
    pub clean_start: bool,
    pub keep_alive_s: u16,
    pub properties: Properties,
    pub client_id: Bytes,
    pub will: Option<Will>,
    pub user_name: Option<Bytes>,
    pub password: Option<Bytes>,
}

/// The message that is published when a connection ends without DISCONNECT.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names are those of the standard")]
pub struct Will {
    pub qos: Qos,
    pub retain: bool,
    pub properties: Properties,
    pub topic: Bytes,
    pub payload: Bytes,
}

/// A PUBLISH. Its `id` is zero at QoS 0, and its `topic` is empty if an alias stands for it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names are those of the standard")]
pub struct Publish {
    pub dup: bool,
    pub qos: Qos,
    pub retain: bool,
    pub topic: Bytes,
    pub id: u16,
    pub properties: Properties,
    pub payload: Bytes,
}

/// One of the packets that follow a PUBLISH.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names are those of the standard")]
pub struct Ack {
    pub kind: AckKind,
    pub id: u16,
    pub reason: Reason,
    pub properties: Properties,
}

/// The type of an [`Ack`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::enum_variant_names, missing_docs, reason = "the names are those of the standard")]
pub enum AckKind {
    PubAck,
    PubRec,
    PubRel,
    PubComp,
}

/// The options of a subscription.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names are those of the standard")]
pub struct Options {
    pub qos: Qos,
    pub no_local: bool,
    pub retain_as_published: bool,
    pub retain_handling: RetainHandling,
}

/// When a SUBSCRIBE brings the retained messages.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum RetainHandling {
    /// Each time.
    #[default]
    Always,
    /// If the subscription did not exist.
    IfNew,
    /// Never.
    Never,
}

impl Version {
    /// Returns the protocol name and level in a CONNECT.
    pub(crate) fn name_and_level(self) -> (&'static [u8], u8) {
        match self {
            Version::V31 => (b"MQIsdp", 3),
            Version::V311 => (b"MQTT", 4),
            Version::V5 => (b"MQTT", 5),
        }
    }
}

impl Qos {
    /// Returns the QoS with that number.
    pub fn from_number(number: u8) -> Option<Qos> {
        [Qos::AtMostOnce, Qos::AtLeastOnce, Qos::ExactlyOnce].get(usize::from(number)).copied()
    }

    /// Returns its number.
    pub fn number(self) -> u8 {
        match self {
            Qos::AtMostOnce => 0,
            Qos::AtLeastOnce => 1,
            Qos::ExactlyOnce => 2,
        }
    }
}

impl RetainHandling {
    /// Returns the option with that number.
    pub fn from_number(number: u8) -> Option<Self> {
        [Self::Always, Self::IfNew, Self::Never].get(usize::from(number)).copied()
    }

    /// Returns its number.
    pub fn number(self) -> u8 {
        match self {
            Self::Always => 0,
            Self::IfNew => 1,
            Self::Never => 2,
        }
    }
}

impl Options {
    /// Reads the byte of a SUBSCRIBE; `None` if it has a reserved value.
    pub fn from_byte(byte: u8) -> Option<Self> {
        Some(Options {
            qos: Qos::from_number(byte & 3)?,
            no_local: byte & 4 != 0,
            retain_as_published: byte & 8 != 0,
            retain_handling: RetainHandling::from_number(byte >> 4)?,
        })
    }

    /// Returns the byte of a SUBSCRIBE.
    pub fn to_byte(self) -> u8 {
        self.qos.number()
            | u8::from(self.no_local) << 2
            | u8::from(self.retain_as_published) << 3
            | self.retain_handling.number() << 4
    }
}

impl Ack {
    /// Makes one without properties.
    pub fn new(kind: AckKind, id: u16, reason: Reason) -> Self {
        Ack { kind, id, reason, properties: Properties::default() }
    }
}

impl std::fmt::Debug for Connect {
    /// Leaves out the password.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Connect").field(&self.version).field(&self.client_id).finish_non_exhaustive()
    }
}
