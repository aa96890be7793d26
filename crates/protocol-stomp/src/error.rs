//! Errors, and the other reasons for which a connection ends.

use std::borrow::Cow;

use broker_core::Failure;
use bytes::Bytes;
use stomp_codec::DecodeError;

/// The content of an ERROR frame.
#[derive(Clone, Debug)]
pub(crate) struct Error {
    /// The header `message`. It is RabbitMQ's, where that has the same error.
    pub(crate) title: Cow<'static, str>,
    pub(crate) text: String,
    /// The `receipt` of the frame that has caused it.
    pub(crate) receipt: Option<Bytes>,
}

#[derive(Clone, Debug)]
pub(crate) enum End {
    /// With a reason for the log.
    ByClient(&'static str),
    ByOperator(Error),
    Failed(Error),
}

impl Error {
    pub(crate) fn new(title: impl Into<Cow<'static, str>>, text: impl Into<String>) -> Self {
        Error { title: title.into(), text: text.into(), receipt: None }
    }

    pub(crate) fn header(name: &str, rule: &str) -> Self {
        Error::new("Invalid header", format!("the header '{name}' must {rule}"))
    }
}

impl From<&Failure> for Error {
    fn from(failure: &Failure) -> Self {
        Error::new(failure.kind.name().to_ascii_lowercase(), failure.to_string())
    }
}

impl From<DecodeError> for Error {
    fn from(error: DecodeError) -> Self {
        Error::new("Invalid frame", error.to_string())
    }
}
