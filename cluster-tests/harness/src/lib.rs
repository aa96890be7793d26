//! Starts nodes for tests and tasks. `harness.py` beside this crate does the same for Python.
//!
//! A [`Node`] is a folder and its addresses, on ports from [`free_port`]. A [`Process`] runs the broker there, and [`until`]
//! waits for what it does.
//!
//! Architecture invariant: this crate knows the broker only as a binary, so that `xtask` can use it before that is compiled.

pub mod http;
mod node;
mod ports;
mod process;
mod wait;

pub use self::{
    node::{Node, STATE_HOME},
    ports::{free_address, free_port},
    process::{Process, log_tail},
    wait::until,
};
