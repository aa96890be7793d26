//! `cargo xtask verify`: checks everything that can be checked without running the code. Changes nothing.

use std::path::Path;

use anyhow::Result;

use crate::{cargo, lints, page, paths, rocksdb, shell, test::step, tidy, tools};

/// Runs all steps.
///
/// # Errors
/// When a step fails.
pub fn run() -> Result<()> {
    let root = paths::root()?;
    step("format", || lints::check_format(&root))?;
    step("tidy", || tidy::check(&root))?;
    step("Go lints", || lints::check_go(&root))?;
    step("Python lints", || lints::check_python(&root))?;
    step("dependencies", || dependencies(&root))?;
    step("RocksDB", || rocksdb::ensure(&root))?;
    step("lints", || lints::check(&root))?;
    step("management page", || page::check(&root))?;
    step("documentation", || documentation(&root))
}

/// Checks the licenses and sources of all dependencies, and which crates use them.
pub(crate) fn dependencies(root: &Path) -> Result<()> {
    let mut deny = cargo::command(root, &["deny", "--locked", "--config", ".deny.toml", "check"])?;
    shell::run(deny.args(["bans", "licenses", "sources"]).env("PATH", tools::DENY.search_path(root)?))
}

/// Runs rustdoc with warnings as errors.
pub(crate) fn documentation(root: &Path) -> Result<()> {
    // Private items too: the documentation is for those who work here, and links to what they will read.
    let mut doc =
        cargo::command(root, &[&["doc", "--no-deps", "--document-private-items"], cargo::TEST_PACKAGES].concat())?;
    shell::run(doc.env("RUSTDOCFLAGS", "-D warnings -A rustdoc::private-intra-doc-links"))
}
