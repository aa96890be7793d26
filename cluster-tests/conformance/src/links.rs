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

/// Runs them between two clusters of Quorate, and unless the run is quick, with all faults and RabbitMQ too.
///
/// # Errors
/// When a package or RabbitMQ cannot be installed.
pub fn run(root: &Path, broker: &Path, port_offset: u16, report: &mut Report) -> Result<()> {
    let interpreter = python::environment(
        &paths::cache()?.join("conformance/links"),
        &["pika==1.5.2", "pytest==9.2.0", "rstream==1.1.1"],
    )?;
    let mut command = pytest(&interpreter, root, "links", broker, port_offset)?;
    command.current_dir(root.join("cluster-tests/links"));
    command.args(report.is_quick().then_some(["-m", "not slow"]).into_iter().flatten());
    command.env("AGE_BINARY", stock_tool("age")?).env("ZSTD_BINARY", stock_tool("zstd")?);
    if !report.is_quick() {
        command.env("QUORATE_SHIM", xtask::faults::build_shim(root)?);
    }
    let rabbitmq =
        (!report.is_quick()).then(|| RabbitMq::start(root.join("target/links-rabbitmq"), true)).transpose()?;
    if let Some(rabbitmq) = &rabbitmq {
        command.env("RABBITMQ_HTTP", &rabbitmq.http_addresses()[0]);
        command.env("RABBITMQ_4_HOME", rabbitmq::installation()?);
        command.env("RABBITMQ_DEBIAN_HOME", rabbitmq::unpack()?);
    }
    run_all(vec![Ok(Program { title: "links".to_owned(), command, limit: TIMEOUT })], report);
    Ok(())
}

/// Returns a program that is installed, or else takes it from the Debian package of its name.
fn stock_tool(name: &str) -> Result<PathBuf> {
    match shell::which(name) {
        Some(program) => Ok(program),
        None => Ok(install::unpack(name, &[])?.join("usr/bin").join(name)),
    }
}
