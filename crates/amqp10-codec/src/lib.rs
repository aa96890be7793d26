//! The wire format of AMQP 1.0, for servers and clients: protocol headers, frames, performatives, SASL, termini,
//! delivery states and transactions, and RabbitMQ's addresses. The values and the sections of a message are in
//! [`message::amqp10`].
//!
//! Types have the names and fields of the specification. A field that is null has the specification's default, and
//! fields beyond the known ones are skipped. Decoding accepts any integer type whose value fits, and takes strings and
//! symbols for each other, since clients in dynamically typed languages do not tell them apart.
//!
//! Architecture invariant: no IO and no state. A payload is never copied on its way in. No input makes it panic, or
//! allocate more than in proportion to that input.

pub mod address;
mod composite;
pub mod condition;
mod error;
mod field;
mod frame;
mod map;
mod output;
mod performative;
pub mod sasl;
mod state;
mod terminus;
mod transaction;

pub use composite::Encode;
pub use condition::Error;
pub use error::DecodeError;
pub use field::{DeliveryTag, Symbol};
pub use frame::{FRAME_BYTES_MIN, Frame, FrameError, FrameKind, ProtocolHeader};
pub use map::Map;
pub use message::amqp10::Value;
pub use output::{FrameTooLarge, Output};
pub use performative::{
    Attach, Begin, Close, Detach, Disposition, End, Flow, Open, Performative, ReceiverSettleMode, Role,
    SenderSettleMode, Transfer,
};
pub use state::{
    Accepted, Declared, DeliveryState, Modified, Outcome, Received, Rejected, Released, TransactionalState,
};
pub use terminus::{Coordinator, Durability, ExpiryPolicy, Source, Target, TargetKind};
pub use transaction::{Control, Declare, Discharge, GlobalId};
