//! Maps the core's failures to reason codes.

use broker_core::{Failure, FailureKind};
use mqtt_codec::{Error, Reason};

pub(crate) fn of_failure(failure: &Failure) -> Error {
    let reason = match failure.kind {
        _ if failure.is_denial() => Reason::NOT_AUTHORIZED,
        _ if failure.is_over_limit() => Reason::QUOTA_EXCEEDED,
        FailureKind::NotAllowed => Reason::QUOTA_EXCEEDED,
        FailureKind::Internal => Reason::UNSPECIFIED_ERROR,
        _ => Reason::IMPLEMENTATION_SPECIFIC_ERROR,
    };
    Error::new(reason, failure.text.clone())
}
