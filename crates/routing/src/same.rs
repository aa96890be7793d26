//! Two ways to compare field values: exactly, to tell bindings apart, and as RabbitMQ compares headers.

use std::cmp::Ordering;

use types::{FieldTable, FieldValue, ShortStr};

/// A value in a total order, in which values of different types differ.
#[derive(Clone, Debug)]
pub(crate) struct Exact(FieldValue);

/// The arguments of a binding, in a total order in which the order of their names makes no difference.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Arguments(Vec<(ShortStr, Exact)>);

impl Arguments {
    pub(crate) fn new(table: &FieldTable) -> Self {
        let mut fields: Vec<_> = table.0.iter().map(|(name, value)| (name.clone(), Exact(value.clone()))).collect();
        // Fields with equal names stay in their order.
        fields.sort_by(|a, b| a.0.cmp(&b.0));
        Arguments(fields)
    }
}

impl Exact {
    pub(crate) const VOID: Exact = Exact(FieldValue::Void);

    /// Returns the form in which a header equals the value that a binding asks for. The types of whole numbers do not matter,
    /// nor whether a text came as long string or as bytes: RabbitMQ compares Erlang terms without their AMQP types, and
    /// exactly, so that no float equals a whole number. What is inside an array or a table is compared with its types.
    /// (RabbitMQ reads a timestamp among the headers as milliseconds and one among the arguments as seconds, so that these
    /// never match; here they do.)
    pub(crate) fn of_header(value: &FieldValue) -> Self {
        Exact(match value {
            FieldValue::Bytes(bytes) => FieldValue::LongStr(bytes.clone()),
            FieldValue::F32(number) => FieldValue::F64(f64::from(*number)),
            FieldValue::Timestamp(seconds) => i64::try_from(*seconds).map_or_else(|_| value.clone(), FieldValue::I64),
            _ => value.as_i64().map_or_else(|| value.clone(), FieldValue::I64),
        })
    }
}

impl Ord for Exact {
    fn cmp(&self, other: &Self) -> Ordering {
        compare(&self.0, &other.0)
    }
}

impl PartialOrd for Exact {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Exact {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Exact {}

/// Orders values by type, then by content. Floats are compared by their bits, so NaN is equal to itself.
fn compare(a: &FieldValue, b: &FieldValue) -> Ordering {
    match (a, b) {
        (FieldValue::Array(a), FieldValue::Array(b)) => compare_lists(a, b, compare),
        (FieldValue::Table(a), FieldValue::Table(b)) => compare_fields(&a.0, &b.0),
        (a, b) => (type_and_number(a), text(a)).cmp(&(type_and_number(b), text(b))),
    }
}

fn compare_fields(a: &[(ShortStr, FieldValue)], b: &[(ShortStr, FieldValue)]) -> Ordering {
    compare_lists(a, b, |a, b| a.0.cmp(&b.0).then_with(|| compare(&a.1, &b.1)))
}

fn compare_lists<T>(a: &[T], b: &[T], compare: fn(&T, &T) -> Ordering) -> Ordering {
    let first_difference = || a.iter().zip(b).map(|(a, b)| compare(a, b)).find(|order| order.is_ne());
    a.len().cmp(&b.len()).then_with(|| first_difference().unwrap_or(Ordering::Equal))
}

/// Returns the tag of a value's type, and its content as a number if it has a fixed size.
fn type_and_number(value: &FieldValue) -> (u8, i128) {
    match *value {
        FieldValue::Bool(value) => (b't', value.into()),
        FieldValue::I8(value) => (b'b', value.into()),
        FieldValue::U8(value) => (b'B', value.into()),
        FieldValue::I16(value) => (b's', value.into()),
        FieldValue::U16(value) => (b'u', value.into()),
        FieldValue::I32(value) => (b'I', value.into()),
        FieldValue::U32(value) => (b'i', value.into()),
        FieldValue::I64(value) => (b'l', value.into()),
        FieldValue::F32(value) => (b'f', value.to_bits().into()),
        FieldValue::F64(value) => (b'd', value.to_bits().into()),
        FieldValue::Decimal(scale, digits) => (b'D', i128::from(scale) << 32 | i128::from(digits)),
        FieldValue::Timestamp(value) => (b'T', value.into()),
        FieldValue::LongStr(_) => (b'S', 0),
        FieldValue::Bytes(_) => (b'x', 0),
        FieldValue::Array(_) => (b'A', 0),
        FieldValue::Table(_) => (b'F', 0),
        FieldValue::Void => (b'V', 0),
    }
}

/// Whether a header has the value that a binding asks for.
pub(crate) fn header_matches(wanted: &FieldValue, header: &FieldValue) -> bool {
    Exact::of_header(wanted) == Exact::of_header(header)
}

fn text(value: &FieldValue) -> Option<&[u8]> {
    match value {
        FieldValue::LongStr(bytes) | FieldValue::Bytes(bytes) => Some(bytes),
        _ => None,
    }
}
