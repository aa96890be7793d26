//! Writes the values of AMQP 1.0. Every function panics for a value of 4 GiB or more.

use bytes::{BufMut, BytesMut};

use super::{Items, SectionKind, Value, value::Constructor};

const STRING32: u8 = 0xb1;
const LIST32: u8 = 0xd0;
const MAP32: u8 = 0xd1;
const ARRAY32: u8 = 0xf0;

/// Appends a value. The items of a list, map or array are copied as they were read.
#[inline]
pub fn put(out: &mut BytesMut, value: Value<'_>) {
    match value {
        Value::Null => out.put_u8(0x40),
        Value::Bool(is_true) => out.put_u8(if is_true { 0x41 } else { 0x42 }),
        Value::Ubyte(number) => put_fixed(out, 0x50, &[number]),
        Value::Ushort(number) => put_fixed(out, 0x60, &number.to_be_bytes()),
        Value::Uint(0) => out.put_u8(0x43),
        Value::Uint(number) => put_fixed(out, 0x70, &number.to_be_bytes()),
        Value::Ulong(number) => put_fixed(out, 0x80, &number.to_be_bytes()),
        Value::Byte(number) => put_fixed(out, 0x51, &number.to_be_bytes()),
        Value::Short(number) => put_fixed(out, 0x61, &number.to_be_bytes()),
        Value::Int(number) => put_fixed(out, 0x71, &number.to_be_bytes()),
        Value::Long(number) => put_fixed(out, 0x81, &number.to_be_bytes()),
        Value::Float(number) => put_fixed(out, 0x72, &number.to_be_bytes()),
        Value::Double(number) => put_fixed(out, 0x82, &number.to_be_bytes()),
        Value::Decimal32(bytes) => put_fixed(out, 0x74, &bytes),
        Value::Decimal64(bytes) => put_fixed(out, 0x84, &bytes),
        Value::Decimal128(bytes) => put_fixed(out, 0x94, &bytes),
        Value::Char(code_point) => put_fixed(out, 0x73, &code_point.to_be_bytes()),
        Value::Timestamp(ms) => put_fixed(out, 0x83, &ms.to_be_bytes()),
        Value::Uuid(bytes) => put_fixed(out, 0x98, &bytes),
        Value::Binary(bytes) => put_variable(out, 0xa0, bytes),
        Value::String(bytes) => put_variable(out, 0xa1, bytes),
        Value::Symbol(bytes) => put_variable(out, 0xa3, bytes),
        Value::List(items) => put_items(out, LIST32, items),
        Value::Map(items) => put_items(out, MAP32, items),
        Value::Array(items) if items.element.is_none() => put_string_array(out, std::iter::empty()),
        Value::Array(items) => put_items(out, ARRAY32, items),
        Value::Described(described) => {
            put_constructor(out, described.constructor);
            out.put_slice(described.payload);
        }
    }
}

/// Appends the descriptor of a section, and returns the buffer, to which the section's value has to be appended.
#[inline]
pub fn put_section(out: &mut BytesMut, kind: SectionKind) -> &mut BytesMut {
    out.put_slice(&[0, 0x53, kind.code()]);
    out
}

/// Appends a list. `items` appends its `count` values.
pub fn put_list(out: &mut BytesMut, count: usize, items: impl FnOnce(&mut BytesMut)) {
    out.put_u8(LIST32);
    put_counted(out, size(count), items);
}

/// Appends a map. `entries` appends its `count` keys, each followed by its value.
pub fn put_map(out: &mut BytesMut, count: usize, entries: impl FnOnce(&mut BytesMut)) {
    out.put_u8(MAP32);
    put_counted(out, size(2 * count), entries);
}

/// Appends an array of strings.
pub fn put_string_array<'a>(out: &mut BytesMut, strings: impl ExactSizeIterator<Item = &'a [u8]>) {
    out.put_u8(ARRAY32);
    put_counted(out, size(strings.len()), |out| {
        out.put_u8(STRING32);
        for string in strings {
            out.put_u32(size(string.len()));
            out.put_slice(string);
        }
    });
}

/// Appends an array with a map for each item. `count` returns the number of its entries, and `entries` appends them.
pub fn put_map_array<T>(
    out: &mut BytesMut,
    items: &[T],
    count: impl Fn(&T) -> usize,
    entries: impl Fn(&mut BytesMut, &T),
) {
    out.put_u8(ARRAY32);
    put_counted(out, size(items.len()), |out| {
        out.put_u8(MAP32);
        for item in items {
            put_counted(out, size(2 * count(item)), |out| entries(out, item));
        }
    });
}

#[inline]
fn put_fixed(out: &mut BytesMut, code: u8, bytes: &[u8]) {
    out.put_u8(code);
    out.put_slice(bytes);
}

/// `code` is the format code for a size of one byte.
#[inline]
fn put_variable(out: &mut BytesMut, code: u8, bytes: &[u8]) {
    if let Ok(len) = u8::try_from(bytes.len()) {
        out.put_slice(&[code, len]);
    } else {
        out.put_u8(code | 0x10);
        out.put_u32(size(bytes.len()));
    }
    out.put_slice(bytes);
}

fn put_items(out: &mut BytesMut, code: u8, items: Items<'_>) {
    out.put_u8(code);
    put_counted(out, items.left, |out| {
        if let Some(element) = items.element {
            put_constructor(out, element);
        }
        out.put_slice(items.bytes);
    });
}

fn put_constructor(out: &mut BytesMut, constructor: Constructor<'_>) {
    out.put_slice(constructor.descriptors);
    out.put_u8(constructor.code);
}

/// Appends a size, a count, and the items that they stand for.
fn put_counted(out: &mut BytesMut, count: u32, items: impl FnOnce(&mut BytesMut)) {
    let at = out.len();
    out.put_u32(0);
    out.put_u32(count);
    items(out);
    let len = size(out.len() - at - 4);
    out[at..at + 4].copy_from_slice(&len.to_be_bytes());
}

#[inline]
fn size(len: usize) -> u32 {
    u32::try_from(len).expect("messages stay below 4 GiB")
}
