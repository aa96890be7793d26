//! The messages to a coordinator of transactions (part 4, section 4.5).

use bytes::{BufMut, Bytes, BytesMut};
use message::amqp10::{Section, SectionKind, Sections, put, put_section};

use crate::{
    DecodeError, Encode, Value,
    composite::{choice, composite},
    field::Field,
};

choice! {
    /// The body of a message to a coordinator.
    Control {
        /// `declare`
        Declare(Declare),
        /// `discharge`
        Discharge(Discharge),
    }
}

impl Control {
    /// Decodes a whole message.
    ///
    /// # Errors
    /// When it is no message, or its body is not an `amqp-value` with a `declare` or a `discharge`.
    pub fn from_message(message: &[u8]) -> Result<Self, DecodeError> {
        let mut body = Sections::scan(&[message])?.body;
        match Section::read(&mut body)? {
            Section { kind: SectionKind::Value, value, .. } if body.is_empty() => Control::read(value),
            _ => Err(DecodeError::Unexpected),
        }
    }

    /// Returns the message that has this body.
    pub fn to_message(&self) -> Bytes {
        let mut out = BytesMut::new();
        self.encode(put_section(&mut out, SectionKind::Value));
        out.freeze()
    }
}

/// The encoded id of a distributed transaction. The specification does not define its type.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GlobalId(Bytes);

impl Field for GlobalId {
    fn read(value: Value<'_>) -> Result<Self, DecodeError> {
        let mut out = BytesMut::new();
        put(&mut out, value);
        Ok(GlobalId(out.freeze()))
    }
}

impl Encode for GlobalId {
    fn encode(&self, out: &mut BytesMut) {
        out.put_slice(&self.0);
    }
}

composite! {
    /// Begins a transaction.
    #[derive(Debug)]
    Declare = 0x31, "amqp:declare:list" {
        /// Set for a distributed transaction.
        global_id: Option<GlobalId> = None,
    }

    /// Ends a transaction.
    #[derive(Debug)]
    Discharge = 0x32, "amqp:discharge:list" {
        /// The transaction.
        txn_id: Bytes,
        /// Set to roll it back instead of committing it.
        fail: bool = false,
    }
}
