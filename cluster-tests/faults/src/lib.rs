//! Runs a cluster under load, breaks its networks, disks and processes, and checks that the broker's guarantees hold.
//!
//! A run consists of nodes, which are real processes, each with a network and a disk of its own where the machine
//! allows that (`world`); of clients, which write down what they see (`history`); and of faults, which a `scenario`
//! makes on a `stage`. A `plan` says what the clients do, and `workload` does it over this crate's own AMQP clients
//! (`amqp`, `amqp10`). Afterwards the checkers (`check`) look for what must not be in the history, and `report` writes
//! the results. The clients of a stream (`streams`), of MQTT (`mqtt`) and of the `bank` are checked while they run.
//! `disk_sweep` damages each kind of file in each way, on small clusters without load. `isolation` checks that a
//! client that misbehaves does not harm other virtual hosts, and that quotas hold.
//!
//! Architecture invariant: this crate knows the broker only as a binary, through its public protocols. What counts as
//! right is written here and in `test-streams`, and is taken from nowhere in the product.
#![expect(clippy::print_stdout, reason = "a command line tool")]

pub mod amqp;
mod amqp10;
pub mod api;
mod bank;
pub mod check;
mod cover;
pub mod disk_sweep;
pub mod history;
pub mod host;
pub mod isolation;
mod mqtt;
mod numbered;
pub mod plan;
pub mod report;
pub mod scenario;
pub mod secure;
pub mod slot;
mod socket;
pub mod stage;
mod steady;
mod streams;
mod tour;
pub mod witness;
pub mod workload;
pub mod world;

pub use tour::{Shard, Tour, run};
