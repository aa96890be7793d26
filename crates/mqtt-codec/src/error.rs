//! Reason codes, and the errors that end a connection.

use std::borrow::Cow;

/// A reason code of MQTT 5. In a SUBACK, 0 to 2 is the granted QoS.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Reason(pub u8);

#[expect(missing_docs, reason = "the names are those of the standard")]
impl Reason {
    pub const SUCCESS: Reason = Reason(0x00);
    pub const DISCONNECT_WITH_WILL: Reason = Reason(0x04);
    pub const NO_MATCHING_SUBSCRIBERS: Reason = Reason(0x10);
    pub const NO_SUBSCRIPTION_EXISTED: Reason = Reason(0x11);
    pub const UNSPECIFIED_ERROR: Reason = Reason(0x80);
    pub const MALFORMED_PACKET: Reason = Reason(0x81);
    pub const PROTOCOL_ERROR: Reason = Reason(0x82);
    pub const IMPLEMENTATION_SPECIFIC_ERROR: Reason = Reason(0x83);
    pub const UNSUPPORTED_PROTOCOL_VERSION: Reason = Reason(0x84);
    pub const CLIENT_IDENTIFIER_NOT_VALID: Reason = Reason(0x85);
    pub const BAD_USER_NAME_OR_PASSWORD: Reason = Reason(0x86);
    pub const NOT_AUTHORIZED: Reason = Reason(0x87);
    pub const SERVER_UNAVAILABLE: Reason = Reason(0x88);
    pub const SERVER_SHUTTING_DOWN: Reason = Reason(0x8b);
    pub const BAD_AUTHENTICATION_METHOD: Reason = Reason(0x8c);
    pub const KEEP_ALIVE_TIMEOUT: Reason = Reason(0x8d);
    pub const SESSION_TAKEN_OVER: Reason = Reason(0x8e);
    pub const TOPIC_FILTER_INVALID: Reason = Reason(0x8f);
    pub const TOPIC_NAME_INVALID: Reason = Reason(0x90);
    pub const PACKET_IDENTIFIER_NOT_FOUND: Reason = Reason(0x92);
    pub const RECEIVE_MAXIMUM_EXCEEDED: Reason = Reason(0x93);
    pub const TOPIC_ALIAS_INVALID: Reason = Reason(0x94);
    pub const PACKET_TOO_LARGE: Reason = Reason(0x95);
    pub const QUOTA_EXCEEDED: Reason = Reason(0x97);
    pub const ADMINISTRATIVE_ACTION: Reason = Reason(0x98);
}

impl Reason {
    /// The reasons for which a CONNACK of MQTT 3 has a return code, from 0 on.
    pub(crate) const OF_RETURN_CODES: [Reason; 6] = [
        Reason::SUCCESS,
        Reason::UNSUPPORTED_PROTOCOL_VERSION,
        Reason::CLIENT_IDENTIFIER_NOT_VALID,
        Reason::SERVER_UNAVAILABLE,
        Reason::BAD_USER_NAME_OR_PASSWORD,
        Reason::NOT_AUTHORIZED,
    ];

    /// Returns whether it reports a failure.
    pub fn is_failure(self) -> bool {
        self.0 >= 0x80
    }
}

/// A refusal, with its explanation for the peer and the log.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub struct Error {
    /// The code.
    pub reason: Reason,
    /// The explanation.
    pub text: Cow<'static, str>,
}

impl Error {
    /// Makes an error.
    pub fn new(reason: Reason, text: impl Into<Cow<'static, str>>) -> Self {
        Error { reason, text: text.into() }
    }

    /// Makes the error for a packet that can be read, but is not allowed.
    pub fn protocol(text: impl Into<Cow<'static, str>>) -> Self {
        Error::new(Reason::PROTOCOL_ERROR, text)
    }

    pub(crate) fn malformed(text: impl Into<Cow<'static, str>>) -> Self {
        Error::new(Reason::MALFORMED_PACKET, text)
    }
}
