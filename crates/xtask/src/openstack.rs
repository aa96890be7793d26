//! `cargo xtask openstack`: runs the simulator of oslo.messaging and a small cloud on three nodes, which it kills in turn.
//! The programs are in `cluster-tests/openstack`.

use std::{
    fs,
    io::{BufRead, BufReader, Write},
    path::Path,
    process::{Child, Command, Stdio},
};

use anyhow::{Context, Result, ensure};

use crate::{
    cargo,
    cluster::{Cluster, ClusterSpec},
    install, paths, python, shell,
};

/// The default number of nova-compute processes.
const COMPUTES: u8 = 3;

/// The size and the settings of the cloud.
#[derive(Clone, Copy, Debug, clap::Args)]
pub struct OpenStackArgs {
    /// Processes of nova-compute, with the fake driver
    #[arg(long, default_value_t = COMPUTES, value_parser = clap::value_parser!(u8).range(1..))]
    computes: u8,
    /// Use the bare defaults of oslo.messaging, in place of quorum queues and streams
    #[arg(long)]
    defaults: bool,
}

impl Default for OpenStackArgs {
    fn default() -> Self {
        OpenStackArgs { computes: COMPUTES, defaults: false }
    }
}

/// Installs OpenStack from PyPI, runs both works, and prints calls, failures and the longest wait.
///
/// # Errors
/// When something cannot be installed or started, or a call or a boot fails.
pub fn run(args: OpenStackArgs) -> Result<()> {
    run_on(&cargo::build_broker(&paths::root()?)?, args)
}

/// Does the same as [`run`] with a broker that is built.
pub(crate) fn run_on(binary: &Path, args: OpenStackArgs) -> Result<()> {
    let root = paths::root()?;
    let tests = root.join("cluster-tests");
    let requirements = fs::read_to_string(tests.join("openstack/requirements.txt"))?;
    let python = python::environment(&paths::cache()?.join("openstack"), &requirements.lines().collect::<Vec<_>>())?;
    if shell::which("mariadbd").is_none() && !Path::new("/usr/sbin/mariadbd").exists() {
        // This package starts no service.
        install::install(&["mariadb-server-core"])?;
    }
    let cluster = Cluster::new(ClusterSpec::beside(&root, "openstack"));
    cluster.clean()?;
    cluster.up(binary)?;
    let mut command = Command::new(python);
    command.arg("-B").arg(tests.join("openstack")).current_dir(&cluster.spec().folder);
    command.arg(format!("--computes={}", args.computes)).args(args.defaults.then_some("--defaults"));
    command.args(cluster.spec().nodes().into_iter().map(|node| node.amqp));
    let outcome = serve(&cluster, command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?);
    cluster.down()?;
    outcome.with_context(|| format!("the logs are in {}", cluster.spec().folder.display()))
}

/// Prints the program's lines, and kills and starts the nodes that it names.
fn serve(cluster: &Cluster, mut program: Child) -> Result<()> {
    let (lines, mut answers) = program.stdout.take().zip(program.stdin.take()).context("it has no pipes")?;
    for line in BufReader::new(lines).lines() {
        let line = line?;
        println!("{line}");
        match line.trim().split_once(" node") {
            Some(("kill", number)) => cluster.kill(&[number.parse()?])?,
            Some(("start", number)) => cluster.start(number.parse()?)?,
            _ => continue,
        }
        writeln!(answers)?;
    }
    ensure!(program.wait()?.success(), "OpenStack has not come through");
    Ok(())
}
