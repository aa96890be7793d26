//! Translates the core's failures into error conditions.

use amqp10_codec::{Error, condition};
use broker_core::{Failure, FailureKind};

pub(crate) fn of_failure(failure: &Failure) -> Error {
    let condition = match failure.kind {
        _ if failure.is_denial() => condition::UNAUTHORIZED_ACCESS,
        // The core refuses an exclusive consumer with RabbitMQ's code for access.
        FailureKind::AccessRefused if failure.text.ends_with("in exclusive use") => condition::RESOURCE_LOCKED,
        FailureKind::AccessRefused => condition::UNAUTHORIZED_ACCESS,
        FailureKind::NotFound => condition::NOT_FOUND,
        FailureKind::Locked => condition::RESOURCE_LOCKED,
        FailureKind::PreconditionFailed => condition::PRECONDITION_FAILED,
        FailureKind::NotAllowed => condition::NOT_ALLOWED,
        FailureKind::NotImplemented => condition::NOT_IMPLEMENTED,
        FailureKind::Internal => condition::INTERNAL_ERROR,
    };
    Error::new(condition, failure.text.clone())
}

pub(crate) fn invalid(description: impl ToString) -> Error {
    Error::new(condition::INVALID_FIELD, description.to_string())
}

pub(crate) fn not_implemented(description: impl Into<String>) -> Error {
    Error::new(condition::NOT_IMPLEMENTED, description)
}

pub(crate) fn over_limit(description: impl Into<String>) -> Error {
    Error::new(condition::RESOURCE_LIMIT_EXCEEDED, description)
}

pub(crate) fn unexpected_response() -> Error {
    Error::new(condition::INTERNAL_ERROR, "the broker has answered another request than it was asked")
}
