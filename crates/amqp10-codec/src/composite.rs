//! Composite types, which are described lists of fields (part 1, section 1.4), and choices between them.
//!
//! The macros turn the tables of the specification into types with their encoding and decoding.

use bytes::{BufMut, BytesMut};
use message::amqp10::{Items, Value};

use crate::{
    DecodeError,
    field::{Field, size},
};

const NULL: u8 = 0x40;
const LIST8: u8 = 0xc0;
const LIST32: u8 = 0xd0;

/// A type that can be written as one value.
pub trait Encode {
    /// Appends the value.
    fn encode(&self, out: &mut BytesMut);
}

/// A type that is recognised by its descriptor.
pub(crate) trait Described: Sized {
    /// Decodes the list; `None` if the descriptor is that of another type.
    fn read_list(descriptor: Value<'_>, items: Items<'_>) -> Option<Result<Self, DecodeError>>;
}

impl<T: Described + Encode> Field for T {
    #[inline]
    fn read(value: Value<'_>) -> Result<Self, DecodeError> {
        let Value::Described(described) = value else { return Err(DecodeError::Unexpected) };
        let Value::List(items) = described.value()? else { return Err(DecodeError::Unexpected) };
        T::read_list(described.descriptor()?, items).unwrap_or(Err(DecodeError::Unexpected))
    }
}

/// Reads the next field of a list; `None` if it is null or left out.
#[inline]
pub(crate) fn next_field<T: Field>(
    items: &mut Items<'_>,
    owner: &'static str,
    field: &'static str,
) -> Result<Option<T>, DecodeError> {
    match items.next().transpose()? {
        None | Some(Value::Null) => Ok(None),
        Some(value) => T::read(value).map(Some).map_err(|error| match error {
            DecodeError::Unexpected => DecodeError::InvalidField { owner, field },
            other => other,
        }),
    }
}

/// Writes a described list, without the nulls at its end.
pub(crate) struct ListWriter<'a> {
    out: &'a mut BytesMut,
    /// The position of the first field.
    start: usize,
    count: u8,
    /// The nulls that are written only if another field follows.
    nulls: u8,
}

impl<'a> ListWriter<'a> {
    #[inline]
    pub(crate) fn new(out: &'a mut BytesMut, code: u8) -> Self {
        out.put_slice(&[0, 0x53, code, LIST8, 0, 0]);
        ListWriter { start: out.len(), out, count: 0, nulls: 0 }
    }

    /// Writes a field, or null for it if it has its default.
    #[inline]
    pub(crate) fn field(&mut self, value: &impl Encode, is_default: bool) {
        if is_default {
            self.nulls += 1;
        } else {
            self.out.put_bytes(NULL, self.nulls.into());
            self.count += std::mem::take(&mut self.nulls) + 1;
            value.encode(self.out);
        }
    }

    #[inline]
    pub(crate) fn finish(self) {
        let ListWriter { out, start, count, .. } = self;
        if let Ok(len) = u8::try_from(out.len() - start + 1) {
            return out[start - 2..start].copy_from_slice(&[len, count]);
        }
        let fields = out[start..].to_vec();
        out.truncate(start - 3);
        out.put_u8(LIST32);
        out.put_u32(size(fields.len() + 4));
        out.put_u32(count.into());
        out.put_slice(&fields);
    }
}

/// Defines composite types by their descriptors and fields. A field without a default is mandatory.
macro_rules! composite {
    (@or $found:expr, $missing:expr) => { $found.ok_or($missing)? };
    (@or $found:expr, $missing:expr, $default:expr) => { match $found { Some(value) => value, None => $default } };
    (@default) => { Default::default() };
    (@default $default:expr) => { $default };
    (@is_default $value:expr, $type:ty) => { false };
    (@is_default $value:expr, $type:ty, $default:expr) => { <$type as PartialEq>::eq(&$value, &$default) };
    ($(
        $(#[$meta:meta])*
        $name:ident = $code:literal, $symbol:literal {
            $($(#[$field_meta:meta])* $field:ident: $type:ty $(= $default:expr)?,)*
        }
    )*) => {$(
        $(#[$meta])*
        #[derive(Clone, PartialEq, Eq)]
        pub struct $name {
            $($(#[$field_meta])* pub $field: $type,)*
        }

        impl Default for $name {
            #[inline]
            fn default() -> Self {
                $name { $($field: composite!(@default $($default)?),)* }
            }
        }

        impl $crate::composite::Described for $name {
            #[inline]
            #[allow(unused_mut, unused_variables, reason = "some types have no fields")]
            fn read_list(
                descriptor: $crate::Value<'_>,
                mut items: message::amqp10::Items<'_>,
            ) -> Option<Result<Self, $crate::DecodeError>> {
                let is_this = match descriptor {
                    $crate::Value::Ulong(code) => code == $code,
                    $crate::Value::Symbol(symbol) => symbol == $symbol.as_bytes(),
                    _ => false,
                };
                is_this.then(|| Ok($name {$(
                    $field: composite!(
                        @or $crate::composite::next_field::<$type>(&mut items, $symbol, stringify!($field))?,
                        $crate::DecodeError::MissingField { owner: $symbol, field: stringify!($field) }
                        $(, $default)?
                    ),
                )*}))
            }
        }

        impl $crate::Encode for $name {
            #[inline]
            #[allow(unused_mut, reason = "some types have no fields")]
            fn encode(&self, out: &mut bytes::BytesMut) {
                let mut list = $crate::composite::ListWriter::new(out, $code);
                $(list.field(&self.$field, composite!(@is_default self.$field, $type $(, $default)?));)*
                list.finish();
            }
        }
    )*};
}

/// Defines an enum of described types. A variant's type may be another such enum, or a box.
macro_rules! choice {
    ($(#[$meta:meta])* $name:ident { $($(#[$variant_meta:meta])* $variant:ident($type:ty),)* }) => {
        $(#[$meta])*
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub enum $name {
            $($(#[$variant_meta])* $variant($type),)*
        }

        $(impl From<$type> for $name {
            #[inline]
            fn from(value: $type) -> Self {
                $name::$variant(value)
            }
        })*

        impl $crate::composite::Described for $name {
            #[inline]
            fn read_list(
                descriptor: $crate::Value<'_>,
                items: message::amqp10::Items<'_>,
            ) -> Option<Result<Self, $crate::DecodeError>> {
                $(if let Some(found) = <$type>::read_list(descriptor, items) {
                    return Some(found.map($name::$variant));
                })*
                None
            }
        }

        impl $crate::Encode for $name {
            #[inline]
            fn encode(&self, out: &mut bytes::BytesMut) {
                match self {
                    $($name::$variant(value) => value.encode(out),)*
                }
            }
        }
    };
}

/// Defines an enum whose variants are encoded as the given values of a primitive type.
macro_rules! restricted {
    (
        $(#[$meta:meta])*
        $name:ident as $kind:ident, |$value:ident| $read:expr,
        { $($(#[$variant_meta:meta])* $variant:ident = $literal:literal,)* }
    ) => {
        $(#[$meta])*
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
        pub enum $name {
            $($(#[$variant_meta])* $variant,)*
        }

        $crate::field::primitive!(
            $name,
            |$value| match $read {
                $(Some($literal) => Some($name::$variant),)*
                _ => None,
            },
            |this| match this {
                $($name::$variant => $crate::Value::$kind($literal),)*
            }
        );
    };
}

pub(crate) use {choice, composite, restricted};

impl<T: Described> Described for Box<T> {
    fn read_list(descriptor: Value<'_>, items: Items<'_>) -> Option<Result<Self, DecodeError>> {
        Some(T::read_list(descriptor, items)?.map(Box::new))
    }
}

impl<T: Encode> Encode for Box<T> {
    fn encode(&self, out: &mut BytesMut) {
        T::encode(self, out);
    }
}
