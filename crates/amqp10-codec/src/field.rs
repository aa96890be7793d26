//! The primitive types that fields have (part 1, section 1.6).

use std::fmt;

use bytes::{BufMut, Bytes, BytesMut};
use message::amqp10::{Value, put};

use crate::{DecodeError, Encode};

/// The most symbols in one field. Capabilities, outcomes and locales come in handfuls.
const SYMBOLS_MAX: usize = 255;

/// A type that a field may have.
pub(crate) trait Field: Encode + Sized {
    /// Converts a value that is not null. The result shares no memory with it, so it may be kept.
    fn read(value: Value<'_>) -> Result<Self, DecodeError>;
}

/// A name from a constrained domain, such as a capability or an error condition.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Symbol(Bytes);

/// The sender's name for a delivery: at most 32 bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DeliveryTag {
    len: u8,
    bytes: [u8; 32],
}

impl Symbol {
    /// Makes a symbol without a copy.
    pub const fn from_static(name: &'static str) -> Self {
        Symbol(Bytes::from_static(name.as_bytes()))
    }

    /// Returns its bytes. Those of a peer may be any.
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }
}

impl From<&str> for Symbol {
    fn from(name: &str) -> Self {
        Symbol(Bytes::copy_from_slice(name.as_bytes()))
    }
}

impl PartialEq<str> for Symbol {
    fn eq(&self, name: &str) -> bool {
        self.0 == name.as_bytes()
    }
}

impl fmt::Display for Symbol {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.escape_ascii().fmt(f)
    }
}

impl fmt::Debug for Symbol {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, ":{self}")
    }
}

impl DeliveryTag {
    /// Makes a tag; `None` if there are more than 32 bytes.
    #[inline]
    pub fn new(tag: &[u8]) -> Option<Self> {
        let mut bytes = [0; 32];
        bytes.get_mut(..tag.len())?.copy_from_slice(tag);
        Some(DeliveryTag { len: u8::try_from(tag.len()).ok()?, bytes })
    }

    /// Returns its bytes.
    #[inline]
    pub fn as_bytes(&self) -> &[u8] {
        &self.bytes[..self.len.into()]
    }
}

/// Implements [`Field`] and [`Encode`] for a primitive type, by its conversions from and to a [`Value`].
macro_rules! primitive {
    ($type:ty, |$value:ident| $read:expr, |$this:ident| $write:expr) => {
        impl $crate::field::Field for $type {
            #[inline]
            fn read($value: $crate::Value<'_>) -> Result<Self, $crate::DecodeError> {
                $read.ok_or($crate::DecodeError::Unexpected)
            }
        }

        impl $crate::Encode for $type {
            #[inline]
            fn encode(&self, out: &mut bytes::BytesMut) {
                let $this = self;
                message::amqp10::put(out, $write);
            }
        }
    };
}
pub(crate) use primitive;

primitive!(bool, |value| if let Value::Bool(is_true) = value { Some(is_true) } else { None }, |this| Value::Bool(
    *this
));
primitive!(u16, |value| value.as_integer(), |this| Value::Ushort(*this));
primitive!(u32, |value| value.as_integer(), |this| Value::Uint(*this));
primitive!(u64, |value| value.as_integer(), |this| Value::Ulong(*this));
primitive!(Bytes, |value| binary(value).map(Bytes::copy_from_slice), |this| Value::Binary(this));
primitive!(DeliveryTag, |value| binary(value).and_then(DeliveryTag::new), |this| Value::Binary(this.as_bytes()));
primitive!(Symbol, |value| text(value).map(Bytes::copy_from_slice).map(Symbol), |this| Value::Symbol(&this.0));
primitive!(String, |value| text(value).and_then(|text| String::from_utf8(text.to_vec()).ok()), |this| {
    Value::String(this.as_bytes())
});

impl<T: Field> Field for Option<T> {
    #[inline]
    fn read(value: Value<'_>) -> Result<Self, DecodeError> {
        T::read(value).map(Some)
    }
}

impl<T: Encode> Encode for Option<T> {
    #[inline]
    fn encode(&self, out: &mut BytesMut) {
        match self {
            Some(value) => value.encode(out),
            None => put(out, Value::Null),
        }
    }
}

/// A field with `multiple="true"`, which has one symbol or an array of them.
impl Field for Vec<Symbol> {
    fn read(value: Value<'_>) -> Result<Self, DecodeError> {
        let Some(items) = value.as_sequence() else { return Ok(vec![Symbol::read(value)?]) };
        let symbols: Self = items.take(SYMBOLS_MAX + 1).map(|item| Symbol::read(item?)).collect::<Result<_, _>>()?;
        if symbols.len() > SYMBOLS_MAX { Err(DecodeError::Unexpected) } else { Ok(symbols) }
    }
}

impl Encode for Vec<Symbol> {
    /// Writes an array even of one symbol, which some clients require.
    fn encode(&self, out: &mut BytesMut) {
        const ARRAY32: u8 = 0xf0;
        const SYMBOL32: u8 = 0xb3;
        out.put_u8(ARRAY32);
        out.put_u32(size(5 + self.iter().map(|symbol| 4 + symbol.0.len()).sum::<usize>()));
        out.put_u32(size(self.len()));
        out.put_u8(SYMBOL32);
        for symbol in self {
            out.put_u32(size(symbol.0.len()));
            out.put_slice(&symbol.0);
        }
    }
}

pub(crate) fn size(len: usize) -> u32 {
    u32::try_from(len).expect("frames stay below 4 GiB")
}

pub(crate) fn text(value: Value<'_>) -> Option<&[u8]> {
    if let Value::String(bytes) | Value::Symbol(bytes) = value { Some(bytes) } else { None }
}

fn binary(value: Value<'_>) -> Option<&[u8]> {
    if let Value::Binary(bytes) = value { Some(bytes) } else { None }
}
