//! The broker's answers and notices to a client, apart from those of its sessions.

use bytes::Bytes;
use types::ShortStr;

use crate::failure::Failure;

/// Something that a protocol has to tell its client, or to act on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClientEvent {
    /// The SASL mechanism has a challenge. The client's response goes to [`Client::respond`](super::Client::respond).
    Challenge(Bytes),
    /// The login has succeeded.
    LoggedIn,
    /// The login is refused. The reason is in the log, and the client must not be told it.
    LoginRefused,
    /// The login is refused because the response to a challenge is malformed, which the client may be told.
    MalformedResponse(String),
    /// The virtual host is open.
    Opened,
    /// The client may not enter the virtual host.
    OpenRefused(Failure),
    /// The new secret is accepted.
    SecretUpdated,
    /// The new secret is refused, with a reason if the client may be told it. The connection has to end.
    SecretRefused(Option<Failure>),
    /// The client's rights have changed. Its sessions check their consumers by themselves.
    RightsChanged,
    /// An alarm or a full quota blocks the client, which publishes.
    Blocked(ShortStr),
    /// The client may publish again.
    Unblocked,
    /// The connection has to end for this reason: an operator has closed it, or its user or virtual host is gone.
    ForceClose(String),
}
