//! Tests streams from the outside. A [`Client`] speaks the stream protocol over any [`Transport`], a [`Workload`] uses
//! it as applications do, and an [`Oracle`] checks all that the clients of one stream observe.
//! [`bank`] is the workload and the checker for transactions over queues and streams.
//!
//! Architecture invariant: no IO, clock or randomness, so the simulation stays deterministic. It shares no code with the
//! product, so a mistake in the server's codec is not cancelled out. It is not part of `test-support`, whose counting
//! allocator would slow down the simulation.

pub mod bank;
mod client;
mod code;
mod frame;
mod oracle;
mod request;
mod workload;

pub use self::{
    client::{Client, Error, Transport},
    code::Code,
    frame::{Chunk, Content, Frame, Malformed, Response},
    oracle::{Member, Oracle, Progress, Query, Violation},
    request::{Entry, Request, Start},
    workload::Workload,
};
