//! This crate has only tests: those of [the core](../broker_core/index.html) together with its protocols.
