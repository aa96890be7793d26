//! Certificates in files, and who gets a connection with them.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

mod files;
mod foreign;
mod handshake;
mod refresh;
mod revocation;
mod site;
