//! Checks from outside what clients may rely on, against a running three-node cluster: with stock client libraries,
//! with bytes that no client library would send, and with the loss of all nodes at once.
//!
//! The same stock clients run against RabbitMQ with `--uri`, which gives the reference answer.
#![expect(clippy::print_stdout, reason = "a command line tool")]

pub mod adversarial;
pub mod amqp10;
pub mod bad_input;
pub mod behaviours;
pub mod bystander;
pub mod conversions;
pub mod edges;
mod go;
pub mod life;
pub mod links;
pub mod minority;
pub mod ordinary;
pub mod power_loss;
mod program;
pub mod protocols;
pub mod report;
pub mod rust_client;
pub mod sasl;
pub mod secure;
pub mod senders;
pub mod stock;
pub mod suites;
pub mod tools;
mod wire;

use anyhow::{Context, Result};

/// How long something that must happen may take. After that it counts as not happening.
const DEADLINE: std::time::Duration = std::time::Duration::from_secs(20);

/// Runs a future of the Rust client to its end.
///
/// # Errors
/// When no runtime can be made, or the future fails.
fn block_on<T>(future: impl Future<Output = Result<T>>) -> Result<T> {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build();
    runtime.context("cannot make a runtime")?.block_on(future)
}
