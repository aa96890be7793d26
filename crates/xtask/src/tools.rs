//! Programs that tasks need, installed in the cache folder once for all clones.

use std::{
    env,
    ffi::OsString,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result};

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
pub(crate) const DENY: Tool = Tool { name: "cargo-deny", version: "0.22.3" };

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

/// A program from conda-forge in a fixed version.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CondaTool {
    name: &'static str,
    package: &'static str,
    version: &'static str,
}

/// Checks the workflows of GitHub Actions.
pub(crate) const ACTIONLINT: CondaTool = CondaTool { name: "actionlint", package: "actionlint", version: "1.7.12" };
/// Runs Compose files.
pub(crate) const COMPOSE: CondaTool = CondaTool { name: "docker-compose", package: "docker-compose", version: "5.5.1" };
/// Packs the chart.
pub(crate) const HELM: CondaTool = CondaTool { name: "helm", package: "kubernetes-helm", version: "4.2.0" };

impl CondaTool {
    /// Installs the program if it is missing, and returns its path. Without micromamba, one on `PATH` is used.
    pub(crate) fn program(self) -> Result<PathBuf> {
        let CondaTool { name, package, version } = self;
        let folder = paths::cache()?.join("tools").join(format!("{package}-{version}"));
        let program = folder.join("bin").join(name);
        if !program.is_file() {
            let Some(micromamba) = shell::which("micromamba") else {
                return shell::which(name).with_context(|| format!("please install {name} or micromamba"));
            };
            println!("installing {name}, once on this machine");
            let mut create = Command::new(micromamba);
            create.args(["create", "--yes", "--override-channels", "--channel", "conda-forge", "--prefix"]);
            shell::quiet(create.arg(&folder).arg(format!("{package}={version}")))?;
        }
        Ok(program)
    }
}
