//! Refusals to clients. The texts are RabbitMQ's, since clients match on them. Each protocol chooses its own error code
//! for a kind of failure, and what that ends.

use std::fmt::Display;

use queue::{Refusal, Reply};
use types::ShortStr;

/// The refusal of a request.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{} - {text}", kind.name())]
pub struct Failure {
    /// Its kind.
    pub kind: FailureKind,
    /// The explanation for the client.
    pub text: String,
    /// Set if the client lacks a right, which goes to the audit log.
    pub(crate) is_denial: bool,
    /// Set if a connection is refused because there are too many.
    is_overload: bool,
    /// Set if a commit has changed nothing.
    is_rollback: bool,
    /// Set if a limit of a virtual host, a user or a connection refuses a new object.
    is_over_limit: bool,
}

/// The kinds of [`Failure`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailureKind {
    /// The client may not use a resource.
    AccessRefused,
    /// A resource does not exist.
    NotFound,
    /// A queue belongs to another connection or consumer.
    Locked,
    /// The request is invalid, or does not fit the state of a resource.
    PreconditionFailed,
    /// The client may not enter a virtual host, or has reached a limit.
    NotAllowed,
    /// The broker does not support the request.
    NotImplemented,
    /// The broker has failed. The request may or may not have taken effect.
    Internal,
}

impl FailureKind {
    /// The kinds with RabbitMQ's numbers and names, which the metadata and the HTTP API use too.
    const ALL: [(FailureKind, u16, &'static str); 7] = [
        (FailureKind::AccessRefused, 403, "ACCESS_REFUSED"),
        (FailureKind::NotFound, 404, "NOT_FOUND"),
        (FailureKind::Locked, 405, "RESOURCE_LOCKED"),
        (FailureKind::PreconditionFailed, 406, "PRECONDITION_FAILED"),
        (FailureKind::NotAllowed, 530, "NOT_ALLOWED"),
        (FailureKind::NotImplemented, 540, "NOT_IMPLEMENTED"),
        (FailureKind::Internal, 541, "INTERNAL_ERROR"),
    ];

    /// Returns RabbitMQ's number for it.
    pub fn code(self) -> u16 {
        self.row().1
    }

    /// Returns RabbitMQ's name for it.
    pub fn name(self) -> &'static str {
        self.row().2
    }

    fn row(self) -> (FailureKind, u16, &'static str) {
        Self::ALL.into_iter().find(|(kind, ..)| *kind == self).expect("each kind has a row")
    }

    fn of_code(code: u16) -> Self {
        Self::ALL.into_iter().find(|(_, known, _)| *known == code).map_or(FailureKind::Internal, |(kind, ..)| kind)
    }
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
    fn new(kind: FailureKind, text: impl Into<String>) -> Self {
        Failure {
            kind,
            text: text.into(),
            is_denial: false,
            is_overload: false,
            is_rollback: false,
            is_over_limit: false,
        }
    }

    /// Returns whether the client lacks a right, whatever the kind.
    pub fn is_denial(&self) -> bool {
        self.is_denial
    }

    /// Returns whether a connection was refused because there are too many, so that it may try again.
    pub fn is_overload(&self) -> bool {
        self.is_overload
    }

    /// Returns whether a commit is known to have changed nothing.
    pub fn is_rollback(&self) -> bool {
        self.is_rollback
    }

    /// Returns whether a client that does everything right can meet it.
    pub(crate) fn is_interruption(&self) -> bool {
        self.kind == FailureKind::Internal
            || self.is_denial
            || self.is_rollback
            || self.is_overload
            || self.is_over_limit
    }

    /// Makes the failure of a commit that has changed nothing.
    pub(crate) fn rolled_back(kind: FailureKind, reason: &str) -> Self {
        Failure { is_rollback: true, ..Self::new(kind, format!("the transaction was rolled back: {reason}")) }
    }

    /// Makes a 530 for a connection beyond a limit.
    pub(crate) fn overload(text: String) -> Self {
        Failure { is_overload: true, ..Self::not_allowed(text) }
    }

    /// Makes a 404 for what is not there: `no queue 'q' in vhost '/'`.
    pub(crate) fn not_found(resource: impl Display) -> Self {
        Self::new(FailureKind::NotFound, format!("no {resource}"))
    }

    /// Makes a 404 for a method that names no queue on a channel that has declared none.
    pub(crate) fn no_previous_queue() -> Self {
        Self::new(FailureKind::NotFound, "no previously declared queue")
    }

    /// Makes a 403 with that text, for a client that lacks a right.
    pub(crate) fn access_refused(text: impl Into<String>) -> Self {
        Self::new(FailureKind::AccessRefused, text).into_denial()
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
        Self::new(FailureKind::PreconditionFailed, text)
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
        Self::new(FailureKind::Locked, text)
    }

    /// Makes a failure of what metadata refuses: its codes and texts are RabbitMQ's.
    pub(crate) fn from_metadata(refusal: &metadata::Refusal) -> Self {
        let is_over_limit = matches!(refusal, metadata::Refusal::LimitReached(_));
        Failure { is_over_limit, ..Self::new(FailureKind::of_code(refusal.reply_code()), refusal.reply_text()) }
    }

    /// Returns whether a limit has refused a new queue, exchange or binding.
    pub fn is_over_limit(&self) -> bool {
        self.is_over_limit
    }

    /// Makes a 403 for a queue with an exclusive consumer, or for a consumer that wants to be exclusive and cannot.
    pub(crate) fn exclusive_use(name: &ShortStr, vhost: &ShortStr) -> Self {
        Self::new(FailureKind::AccessRefused, format!("{} in exclusive use", queue(name, vhost)))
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

    /// Makes a 530 with that text.
    pub(crate) fn not_allowed(text: impl Into<String>) -> Self {
        Self::new(FailureKind::NotAllowed, text)
    }

    /// Makes a 540 with that text.
    pub(crate) fn not_implemented(text: impl Into<String>) -> Self {
        Self::new(FailureKind::NotImplemented, text)
    }

    /// Makes a 541 with that text.
    pub(crate) fn internal(text: impl Into<String>) -> Self {
        Self::new(FailureKind::Internal, text)
    }
}
