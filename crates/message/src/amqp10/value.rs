//! Reads the values of AMQP 1.0 (part 1, sections 1.2 and 1.6).

use super::DecodeError;

/// The deepest nesting of lists, maps and arrays that is followed: half of what a field table of AMQP 0-9-1 may have.
pub const DEPTH_MAX: u32 = 32;

/// The most elements of an array whose elements take no bytes, such as one of nulls.
const EMPTY_ELEMENTS_MAX: u32 = 255;

/// The format code that a descriptor follows.
const DESCRIBED: u8 = 0x00;

/// A value with its exact type. Strings and symbols are not checked to be text.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Value<'a> {
    /// `null`
    Null,
    /// `boolean`
    Bool(bool),
    /// `ubyte`
    Ubyte(u8),
    /// `ushort`
    Ushort(u16),
    /// `uint`
    Uint(u32),
    /// `ulong`
    Ulong(u64),
    /// `byte`
    Byte(i8),
    /// `short`
    Short(i16),
    /// `int`
    Int(i32),
    /// `long`
    Long(i64),
    /// `float`
    Float(f32),
    /// `double`
    Double(f64),
    /// `decimal32`, as IEEE 754 encodes it.
    Decimal32([u8; 4]),
    /// `decimal64`, as IEEE 754 encodes it.
    Decimal64([u8; 8]),
    /// `decimal128`, as IEEE 754 encodes it.
    Decimal128([u8; 16]),
    /// `char`: a code point.
    Char(u32),
    /// `timestamp`. Unit: milliseconds since the Unix epoch.
    Timestamp(i64),
    /// `uuid`
    Uuid([u8; 16]),
    /// `binary`
    Binary(&'a [u8]),
    /// `string`
    String(&'a [u8]),
    /// `symbol`
    Symbol(&'a [u8]),
    /// `list`
    List(Items<'a>),
    /// `map`: keys and values in turn.
    Map(Items<'a>),
    /// `array`
    Array(Items<'a>),
    /// A value with a descriptor.
    Described(Described<'a>),
}

/// An iterator over the items of a list, a map or an array. It ends after an error.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Items<'a> {
    pub(super) left: u32,
    /// The constructor that the elements of an array share.
    pub(super) element: Option<Constructor<'a>>,
    pub(super) bytes: &'a [u8],
}

/// A value with one or more descriptors.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Described<'a> {
    pub(super) constructor: Constructor<'a>,
    /// The bytes behind the format code.
    pub(super) payload: &'a [u8],
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Constructor<'a> {
    /// Each descriptor with the zero byte before it.
    pub(super) descriptors: &'a [u8],
    pub(super) code: u8,
}

impl<'a> Value<'a> {
    /// Takes a value from the front of `input`.
    ///
    /// # Errors
    /// When it is cut short or has no known type. Its items are checked when they are read.
    #[inline]
    pub fn read(input: &mut &'a [u8]) -> Result<Self, DecodeError> {
        Constructor::read(input)?.value(input)
    }

    /// Returns the bytes of a binary, a string or a symbol.
    #[inline]
    pub fn as_bytes(self) -> Option<&'a [u8]> {
        match self {
            Value::Binary(bytes) | Value::String(bytes) | Value::Symbol(bytes) => Some(bytes),
            _ => None,
        }
    }

    /// Returns an integer of any type, if it fits `T`.
    #[inline]
    pub fn as_integer<T: TryFrom<i128>>(self) -> Option<T> {
        let number = match self {
            Value::Ubyte(number) => i128::from(number),
            Value::Ushort(number) => i128::from(number),
            Value::Uint(number) => i128::from(number),
            Value::Ulong(number) => i128::from(number),
            Value::Byte(number) => i128::from(number),
            Value::Short(number) => i128::from(number),
            Value::Int(number) => i128::from(number),
            Value::Long(number) => i128::from(number),
            _ => return None,
        };
        T::try_from(number).ok()
    }

    /// Returns the items of a list or an array.
    pub fn as_sequence(self) -> Option<Items<'a>> {
        match self {
            Value::List(items) | Value::Array(items) => Some(items),
            _ => None,
        }
    }

    /// Checks everything that the value contains, in a time that is proportional to its size.
    ///
    /// # Errors
    /// When an item cannot be read, or the nesting is deeper than [`DEPTH_MAX`].
    pub fn validate(self) -> Result<(), DecodeError> {
        self.validate_at(0)
    }

    fn validate_at(self, depth: u32) -> Result<(), DecodeError> {
        match self {
            Value::Described(described) => described.value()?.validate_at(depth),
            Value::List(_) | Value::Map(_) | Value::Array(_) if depth == DEPTH_MAX => Err(DecodeError::TooDeep),
            Value::List(items) | Value::Map(items) | Value::Array(items) => {
                // Elements that take no bytes are all the same.
                let count = if items.element.is_some_and(Constructor::is_empty) { 1 } else { usize::MAX };
                items.take(count).try_for_each(|item| item?.validate_at(depth + 1))
            }
            _ => Ok(()),
        }
    }

    #[inline]
    fn read_primitive(code: u8, input: &mut &'a [u8]) -> Result<Self, DecodeError> {
        Ok(match code {
            0x40 => Value::Null,
            0x41 | 0x42 => Value::Bool(code == 0x41),
            0x56 => Value::Bool(take_byte(input)? != 0),
            0x50 => Value::Ubyte(take_byte(input)?),
            0x60 => Value::Ushort(u16::from_be_bytes(take_array(input)?)),
            0x43 => Value::Uint(0),
            0x52 => Value::Uint(take_byte(input)?.into()),
            0x70 => Value::Uint(u32::from_be_bytes(take_array(input)?)),
            0x44 => Value::Ulong(0),
            0x53 => Value::Ulong(take_byte(input)?.into()),
            0x80 => Value::Ulong(u64::from_be_bytes(take_array(input)?)),
            0x51 => Value::Byte(take_byte(input)?.cast_signed()),
            0x61 => Value::Short(i16::from_be_bytes(take_array(input)?)),
            0x54 => Value::Int(take_byte(input)?.cast_signed().into()),
            0x71 => Value::Int(i32::from_be_bytes(take_array(input)?)),
            0x55 => Value::Long(take_byte(input)?.cast_signed().into()),
            0x81 => Value::Long(i64::from_be_bytes(take_array(input)?)),
            0x72 => Value::Float(f32::from_be_bytes(take_array(input)?)),
            0x82 => Value::Double(f64::from_be_bytes(take_array(input)?)),
            0x74 => Value::Decimal32(take_array(input)?),
            0x84 => Value::Decimal64(take_array(input)?),
            0x94 => Value::Decimal128(take_array(input)?),
            0x73 => Value::Char(u32::from_be_bytes(take_array(input)?)),
            0x83 => Value::Timestamp(i64::from_be_bytes(take_array(input)?)),
            0x98 => Value::Uuid(take_array(input)?),
            0xa0 | 0xb0 => Value::Binary(take_content(code, input)?),
            0xa1 | 0xb1 => Value::String(take_content(code, input)?),
            0xa3 | 0xb3 => Value::Symbol(take_content(code, input)?),
            0x45 => Value::List(Items::default()),
            0xc0 | 0xd0 => Value::List(Items::read(code, input)?),
            0xc1 | 0xd1 => Value::Map(Items::read(code, input)?),
            0xe0 | 0xf0 => Value::Array(Items::read(code, input)?),
            _ => return Err(DecodeError::UnknownType(code)),
        })
    }
}

impl<'a> Items<'a> {
    /// Returns the number of items that are left, as the encoding states it.
    pub(crate) fn stated_count(&self) -> usize {
        usize::try_from(self.left).unwrap_or(usize::MAX)
    }

    /// Returns the keys and values of a map.
    pub fn entries(mut self) -> impl Iterator<Item = Result<(Value<'a>, Value<'a>), DecodeError>> {
        std::iter::from_fn(move || {
            let key = self.next()?;
            Some(key.and_then(|key| Ok((key, self.next().ok_or(DecodeError::WrongCount)??))))
        })
    }

    /// Returns the first fields of a list. Those that it leaves out are null.
    ///
    /// # Errors
    /// When one of them cannot be read.
    #[inline]
    pub fn fields<const N: usize>(self) -> Result<[Value<'a>; N], DecodeError> {
        let mut fields = [Value::Null; N];
        for (field, item) in fields.iter_mut().zip(self) {
            *field = item?;
        }
        Ok(fields)
    }

    /// Returns the values of a map that have these keys, as strings or symbols. Of equal keys the first counts.
    ///
    /// # Errors
    /// When an entry cannot be read.
    pub fn lookup<const N: usize>(self, keys: [&str; N]) -> Result<[Option<Value<'a>>; N], DecodeError> {
        let mut found = [None; N];
        for entry in self.entries() {
            if let (Value::String(key) | Value::Symbol(key), value) = entry?
                && let Some(at) = keys.iter().position(|wanted| wanted.as_bytes() == key)
            {
                found[at] = found[at].or(Some(value));
            }
        }
        Ok(found)
    }

    #[inline]
    fn read(code: u8, input: &mut &'a [u8]) -> Result<Self, DecodeError> {
        let mut bytes = take_content(code, input)?;
        let left = take_size(code, &mut bytes)?;
        let element = (code >= 0xe0 && left > 0).then(|| Constructor::read(&mut bytes)).transpose()?;
        let fits = match element {
            Some(element) if element.is_empty() => left <= EMPTY_ELEMENTS_MAX,
            Some(_) | None => usize::try_from(left).is_ok_and(|left| left <= bytes.len()),
        };
        if !fits || (matches!(code, 0xc1 | 0xd1) && !left.is_multiple_of(2)) {
            return Err(DecodeError::WrongCount);
        }
        Ok(Items { left, element, bytes })
    }
}

impl<'a> Iterator for Items<'a> {
    type Item = Result<Value<'a>, DecodeError>;

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        self.left = self.left.checked_sub(1)?;
        let item = match self.element {
            Some(element) => element.value(&mut self.bytes),
            None => Value::read(&mut self.bytes),
        };
        if item.is_err() {
            self.left = 0;
        }
        Some(item)
    }
}

impl<'a> Described<'a> {
    /// Returns the outermost descriptor.
    ///
    /// # Errors
    /// When it has no known type.
    #[inline]
    pub fn descriptor(self) -> Result<Value<'a>, DecodeError> {
        Value::read(&mut &self.constructor.descriptors[1..])
    }

    /// Returns the value without any descriptor.
    ///
    /// # Errors
    /// When it has no known type.
    #[inline]
    pub fn value(mut self) -> Result<Value<'a>, DecodeError> {
        Value::read_primitive(self.constructor.code, &mut self.payload)
    }
}

impl<'a> Constructor<'a> {
    #[inline]
    fn read(input: &mut &'a [u8]) -> Result<Self, DecodeError> {
        match **input {
            [code, ref rest @ ..] if code != DESCRIBED => {
                *input = rest;
                Ok(Constructor { descriptors: &[], code })
            }
            _ => Constructor::read_described(input),
        }
    }

    fn read_described(input: &mut &'a [u8]) -> Result<Self, DecodeError> {
        let start = *input;
        // A descriptor may be described itself. Counting those that are still to come avoids recursion.
        let mut descriptors_left = 0_usize;
        loop {
            match take_byte(input)? {
                DESCRIBED => descriptors_left += 1,
                code if descriptors_left == 0 => {
                    return Ok(Constructor { descriptors: &start[..start.len() - input.len() - 1], code });
                }
                code => {
                    take_content(code, input)?;
                    descriptors_left -= 1;
                }
            }
        }
    }

    #[inline]
    fn value(self, input: &mut &'a [u8]) -> Result<Value<'a>, DecodeError> {
        if self.descriptors.is_empty() {
            return Value::read_primitive(self.code, input);
        }
        let start = *input;
        take_content(self.code, input)?;
        Ok(Value::Described(Described { constructor: self, payload: &start[..start.len() - input.len()] }))
    }

    /// Returns whether its values take no bytes.
    fn is_empty(self) -> bool {
        self.code >> 4 == 0x4
    }
}

/// Takes the bytes of a value, without its size. The upper half of the format code says how their number is found.
#[inline]
fn take_content<'a>(code: u8, input: &mut &'a [u8]) -> Result<&'a [u8], DecodeError> {
    let len: u32 = match code >> 4 {
        0x4 => 0,
        width @ 0x5..=0x9 => 1 << (width - 0x5),
        0xa..=0xf => take_size(code, input)?,
        _ => return Err(DecodeError::UnknownType(code)),
    };
    usize::try_from(len).ok().and_then(|len| input.split_off(..len)).ok_or(DecodeError::CutShort)
}

/// Takes a size or a count, which has one byte or four.
#[inline]
fn take_size(code: u8, input: &mut &[u8]) -> Result<u32, DecodeError> {
    if code & 0x10 == 0 { take_byte(input).map(u32::from) } else { take_array(input).map(u32::from_be_bytes) }
}

#[inline]
fn take_byte(input: &mut &[u8]) -> Result<u8, DecodeError> {
    input.split_off_first().copied().ok_or(DecodeError::CutShort)
}

#[inline]
fn take_array<const N: usize>(input: &mut &[u8]) -> Result<[u8; N], DecodeError> {
    let (array, rest) = input.split_first_chunk().ok_or(DecodeError::CutShort)?;
    *input = rest;
    Ok(*array)
}
