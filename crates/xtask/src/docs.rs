//! `cargo xtask docs`: writes the tables of the reference that are generated from the code.

use std::path::Path;

use anyhow::Result;

use crate::{cargo, paths, rocksdb, shell};

/// The arguments that make cargo run the tests that compare the tables with the code. They can write the tables too:
/// only the product knows its metrics and routes, and this crate depends on none of it.
const TESTS: [&str; 2] = ["--lib", "reference::the_page_of"];
/// The variable that tells these tests to write the tables instead of comparing them.
const WRITES: &str = "WRITE_REFERENCE";

/// Installs what the build needs and writes the tables.
///
/// # Errors
/// When the product does not compile, or a page has no place for its tables.
pub fn run() -> Result<()> {
    let root = paths::root()?;
    rocksdb::ensure(&root)?;
    write(&root)
}

/// Writes the tables, as [`run`] does, when RocksDB's library is known to be there.
///
/// # Errors
/// As [`run`].
pub fn write(root: &Path) -> Result<()> {
    shell::run(cargo::for_tests(root, "test")?.args(TESTS).env(WRITES, "1"))
}
