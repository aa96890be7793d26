//! Runs the table in `python/conversions`: messages that cross between AMQP 0-9-1 and the stream protocol, with the
//! results of Quorate and of RabbitMQ.

use std::{path::Path, process::Command, time::Duration};

use xtask::shell;

use crate::{
    program::{Program, run_all},
    report::Report,
};

/// The longest time for all rows, which take a few seconds.
const TIMEOUT: Duration = Duration::from_secs(120);

/// Sends each row through the node that has this AMQP URI and this address (`host:port`) for stream clients.
pub fn run(root: &Path, uri: &str, stream_address: Option<&str>, report: &mut Report) {
    let Some(stream_address) = stream_address else {
        return report.skipped("conversions needs a node's address for stream clients: pass --stream");
    };
    if shell::which("python3").is_none() {
        return report.skipped("conversions needs python3");
    }
    let mut command = Command::new("python3");
    command.arg("-B").arg(root.join("cluster-tests/conformance/python/conversions")).args([uri, stream_address]);
    run_all(vec![Ok(Program { title: "conversions".to_owned(), command, limit: TIMEOUT })], report);
}
