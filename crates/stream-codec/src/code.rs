//! The codes of answers.

/// The outcome of a request, or the reason for a close.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Code(pub u16);

#[expect(missing_docs, reason = "the names are those of the protocol's reference")]
impl Code {
    pub const OK: Code = Code(0x01);
    pub const STREAM_DOES_NOT_EXIST: Code = Code(0x02);
    pub const SUBSCRIPTION_ID_ALREADY_EXISTS: Code = Code(0x03);
    pub const SUBSCRIPTION_ID_DOES_NOT_EXIST: Code = Code(0x04);
    pub const STREAM_ALREADY_EXISTS: Code = Code(0x05);
    pub const STREAM_NOT_AVAILABLE: Code = Code(0x06);
    pub const SASL_MECHANISM_NOT_SUPPORTED: Code = Code(0x07);
    pub const AUTHENTICATION_FAILURE: Code = Code(0x08);
    pub const SASL_ERROR: Code = Code(0x09);
    pub const SASL_CHALLENGE: Code = Code(0x0a);
    pub const VIRTUAL_HOST_ACCESS_FAILURE: Code = Code(0x0c);
    pub const UNKNOWN_FRAME: Code = Code(0x0d);
    pub const FRAME_TOO_LARGE: Code = Code(0x0e);
    pub const INTERNAL_ERROR: Code = Code(0x0f);
    pub const ACCESS_REFUSED: Code = Code(0x10);
    pub const PRECONDITION_FAILED: Code = Code(0x11);
    pub const PUBLISHER_DOES_NOT_EXIST: Code = Code(0x12);
    pub const NO_OFFSET: Code = Code(0x13);
    pub const SASL_CANNOT_CHANGE_MECHANISM: Code = Code(0x14);
    pub const SASL_CANNOT_CHANGE_USERNAME: Code = Code(0x15);
}
