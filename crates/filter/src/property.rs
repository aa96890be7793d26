//! Compiles the property filters of AMQP Filter Expressions 1.0 (section 4) to a conjunction with a term for each entry.

use std::collections::BTreeSet;

use message::amqp10::Value;

use crate::{
    EntryErrorKind, PropertyFilterError,
    dialect::Dialect,
    expression::{Condition, Expression},
    limits::ENTRIES_MAX,
    name::{Field, Name},
    scalar::{Comparison, Literal, Scalar},
};

/// Resolves the key of an entry, and checks that the value is allowed for it.
type Resolve = fn(Value<'_>, Value<'_>) -> Result<Name, EntryErrorKind>;

pub(crate) fn properties(map: Value<'_>) -> Result<Condition, PropertyFilterError> {
    compile(map, |key, value| {
        let Value::Symbol(key) = key else { return Err(EntryErrorKind::KeyType("a symbol")) };
        let field = Field::named(key).ok_or(EntryErrorKind::UnknownField)?;
        check_type(field, value).map(|()| Name::Field(field))
    })
}

pub(crate) fn application_properties(map: Value<'_>) -> Result<Condition, PropertyFilterError> {
    compile(map, |key, _| match key {
        Value::String(key) => Ok(Name::Key(key.into())),
        _ => Err(EntryErrorKind::KeyType("a string")),
    })
}

fn compile(map: Value<'_>, resolve: Resolve) -> Result<Condition, PropertyFilterError> {
    let Value::Map(items) = map else { return Err(PropertyFilterError::NotAMap) };
    let (mut terms, mut names) = (Vec::new(), BTreeSet::new());
    for (position, entry) in (1..).zip(items.entries()) {
        if position > ENTRIES_MAX {
            return Err(PropertyFilterError::TooManyEntries);
        }
        let in_entry = |kind| PropertyFilterError::Entry { kind, position };
        let (key, value) = entry.map_err(EntryErrorKind::Malformed).map_err(in_entry)?;
        let name = resolve(key, value).map_err(in_entry)?;
        names.insert(name.clone());
        terms.push(term(name, value).map_err(in_entry)?);
    }
    if terms.is_empty() {
        return Err(PropertyFilterError::Empty);
    }
    Ok(Condition { dialect: Dialect::Sql, is_text: false, root: Expression::And(terms), names })
}

fn check_type(field: Field, value: Value<'_>) -> Result<(), EntryErrorKind> {
    let (is_allowed, expected) = match field {
        Field::MessageId | Field::CorrelationId => (
            matches!(value, Value::Ulong(_) | Value::Uuid(_) | Value::Binary(_) | Value::String(_)),
            "a ulong, a uuid, a binary or a string",
        ),
        Field::UserId => (matches!(value, Value::Binary(_)), "a binary"),
        Field::To | Field::Subject | Field::ReplyTo | Field::GroupId | Field::ReplyToGroupId => {
            (matches!(value, Value::String(_)), "a string")
        }
        Field::ContentType | Field::ContentEncoding => (matches!(value, Value::Symbol(_)), "a symbol"),
        Field::AbsoluteExpiryTime | Field::CreationTime => (matches!(value, Value::Timestamp(_)), "a timestamp"),
        Field::GroupSequence => (matches!(value, Value::Uint(_)), "a uint"),
    };
    if is_allowed { Ok(()) } else { Err(EntryErrorKind::ValueType(expected)) }
}

fn term(name: Name, value: Value<'_>) -> Result<Expression, EntryErrorKind> {
    if let Value::String([b'&', modified @ ..]) = value {
        return match modified {
            [b'p', b':', prefix @ ..] => Ok(Expression::StartsWith(name, prefix.into())),
            [b's', b':', suffix @ ..] => Ok(Expression::EndsWith(name, suffix.into())),
            [b'&', ..] => Ok(equals(name, Literal::Bytes(modified.into()))),
            _ => Err(EntryErrorKind::UnknownModifier),
        };
    }
    match (Scalar::of(&value, Dialect::Sql), name) {
        (Scalar::Null, Name::Key(key)) => Ok(Expression::HasKey(key)),
        (Scalar::Bool(truth), name) => Ok(equals(name, Literal::Bool(truth))),
        (Scalar::Number(number), name) => Ok(equals(name, Literal::Number(number))),
        (Scalar::Bytes(bytes), name) => Ok(equals(name, Literal::Bytes(bytes.into()))),
        (Scalar::Null | Scalar::Opaque, _) => Err(EntryErrorKind::ValueType("of a type that can be compared")),
    }
}

fn equals(name: Name, literal: Literal) -> Expression {
    Expression::Compare(Comparison::Equal, Box::new([Expression::Name(name), Expression::Literal(literal)]))
}
