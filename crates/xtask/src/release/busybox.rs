//! The BusyBox in the image `-compat`. Its license, the GPL, requires that its source is published with it.

use std::{fs, path::Path, process::Command};

use anyhow::{Context, Result};
use regex::Regex;

use super::{make_empty, pack};
use crate::{image, install, shell};

/// The release's file with the source.
pub(super) const SOURCE: &str = "busybox-source.tar";

/// A build of BusyBox.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct BusyBox {
    /// `Debian` or `Ubuntu`.
    pub(super) distribution: String,
    /// The version of the source package.
    pub(super) version: String,
}

impl BusyBox {
    /// Returns the build that goes into the image.
    pub(super) fn find() -> Result<Self> {
        let program = image::busybox_in(&install::unpack(image::BUSYBOX, &[])?)?;
        Self::from_help(&shell::capture(Command::new(program).arg("--help"))?)
    }

    fn from_help(help: &str) -> Result<Self> {
        // Debian appends `+b1` when it builds the same source again.
        let banner = Regex::new(r"^BusyBox \S+ \((\w+) (\S+?)(?:\+b\d+)?\)")?;
        let found = banner.captures(help).context("BusyBox does not name its package's version")?;
        Ok(BusyBox { distribution: found[1].to_owned(), version: found[2].to_owned() })
    }

    /// Writes [`SOURCE`] into `folder`. Few machines have apt's lists of sources, so they go into a temporary folder.
    pub(super) fn write_source(&self, folder: &Path) -> Result<()> {
        let work = make_empty(&folder.join("apt"))?;
        let files = make_empty(&work.join("busybox-source"))?;
        make_empty(&work.join("lists/partial"))?;
        let mut targets = Command::new("apt-get");
        targets.args(["indextargets", "--format", "deb-src $(REPO_URI) $(RELEASE) main", "Identifier: Packages"]);
        let sources = shell::capture(targets.arg("Component: main").arg(format!("Origin: {}", self.distribution)))?;
        fs::write(work.join("sources.list"), sources)?;
        let apt = |arguments: &[&str]| {
            let mut apt = Command::new("apt-get");
            for (option, path) in [
                ("Etc::SourceList", "sources.list"),
                ("Etc::SourceParts", "none"),
                ("State::Lists", "lists"),
                ("Cache", ""),
            ] {
                apt.arg("-o").arg(format!("Dir::{option}={}", work.join(path).display()));
            }
            shell::quiet(apt.args(arguments).current_dir(&files))
        };
        apt(&["update"])?;
        apt(&["source", "--download-only", "--only-source", &format!("busybox={}", self.version)]).context(
            "cannot get BusyBox's source; if it is outdated, delete debian/busybox-static in the cache folder",
        )?;
        pack(&folder.join(SOURCE), &files)?;
        fs::remove_dir_all(&work).with_context(|| format!("cannot remove {}", work.display()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_version_is_that_of_the_source_package() {
        let version = |help| BusyBox::from_help(help).ok().map(|busybox| busybox.version);
        assert_eq!(version("BusyBox v1.35.0 (Debian 1:1.35.0-4+deb12u1+b1) multi").unwrap(), "1:1.35.0-4+deb12u1");
        assert_eq!(version("BusyBox v1.36.1 (Ubuntu 1:1.36.1-6ubuntu3.1) multi").unwrap(), "1:1.36.1-6ubuntu3.1");
        assert_eq!(version("BusyBox v1.36.1 (2024-06-10 07:11:47 UTC) multi"), None);
    }
}
