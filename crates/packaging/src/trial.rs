//! Tries the package for Debian on a root folder with nothing but Debian in it: install, run, upgrade, remove.

mod machine;

use std::{path::PathBuf, process::Command};

use anyhow::{Context, Result, ensure};
use xtask::{install, python, shell};

use crate::{deb, origin::Origin, package::PackageArgs};
use machine::Machine;

/// The client that publishes and consumes.
const CLIENT: &str = include_str!("../assets/trial.py");
const PIKA: &str = "pika==1.5.2";
/// How many messages are published before the upgrade.
const MESSAGES: u32 = 1000;
/// The greatest exposure of the service that is accepted, in tenths, as systemd counts it from 0 to 100.
const EXPOSURE_MAX: &str = "20";

/// Makes the package in two versions and tries them.
///
/// # Errors
/// When a package cannot be made, or does not do what it should.
pub(crate) fn run(args: &PackageArgs) -> Result<()> {
    let root = shell::capture(Command::new("id").arg("-u"))?.trim() == "0";
    ensure!(root, "trying a package needs root: it is installed in a folder with a Debian of its own");
    if shell::which("mmdebstrap").is_none() {
        install::install(&["mmdebstrap"])?;
    }
    let folder = args.origin.to.join("trial");
    let python = python::environment(&folder.join("venv"), &[PIKA])?;
    let script = folder.join("trial.py");
    std::fs::write(&script, CLIENT).with_context(|| format!("cannot write {}", script.display()))?;
    let version =
        |version: String| deb::write(&Origin { version, to: folder.clone(), ..args.origin.clone() }, &args.cargo_deb);
    let (old, new) = (version(args.origin.version.clone())?, version(format!("{}+next", args.origin.version))?);
    println!("making a Debian in {}", folder.join("root").display());
    let mut machine = Machine::new(&folder.join("root"))?;
    let client = |port: u16, what: &str, count: u32| {
        let (port, count) = (port.to_string(), count.to_string());
        shell::quiet(Command::new(&python).arg(&script).args([&port, what, &count])).context("the client failed")
    };
    try_out(&mut machine, &client, (&old, &new))
}

/// A client that does something `count` times at a port.
type Client<'a> = &'a dyn Fn(u16, &str, u32) -> Result<()>;

fn try_out(machine: &mut Machine, client: Client<'_>, (old, new): (&PathBuf, &PathBuf)) -> Result<()> {
    machine.install(old)?;
    ensure!(machine.owner("var/lib/quorate")? != 0, "the data directory belongs to root");
    check_unit(machine)?;
    client(machine.start()?, "publish", MESSAGES)?;
    machine.stop()?;
    println!("installed, started as the user quorate, published {MESSAGES} messages");
    machine.change_settings("# ours\n")?;
    machine.install(new)?;
    ensure!(machine.settings()?.ends_with("# ours\n"), "the upgrade has replaced changed settings");
    client(machine.start()?, "consume", MESSAGES / 2)?;
    machine.stop()?;
    println!("upgraded, the settings and the messages are there");
    machine.apt(&["remove", "quorate"])?;
    ensure!(!machine.has("usr/bin/quorate"), "the package is removed, and its binary is there");
    ensure!(machine.has("var/lib/quorate/store"), "removing the package has deleted the data");
    machine.install(new)?;
    client(machine.start()?, "consume", MESSAGES / 2)?;
    machine.stop()?;
    println!("removed and installed again, the data was still there");
    ensure!(machine.has("var/lib/quorate-state/cluster-secret"), "the state directory has no cluster secret");
    machine.apt(&["purge", "quorate"])?;
    for path in ["var/lib/quorate", "var/lib/quorate-state", "etc/quorate"] {
        ensure!(!machine.has(path), "purging the package has left /{path}");
    }
    println!("purged, nothing is left");
    machine.delete()
}

/// Lets systemd read the unit, where this machine has it.
fn check_unit(machine: &Machine) -> Result<()> {
    if shell::which("systemd-analyze").is_none() {
        println!("systemd-analyze is not here: the unit is not checked");
        return Ok(());
    }
    let root = format!("--root={}", machine.root().display());
    let unit = "/lib/systemd/system/quorate.service";
    shell::quiet(Command::new("systemd-analyze").args(["verify", "--man=no", &root, unit]))?;
    let threshold = format!("--threshold={EXPOSURE_MAX}");
    shell::quiet(Command::new("systemd-analyze").args([
        "security",
        "--offline=yes",
        &root,
        &threshold,
        "quorate.service",
    ]))
}
