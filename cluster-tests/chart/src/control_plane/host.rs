//! A host with a real kubelet, containerd and runc. It changes nothing outside the run's namespaces and folder, and has
//! no route by which an image could be pulled.

pub(super) mod groups;

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};
use serde_json::json;
use xtask::{install, shell};

use super::{
    access::{self, AUTHORITY, SERVER},
    plane::Plane,
    programs::Programs,
};
use crate::pods::{BRIDGE, HOST, Image};

/// The host's name in Kubernetes.
pub(super) const NAME: &str = "host";
const SOCKET: &str = "/run/containerd/containerd.sock";
/// The image of the process that holds a pod's namespaces.
const PAUSE: &str = "localhost/pause:1";
/// The kernel settings that a kubelet insists on. It is shown files with these values instead.
const SETTINGS: [(&str, &str); 6] = [
    ("vm/overcommit_memory", "1"),
    ("vm/panic_on_oom", "0"),
    ("kernel/panic", "10"),
    ("kernel/panic_on_oops", "1"),
    ("kernel/keys/root_maxkeys", "1000000"),
    ("kernel/keys/root_maxbytes", "25000000"),
];

/// The container runtime's files.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Host {
    /// The folder with containerd's programs.
    containerd: PathBuf,
    /// The folder with runc.
    runc: PathBuf,
    /// The folder with the network plugins.
    plugins: PathBuf,
    /// The archive of [`PAUSE`].
    pause: PathBuf,
}

impl Host {
    /// Unpacks Debian's packages into the cache, since installing containerd would start it.
    ///
    /// # Errors
    /// When they cannot be downloaded.
    pub(super) fn prepare(folder: &Path) -> Result<Self> {
        let unpacked = |package, path| anyhow::Ok(install::unpack(package, &[])?.join(path));
        Ok(Host {
            containerd: unpacked("containerd", "usr/bin")?,
            runc: unpacked("runc", "usr/sbin")?,
            plugins: unpacked("containernetworking-plugins", "usr/lib/cni")?,
            pause: Image::pause(&unpacked("catatonit", "usr/bin/catatonit")?, &folder.join("pause"))?.pack(PAUSE)?,
        })
    }

    /// The versions, for the head of a report.
    ///
    /// # Errors
    /// When a program does not start.
    pub(super) fn versions(&self) -> Result<String> {
        let versions = [self.containerd.join("containerd"), self.runc.join("runc")].map(|program| {
            Ok(shell::capture(Command::new(program).arg("--version"))?.lines().next().unwrap_or_default().to_owned())
        });
        Ok(versions.into_iter().collect::<Result<Vec<_>>>()?.join(", "))
    }

    /// Starts containerd and the kubelet, which end with the control plane.
    ///
    /// # Errors
    /// When the kernel refuses a mount, or containerd does not start.
    pub(super) fn start(&self, plane: &mut Plane, programs: &Programs, folder: &Path) -> Result<()> {
        isolate(folder)?;
        let path = env::var_os("PATH").unwrap_or_default();
        let path = [self.containerd.clone(), self.runc.clone()].into_iter().chain(env::split_paths(&path));
        let mut containerd = Command::new(self.containerd.join("containerd"));
        containerd.arg("--config").arg(self.configure(folder)?).env("PATH", env::join_paths(path)?);
        plane.spawn("containerd", &mut containerd)?;
        // It waits for the socket.
        shell::quiet(self.ctr().args(["images", "import"]).arg(&self.pause))?;
        let mut kubelet = programs.command("kubelet");
        kubelet.arg("--config").arg(configure_kubelet(folder)?).arg("--kubeconfig").arg(plane.config());
        plane.spawn("kubelet", kubelet.args([format!("--hostname-override={NAME}"), format!("--node-ip={HOST}")]))
    }

    /// Loads the image in an archive, and gives it this name too.
    ///
    /// # Errors
    /// When containerd refuses the archive.
    pub(super) fn load(&self, archive: &Path, name: &str) -> Result<()> {
        let names = || shell::capture(self.ctr().args(["images", "list", "--quiet"]));
        let before = names()?;
        shell::quiet(self.ctr().args(["images", "import"]).arg(archive))?;
        let after = names()?;
        let new = after.lines().find(|name| !name.starts_with("sha256:") && !before.lines().any(|old| old == *name));
        shell::quiet(self.ctr().args(["images", "tag", new.context("the archive has no new image")?, name]))
    }

    /// containerd's client.
    pub(super) fn ctr(&self) -> Command {
        let mut ctr = Command::new(self.containerd.join("ctr"));
        ctr.args(["--address", SOCKET, "--namespace", "k8s.io", "--connect-timeout", "60s"]);
        ctr
    }

    /// Writes the settings of containerd and of the pods' network. Returns containerd's file.
    fn configure(&self, folder: &Path) -> Result<PathBuf> {
        let networks = folder.join("networks");
        let range = json!({"subnet": "10.78.0.0/17", "rangeStart": "10.78.1.1", "gateway": HOST});
        let addresses = json!({"type": "host-local", "ranges": [[range]], "routes": [{"dst": "0.0.0.0/0"}]});
        let bridge = json!({"type": "bridge", "bridge": BRIDGE, "hairpinMode": true, "ipam": addresses});
        fs::create_dir_all(&networks)?;
        let network = json!({"cniVersion": "1.0.0", "name": "pods", "plugins": [bridge]});
        fs::write(networks.join("pods.conflist"), network.to_string())?;
        let settings = json!({
            "version": 2,
            "root": folder.join("containerd"),
            // They would make a folder in /opt, and load a kernel module.
            "disabled_plugins": ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"],
            "plugins": {"io.containerd.grpc.v1.cri": {
                "sandbox_image": PAUSE,
                // Its profile would be loaded into the machine's kernel.
                "disable_apparmor": true,
                // No container is safer from the OOM killer than the machine's other processes.
                "restrict_oom_score_adj": true,
                "cni": {"bin_dir": self.plugins, "conf_dir": networks},
            }},
        });
        let file = folder.join("containerd.toml");
        fs::write(&file, toml::to_string(&settings)?)?;
        Ok(file)
    }
}

fn configure_kubelet(folder: &Path) -> Result<PathBuf> {
    let settings = json!({
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "kind": "KubeletConfiguration",
        "containerRuntimeEndpoint": format!("unix://{SOCKET}"),
        "authentication": {"x509": {"clientCAFile": folder.join(AUTHORITY)}},
        "tlsCertFile": folder.join(access::file(SERVER, "crt")),
        "tlsPrivateKeyFile": folder.join(access::file(SERVER, "key")),
        "clusterDNS": [HOST],
        "clusterDomain": "cluster.local",
        "resolvConf": "",
        "volumePluginDir": folder.join("volume-plugins"),
        "protectKernelDefaults": true,
        "oomScoreAdj": 0,
        "makeIPTablesUtilChains": false,
        "failSwapOn": false,
        "failCgroupV1": false,
        // A full disk of the machine is no reason to evict pods, or to delete images that cannot be pulled again.
        "evictionHard": {"memory.available": "100Mi"},
        "imageGCHighThresholdPercent": 100,
    });
    let file = folder.join("kubelet.json");
    fs::write(&file, settings.to_string())?;
    Ok(file)
}

/// Covers the folders whose paths the kubelet and containerd have built in, and makes the kernel's settings read-only,
/// except for those of the run's own network.
fn isolate(folder: &Path) -> Result<()> {
    let bind = |options: &str, from: &Path, to: &Path| {
        shell::quiet(Command::new("mount").args(["-o", options]).arg(from).arg(to))
    };
    shell::quiet(Command::new("mount").args(["-t", "tmpfs", "tmpfs", "/run"]))?;
    for (own, covered) in [("lib", "/var/lib"), ("logs", "/var/log")] {
        fs::create_dir_all(folder.join(own))?;
        bind("bind", &folder.join(own), Path::new(covered))?;
    }
    let settings = Path::new("/proc/sys");
    bind("bind", &settings.join("net"), &settings.join("net"))?;
    for (name, value) in SETTINGS {
        let file = Path::new("/run").join(name.replace('/', "."));
        fs::write(&file, value)?;
        bind("bind", &file, &settings.join(name))?;
    }
    bind("rbind,ro", settings, settings)?;
    // The mounts were made private first, so this shares them only with containers.
    shell::quiet(Command::new("mount").args(["--make-rshared", "/"]))
}
