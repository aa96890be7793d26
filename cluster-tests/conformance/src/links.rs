//! Runs the tests in `cluster-tests/links`, which start clusters of their own.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::Result;
use xtask::{
    install, paths, python,
    rabbitmq::{self, RabbitMq},
    shell,
};

use crate::{
    program::{Program, pytest, run_all},
    report::Report,
};

const TIMEOUT: Duration = Duration::from_secs(3600);
/// The files whose slow tests mostly wait, for a quarter of an hour together. They need no RabbitMQ, and run beside the others.
const WAITING: [&str; 2] = ["test_full_disks.py", "test_problems.py"];
/// The files that take as long as all the rest, and so run beside it too.
const MIGRATIONS: [&str; 2] = ["test_migration.py", "test_migration_from_rabbitmq.py"];
/// The files that compare with a running RabbitMQ. They read its global counters, so no other test may use it meanwhile.
const DIFFERENTIAL: [&str; 2] = ["test_differential.py", "test_amqp_differential.py"];

/// Runs them between two clusters of Quorate, and unless the run is quick, with all faults and RabbitMQ too. A sample has each
/// slow test once, and RabbitMQ only as the source of a migration.
///
/// # Errors
/// When a package or RabbitMQ cannot be installed.
pub fn run(root: &Path, broker: &Path, is_sample: bool, report: &mut Report) -> Result<()> {
    let interpreter = python::environment(
        &paths::cache()?.join("conformance/links"),
        &["pika==1.5.2", "pytest==9.2.0", "rstream==1.1.1"],
    )?;
    let (age, zstd) = (stock_tool("age")?, stock_tool("zstd")?);
    if shell::which("strace").is_none() {
        install::install(&["strace"])?;
    }
    let program = |title: &str| -> Result<Program> {
        let mut command = pytest(&interpreter, root, title, broker)?;
        command.current_dir(root.join("cluster-tests/links")).env("AGE_BINARY", &age).env("ZSTD_BINARY", &zstd);
        if is_sample {
            command.args(["-m", "slow", "--sample"]);
        }
        Ok(Program { title: title.to_owned(), command, limit: TIMEOUT })
    };
    let mut links = program("links")?;
    if report.is_quick() {
        links.command.args(["-m", "not slow"]);
        run_all(vec![Ok(links)], report);
        return Ok(());
    }

    let mut waiting = program("links-waiting")?;
    waiting.command.args(WAITING);
    waiting.command.env("QUORATE_SHIM", xtask::faults::build_shim(root)?);
    let rabbitmq = (!is_sample).then(|| RabbitMq::start(root.join("target/links-rabbitmq"), true)).transpose()?;
    let mut migrations = program("links-migrations")?;
    migrations.command.args(MIGRATIONS);
    links.command.args(WAITING.iter().chain(&MIGRATIONS).chain(&DIFFERENTIAL).map(|file| format!("--ignore={file}")));
    for Program { command, .. } in [&mut links, &mut migrations] {
        command.env("RABBITMQ_4_HOME", rabbitmq::installation()?);
        if let Some(rabbitmq) = &rabbitmq {
            command.env("RABBITMQ_HTTP", &rabbitmq.http_addresses()[0]);
            command.env("RABBITMQ_DEBIAN_HOME", rabbitmq::unpack()?);
        }
    }
    run_all(vec![Ok(links), Ok(migrations), Ok(waiting)], report);
    if let Some(rabbitmq) = &rabbitmq {
        let mut differential = program("links-differential")?;
        differential.command.args(DIFFERENTIAL).env("RABBITMQ_HTTP", &rabbitmq.http_addresses()[0]);
        run_all(vec![Ok(differential)], report);
    }
    Ok(())
}

/// Returns a program that is installed, or else takes it from the Debian package of its name.
fn stock_tool(name: &str) -> Result<PathBuf> {
    match shell::which(name) {
        Some(program) => Ok(program),
        None => Ok(install::unpack(name, &[])?.join("usr/bin").join(name)),
    }
}
