//! The protocol's response codes.

/// The outcome of a request, or the reason for a close.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names are those of the protocol's reference")]
pub enum Code {
    Ok,
    StreamDoesNotExist,
    SubscriptionIdAlreadyExists,
    SubscriptionIdDoesNotExist,
    StreamAlreadyExists,
    StreamNotAvailable,
    SaslMechanismNotSupported,
    AuthenticationFailure,
    SaslError,
    SaslChallenge,
    AuthenticationFailureLoopback,
    VirtualHostAccessFailure,
    UnknownFrame,
    FrameTooLarge,
    InternalError,
    AccessRefused,
    PreconditionFailed,
    PublisherDoesNotExist,
    NoOffset,
    SaslCannotChangeMechanism,
    SaslCannotChangeUsername,
}

impl Code {
    pub(crate) fn from_wire(number: u16) -> Option<Self> {
        Some(match number {
            0x01 => Code::Ok,
            0x02 => Code::StreamDoesNotExist,
            0x03 => Code::SubscriptionIdAlreadyExists,
            0x04 => Code::SubscriptionIdDoesNotExist,
            0x05 => Code::StreamAlreadyExists,
            0x06 => Code::StreamNotAvailable,
            0x07 => Code::SaslMechanismNotSupported,
            0x08 => Code::AuthenticationFailure,
            0x09 => Code::SaslError,
            0x0a => Code::SaslChallenge,
            0x0b => Code::AuthenticationFailureLoopback,
            0x0c => Code::VirtualHostAccessFailure,
            0x0d => Code::UnknownFrame,
            0x0e => Code::FrameTooLarge,
            0x0f => Code::InternalError,
            0x10 => Code::AccessRefused,
            0x11 => Code::PreconditionFailed,
            0x12 => Code::PublisherDoesNotExist,
            0x13 => Code::NoOffset,
            0x14 => Code::SaslCannotChangeMechanism,
            0x15 => Code::SaslCannotChangeUsername,
            _ => return None,
        })
    }
}
