//! Installs the chart into a real control plane, whose pods run as processes of this machine.
//!
//! etcd, API server, controller manager and scheduler are the real ones, and so is Helm. What a kubelet does is done by
//! [`pods::Kubelet`](crate::pods::Kubelet), to which the `agent` gives the API server's orders. With `--kubelet`, a real
//! one runs containers (`host`), and the steps are the commands of the `guide`.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result, ensure};
use serde::{Deserialize, Serialize};
use xtask::{paths, python};

use self::{
    host::{Host, groups},
    programs::Programs,
    stage::Stage,
};
use crate::pods::{Image, machine};

mod access;
mod agent;
mod api;
mod clock;
mod guide;
mod host;
mod nodes;
mod objects;
mod plane;
mod programs;
mod rollout;
mod stage;
mod tour;
mod values;
mod volumes;

/// The clients' only dependency.
const PIKA: &str = "pika==1.5.2";

/// What the command takes.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// The broker's image, as `cargo xtask image` makes it; without one, an image is made of the binary
    #[arg(long, value_name = "FILE")]
    image: Option<PathBuf>,
    /// The broker; without one, the one that cargo built last
    #[arg(long, value_name = "FILE")]
    binary: Option<PathBuf>,
    /// Installs the chart and then stays, for a look at it, until it is interrupted
    #[arg(long)]
    stay: bool,
    /// Follows the guide on a real kubelet and containerd instead, starting from an earlier release
    #[arg(long, requires_all = ["old_binary", "old_commit"], conflicts_with = "stay")]
    kubelet: bool,
    /// The broker of that release
    #[arg(long, value_name = "FILE", requires = "kubelet")]
    old_binary: Option<PathBuf>,
    /// The commit that has its chart
    #[arg(long, value_name = "COMMIT", requires = "kubelet")]
    old_commit: Option<String>,
    /// Does the steps on this machine, as this file says
    #[arg(long, hide = true, value_name = "FILE")]
    stage: Option<PathBuf>,
}

/// The files and choices that the command prepares before it leaves the machine's network.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Setup {
    folder: PathBuf,
    image: Image,
    /// The interpreter that has the clients' packages.
    python: PathBuf,
    stay: bool,
    /// Without them, the kubelet is imitated.
    containers: Option<Containers>,
}

/// The inputs of a run on a real kubelet. The images are archives.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Containers {
    host: Host,
    image: PathBuf,
    old_image: PathBuf,
    old_commit: String,
}

/// Runs all of it.
///
/// # Errors
/// When something is not as it should be.
pub fn run(args: &Args) -> Result<()> {
    if let Some(setup) = &args.stage {
        return perform(setup);
    }
    if let Some(why) = machine::lacks() {
        println!("control plane: skipped, {why}");
        return Ok(());
    }
    println!("{}", Programs::find()?.versions()?);
    let folder = paths::target()?.join("chart-control-plane");
    if folder.exists() {
        fs::remove_dir_all(&folder).context("cannot remove what an earlier run left")?;
    }
    let image = image(args, &folder.join("image"))?;
    let setup = Setup {
        containers: containers(args, &image, &folder)?,
        image,
        python: python::environment(&paths::root()?.join("target/venv"), &[PIKA])?,
        stay: args.stay,
        folder: folder.clone(),
    };
    let file = folder.join("setup.json");
    fs::write(&file, serde_json::to_vec(&setup)?)?;
    let _groups = args.kubelet.then(groups::Groups::create).transpose()?;
    let status = machine::run(&["control-plane".into(), "--stage".into(), file.into()])?;
    ensure!(status.success(), "the control plane's and the pods' logs are in {}", folder.display());
    Ok(fs::remove_dir_all(&folder)?)
}

fn image(args: &Args, folder: &Path) -> Result<Image> {
    match (&args.image, &args.binary) {
        (Some(archive), _) => Image::unpack(archive, folder),
        (None, Some(binary)) => Image::of_program(binary, folder),
        (None, None) => Image::of_program(&paths::target()?.join("release/quorate"), folder),
    }
}

fn containers(args: &Args, image: &Image, folder: &Path) -> Result<Option<Containers>> {
    let (Some(old_binary), Some(old_commit)) = (&args.old_binary, &args.old_commit) else { return Ok(None) };
    let host = Host::prepare(folder)?;
    println!("{}", host.versions()?);
    Ok(Some(Containers {
        host,
        image: args.image.clone().map_or_else(|| image.pack("localhost/new:1"), Ok)?,
        old_image: Image::of_program(old_binary, &folder.join("old-image"))?.pack("localhost/old:1")?,
        old_commit: old_commit.clone(),
    }))
}

/// Does the steps on a machine of its own, where this program runs already.
fn perform(setup: &Path) -> Result<()> {
    ensure!(machine::enter()?.is_none(), "the steps need a machine of their own");
    let text = fs::read(setup).with_context(|| format!("cannot read {}", setup.display()))?;
    let setup: Setup = serde_json::from_slice(&text)?;
    if setup.containers.is_some() {
        groups::enter()?;
    }
    let stage = Stage::start(setup)?;
    match &stage.setup.containers {
        Some(containers) => guide::steps::run(&stage, containers),
        None if stage.setup.stay => tour::stay(&stage),
        None => tour::run(&stage),
    }
}
