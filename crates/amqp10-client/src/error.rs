//! The reasons why a connection cannot be used any more.

use amqp10_codec::{DecodeError, FrameError, sasl};

/// The reason why a connection cannot be used any more.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The server has answered with the header of another protocol.
    #[error("the broker does not speak AMQP 1.0 with SASL")]
    OtherProtocol,
    /// The login has failed.
    #[error("the broker refused the login: SASL outcome {0:?}")]
    LoginRefused(sasl::Code),
    /// The server has ended the connection, the session or a link.
    #[error("the broker closed the {scope}{}", cause.as_ref().map_or_else(String::new, |cause| format!(": {cause}")))]
    Closed {
        /// `connection`, `session` or `link`.
        scope: &'static str,
        /// The error that it has named.
        cause: Option<amqp10_codec::Error>,
    },
    /// The session has as many links as the server allows.
    #[error("the broker allows no more than {0} links in a session")]
    TooManyLinks(usize),
    /// The server has broken a rule of the specification.
    #[error("the broker violated AMQP 1.0: {0}")]
    Violation(String),
}

impl Error {
    pub(crate) fn violation(rule: impl ToString) -> Self {
        Error::Violation(rule.to_string())
    }
}

impl From<FrameError> for Error {
    fn from(error: FrameError) -> Self {
        Error::violation(error)
    }
}

impl From<DecodeError> for Error {
    fn from(error: DecodeError) -> Self {
        Error::violation(error)
    }
}

impl From<message::amqp10::DecodeError> for Error {
    fn from(error: message::amqp10::DecodeError) -> Self {
        Error::violation(error)
    }
}
