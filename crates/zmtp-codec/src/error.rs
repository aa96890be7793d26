//! The ways in which a client can break the protocol.

/// Input after which a connection cannot continue.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum Error {
    #[error("this port serves ZeroMQ, and the first bytes are no greeting of ZMTP 3")]
    NoGreeting,
    #[error("the mechanism is not supported: use NULL, PLAIN or CURVE")]
    UnknownMechanism,
    #[error("PLAIN is refused because zeromq.allow_plain is off: use CURVE")]
    PlainNotAllowed,
    #[error("CURVE is not set up: set zeromq.curve_secret_key_file")]
    NoServerKey,
    #[error("the client does not have this server's public CURVE key")]
    WrongServerKey,
    #[error("a CURVE command is not authentic, or repeats a nonce")]
    NotAuthentic,
    #[error("the socket type is not supported: use PUSH, PULL, PUB, SUB, REQ or DEALER")]
    UnknownSocketType,
    #[error("expected the command {0}")]
    Expected(&'static str),
    #[error("a command is malformed")]
    Malformed,
    #[error("a frame has the invalid flags {0:#04x}")]
    InvalidFlags(u8),
    #[error("a message or command is larger than the limit of {0} bytes")]
    TooLarge(usize),
    #[error("a message has more than {0} frames")]
    TooManyFrames(usize),
    #[error("the client sent ERROR: {0}")]
    OfPeer(String),
}
