//! Encodes and decodes the packets of MQTT 3.1, 3.1.1 and 5, in both directions.
//!
//! Architecture invariant: no IO and no state. Decoding never copies a payload or panics, and allocates only in proportion
//! to the bytes that have arrived.

mod decode;
mod encode;
mod error;
mod packet;
pub mod properties;
pub mod topic;
mod values;

pub use error::{Error, Reason};
pub use packet::{Ack, AckKind, Connect, Options, Packet, Publish, Qos, RetainHandling, Version, Will};
pub use properties::{Properties, Property};
