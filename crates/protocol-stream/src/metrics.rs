//! RabbitMQ's counters of the error codes that clients are sent.

use metrics::{Unit, counter};
use stream_codec::Code;
use telemetry::metrics::Metric;

/// Declares one counter for each code.
macro_rules! error_counters {
    ($($code:expr, $name:literal, $meaning:literal;)*) => {
        /// All metrics of this crate.
        pub const METRICS: &[Metric] = &[$(
            Metric::counter(
                concat!("rabbitmq_global_stream_error_", $name, "_total"),
                Unit::Count,
                concat!("Frames sent to stream clients with the code for ", $meaning),
            )
            .by(&["protocol"])
        ),*];

        /// The code of each metric.
        const CODES: &[Code] = &[$($code),*];
    };
}

error_counters! {
    Code::ACCESS_REFUSED, "access_refused", "a missing permission";
    Code::AUTHENTICATION_FAILURE, "authentication_failure", "a refused login";
    Code::FRAME_TOO_LARGE, "frame_too_large", "a frame that is too large";
    Code::INTERNAL_ERROR, "internal_error", "an internal error, or a change that no majority answered";
    Code::PRECONDITION_FAILED, "precondition_failed", "an invalid request";
    Code::PUBLISHER_DOES_NOT_EXIST, "publisher_does_not_exist", "an unknown publisher";
    Code(0x0b), "sasl_authentication_failure_loopback", "a remote login of a local user; Quorate sends an authentication failure instead";
    Code::SASL_CHALLENGE, "sasl_challenge", "a SASL challenge, which is part of a SCRAM login";
    Code::SASL_ERROR, "sasl_error", "a malformed SASL response";
    Code::SASL_MECHANISM_NOT_SUPPORTED, "sasl_mechanism_not_supported", "an unsupported SASL mechanism";
    Code::STREAM_ALREADY_EXISTS, "stream_already_exists", "a stream that already exists";
    Code::STREAM_DOES_NOT_EXIST, "stream_does_not_exist", "an unknown stream";
    Code::STREAM_NOT_AVAILABLE, "stream_not_available", "an unavailable stream";
    Code::SUBSCRIPTION_ID_ALREADY_EXISTS, "subscription_id_already_exists", "a subscription id that is in use";
    Code::SUBSCRIPTION_ID_DOES_NOT_EXIST, "subscription_id_does_not_exist", "an unknown subscription";
    Code::UNKNOWN_FRAME, "unknown_frame", "an unknown or malformed frame";
    Code::VIRTUAL_HOST_ACCESS_FAILURE, "vhost_access_failure", "a refused virtual host";
}

/// Starts all counters at 0. RabbitMQ's dashboard adds them up, and shows nothing if one is missing.
pub fn register() {
    for metric in METRICS {
        counter!(metric.name, "protocol" => "stream").increment(0);
    }
}

/// Counts a code that a client is sent, if it has a counter.
pub(crate) fn sent(code: Code) {
    if let Some((_, metric)) = CODES.iter().zip(METRICS).find(|(counted, _)| **counted == code) {
        counter!(metric.name, "protocol" => "stream").increment(1);
    }
}
