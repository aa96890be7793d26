//! `cargo xtask install`: installs the broker in the folder for programs, as `cargo install` does, but with the RocksDB
//! library that is already built.

use std::{
    env,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result};

use crate::{cargo, paths};

/// Where to put it.
#[derive(Clone, Debug, clap::Args)]
pub struct InstallArgs {
    /// The folder; by default the one in which `cargo install` puts programs
    #[arg(long, value_name = "FOLDER")]
    to: Option<PathBuf>,
}

/// Builds the broker and copies it to the folder.
///
/// # Errors
/// When the build fails, or the folder cannot be written to.
pub fn run(args: InstallArgs) -> Result<()> {
    let binary = cargo::build_dist(&paths::root()?)?;
    let folder = args.to.map_or_else(standard, Ok)?;
    let file = put(&binary, &folder)?;
    println!("{} is there: {} server", file.display(), cargo::BROKER);
    let is_on_path = env::var_os("PATH").is_some_and(|path| env::split_paths(&path).any(|one| one == folder));
    if !is_on_path {
        println!("the shell does not look there yet: export PATH=\"{}:$PATH\"", folder.display());
    }
    Ok(())
}

/// The folder in which `cargo install` puts programs, unless cargo's configuration file names another.
fn standard() -> Result<PathBuf> {
    let set = |name: &str| env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
    let root = set("CARGO_INSTALL_ROOT").or_else(|| set("CARGO_HOME")).or_else(|| Some(set("HOME")?.join(".cargo")));
    Ok(root.context("neither CARGO_HOME nor HOME is set: name a folder with --to")?.join("bin"))
}

/// Copies the binary to the folder. It replaces an earlier one even while that runs.
fn put(binary: &Path, folder: &Path) -> Result<PathBuf> {
    let file = folder.join(cargo::BROKER);
    cargo::copy_executable(binary, &file)?;
    Ok(file)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_binary_takes_the_place_of_an_older_one() {
        let folder = tempfile::tempdir().unwrap();
        let (binary, bin) = (folder.path().join("built"), folder.path().join("a").join("bin"));
        for text in ["old", "new"] {
            fs::write(&binary, text).unwrap();
            let file = put(&binary, &bin).unwrap();
            assert_eq!(fs::read_to_string(file).unwrap(), text);
        }
        assert_eq!(fs::read_dir(&bin).unwrap().count(), 1);
    }
}
