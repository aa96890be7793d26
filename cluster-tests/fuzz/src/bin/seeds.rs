//! Writes the files that the corpora start with.

use std::{env, path::PathBuf};

use anyhow::Context;

fn main() -> anyhow::Result<()> {
    let here = PathBuf::from(env::var("CARGO_MANIFEST_DIR").context("run this with `cargo run`")?);
    fuzz::seeds::write(&here.join("corpus"), &here.join("../../crates/replication/golden"))
}
