//! Checks that the broker's build and the tests' build share their third-party crates, and that no crate of ours is
//! optimised for the tests.

use std::{collections::BTreeSet, fs, path::Path};

use anyhow::{Context, Result};
use cargo_metadata::MetadataCommand;

use crate::{cargo, shell};

/// Crates that may differ. proptest enables Unicode tables with which the broker would accept more patterns than the
/// one that users get.
const EXCEPTIONS: [&str; 1] = ["regex-syntax"];

/// Checks the workspace at `root`.
pub(super) fn check(root: &Path) -> Result<Vec<String>> {
    let tree = |packages: &[&str], edges: &str| {
        let format = ["tree", "--prefix", "none", "--format", "{p} {f}", "--edges", edges];
        shell::capture(&mut cargo::command(root, &[&format, packages].concat())?)
    };
    let broker = tree(cargo::BROKER_PACKAGES, "normal,no-proc-macro")?;
    let mut findings = compiled_twice(&broker, &tree(cargo::TEST_PACKAGES, "normal,dev,no-proc-macro")?);

    let manifest = fs::read_to_string(root.join("Cargo.toml")).context("cannot read Cargo.toml")?;
    let (_, overrides) = manifest.split_once("[profile.test.package]").unwrap_or_default();
    let metadata = MetadataCommand::new().manifest_path(root.join("Cargo.toml")).no_deps().exec()?;
    for package in metadata.workspace_packages() {
        let line = format!("{}.opt-level", package.name);
        if !overrides.lines().any(|other| other.starts_with(&line)) {
            findings.push(format!("Cargo.toml: add `{line} = 0` to [profile.test.package]"));
        }
    }
    Ok(findings)
}

/// Compares two outputs of `cargo tree`, whose lines are `NAME VERSION FEATURES`. Our own crates have a path too.
fn compiled_twice(broker: &str, tests: &str) -> Vec<String> {
    let crates = |tree: &str| -> BTreeSet<String> {
        let lines = tree.lines().map(|line| line.trim_end_matches("(*)").trim_end());
        lines.filter(|line| !line.contains(" (/")).map(str::to_owned).collect()
    };
    let is_exception = |line: &&String| line.split(' ').next().is_some_and(|name| EXCEPTIONS.contains(&name));
    let finding = |line| format!("{line}: a dev-dependency enables more features, so it is compiled twice");
    crates(broker).difference(&crates(tests)).filter(|line| !is_exception(line)).map(finding).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_third_party_crate_with_other_features_in_the_tests_is_reported() {
        let broker = "queue v0.1.0 (/q/crates/queue) \nbytes v1.0.0 std (*)\ntokio v1.0.0 rt\nregex-syntax v0.8.0 std";
        let tests =
            "queue v0.1.0 (/q/crates/queue) bugs\nbytes v1.0.0 std\ntokio v1.0.0 rt,test-util\nproptest v1.0.0 ";
        let findings = compiled_twice(broker, tests);
        assert!(matches!(&findings[..], [one] if one.starts_with("tokio v1.0.0 rt:")), "{findings:?}");
    }
}
