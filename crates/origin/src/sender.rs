//! The stamp of a message record.
//!
//! ```text
//! stamp = kind u8 | connection 5 bytes LE | time u32 LE | sequence LEB128 | len u8 | user | [certificate 32 bytes] | [hop]
//! kind  = has hop: 1 bit | has certificate: 1 bit | authority: 3 bits | mechanism: 3 bits
//! hop   = reason u8 | len u8 | queue
//! ```
//! The numbers of authorities, mechanisms and reasons are their places in the tables below. Readers ignore bytes behind
//! the stamp, so that later versions can add some.

use bytes::{Buf, BufMut};

const HAS_HOP: u8 = 0x80;
const HAS_CERTIFICATE: u8 = 0x40;
const CONNECTION_BYTES: usize = 5;

const AUTHORITIES: [(Authority, &str); 7] = [
    (Authority::Unknown, "unknown"),
    (Authority::Broker, "broker"),
    (Authority::Internal, "internal"),
    (Authority::OAuth2, "oauth2"),
    (Authority::Keystone, "keystone"),
    (Authority::Http, "http"),
    (Authority::Ldap, "ldap"),
];
const MECHANISMS: [&str; 8] =
    ["", "PLAIN", "AMQPLAIN", "EXTERNAL", "SCRAM-SHA-256", "ANONYMOUS", "RABBIT-CR-DEMO", "HTTP"];
const REASONS: [&str; 8] =
    ["unknown", "rejected", "expired", "maxlen", "delivery_limit", "moved", "replayed", "modified"];

/// The publisher of a message, as the node that took it knew them. The default is an unknown sender.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Sender<'a> {
    /// The back end that checked the login.
    pub authority: Authority,
    /// The way in which the client logged in.
    pub mechanism: Mechanism,
    /// The user's name: at most 255 bytes.
    pub user: &'a [u8],
    /// SHA-256 of the certificate that the client showed.
    pub certificate: Option<&'a [u8; 32]>,
    /// A random number that all messages of one connection share. Its low 40 bits are stored.
    pub connection: u64,
    /// Grows with each message of the connection, from 1.
    pub sequence: u64,
    /// The time at which the node took the message. Unit: seconds since 1970.
    pub time_s: u32,
    /// The place that the message has last been passed on from.
    pub hop: Option<Hop<'a>>,
}

/// The kind of back end that checked a login.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Authority {
    /// The message was stored without its sender.
    #[default]
    Unknown,
    /// The broker made the message: an event, or a copy for the firehose.
    Broker,
    /// The cluster's own users.
    Internal,
    /// An issuer of OAuth 2.0 tokens.
    OAuth2,
    /// OpenStack's Keystone.
    Keystone,
    /// A service that answers the calls of RabbitMQ's HTTP back end.
    Http,
    /// An LDAP directory.
    Ldap,
}

/// A SASL mechanism, or `HTTP` for the HTTP API.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Mechanism(u8);

/// A step that the broker has taken with a stored message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Hop<'a> {
    /// The reason for the step.
    pub reason: HopReason,
    /// The queue that the message has left: at most 255 bytes; empty for the history of an exchange.
    pub queue: &'a [u8],
}

/// A reason of `x-death`, `moved` by an operator, or `replayed` from the history of an exchange.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HopReason(u8);

impl Authority {
    /// Returns the word that consumers and operators see.
    pub fn as_str(self) -> &'static str {
        AUTHORITIES[usize::from(self.number())].1
    }

    fn number(self) -> u8 {
        number(AUTHORITIES.iter().position(|(authority, _)| *authority == self))
    }
}

impl Mechanism {
    /// Returns the mechanism of that name; one without a name if there is none.
    pub fn named(name: &[u8]) -> Self {
        Mechanism(number(MECHANISMS.iter().position(|known| known.as_bytes() == name)))
    }

    /// Returns its name.
    pub fn as_str(self) -> &'static str {
        MECHANISMS[usize::from(self.0)]
    }
}

impl HopReason {
    /// Returns the reason of that name; `unknown` if there is none.
    pub fn named(name: &str) -> Self {
        HopReason(number(REASONS.iter().position(|known| *known == name)))
    }

    /// Returns its name.
    pub fn as_str(self) -> &'static str {
        REASONS.get(usize::from(self.0)).unwrap_or(&REASONS[0])
    }
}

impl<'a> Sender<'a> {
    /// Reads a stamp. One that is empty or cut short names an unknown sender.
    pub fn of(stamp: &'a [u8]) -> Self {
        Self::decode(stamp).unwrap_or_default().0
    }

    /// Returns the bytes of a stamp that follow its sender.
    pub(crate) fn extensions(stamp: &'a [u8]) -> Option<&'a [u8]> {
        Self::decode(stamp).map(|(_, rest)| rest)
    }

    /// Returns whether a client has published the message, whose user is known.
    pub fn is_client(&self) -> bool {
        !matches!(self.authority, Authority::Unknown | Authority::Broker)
    }

    /// Appends the stamp.
    ///
    /// # Panics
    /// When a name has more than 255 bytes.
    pub fn encode(&self, out: &mut Vec<u8>) {
        let flags = self.hop.map_or(0, |_| HAS_HOP) | self.certificate.map_or(0, |_| HAS_CERTIFICATE);
        out.push(flags | (self.authority.number() << 3) | self.mechanism.0);
        out.put_slice(&self.connection.to_le_bytes()[..CONNECTION_BYTES]);
        out.put_u32_le(self.time_s);
        let mut rest = self.sequence;
        while rest >= 0x80 {
            out.push(rest.to_le_bytes()[0] | 0x80);
            rest >>= 7;
        }
        out.push(rest.to_le_bytes()[0]);
        put_short(out, self.user);
        if let Some(certificate) = self.certificate {
            out.put_slice(certificate);
        }
        if let Some(hop) = self.hop {
            out.push(hop.reason.0);
            put_short(out, hop.queue);
        }
    }

    fn decode(mut rest: &'a [u8]) -> Option<(Self, &'a [u8])> {
        let kind = rest.try_get_u8().ok()?;
        let mut sender = Sender {
            authority: AUTHORITIES.get(usize::from((kind >> 3) & 7))?.0,
            mechanism: Mechanism(kind & 7),
            connection: rest.try_get_uint_le(CONNECTION_BYTES).ok()?,
            time_s: rest.try_get_u32_le().ok()?,
            sequence: take_number(&mut rest)?,
            user: take_short(&mut rest)?,
            ..Sender::default()
        };
        if kind & HAS_CERTIFICATE != 0 {
            sender.certificate = Some(rest.split_off(..32)?.try_into().ok()?);
        }
        if kind & HAS_HOP != 0 {
            sender.hop = Some(Hop { reason: HopReason(rest.try_get_u8().ok()?), queue: take_short(&mut rest)? });
        }
        Some((sender, rest))
    }
}

fn number(place: Option<usize>) -> u8 {
    place.and_then(|place| u8::try_from(place).ok()).unwrap_or(0)
}

fn put_short(out: &mut Vec<u8>, name: &[u8]) {
    out.push(u8::try_from(name.len()).expect("a name has at most 255 bytes"));
    out.put_slice(name);
}

fn take_short<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let len = usize::from(rest.try_get_u8().ok()?);
    rest.split_off(..len)
}

fn take_number(rest: &mut &[u8]) -> Option<u64> {
    let mut number = 0;
    for shift in (0..64).step_by(7) {
        let byte = rest.try_get_u8().ok()?;
        number |= u64::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some(number);
        }
    }
    None
}
