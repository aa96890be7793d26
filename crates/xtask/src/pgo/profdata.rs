//! Finds an `llvm-profdata` that can read the counts of rustc's programs. Their format changes with LLVM's major version.

use std::{
    env,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result, ensure};

use crate::shell;

const PROGRAM: &str = "llvm-profdata";

/// Returns the program of rustup's component `llvm-tools`, or else the first on `PATH` that has the version of rustc's LLVM.
/// Without either, it installs the component.
///
/// # Errors
/// When there is none. The error tells how to get it.
pub(super) fn find(root: &Path) -> Result<PathBuf> {
    let rustc = |arguments: &[&str]| {
        let mut rustc = Command::new(env::var_os("RUSTC").unwrap_or_else(|| "rustc".into()));
        shell::capture(rustc.current_dir(root).args(arguments))
    };
    let major = llvm_major(&rustc(&["-vV"])?).context("rustc does not name the version of its LLVM")?;
    let component = Path::new(rustc(&["--print", "target-libdir"])?.trim()).with_file_name("bin");
    let path = env::var_os("PATH").unwrap_or_default();
    let mut candidates = candidates([component.clone()].into_iter().chain(env::split_paths(&path)), major);
    if let Some(program) = candidates.find(|program| major_of(program) == Some(major)) {
        return Ok(program);
    }
    // Debian and conda-forge get a new LLVM later than rustc does.
    let advice = || format!("there is no {PROGRAM} of LLVM {major}; run `rustup component add llvm-tools`");
    println!("installing rustup's llvm-tools, once on this machine");
    shell::quiet(Command::new("rustup").current_dir(root).args(["component", "add", "llvm-tools"]))
        .with_context(advice)?;
    let program = component.join(PROGRAM);
    ensure!(major_of(&program) == Some(major), advice());
    Ok(program)
}

/// Returns the files that the program may be. Debian adds the version to the name.
fn candidates(folders: impl Iterator<Item = PathBuf>, major: u32) -> impl Iterator<Item = PathBuf> {
    folders.flat_map(move |folder| [folder.join(PROGRAM), folder.join(format!("{PROGRAM}-{major}"))])
}

fn major_of(program: &Path) -> Option<u32> {
    // Older versions know `--version` only after a subcommand.
    let output = Command::new(program).args(["merge", "--version"]).output().ok()?;
    llvm_major(&String::from_utf8_lossy(&output.stdout))
}

/// Reads LLVM's major version from the output of `rustc -vV` or of an LLVM tool's `--version`.
fn llvm_major(text: &str) -> Option<u32> {
    let (_, version) = text.split_once("LLVM version")?;
    version.trim_start_matches([':', ' ']).split('.').next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_major_version_is_read_from_rustc_and_from_llvm_tools() {
        for (text, major) in [
            ("rustc 1.95.0 (59807616e 2026-04-14)\nrelease: 1.95.0\nLLVM version: 22.1.2\n", Some(22)),
            ("LLVM (http://llvm.org/):\n  LLVM version 22.1.2-rust-1.95.0-stable\n  Optimized build.\n", Some(22)),
            ("Debian LLVM version 14.0.6\n  Optimized build.\n", Some(14)),
            ("rustc 1.95.0\nCranelift version: 0.120.0\n", None),
        ] {
            assert_eq!(llvm_major(text), major, "{text}");
        }
    }

    #[test]
    fn each_folder_is_searched_for_the_plain_name_and_for_that_with_the_version() {
        let found: Vec<_> = candidates(["/a", "/b"].into_iter().map(PathBuf::from), 22).collect();
        let expected = ["/a/llvm-profdata", "/a/llvm-profdata-22", "/b/llvm-profdata", "/b/llvm-profdata-22"];
        assert_eq!(found, expected.map(PathBuf::from));
    }
}
