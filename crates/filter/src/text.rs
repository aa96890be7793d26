//! Selectors for STOMP, whose headers are all text: the names of its headers, and the values that text stands for.

use crate::{dialect::Dialect, name::Field, number::Number, scalar::Scalar, view::View};

/// The annotation that holds the header `type`.
const TYPE_KEY: &[u8] = b"x-basic-type";
/// The longest text that is read as a number. Unit: bytes.
const NUMBER_BYTES_MAX: usize = 64;
/// The most words in a name that may also be a subtraction.
const TERMS_MAX: usize = 4;

/// Returns the keys of the application properties and annotations that a header may need.
pub(crate) fn keys_of(header: &[u8]) -> impl Iterator<Item = &[u8]> {
    terms(header).chain([header]).chain((header == b"type").then_some(TYPE_KEY))
}

/// Returns the value of a header. If a message lacks `a-b`, that is the difference of `a` and `b`, as in JMS.
pub(crate) fn header<'a>(view: &'a View<'_>, name: &[u8]) -> Scalar<'a> {
    // The broker has checked the property, and no header passes for it.
    let own = if name == b"user-id" { Scalar::Null } else { view.application_scalar(name, Dialect::Jms) };
    if !matches!(own, Scalar::Null) {
        return own;
    }
    let field = |field| Scalar::of(view.field(field), Dialect::Sql);
    match name {
        b"type" => view.application_scalar(TYPE_KEY, Dialect::Jms),
        b"content-type" => field(Field::ContentType),
        b"content-encoding" => field(Field::ContentEncoding),
        b"correlation-id" => field(Field::CorrelationId),
        b"amqp-message-id" => field(Field::MessageId),
        b"reply-to" => field(Field::ReplyTo),
        b"user-id" => field(Field::UserId),
        b"app-id" => field(Field::GroupId),
        b"persistent" => Scalar::Bool(view.header.is_durable),
        b"priority" => Scalar::integer(view.header.priority),
        b"expiration" => view.header.ttl_ms.map_or(Scalar::Null, Scalar::integer),
        b"timestamp" => match field(Field::CreationTime) {
            Scalar::Number(Number::Integer(ms)) => Scalar::integer(ms / 1000),
            other => other,
        },
        _ => difference(view, name).into(),
    }
}

/// Returns the number or the boolean that text spells, and any other value as it is.
pub(crate) fn typed(value: Scalar<'_>) -> Scalar<'_> {
    let Scalar::Bytes(bytes) = value else { return value };
    let Some(text) = str::from_utf8(bytes).ok().filter(|text| text.len() <= NUMBER_BYTES_MAX) else { return value };
    let text = text.trim_ascii();
    if text.eq_ignore_ascii_case("true") || text.eq_ignore_ascii_case("false") {
        return Scalar::Bool(text.eq_ignore_ascii_case("true"));
    }
    if let Ok(integer) = text.parse::<i128>() {
        return Scalar::integer(integer);
    }
    match text.parse::<f64>() {
        Ok(float) if float.is_finite() => Scalar::Number(Number::Double(float)),
        Ok(_) | Err(_) => value,
    }
}

/// Returns the text of an integer or a boolean.
pub(crate) fn spelling(value: Scalar<'_>) -> Option<String> {
    match value {
        Scalar::Number(Number::Integer(integer)) => Some(integer.to_string()),
        Scalar::Bool(truth) => Some(truth.to_string()),
        _ => None,
    }
}

/// Returns the words between the hyphens of a name, if it can be a subtraction.
fn terms(name: &[u8]) -> impl Iterator<Item = &[u8]> {
    let words = name.split(|byte| *byte == b'-');
    let count = words.clone().take(TERMS_MAX + 1).count();
    words.take(if (2..=TERMS_MAX).contains(&count) { count } else { 0 })
}

fn difference(view: &View<'_>, name: &[u8]) -> Option<Number> {
    let number = |term: &[u8]| {
        let constant = matches!(term, [b'0'..=b'9', ..]).then_some(Scalar::Bytes(term));
        match typed(constant.unwrap_or_else(|| view.application_scalar(term, Dialect::Jms))) {
            Scalar::Number(number) => Some(number),
            _ => None,
        }
    };
    let mut terms = terms(name);
    let first = number(terms.next()?)?;
    terms.try_fold(first, |left, term| left.apply(crate::number::Operator::Subtract, number(term)?, Dialect::Jms))
}
