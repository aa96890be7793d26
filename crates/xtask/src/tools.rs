//! Cargo subcommands that tasks need, installed in the cache folder once for all clones.

use std::{
    env,
    ffi::OsString,
    path::{Path, PathBuf},
};

use anyhow::Result;

use crate::{cargo, paths, shell};

/// A program from crates.io in a fixed version.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Tool {
    name: &'static str,
    version: &'static str,
}

/// Makes the package for Debian.
pub(crate) const DEB: Tool = Tool { name: "cargo-deb", version: "3.8.0" };
/// Checks dependencies.
pub(crate) const DENY: Tool = Tool { name: "cargo-deny", version: "0.21.0" };
/// Compares the API of a crate with that of a release.
pub(crate) const SEMVER_CHECKS: Tool = Tool { name: "cargo-semver-checks", version: "0.46.0" };

impl Tool {
    /// Installs the program if it is missing, and returns its path.
    pub(crate) fn program(self, root: &Path) -> Result<PathBuf> {
        let folder = paths::cache()?.join("tools").join(format!("{}-{}", self.name, self.version));
        let program = folder.join("bin").join(self.name);
        if !program.is_file() {
            println!("installing {}, once on this machine", self.name);
            let mut install = cargo::command(root, &["install", self.name, "--locked", "--version", self.version])?;
            // These programs run for seconds, and would take minutes to optimise.
            install.args(["--debug", "--config", "profile.dev.debug=false", "--root"]).arg(&folder);
            install.args(["--config", "profile.dev.package.\"*\".opt-level=0"]);
            shell::run(install.env_remove("CARGO_TARGET_DIR"))?;
        }
        Ok(program)
    }

    /// Installs the program if it is missing, and returns a value for `PATH` with which cargo finds it.
    pub(crate) fn search_path(self, root: &Path) -> Result<OsString> {
        let program = self.program(root)?;
        let path = env::var_os("PATH").unwrap_or_default();
        Ok(env::join_paths(program.parent().map(Path::to_owned).into_iter().chain(env::split_paths(&path)))?)
    }
}
