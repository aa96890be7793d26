//! The project's tasks: everything that `cargo xtask` does, one module per task, and what the tasks share.
//!
//! Architecture invariant: this crate depends on no crate of the product, so that it can install what they need before
//! they are compiled. No part of it runs in the broker.
#![expect(clippy::print_stdout, reason = "a command line tool")]

pub mod bench;
pub mod cargo;
pub mod chart;
pub mod cluster;
pub mod codegen;
mod conformance;
mod cpu_time;
pub mod demo;
pub mod docs;
pub mod faults;
pub mod fix;
pub mod fuzz;
mod git;
pub mod image;
pub mod install;
pub mod lints;
pub mod onto_path;
pub mod openstack;
pub mod package;
pub mod page;
pub mod paths;
mod pgo;
pub mod process;
pub mod python;
pub mod rabbitmq;
pub mod release;
mod released;
pub mod rocksdb;
mod shared_target;
pub mod shell;
mod shipped;
pub mod sim;
pub mod soak;
pub mod test;
pub mod tidy;
mod tools;
pub mod verify;
