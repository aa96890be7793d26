//! The programs of a control plane: those on the `PATH`, or those in the cache folder, into which micromamba installs them.

use std::{
    env,
    ffi::OsString,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Result, bail};
use xtask::{paths, shell};

/// Programs that belong together: one folder has to have them all, since their versions must fit.
struct Set {
    /// The folder in the cache folder.
    prefix: &'static str,
    programs: &'static [&'static str],
    packages: &'static [&'static str],
    /// What to install where there is no micromamba.
    advice: &'static str,
}

const KUBERNETES: Set = Set {
    prefix: "conda-k8s",
    programs: &["kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubelet", "kubectl", "helm"],
    packages: &["kubernetes-server=1.34", "kubernetes-client=1.34", "kubernetes-helm=4"],
    advice: "kube-apiserver, kube-controller-manager, kube-scheduler, kubelet, kubectl and helm into one folder of the PATH",
};
const ETCD: Set =
    Set { prefix: "conda-etcd", programs: &["etcd"], packages: &["etcd"], advice: "etcd 3.4 or later onto the PATH" };

/// The folders with the programs.
#[derive(Clone, Debug)]
pub(super) struct Programs {
    kubernetes: PathBuf,
    etcd: PathBuf,
}

impl Programs {
    /// Finds the programs, or installs them.
    ///
    /// # Errors
    /// When some are missing and there is no micromamba, or it fails.
    pub(super) fn find() -> Result<Self> {
        Ok(Programs { kubernetes: folder(&KUBERNETES)?, etcd: folder(&ETCD)? })
    }

    /// A command that runs the program of that name.
    pub(super) fn command(&self, program: &str) -> Command {
        let folder = if program == "etcd" { &self.etcd } else { &self.kubernetes };
        Command::new(folder.join(program))
    }

    /// The `PATH` with which a shell finds kubectl and Helm.
    ///
    /// # Errors
    /// When their folder's name has a colon.
    pub(super) fn path(&self) -> Result<OsString> {
        let path = env::var_os("PATH").unwrap_or_default();
        Ok(env::join_paths([self.kubernetes.clone()].into_iter().chain(env::split_paths(&path)))?)
    }

    /// The versions, for the head of a report.
    ///
    /// # Errors
    /// When a program does not tell.
    pub(super) fn versions(&self) -> Result<String> {
        let kubernetes = shell::capture(self.command("kube-apiserver").arg("--version"))?;
        let helm = shell::capture(self.command("helm").args(["version", "--template", "{{.Version}}"]))?;
        let etcd = shell::capture(self.command("etcd").arg("--version"))?;
        let etcd = etcd.lines().next().unwrap_or_default().replace(" Version:", "");
        Ok(format!("{}, Helm {}, {etcd}", kubernetes.trim(), helm.trim()))
    }
}

fn folder(set: &Set) -> Result<PathBuf> {
    let prefix = paths::cache()?.join(set.prefix);
    let is_whole = |folder: &Path| set.programs.iter().all(|program| folder.join(program).is_file());
    let path = env::var_os("PATH").unwrap_or_default();
    let mut folders = env::split_paths(&path).chain([prefix.join("bin")]);
    if let Some(folder) = folders.find(|folder| is_whole(folder)) {
        return Ok(folder);
    }
    if shell::which("micromamba").is_none() {
        bail!("please install {}, or micromamba, with which this task installs them", set.advice);
    }
    println!("installing {}", set.packages.join(", "));
    let mut mamba = Command::new("micromamba");
    mamba.args(["create", "--yes", "--channel", "conda-forge", "--prefix"]).arg(&prefix).args(set.packages);
    shell::quiet(&mut mamba)?;
    Ok(prefix.join("bin"))
}
