//! Administration from the command line: `quorate ctl`, and the commands of `rabbitmqctl` and RabbitMQ's other tools.
//!
//! Every command is a client of a node's HTTP API. On the node's own machine it needs no password: whoever can read the
//! data directory can log in with the token that the node keeps there.

#![expect(clippy::print_stderr, reason = "what a command line tool is for")]

mod address;
mod bytes;
mod client;
mod commands;
pub mod compat;
pub mod hints;
pub mod key_files;
mod missing;
mod moves;
mod output;
mod private_file;
pub mod progress;
mod proxy;
mod secure;
mod target;
mod terminal;
mod tracking;
mod units;
mod view;

pub use client::{Client, Error, part};
pub use commands::{Args, run};
pub use target::Target;
