//! Feeds the product's decoders with bytes from outside. Each target is a function of those bytes: it returns, or
//! panics because something is wrong.
//!
//! [`targets`] has one function for each decoder. libFuzzer looks for bytes that break one (`fuzz_targets`); the tests
//! feed them the files in `corpus`; [`seeds`] makes the files that a corpus starts with.

pub mod input;
pub mod memory;
pub mod seeds;
pub mod targets;
