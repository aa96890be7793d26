//! The reasons for which a connection ends.

use std::fmt;

/// The reason why a connection is over.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Ending {
    /// The client has sent `Close`.
    ByClient {
        code: u16,
        reason: String,
    },
    /// An operator or a shutdown has ended it. As in RabbitMQ, the client gets no `Close`, so that it connects again.
    Forced(String),
    /// The client has made an error, or was refused.
    Failed(String),
    /// The socket has ended without `Close`.
    Lost,
    HandshakeTimeout,
    HeartbeatTimeout,
}

impl Ending {
    /// Returns whether the client or its network has done something wrong.
    pub(crate) fn is_fault(&self) -> bool {
        matches!(self, Ending::Failed(_) | Ending::HandshakeTimeout | Ending::HeartbeatTimeout)
    }
}

impl fmt::Display for Ending {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Ending::ByClient { code, reason } => write!(f, "the client closed it: {code} {reason}"),
            Ending::Forced(reason) => write!(f, "CONNECTION_FORCED - {reason}"),
            Ending::Failed(reason) => f.write_str(reason),
            Ending::Lost => f.write_str("the client closed its socket without a Close frame"),
            Ending::HandshakeTimeout => f.write_str("the client did not log in in time"),
            Ending::HeartbeatTimeout => f.write_str("the client sent nothing for three heartbeat intervals"),
        }
    }
}
