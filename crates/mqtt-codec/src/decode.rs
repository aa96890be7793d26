//! Reads packets.

use bytes::{Buf, BytesMut};

use crate::{
    Ack, AckKind, Connect, Error, Options, Packet, Properties, Publish, Qos, Reason, Version, Will,
    properties as place,
    values::{Reader, varint},
};

/// The most topic filters in one packet.
const FILTERS_MAX: usize = 10_000;
/// The bit of the protocol level by which a bridge of MQTT 3 announces itself. The convention is Mosquitto's.
const BRIDGE_BIT: u8 = 0x80;

impl Packet {
    /// Takes a packet from the front of `bytes`; `None` while it is incomplete. A CONNECT names its own version.
    ///
    /// # Errors
    /// When the packet is invalid, or announces more than `bytes_max`. The connection has to end then.
    pub fn decode(bytes: &mut BytesMut, version: Version, bytes_max: usize) -> Result<Option<Packet>, Error> {
        let Some((&first, rest)) = bytes.split_first() else { return Ok(None) };
        let Some((len, len_bytes)) = varint(rest)? else { return Ok(None) };
        let size = 1 + len_bytes + len;
        if size > bytes_max {
            let text = format!("a packet has {size} bytes, and at most {bytes_max} are allowed");
            return Err(Error::new(Reason::PACKET_TOO_LARGE, text));
        }
        if bytes.len() < size {
            return Ok(None);
        }
        bytes.advance(1 + len_bytes);
        let mut body = Body { reader: Reader(bytes.split_to(len).freeze()), version };
        let packet = body.packet(first)?;
        if body.reader.0.is_empty() {
            Ok(Some(packet))
        } else {
            Err(Error::malformed("a packet has bytes after its last field"))
        }
    }
}

impl Version {
    /// Returns the version of a CONNECT of which the first bytes are there, so that an error can be sent in that version.
    pub fn of_connect(bytes: &[u8]) -> Option<Version> {
        Version::named(connect_body(bytes)?)
    }

    fn named(body: &[u8]) -> Option<Version> {
        let (name, level) = name_and_level(body)?;
        if Version::V5.name_and_level() == (name, level) {
            return Some(Version::V5);
        }
        [Version::V31, Version::V311]
            .into_iter()
            .find(|version| version.name_and_level() == (name, level & !BRIDGE_BIT))
    }
}

impl Connect {
    /// Returns whether the first bytes of a CONNECT announce a bridge.
    pub fn is_from_bridge(bytes: &[u8]) -> bool {
        connect_body(bytes).and_then(name_and_level).is_some_and(|(_, level)| level & BRIDGE_BIT != 0)
    }
}

fn connect_body(bytes: &[u8]) -> Option<&[u8]> {
    let (_, len_bytes) = varint(bytes.strip_prefix(&[0x10])?).ok()??;
    bytes.get(1 + len_bytes..)
}

fn name_and_level(body: &[u8]) -> Option<(&[u8], u8)> {
    let (len, rest) = body.split_first_chunk()?;
    let (name, rest) = rest.split_at_checked(u16::from_be_bytes(*len).into())?;
    Some((name, *rest.first()?))
}

/// A packet after its fixed header.
struct Body {
    reader: Reader,
    version: Version,
}

impl Body {
    fn packet(&mut self, first: u8) -> Result<Packet, Error> {
        // MQTT 3.1 sets DUP in these too when it repeats them.
        let is_repeated = self.version == Version::V31 && matches!(first, 0x6a | 0x8a | 0xaa);
        Ok(match if is_repeated { first & !8 } else { first } {
            0x10 => Packet::Connect(Box::new(self.connect()?)),
            0x20 => self.conn_ack()?,
            0x30..=0x3f => Packet::Publish(self.publish(first)?),
            0x40 => self.ack(AckKind::PubAck)?,
            0x50 => self.ack(AckKind::PubRec)?,
            0x62 => self.ack(AckKind::PubRel)?,
            0x70 => self.ack(AckKind::PubComp)?,
            0x82 => Packet::Subscribe {
                id: self.id()?,
                properties: self.properties(place::SUBSCRIBE)?,
                filters: self.filters(|body| Ok((body.reader.text()?, body.options()?)))?,
            },
            0x90 => {
                Packet::SubAck { id: self.id()?, properties: self.properties(place::ACK)?, reasons: self.reasons() }
            }
            0xa2 => Packet::Unsubscribe {
                id: self.id()?,
                properties: self.properties(place::UNSUBSCRIBE)?,
                filters: self.filters(|body| body.reader.text())?,
            },
            0xb0 => Packet::UnsubAck {
                id: self.id()?,
                properties: self.properties(place::ACK)?,
                reasons: if self.version == Version::V5 { self.reasons() } else { Vec::new() },
            },
            0xc0 => Packet::PingReq,
            0xd0 => Packet::PingResp,
            0xe0 => {
                self.outcome(place::DISCONNECT).map(|(reason, properties)| Packet::Disconnect { reason, properties })?
            }
            0xf0 if self.version == Version::V5 => return Err(Error::protocol("AUTH needs an authentication method")),
            _ => return Err(Error::malformed(format!("no packet of MQTT begins with the byte {first:#04x}"))),
        })
    }

    fn connect(&mut self) -> Result<Connect, Error> {
        let version = Version::named(&self.reader.0);
        let (name, level) = (self.reader.binary()?, self.reader.u8()?);
        self.version = version.ok_or_else(|| match &name[..] {
            b"MQTT" | b"MQIsdp" => Error::new(
                Reason::UNSUPPORTED_PROTOCOL_VERSION,
                format!("protocol level {level} is not supported: use 3, 4 or 5"),
            ),
            _ => Error::malformed("the protocol name is not MQTT"),
        })?;
        let flags = self.reader.u8()?;
        let is_set = |bit: u8| flags & (1 << bit) != 0;
        if is_set(0) || (!is_set(2) && flags & 0x38 != 0) || (is_set(6) && !is_set(7) && self.version != Version::V5) {
            return Err(Error::malformed("the flags of CONNECT are invalid"));
        }
        Ok(Connect {
            version: self.version,
            clean_start: is_set(1),
            keep_alive_s: self.reader.u16()?,
            properties: self.properties(place::CONNECT)?,
            client_id: self.reader.text()?,
            will: is_set(2).then(|| self.will(flags)).transpose()?,
            user_name: is_set(7).then(|| self.reader.text()).transpose()?,
            password: is_set(6).then(|| self.reader.binary()).transpose()?,
        })
    }

    fn will(&mut self, flags: u8) -> Result<Will, Error> {
        Ok(Will {
            qos: qos(flags >> 3)?,
            retain: flags & 0x20 != 0,
            properties: self.properties(place::WILL)?,
            topic: self.reader.text()?,
            payload: self.reader.binary()?,
        })
    }

    fn conn_ack(&mut self) -> Result<Packet, Error> {
        let (flags, code) = (self.reader.u8()?, self.reader.u8()?);
        let reason = match self.version {
            Version::V5 => Reason(code),
            Version::V31 | Version::V311 => *Reason::OF_RETURN_CODES
                .get(usize::from(code))
                .ok_or_else(|| Error::malformed("unknown return code"))?,
        };
        Ok(Packet::ConnAck {
            session_present: flags & 1 != 0 && self.version != Version::V31,
            reason,
            properties: self.properties(place::CONNACK)?,
        })
    }

    fn publish(&mut self, first: u8) -> Result<Publish, Error> {
        let (dup, qos) = (first & 8 != 0, qos(first >> 1)?);
        if dup && qos == Qos::AtMostOnce {
            return Err(Error::malformed("a PUBLISH at QoS 0 has the flag DUP"));
        }
        Ok(Publish {
            dup,
            qos,
            retain: first & 1 != 0,
            topic: self.reader.text()?,
            id: if qos == Qos::AtMostOnce { 0 } else { self.id()? },
            properties: self.properties(place::PUBLISH)?,
            payload: std::mem::take(&mut self.reader.0),
        })
    }

    fn ack(&mut self, kind: AckKind) -> Result<Packet, Error> {
        let id = self.id()?;
        self.outcome(place::ACK).map(|(reason, properties)| Packet::Ack(Ack { kind, id, reason, properties }))
    }

    /// Reads a reason and properties, either of which may be left out.
    fn outcome(&mut self, place: u8) -> Result<(Reason, Properties), Error> {
        let reason = if self.version != Version::V5 || self.reader.0.is_empty() { 0 } else { self.reader.u8()? };
        Ok((Reason(reason), if self.reader.0.is_empty() { Properties::default() } else { self.properties(place)? }))
    }

    fn filters<T>(&mut self, read: impl Fn(&mut Self) -> Result<T, Error>) -> Result<Vec<T>, Error> {
        let mut filters = Vec::new();
        while !self.reader.0.is_empty() && filters.len() <= FILTERS_MAX {
            filters.push(read(self)?);
        }
        if (1..=FILTERS_MAX).contains(&filters.len()) {
            Ok(filters)
        } else {
            Err(Error::protocol(format!("a packet must have 1 to {FILTERS_MAX} topic filters")))
        }
    }

    fn options(&mut self) -> Result<Options, Error> {
        let byte = self.reader.u8()?;
        let options = Options::from_byte(byte).filter(|_| self.version == Version::V5 || byte <= 2);
        let reason =
            if self.version == Version::V5 && byte < 0x40 { Reason::PROTOCOL_ERROR } else { Reason::MALFORMED_PACKET };
        options.ok_or_else(|| Error::new(reason, "the options of a subscription are invalid"))
    }

    fn reasons(&mut self) -> Vec<Reason> {
        let most = if self.version == Version::V5 { u8::MAX } else { Reason::UNSPECIFIED_ERROR.0 };
        std::mem::take(&mut self.reader.0).iter().map(|code| Reason(most.min(*code))).collect()
    }

    fn id(&mut self) -> Result<u16, Error> {
        Some(self.reader.u16()?).filter(|id| *id != 0).ok_or_else(|| Error::protocol("a packet identifier is zero"))
    }

    fn properties(&mut self, place: u8) -> Result<Properties, Error> {
        if self.version == Version::V5 { Properties::read(&mut self.reader, place) } else { Ok(Properties::default()) }
    }
}

fn qos(bits: u8) -> Result<Qos, Error> {
    Qos::from_number(bits & 3).ok_or_else(|| Error::malformed("there is no QoS 3"))
}
