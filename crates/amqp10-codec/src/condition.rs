//! Errors that end a link, a session or a connection, or reject a message, and their conditions (part 2, sections
//! 2.8.14 to 2.8.18, and part 4, section 4.5.8).

use std::fmt;

use crate::{Map, Symbol, composite::composite};

/// The peer has failed.
pub const INTERNAL_ERROR: Symbol = Symbol::from_static("amqp:internal-error");
/// A node or another entity does not exist.
pub const NOT_FOUND: Symbol = Symbol::from_static("amqp:not-found");
/// The client lacks a right.
pub const UNAUTHORIZED_ACCESS: Symbol = Symbol::from_static("amqp:unauthorized-access");
/// Bytes cannot be decoded.
pub const DECODE_ERROR: Symbol = Symbol::from_static("amqp:decode-error");
/// The client has reached a limit.
pub const RESOURCE_LIMIT_EXCEEDED: Symbol = Symbol::from_static("amqp:resource-limit-exceeded");
/// A frame is used against the specification.
pub const NOT_ALLOWED: Symbol = Symbol::from_static("amqp:not-allowed");
/// A field has an invalid value.
pub const INVALID_FIELD: Symbol = Symbol::from_static("amqp:invalid-field");
/// The peer does not support the request.
pub const NOT_IMPLEMENTED: Symbol = Symbol::from_static("amqp:not-implemented");
/// Another client uses the entity.
pub const RESOURCE_LOCKED: Symbol = Symbol::from_static("amqp:resource-locked");
/// The request does not fit the state of the entity.
pub const PRECONDITION_FAILED: Symbol = Symbol::from_static("amqp:precondition-failed");
/// The entity has been deleted.
pub const RESOURCE_DELETED: Symbol = Symbol::from_static("amqp:resource-deleted");
/// A frame is not allowed in the current state.
pub const ILLEGAL_STATE: Symbol = Symbol::from_static("amqp:illegal-state");
/// A performative does not fit the largest frame that was agreed.
pub const FRAME_SIZE_TOO_SMALL: Symbol = Symbol::from_static("amqp:frame-size-too-small");
/// An operator has closed the connection, or the node stops.
pub const CONNECTION_FORCED: Symbol = Symbol::from_static("amqp:connection:forced");
/// The bytes are no valid frame.
pub const FRAMING_ERROR: Symbol = Symbol::from_static("amqp:connection:framing-error");
/// A link is attached with the handle of another.
pub const HANDLE_IN_USE: Symbol = Symbol::from_static("amqp:session:handle-in-use");
/// A frame names a handle that no link has.
pub const UNATTACHED_HANDLE: Symbol = Symbol::from_static("amqp:session:unattached-handle");
/// An operator or the broker has detached the link.
pub const DETACH_FORCED: Symbol = Symbol::from_static("amqp:link:detach-forced");
/// The link has been attached elsewhere.
pub const STOLEN: Symbol = Symbol::from_static("amqp:link:stolen");
/// A message is sent without credit.
pub const TRANSFER_LIMIT_EXCEEDED: Symbol = Symbol::from_static("amqp:link:transfer-limit-exceeded");
/// A message is larger than the link allows.
pub const MESSAGE_SIZE_EXCEEDED: Symbol = Symbol::from_static("amqp:link:message-size-exceeded");
/// No such transaction is in progress.
pub const UNKNOWN_TRANSACTION: Symbol = Symbol::from_static("amqp:transaction:unknown-id");
/// The transaction was rolled back.
pub const TRANSACTION_ROLLBACK: Symbol = Symbol::from_static("amqp:transaction:rollback");

composite! {
    /// The details of an error.
    #[derive(Debug)]
    Error = 0x1d, "amqp:error:list" {
        /// Its kind, on which clients branch.
        condition: Symbol,
        /// The explanation for people.
        description: Option<String> = None,
        /// Further details for programs.
        info: Map = Map::default(),
    }
}

impl Error {
    /// Makes an error without `info`.
    pub fn new(condition: Symbol, description: impl Into<String>) -> Self {
        Error { condition, description: Some(description.into()), info: Map::default() }
    }
}

impl fmt::Display for Error {
    /// Escapes control characters, since the text may be a peer's.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.condition.fmt(f)?;
        let Some(description) = &self.description else { return Ok(()) };
        f.write_str(": ")?;
        description
            .chars()
            .try_for_each(|char| if char.is_control() { char.escape_default().fmt(f) } else { char.fmt(f) })
    }
}
