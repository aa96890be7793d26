//! The values of AMQP 1.0 (part 1, section 1.6), read as field values of AMQP 0-9-1 and written from them.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use types::{FieldTable, FieldValue, ShortStr};

use crate::wire::{FrameError, Parsed, put_sized, size, take};

/// The deepest nesting that is read: well within what a field table may have.
const DEPTH_MAX: u32 = 16;

pub(crate) const NULL: u8 = 0x40;
pub(crate) const BINARY: u8 = 0xa0;
pub(crate) const STRING: u8 = 0xa1;
pub(crate) const SYMBOL: u8 = 0xa3;
pub(crate) const LIST: u8 = 0xd0;
pub(crate) const MAP: u8 = 0xd1;

/// Reads a value. One that AMQP 0-9-1 has no type for becomes `Void`.
pub(crate) fn read(input: &mut Bytes, depth: u32) -> Parsed<FieldValue> {
    match input.try_get_u8()? {
        _ if depth > DEPTH_MAX => Err(FrameError::Unknown),
        0 => read(input, depth + 1).and_then(|_descriptor| read(input, depth + 1)),
        code => read_as(code, input, depth),
    }
}

/// Takes the bytes of a value: the upper half of its code tells their number.
pub(crate) fn content(code: u8, input: &mut Bytes) -> Parsed<Bytes> {
    let len = match code >> 4 {
        0x4 => 0,
        width @ 0x5..=0x9 => 1 << (width - 0x5),
        0xa | 0xc | 0xe => input.try_get_u8()?.into(),
        0xb | 0xd | 0xf => input.try_get_u32()?,
        _ => return Err(FrameError::Unknown),
    };
    take(input, len)
}

fn read_as(code: u8, input: &mut Bytes, depth: u32) -> Parsed<FieldValue> {
    let mut bytes = content(code, input)?;
    let len = bytes.len();
    Ok(match code {
        0x41 | 0x42 => FieldValue::Bool(code == 0x41),
        0x56 => FieldValue::Bool(bytes.get_u8() != 0),
        0x43 | 0x44 => FieldValue::I64(0),
        0x50 | 0x52 | 0x53 | 0x60 | 0x70 | 0x80 => {
            let number = bytes.get_uint(len);
            number.try_into().map_or_else(|_| FieldValue::LongStr(number.to_string().into()), FieldValue::I64)
        }
        0x51 => FieldValue::I8(bytes.get_i8()),
        0x61 => FieldValue::I16(bytes.get_i16()),
        0x54 => FieldValue::I32(bytes.get_i8().into()),
        0x71 => FieldValue::I32(bytes.get_i32()),
        0x55 | 0x81 => FieldValue::I64(bytes.get_int(len)),
        0x72 => FieldValue::F32(bytes.get_f32()),
        0x82 => FieldValue::F64(bytes.get_f64()),
        0x83 => FieldValue::Timestamp((bytes.get_i64() / 1000).try_into().unwrap_or(0)),
        0x98 => {
            let [a, b, c, d, e] = [4, 2, 2, 2, 6].map(|len| bytes.get_uint(len));
            FieldValue::LongStr(format!("urn:uuid:{a:08x}-{b:04x}-{c:04x}-{d:04x}-{e:012x}").into())
        }
        0xa0 | 0xb0 => FieldValue::Bytes(bytes),
        0xa1 | 0xb1 | 0xa3 | 0xb3 => FieldValue::LongStr(bytes),
        0x45 => FieldValue::Array(Vec::new()),
        0xc0 | LIST => FieldValue::Array(items(code, bytes, depth)?),
        0xc1 | MAP => {
            let items = items(code, bytes, depth)?;
            let entries = items.as_chunks().0.iter().filter_map(|[key, value]| Some((short(key)?, value.clone())));
            FieldValue::Table(FieldTable(entries.collect()))
        }
        _ => FieldValue::Void,
    })
}

fn items(code: u8, mut bytes: Bytes, depth: u32) -> Parsed<Vec<FieldValue>> {
    let count = bytes.try_get_uint(if code < LIST { 1 } else { 4 })?;
    (0..count).map(|_| read(&mut bytes, depth + 1)).collect()
}

/// Returns a value as a short string, if it is a number or a text that fits one.
pub(crate) fn short(value: &FieldValue) -> Option<ShortStr> {
    match value {
        FieldValue::LongStr(text) | FieldValue::Bytes(text) => ShortStr::copy_from(str::from_utf8(text).ok()?).ok(),
        number => Some(ShortStr::truncated(&number.as_i64()?.to_string())),
    }
}

pub(crate) fn put(out: &mut BytesMut, value: &FieldValue) {
    let mut fixed = |code: u8, bytes: &[u8]| {
        out.put_u8(code);
        out.put_slice(bytes);
    };
    match value {
        FieldValue::Void => fixed(NULL, &[]),
        FieldValue::Bool(is_true) => fixed(if *is_true { 0x41 } else { 0x42 }, &[]),
        FieldValue::U8(number) => fixed(0x50, &number.to_be_bytes()),
        FieldValue::I8(number) => fixed(0x51, &number.to_be_bytes()),
        FieldValue::U16(number) => fixed(0x60, &number.to_be_bytes()),
        FieldValue::I16(number) => fixed(0x61, &number.to_be_bytes()),
        FieldValue::U32(number) => fixed(0x70, &number.to_be_bytes()),
        FieldValue::I32(number) => fixed(0x71, &number.to_be_bytes()),
        FieldValue::I64(number) => fixed(0x81, &number.to_be_bytes()),
        FieldValue::F32(number) => fixed(0x72, &number.to_be_bytes()),
        FieldValue::F64(number) => fixed(0x82, &number.to_be_bytes()),
        FieldValue::Decimal(scale, digits) => {
            fixed(0x82, &(f64::from(digits.cast_signed()) / 10_f64.powi((*scale).into())).to_be_bytes());
        }
        FieldValue::Timestamp(seconds) => fixed(0x83, &seconds.saturating_mul(1000).to_be_bytes()),
        FieldValue::LongStr(text) if str::from_utf8(text).is_ok() => put_text(out, STRING, text),
        FieldValue::LongStr(bytes) | FieldValue::Bytes(bytes) => put_text(out, BINARY, bytes),
        FieldValue::Array(items) => put_compound(out, LIST, items.len(), |out| items.iter().for_each(|i| put(out, i))),
        FieldValue::Table(table) => put_map(out, SYMBOL, &table.0),
    }
}

/// Writes a binary, a string or a symbol.
pub(crate) fn put_text(out: &mut BytesMut, code: u8, text: &[u8]) {
    if let Ok(len) = u8::try_from(text.len()) {
        out.put_slice(&[code, len]);
    } else {
        out.put_u8(code + 0x10);
        out.put_u32(size(text.len()));
    }
    out.put_slice(text);
}

pub(crate) fn put_map(out: &mut BytesMut, key_code: u8, entries: &[(ShortStr, FieldValue)]) {
    put_compound(out, MAP, 2 * entries.len(), |out| {
        for (key, value) in entries {
            put_text(out, key_code, String::from_utf8_lossy(key.as_bytes()).as_bytes());
            put(out, value);
        }
    });
}

pub(crate) fn put_compound(out: &mut BytesMut, code: u8, count: usize, items: impl FnOnce(&mut BytesMut)) {
    out.put_u8(code);
    put_sized(out, |out| {
        out.put_u32(size(count));
        items(out);
    });
}
