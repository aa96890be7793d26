//! The frames of STOMP 1.0, 1.1 and 1.2.
//!
//! Architecture invariant: no IO, and no allocation beyond what has arrived. Decoding takes linear time, however the input is
//! divided.

mod decode;
mod encode;
mod frame;

pub use decode::{DecodeError, Decoder, HEAD_BYTES_MAX, HEADERS_MAX};
pub use encode::HeadWriter;
pub use frame::{Command, Frame, Version};
