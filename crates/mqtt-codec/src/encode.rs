//! Writes packets. Whatever a version does not have is left out.

use bytes::{BufMut, BytesMut};

use crate::{
    Ack, AckKind, Connect, Packet, Properties, Publish, Qos, Reason, Version,
    values::{put_binary, put_varint, varint_len},
};

impl Packet {
    /// The size of the largest packet that the protocol allows. Unit: bytes.
    pub const BYTES_MAX: usize = (1 << 28) + 4;

    /// Appends the packet, which must not exceed [`Packet::BYTES_MAX`]. A CONNECT names its own version.
    pub fn encode(&self, version: Version, out: &mut BytesMut) {
        let start = out.len();
        // Most packets need one byte for their length.
        out.put_u16(0);
        let mut body = Body { out, version };
        out[start] = match self {
            Packet::Publish(publish) => {
                out.truncate(start);
                publish.encode_head(version, out);
                return out.put_slice(&publish.payload);
            }
            Packet::Connect(connect) => body.connect(connect),
            Packet::ConnAck { session_present, reason, properties } => {
                body.conn_ack(*session_present, *reason, properties)
            }
            Packet::Ack(ack) => body.ack(ack),
            Packet::Subscribe { id, properties, filters } => {
                body.head(*id, properties);
                for (filter, options) in filters {
                    put_binary(out, filter);
                    out.put_u8(if version == Version::V5 { options.to_byte() } else { options.qos.number() });
                }
                0x82
            }
            Packet::SubAck { id, properties, reasons } => {
                body.head(*id, properties);
                let most = if version == Version::V5 { u8::MAX } else { Reason::UNSPECIFIED_ERROR.0 };
                out.extend(reasons.iter().map(|reason| reason.0.min(most)));
                0x90
            }
            Packet::Unsubscribe { id, properties, filters } => {
                body.head(*id, properties);
                filters.iter().for_each(|filter| put_binary(out, filter));
                0xa2
            }
            Packet::UnsubAck { id, properties, reasons } => {
                body.head(*id, properties);
                out.extend(reasons.iter().filter(|_| version == Version::V5).map(|reason| reason.0));
                0xb0
            }
            Packet::PingReq => 0xc0,
            Packet::PingResp => 0xd0,
            Packet::Disconnect { reason, properties } => {
                body.outcome(*reason, properties);
                0xe0
            }
        };
        let (end, len) = (out.len(), out.len() - start - 2);
        out.put_bytes(0, varint_len(len) - 1);
        out.copy_within(start + 2..end, start + 1 + varint_len(len));
        put_varint(&mut &mut out[start + 1..], len);
    }
}

impl Publish {
    /// Returns the size of the packet. Unit: bytes.
    pub fn size(&self, version: Version) -> usize {
        let len = self.remaining_len(version);
        1 + varint_len(len) + len
    }

    /// Appends all but the payload.
    pub fn encode_head(&self, version: Version, out: &mut BytesMut) {
        out.put_u8(0x30 | u8::from(self.dup) << 3 | self.qos.number() << 1 | u8::from(self.retain));
        put_varint(out, self.remaining_len(version));
        put_binary(out, &self.topic);
        if self.qos != Qos::AtMostOnce {
            out.put_u16(self.id);
        }
        Body { out, version }.properties(&self.properties);
    }

    fn remaining_len(&self, version: Version) -> usize {
        let properties =
            if version == Version::V5 { varint_len(self.properties.0.len()) + self.properties.0.len() } else { 0 };
        2 + self.topic.len() + if self.qos == Qos::AtMostOnce { 0 } else { 2 } + properties + self.payload.len()
    }
}

/// A packet after its fixed header. The methods that write a whole one return its first byte.
struct Body<'a> {
    out: &'a mut BytesMut,
    version: Version,
}

impl Body<'_> {
    fn connect(&mut self, connect: &Connect) -> u8 {
        let Connect { version, clean_start, keep_alive_s, properties, client_id, will, user_name, password } = connect;
        self.version = *version;
        let (name, level) = version.name_and_level();
        put_binary(self.out, name);
        let of_will = will.as_ref().map_or(0, |will| 4 | will.qos.number() << 3 | u8::from(will.retain) << 5);
        let of_login = u8::from(password.is_some()) << 6 | u8::from(user_name.is_some()) << 7;
        self.out.put_slice(&[level, u8::from(*clean_start) << 1 | of_will | of_login]);
        self.out.put_u16(*keep_alive_s);
        self.properties(properties);
        put_binary(self.out, client_id);
        if let Some(will) = will {
            self.properties(&will.properties);
            put_binary(self.out, &will.topic);
            put_binary(self.out, &will.payload);
        }
        user_name.iter().chain(password).for_each(|text| put_binary(self.out, text));
        0x10
    }

    fn conn_ack(&mut self, session_present: bool, reason: Reason, properties: &Properties) -> u8 {
        const UNAVAILABLE: u8 = 3;
        let old = (0..)
            .zip(Reason::OF_RETURN_CODES)
            .find(|(_, known)| *known == reason)
            .map_or(UNAVAILABLE, |(code, _)| code);
        self.out.put_u8((session_present && self.version != Version::V31).into());
        self.out.put_u8(if self.version == Version::V5 { reason.0 } else { old });
        self.properties(properties);
        0x20
    }

    fn ack(&mut self, ack: &Ack) -> u8 {
        self.out.put_u16(ack.id);
        self.outcome(ack.reason, &ack.properties);
        match ack.kind {
            AckKind::PubAck => 0x40,
            AckKind::PubRec => 0x50,
            AckKind::PubRel => 0x62,
            AckKind::PubComp => 0x70,
        }
    }

    fn outcome(&mut self, reason: Reason, properties: &Properties) {
        if self.version == Version::V5 && (reason != Reason::SUCCESS || !properties.0.is_empty()) {
            self.out.put_u8(reason.0);
            self.properties(properties);
        }
    }

    fn head(&mut self, id: u16, properties: &Properties) {
        self.out.put_u16(id);
        self.properties(properties);
    }

    fn properties(&mut self, properties: &Properties) {
        if self.version == Version::V5 {
            put_varint(self.out, properties.0.len());
            self.out.put_slice(&properties.0);
        }
    }
}
