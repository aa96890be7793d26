//! The reasons for which a connection ends.

use broker_core::Failure;

#[derive(Debug)]
pub(crate) struct End {
    pub(crate) cause: Cause,
    pub(crate) text: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    /// The client, an operator or the node's shutdown has ended it.
    Wanted,
    LoginRefused,
    /// The client lacks a right.
    Denied,
    /// The client has sent something invalid.
    Invalid,
    /// Another attempt may succeed. So a handshake gets no ERROR, after which libzmq would never reconnect.
    Temporary,
}

impl Cause {
    pub(crate) fn with(self, text: impl Into<String>) -> End {
        End { cause: self, text: text.into() }
    }
}

impl From<&Failure> for End {
    fn from(failure: &Failure) -> Self {
        if failure.is_denial() { Cause::Denied } else { Cause::Temporary }.with(failure.to_string())
    }
}

impl From<zmtp_codec::Error> for End {
    fn from(error: zmtp_codec::Error) -> Self {
        Cause::Invalid.with(error.to_string())
    }
}
