//! Runs scenarios one after the other, each on a machine of its own.

use std::{fs, path::Path, time::Instant};

use anyhow::{Context, Result, bail, ensure};
use xtask::{paths, python};

use super::{
    Args, Image, machine,
    scenario::{self, ALL, Scenario},
    stage::Setup,
};
use crate::helm::Helm;

/// The clients' only dependency.
const PIKA: &str = "pika==1.5.2";

/// Runs the scenarios that the arguments choose, and says how they went.
pub(super) fn run(args: &Args) -> Result<()> {
    if args.list {
        ALL.iter().for_each(|scenario| println!("{:20} {}", scenario.name, scenario.about));
        return Ok(());
    }
    let chosen = choose(args)?;
    if let Some(why) = machine::lacks() {
        println!("pods of the chart: skipped, {why}");
        return Ok(());
    }
    let folder = paths::target()?.join("chart-pods");
    if folder.exists() {
        fs::remove_dir_all(&folder).context("cannot remove what an earlier run left")?;
    }
    let setup = prepare(args, &folder)?;
    let mut failed = Vec::new();
    for scenario in chosen {
        if scenario.needs_old && setup.old_image.is_none() {
            println!("{}: skipped, no earlier version was given (--old-binary)", scenario.name);
            continue;
        }
        println!("{}: {}", scenario.name, scenario.about);
        let begin = Instant::now();
        let passed = start(scenario, &setup)?;
        println!("{} - {}, after {:.0?}", if passed { "ok" } else { "not ok" }, scenario.name, begin.elapsed());
        if !passed {
            failed.push(scenario.name);
        }
    }
    ensure!(failed.is_empty(), "failed: {}; logs are in {}/NAME/logs", failed.join(", "), folder.display());
    if args.keep {
        println!("logs are in {}/NAME/logs", folder.display());
        return Ok(());
    }
    Ok(fs::remove_dir_all(&folder)?)
}

fn choose(args: &Args) -> Result<Vec<&'static Scenario>> {
    if let Some(unknown) = args.only.iter().find(|name| ALL.iter().all(|scenario| scenario.name != **name)) {
        bail!("there is no scenario {unknown}; see --list");
    }
    let is_chosen = |scenario: &&Scenario| {
        if args.only.is_empty() {
            if scenario.quick { !args.slow } else { !args.quick }
        } else {
            args.only.iter().any(|name| name == scenario.name)
        }
    };
    Ok(ALL.iter().filter(is_chosen).collect())
}

/// Makes what all scenarios need, as long as this program has the machine's network.
fn prepare(args: &Args, folder: &Path) -> Result<Setup> {
    Helm::new()?;
    let python = python::environment(&paths::root()?.join("target/venv"), &[PIKA])?;
    let image = match (&args.image, &args.binary) {
        (Some(archive), _) => Image::unpack(archive, &folder.join("image"))?,
        (None, Some(binary)) => Image::of_program(binary, &folder.join("image"))?,
        (None, None) => Image::of_program(&paths::target()?.join("release/quorate"), &folder.join("image"))?,
    };
    let old = args.old_binary.as_ref().map(|binary| Image::of_program(binary, &folder.join("old"))).transpose()?;
    let old_image = old.map(Image::with_addresses);
    Ok(Setup { scenario: String::new(), folder: folder.to_owned(), image, old_image, python, is_timed: !args.untimed })
}

/// Runs a scenario on a machine of its own; returns whether it passed.
fn start(scenario: &Scenario, setup: &Setup) -> Result<bool> {
    let folder = setup.folder.join(scenario.name);
    fs::create_dir_all(folder.join("logs"))?;
    let setup = Setup { scenario: scenario.name.to_owned(), folder: folder.clone(), ..setup.clone() };
    let file = folder.join("setup.json");
    fs::write(&file, serde_json::to_vec(&setup)?)?;
    let passed = machine::run(&["pods".into(), "--stage".into(), file.into()])?.success();
    for entry in fs::read_dir(&folder)? {
        let entry = entry?;
        // Of a scenario that failed, its logs and objects stay.
        if entry.file_type()?.is_dir() && entry.file_name() != "logs" {
            fs::remove_dir_all(entry.path())?;
        }
    }
    Ok(passed)
}

/// Runs the scenario that the file says, on this machine.
pub(super) fn perform(setup: &Path) -> Result<()> {
    ensure!(machine::enter()?.is_none(), "a scenario needs a machine of its own");
    let text = fs::read(setup).with_context(|| format!("cannot read {}", setup.display()))?;
    scenario::perform(serde_json::from_slice(&text)?)
}
