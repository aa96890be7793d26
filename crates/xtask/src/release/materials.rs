//! The bill of materials in the format CycloneDX: the foreign code in the binary and in the images.
//!
//! The crates come from `cargo tree`. Tools that read `cargo metadata` would list those that only tests enable.

use std::{collections::BTreeSet, fs, path::Path, process::Command};

use anyhow::{Context, Result, ensure};
use regex::Regex;
use serde_json::{Value, json};

use super::{VERSION, busybox::BusyBox};
use crate::{cargo, git, shell};

/// The libraries in the management UI, as its bundler lists them.
const UI_LICENSES: &str = "crates/page/dist/licenses.txt";

/// Returns the document for the checkout and this machine's compilers.
pub(super) fn list(root: &Path, busybox: &BusyBox) -> Result<Value> {
    let mut tree = cargo::command(root, &["tree", "--locked", "--package", cargo::BROKER, "--prefix", "none"])?;
    tree.args(["--color", "never", "--edges", "normal,no-proc-macro", "--format", "{p}|{l}|"]);
    let mut components = crates(&shell::capture(&mut tree)?)?;
    components.extend(ui_libraries(&fs::read_to_string(root.join(UI_LICENSES))?)?);
    for (name, license, program, argument, word) in [
        ("rust-std", "MIT OR Apache-2.0", "rustc", "--version", 1),
        ("glibc", "LGPL-2.1-or-later", "getconf", "GNU_LIBC_VERSION", 1),
        ("gcc-runtime", "GPL-3.0-or-later WITH GCC-exception-3.1", "gcc", "-dumpfullversion", 0),
    ] {
        let output = shell::capture(Command::new(program).arg(argument).current_dir(root))?;
        let version = output.split_whitespace().nth(word).with_context(|| format!("{program} prints no version"))?;
        components.push(component("generic", name, version, license));
    }
    let mut shell =
        component(&format!("deb/{}", busybox.distribution.to_lowercase()), "busybox", &busybox.version, "GPL-2.0-only");
    shell["type"] = json!("application");
    shell["description"] = json!(format!("Only in the image quorate:{VERSION}-compat"));
    components.push(shell);
    let mut broker = component("generic", cargo::BROKER, VERSION, env!("CARGO_PKG_LICENSE"));
    broker["type"] = json!("application");
    broker["properties"] = json!([{ "name": "commit", "value": git::resolve(root, "HEAD")? }]);
    Ok(json!({
        "bomFormat": "CycloneDX", "specVersion": "1.5", "version": 1,
        "metadata": { "component": broker }, "components": components,
    }))
}

/// Reads lines of the form `NAME vVERSION|LICENSE|`. Our own crates have their path after the version.
fn crates(tree: &str) -> Result<Vec<Value>> {
    let lines: BTreeSet<_> = tree.lines().filter_map(|line| line.rsplit_once('|')?.0.split_once('|')).collect();
    let foreign = lines.into_iter().filter(|(package, _)| !package.contains(" (/")).map(|(package, license)| {
        let (name, version) = package.split_once(" v").with_context(|| format!("{package} has no version"))?;
        ensure!(!license.is_empty(), "{package} names no license");
        // Older crates separate alternatives with a slash.
        Ok(component("cargo", name, version, &license.split('/').map(str::trim).collect::<Vec<_>>().join(" OR ")))
    });
    foreign.collect()
}

fn ui_libraries(licenses: &str) -> Result<Vec<Value>> {
    let heading = Regex::new(r"(?m)^## (\S+) - (\S+) \((.+)\)$")?;
    let libraries: Vec<_> =
        heading.captures_iter(licenses).map(|found| component("npm", &found[1], &found[2], &found[3])).collect();
    ensure!(libraries.len() == licenses.matches("\n## ").count(), "{UI_LICENSES} has a heading of an unknown form");
    Ok(libraries)
}

/// `kind` is the start of a package URL, by which scanners look up vulnerabilities.
fn component(kind: &str, name: &str, version: &str, license: &str) -> Value {
    let purl = format!("pkg:{kind}/{}@{}", name.replace('@', "%40"), version.replace('+', "%2B"));
    json!({ "type": "library", "name": name, "version": version, "purl": purl, "licenses": [{ "expression": license }] })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_foreign_crate_is_listed_once_and_needs_a_license() {
        let listed = crates("queue v0.1.0 (/q/queue)|MIT|\nz v1.0.0+2|MIT/ISC|\nz v1.0.0+2|MIT/ISC| (*)\n").unwrap();
        assert_eq!(listed.len(), 1);
        assert_eq!(listed[0]["purl"], "pkg:cargo/z@1.0.0%2B2");
        assert_eq!(listed[0]["licenses"][0]["expression"], "MIT OR ISC");
        assert!(crates("z v1.0.0||\n").is_err());
    }

    #[test]
    fn the_libraries_of_the_management_ui_are_listed() {
        let licenses = fs::read_to_string(crate::paths::root().unwrap().join(UI_LICENSES)).unwrap();
        let purls = json!(ui_libraries(&licenses).unwrap()).to_string();
        assert!(purls.contains("pkg:npm/preact@") && purls.contains("pkg:npm/%40preact/signals@"), "{purls}");
        assert!(ui_libraries("\n## library without a version\n").is_err());
    }
}
