//! Refusals to clients: which reply code, which text, and whether the channel or the connection ends by it. The texts
//! are RabbitMQ's, since clients match on them.

use std::fmt::Display;

use amqp_codec::ReplyCode;
use queue::{Refusal, Reply};
use types::ShortStr;

/// A refusal that ends a channel or a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Failure {
    /// What ends.
    pub(crate) scope: Scope,
    /// The reply code.
    pub(crate) code: ReplyCode,
    /// The text after the code's name.
    pub(crate) text: String,
    /// Whether the client lacks a right, which is for the audit log.
    pub(crate) is_denial: bool,
}

/// What a refusal ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scope {
    /// The channel (a soft error).
    Channel,
    /// The connection (a hard error).
    Connection,
}

/// Names a queue: `queue 'q' in vhost '/'`.
pub(crate) fn queue(name: &ShortStr, vhost: &ShortStr) -> String {
    format!("queue '{name}' in vhost '{vhost}'")
}

/// Names an exchange: `exchange 'x' in vhost '/'`.
pub(crate) fn exchange(name: &ShortStr, vhost: &ShortStr) -> String {
    format!("exchange '{name}' in vhost '{vhost}'")
}

impl Failure {
    fn soft(code: ReplyCode, text: impl Into<String>) -> Self {
        Failure { scope: Scope::Channel, code, text: text.into(), is_denial: false }
    }

    fn hard(code: ReplyCode, text: impl Into<String>) -> Self {
        Failure { scope: Scope::Connection, code, text: text.into(), is_denial: false }
    }

    /// Makes a 404 for what is not there: `no queue 'q' in vhost '/'`.
    pub(crate) fn not_found(resource: impl Display) -> Self {
        Self::soft(ReplyCode::NotFound, format!("no {resource}"))
    }

    /// Makes a 404 for a method that names no queue on a channel that has declared none.
    pub(crate) fn no_previous_queue() -> Self {
        Self::soft(ReplyCode::NotFound, "no previously declared queue")
    }

    /// Makes a 403 with that text, for a client that lacks a right.
    pub(crate) fn access_refused(text: impl Into<String>) -> Self {
        Self::soft(ReplyCode::AccessRefused, text).into_denial()
    }

    /// Makes a 541 for a record that is damaged.
    pub(crate) fn unreadable() -> Self {
        Self::internal("a stored message cannot be read")
    }

    /// Says that the client lacks a right.
    pub(crate) fn into_denial(self) -> Self {
        Failure { is_denial: true, ..self }
    }

    /// Makes a 406 with that text.
    pub(crate) fn precondition(text: impl Into<String>) -> Self {
        Self::soft(ReplyCode::PreconditionFailed, text)
    }

    /// Makes a 406 for a message that says it comes from another user than the one who publishes it.
    pub(crate) fn of_user_id(said: &ShortStr, user: &ShortStr) -> Self {
        Self::precondition(format!("user_id property set to '{said}' but authenticated user was '{user}'"))
    }

    /// Makes a 406 for an argument: `invalid arg 'x-priority' for queue 'q' in vhost '/': …`.
    pub(crate) fn invalid_argument(argument: &str, resource: &str, why: &str) -> Self {
        Self::precondition(format!("invalid arg '{argument}' for {resource}: {why}"))
    }

    /// Makes a 405 with that text.
    pub(crate) fn locked(text: impl Into<String>) -> Self {
        Self::soft(ReplyCode::ResourceLocked, text)
    }

    /// Makes a failure of what metadata refuses: its codes and texts are RabbitMQ's.
    pub(crate) fn from_metadata(refusal: &metadata::Refusal) -> Self {
        let code = ReplyCode::from_code(refusal.reply_code()).unwrap_or(ReplyCode::InternalError);
        let scope = if code.is_hard_error() { Scope::Connection } else { Scope::Channel };
        Failure { scope, code, text: refusal.reply_text(), is_denial: false }
    }

    /// Makes a 403 for a queue with an exclusive consumer, or for a consumer that wants to be exclusive and cannot.
    pub(crate) fn exclusive_use(name: &ShortStr, vhost: &ShortStr) -> Self {
        Self::soft(ReplyCode::AccessRefused, format!("{} in exclusive use", queue(name, vhost)))
    }

    /// Makes a 404 when a queue's group answers that it does not have the queue, else a 541: no other answer was
    /// expected.
    pub(crate) fn of_queue(reply: &Reply, name: &ShortStr, vhost: &ShortStr) -> Self {
        match reply {
            Reply::Refused(Refusal::NoSuchQueue) => Self::not_found(queue(name, vhost)),
            _ => Self::unexpected_answer(),
        }
    }

    /// Makes a 541 for a queue's group that has answered something else than it was asked.
    pub(crate) fn unexpected_answer() -> Self {
        Self::internal("unexpected answer from the queue's group")
    }

    /// Makes a 541 for what may have been done to a queue that is gone since.
    pub(crate) fn outcome_unknown(verb: &str, name: &ShortStr, vhost: &ShortStr) -> Self {
        let queue = queue(name, vhost);
        Self::internal(format!(
            "{verb} {queue} was not answered, and the queue was deleted meanwhile: check whether it exists, then try again"
        ))
    }

    /// Makes a 530, which ends the connection.
    pub(crate) fn not_allowed(text: impl Into<String>) -> Self {
        Self::hard(ReplyCode::NotAllowed, text)
    }

    /// Makes a 540, which ends the connection.
    pub(crate) fn not_implemented(text: impl Into<String>) -> Self {
        Self::hard(ReplyCode::NotImplemented, text)
    }

    /// Makes a 541 that ends the channel alone: what it did may or may not have happened, and the other channels are
    /// not concerned.
    pub(crate) fn internal(text: impl Into<String>) -> Self {
        Self::soft(ReplyCode::InternalError, text)
    }
}
