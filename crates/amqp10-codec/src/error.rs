//! The reasons why the body of a frame cannot be decoded.

use crate::{Symbol, condition};

/// The reason why bytes are no performative, or no other type of the specification.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The bytes are no value.
    #[error(transparent)]
    Value(#[from] message::amqp10::DecodeError),
    /// The value has another type or descriptor than its place requires, or is out of range.
    #[error("value has an unexpected type or descriptor")]
    Unexpected,
    /// A mandatory field is null or left out.
    #[error("mandatory field {field} of {owner} is missing")]
    MissingField {
        /// The descriptor of the type that has the field.
        owner: &'static str,
        /// The field.
        field: &'static str,
    },
    /// A field has the wrong type, or is out of range.
    #[error("field {field} of {owner} has an invalid type or value")]
    InvalidField {
        /// The descriptor of the type that has the field.
        owner: &'static str,
        /// The field.
        field: &'static str,
    },
    /// Bytes follow a performative that has no payload.
    #[error("only a transfer may have a payload")]
    UnexpectedPayload,
}

impl DecodeError {
    /// Returns the condition with which the peer is told.
    pub fn condition(self) -> Symbol {
        match self {
            DecodeError::InvalidField { .. } => condition::INVALID_FIELD,
            _ => condition::DECODE_ERROR,
        }
    }
}
