//! Passes the commit to the compiler, and links the parts of the binary that are written in C.

use std::{env, path::Path, process::Command};

const ALLOCATOR: &str = "src/allocator.c";
const CPU_CHECK: &str = "src/cpu_check.c";
/// The top of the checkout, from this crate's folder.
const ROOT: &str = "../..";
/// Hex digits of the commit. The number is fixed, since git's own abbreviation differs between clones.
const COMMIT_DIGITS: usize = 8;

fn main() {
    if let Some(commit) = commit() {
        println!("cargo::rustc-env=BUILT_FROM_COMMIT={commit}");
    }
    link(ALLOCATOR, &mut cc::Build::new());
    // Only a build that uses more than plain x86-64 needs the check.
    let features = env::var("CARGO_CFG_TARGET_FEATURE").unwrap_or_default();
    if features.split(',').any(|feature| feature == "pclmulqdq") {
        link(CPU_CHECK, cc::Build::new().inherit_rustflags(false).flag("-march=x86-64").opt_level(0));
    }
}

/// Links a file as an object, since the linker would leave out a library that nothing refers to.
fn link(source: &str, build: &mut cc::Build) {
    println!("cargo::rerun-if-changed={source}");
    // Debian's cross compiler for Arm does not know this name of the standard, but accepts the files.
    build.flag_if_supported("-std=c23");
    for object in build.file(source).compile_intermediates() {
        println!("cargo::rustc-link-arg={}", object.display());
    }
}

/// Returns the commit that is checked out, and has cargo run this script again when that changes.
fn commit() -> Option<String> {
    // Sources that were unpacked inside another repository must not get that one's commit.
    if !Path::new(ROOT).join(".git").exists() {
        return None;
    }
    for name in ["HEAD", "refs/heads", "reftable"] {
        let path = Path::new(ROOT).join(git(&["rev-parse", "--git-path", name])?);
        // Cargo would take a missing file for a change in every build.
        if path.exists() {
            println!("cargo::rerun-if-changed={}", path.display());
        }
    }
    git(&["rev-parse", "--verify", "HEAD"])?.get(..COMMIT_DIGITS).map(str::to_owned)
}

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).current_dir(ROOT).output().ok()?;
    if !output.status.success() {
        return None;
    }
    Some(String::from_utf8(output.stdout).ok()?.trim().to_owned())
}
