//! Control groups for a kubelet: one in each hierarchy, which a namespace then shows as that hierarchy's root.

use std::{
    env, fs,
    os::unix::process::CommandExt as _,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result};
use xtask::shell;

const TREE: &str = "/sys/fs/cgroup";
const NAME: &str = "quorate-kubelet";
/// Set for the program that runs in the namespace.
const INSIDE: &str = "QUORATE_CHART_IN_GROUPS";

/// The groups of a run. They are removed with this value, with all that the kubelet has made in them.
#[derive(Debug)]
pub(in crate::control_plane) struct Groups(Vec<PathBuf>);

/// A hierarchy that this process is in.
struct Hierarchy {
    /// As in `/proc/self/cgroup`; empty for version 2.
    controllers: String,
    mount: PathBuf,
    /// The folder of this process's group.
    own: PathBuf,
}

impl Groups {
    /// Makes the groups.
    ///
    /// # Errors
    /// When another run uses them.
    pub(in crate::control_plane) fn create() -> Result<Self> {
        let mut groups = Groups(Vec::new());
        for hierarchy in hierarchies()? {
            let group = hierarchy.group();
            if group.exists() {
                remove(&group).context("another run has a kubelet")?;
            }
            fs::create_dir(&group).with_context(|| format!("cannot make {}", group.display()))?;
            groups.0.push(group.clone());
            if hierarchy.controllers.contains("cpuset") {
                for file in ["cpuset.cpus", "cpuset.mems"] {
                    fs::write(group.join(file), fs::read(hierarchy.own.join(file))?)?;
                }
            }
        }
        Ok(groups)
    }
}

impl Drop for Groups {
    fn drop(&mut self) {
        for group in &self.0 {
            remove(group).ok();
        }
    }
}

/// Joins the groups, and starts this program again in a namespace that shows no others. There, it mounts them and
/// returns. The caller has mounts of its own.
///
/// # Errors
/// When the kernel refuses.
pub(in crate::control_plane) fn enter() -> Result<()> {
    let hierarchies = hierarchies()?;
    if env::var_os(INSIDE).is_none() {
        hierarchies.iter().try_for_each(|hierarchy| join(&hierarchy.group()))?;
        let mut again = Command::new("unshare");
        again.args(["--cgroup", "--uts", "--ipc"]).arg(env::current_exe()?).args(env::args_os().skip(1));
        return Err(again.env(INSIDE, "1").exec()).context("cannot start unshare");
    }
    shell::quiet(Command::new("umount").args(["--lazy", TREE]))?;
    shell::quiet(Command::new("mount").args(["-t", "tmpfs", "tmpfs", TREE]))?;
    for Hierarchy { controllers, mount, .. } in &hierarchies {
        let (kind, options) = match controllers.as_str() {
            "" => ("cgroup2", "rw".to_owned()),
            named if named.starts_with("name=") => ("cgroup", format!("none,{named}")),
            others => ("cgroup", others.to_owned()),
        };
        fs::create_dir_all(mount)?;
        shell::quiet(Command::new("mount").args(["-t", kind, "-o", &options, kind]).arg(mount))?;
        if mount == Path::new(TREE) {
            // In version 2, only a group without processes can pass controllers on.
            fs::create_dir(mount.join("init"))?;
            join(&mount.join("init"))?;
        }
    }
    Ok(())
}

impl Hierarchy {
    /// The run's group: below this process's own, so that its limits apply, or beside it where version 2 forbids that.
    fn group(&self) -> PathBuf {
        let is_beside = self.mount == Path::new(TREE) && self.own != self.mount;
        if is_beside { self.own.with_file_name(NAME) } else { self.own.join(NAME) }
    }
}

fn hierarchies() -> Result<Vec<Hierarchy>> {
    let is_unified = Path::new(TREE).join("cgroup.controllers").exists();
    let hierarchy = |line: &str| {
        let (controllers, path) = line.split_once(':')?.1.split_once(':')?;
        let mount = match controllers {
            "" if is_unified => PathBuf::from(TREE),
            "" => Path::new(TREE).join("unified"),
            _ => Path::new(TREE).join(controllers.trim_start_matches("name=")),
        };
        let own = mount.join(path.trim_start_matches('/'));
        own.is_dir().then(|| Hierarchy { controllers: controllers.to_owned(), mount, own })
    };
    Ok(fs::read_to_string("/proc/self/cgroup")?.lines().filter_map(hierarchy).collect())
}

fn join(group: &Path) -> Result<()> {
    fs::write(group.join("cgroup.procs"), "0").with_context(|| format!("cannot join {}", group.display()))
}

fn remove(group: &Path) -> Result<()> {
    for entry in fs::read_dir(group)?.flatten().filter(|entry| entry.path().is_dir()) {
        remove(&entry.path())?;
    }
    Ok(fs::remove_dir(group)?)
}
