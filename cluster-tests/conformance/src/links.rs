//! Runs the tests in `cluster-tests/links`, which start clusters of their own.

use std::{fs, path::Path, process::Command, time::Duration};

use anyhow::Result;
use xtask::{paths, python, rabbitmq::RabbitMq};

use crate::{
    program::{Program, run_all},
    report::Report,
};

const TIMEOUT: Duration = Duration::from_secs(2400);

/// Runs them between two clusters of Quorate, and unless the run is quick, with all faults and RabbitMQ too.
///
/// # Errors
/// When a package or RabbitMQ cannot be installed.
pub fn run(root: &Path, broker: &Path, port_offset: u16, report: &mut Report) -> Result<()> {
    let interpreter =
        python::environment(&paths::cache()?.join("conformance/links"), &["pika==1.3.2", "pytest==9.2.0"])?;
    let (suites, mut command) = (root.join("cluster-tests/conformance/suites"), Command::new(interpreter));
    command.args("-B -m pytest -p pytest_lines -p no:terminal -p no:cacheprovider --capture=sys".split(' '));
    command.arg("--basetemp").arg(root.join("target/links")).current_dir(root.join("cluster-tests/links"));
    command.env("QUORATE_BINARY", fs::canonicalize(broker)?).env("PORT_OFFSET", port_offset.to_string());
    command.env("PYTHONPATH", &suites).env("SUITE", "links").env("SKIPPED", suites.join("skipped.txt"));
    command.args(report.is_quick().then_some("--ignore=test_faults.py"));
    let rabbitmq =
        (!report.is_quick()).then(|| RabbitMq::start(root.join("target/links-rabbitmq"), true)).transpose()?;
    if let Some(rabbitmq) = &rabbitmq {
        command.env("RABBITMQ_HTTP", &rabbitmq.http_addresses()[0]);
    }
    run_all(vec![Ok(Program { title: "links".to_owned(), command, limit: TIMEOUT })], report);
    Ok(())
}
