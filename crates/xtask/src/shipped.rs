//! Tests the packages as users get them, outside the checkout.

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result, ensure};
use cargo_metadata::MetadataCommand;

use crate::{
    cargo,
    cluster::{Cluster, ClusterSpec},
    git,
    image::Optimisation,
    install, package, paths, rocksdb, shell,
};

/// Builds the packages, and runs a cluster from the `.deb` and from the archive.
pub(crate) fn check_packages(root: &Path) -> Result<()> {
    let (packages, folder) = (root.join("target/package"), folder()?);
    for folder in [&packages, &folder] {
        if folder.exists() {
            fs::remove_dir_all(folder).with_context(|| format!("cannot remove {}", folder.display()))?;
        }
    }
    package::make(&package::PackageArgs::default(), Optimisation::Light)?;
    let archive = folder.join("archive");
    fs::create_dir_all(&archive).with_context(|| format!("cannot make {}", archive.display()))?;

    shell::quiet(Command::new("dpkg-deb").arg("--extract").arg(find(&packages, ".deb")?).arg(folder.join("deb")))?;
    check_cpus(&debian_broker()?)?;
    run_cluster("the .deb", &debian_broker()?)?;

    let mut unpack = Command::new("tar");
    unpack.args(["--strip-components=1", "-xf"]).arg(find(&packages, ".tar.zst")?).arg("-C").arg(&archive);
    shell::quiet(&mut unpack)?;
    run_cluster("the archive", &archive.join("usr/bin").join(cargo::BROKER))
}

/// Installs the checkout's last commit with `cargo install --git`, and runs a cluster from it. The build is
/// unoptimised, since `cargo xtask release` tests the optimised one.
pub(crate) fn check_cargo_install(root: &Path) -> Result<()> {
    let folder = folder()?;
    fs::create_dir_all(&folder).with_context(|| format!("cannot make {}", folder.display()))?;
    let mut install = Command::new("cargo");
    install.args(["install", "--force", "--locked", "--git", &format!("file://{}", root.display()), cargo::BROKER]);
    install.args(["--debug", "--config=profile.dev.opt-level=0", "--config=profile.dev.incremental=false"]);
    // Its own target folder keeps the dependencies for the next run, and leaves `release/quorate` alone.
    let target = paths::target()?.join("installed");
    clean_workspace_crates(root, &target)?;
    install.arg("--target-dir").arg(target).arg("--root").arg(folder.join("cargo"));
    rocksdb::compile(root, env::consts::ARCH)?;
    rocksdb::link_compiled(root, &mut install, env::consts::ARCH)?;
    shell::run(install.current_dir(&folder))?;
    run_cluster("cargo install --git", &folder.join("cargo/bin").join(cargo::BROKER))
}

/// Removes our own crates from a target folder. Cargo assumes that the files of a git checkout never change, and would reuse
/// what it built from an earlier commit.
fn clean_workspace_crates(root: &Path, target: &Path) -> Result<()> {
    let metadata = MetadataCommand::new().manifest_path(root.join("Cargo.toml")).no_deps().exec()?;
    let mut clean = Command::new("cargo");
    clean.current_dir(root).args(["clean", "--profile=dev", "--target-dir"]).arg(target);
    shell::run(clean.args(metadata.packages.iter().map(|package| format!("--package={}", package.name))))
}

/// Checks under QEMU that the broker starts on the oldest supported CPU, and names the missing features on older ones.
fn check_cpus(broker: &Path) -> Result<()> {
    const QEMU: &str = "qemu-x86_64";
    if env::consts::ARCH != "x86_64" {
        println!("skipped - old CPUs: only x86-64 has this check");
        return Ok(());
    }
    if shell::which(QEMU).is_none() {
        install::ensure(&["qemu-user"])?;
    }
    for (cpu, code, text) in [("qemu64", 1, " sse4_2 "), ("Nehalem", 1, "requires: pclmulqdq\n"), ("Westmere", 0, "")] {
        let output = Command::new(QEMU).args(["-cpu", cpu]).arg(broker).arg("--version").output()?;
        let error = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.code() == Some(code) && error.contains(text), "on {cpu}: {}: {error}", output.status);
        println!("ok - on {cpu} the broker exits with {code}");
    }
    Ok(())
}

/// Runs the Ansible role with the `.deb` on three test hosts, after [`check_packages`].
pub(crate) fn check_installers(root: &Path) -> Result<()> {
    if !install::is_root() || !install::is_debian() {
        println!("skipped: the test hosts need Debian and root");
        return Ok(());
    }
    install::ensure(&["iproute2", "mmdebstrap", "openssh-client", "openssl"])?;
    let package = find(&root.join("target/package"), ".deb")?;
    shell::run(Command::new("python3").current_dir(root).args(["-B", "cluster-tests/installers"]).arg(package))
}

/// Returns the static binary out of the `.deb`, after [`check_packages`].
pub(crate) fn debian_broker() -> Result<PathBuf> {
    Ok(folder()?.join("deb/usr/bin").join(cargo::BROKER))
}

/// In the target folder, which no other checkout uses during a run.
fn folder() -> Result<PathBuf> {
    Ok(paths::target()?.join("shipped"))
}

fn find(folder: &Path, ending: &str) -> Result<PathBuf> {
    let mut files = fs::read_dir(folder)?.flatten().map(|entry| entry.path());
    files.find(|file| file.to_string_lossy().ends_with(ending)).with_context(|| format!("no {ending} was built"))
}

/// Checks that a broker names the checkout's version and commit.
pub(crate) fn check_version(broker: &Path) -> Result<()> {
    let printed = shell::capture(Command::new(broker).arg("--version"))?;
    let commit = git::resolve(&paths::root()?, "HEAD")?;
    let expected = format!("{} {} ({commit:.8})", cargo::BROKER, env!("CARGO_PKG_VERSION"));
    ensure!(printed.trim() == expected, "it prints {printed:?} instead of {expected:?}");
    Ok(())
}

/// Starts three nodes, publishes with confirms, kills a node, and consumes the messages. The load generator fails if
/// one is missing.
fn run_cluster(source: &str, broker: &Path) -> Result<()> {
    check_version(broker).with_context(|| format!("the broker from {source} is not this checkout's"))?;
    let cluster = Cluster::new(ClusterSpec::beside(&folder()?, "shipped"));
    cluster.clean()?;
    let perf = |node: usize, what: &str| {
        let mut perf = Command::new(broker);
        shell::quiet(perf.args(["perf", "run", "--messages", "10000", what, "--uri", &cluster.spec().uris()[node]]))
    };
    let result = cluster.up(broker).and_then(|()| {
        perf(0, "--fill")?;
        cluster.kill(&[1])?;
        perf(1, "--drain")
    });
    cluster.down()?;
    result.with_context(|| format!("the broker from {source} failed"))?;
    println!("ok - a cluster from {source} keeps its messages when a node is killed");
    Ok(())
}
