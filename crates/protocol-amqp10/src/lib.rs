//! Serves AMQP 1.0 on the broker's core (`docs/reference/amqp-1-0.md`).
//!
//! [`amqp10_connection`] has the protocol's state: sessions, windows, credit and delivery ids. This crate gives each link
//! a session of [`broker_core`], so that a link fails alone and never waits for another (ADR 0057). Attaching a link is a
//! chain of calls to that session, each of which continues when its response has come.
//!
//! Architecture invariant: this crate only translates. It decides nothing about users, queues or messages.

mod anonymous;
mod config;
mod connection;
mod consume;
mod detach;
mod direct;
mod dynamic;
mod errors;
mod filters;
mod handshake;
mod link;
mod listing;
mod management;
mod names;
mod publish;
mod source;
mod subscription;
mod takeover;
mod target;
mod transaction;
mod wire;

pub use config::{Config, DeliveryLimit, capabilities};
pub use connection::Amqp10Connection;
