//! The ways in which a connection fails.

/// The reason why a connection cannot be used any more.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The server has sent `connection.close`.
    #[error("the broker closed the connection: {0}")]
    Closed(CloseReason),
    /// The server's first bytes belong to another protocol or version.
    #[error("the answer is not AMQP 0-9-1; check the port, and whether it needs amqps")]
    WrongProtocol,
    /// The server has sent something that the protocol forbids.
    #[error("the broker violated AMQP 0-9-1: {0}")]
    Violation(String),
}

/// The server's reason for closing a channel or a connection.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{code} {text}")]
pub struct CloseReason {
    /// The reply code.
    pub code: u16,
    /// The reply text.
    pub text: String,
}

impl Error {
    pub(crate) fn violation(why: impl ToString) -> Self {
        Error::Violation(why.to_string())
    }

    pub(crate) fn closed(close: &amqp_codec::methods::connection::Close) -> Self {
        Error::Closed(CloseReason { code: close.reply_code, text: close.reply_text.to_string() })
    }
}
