//! The HTTP API over TLS, with Python's own client.

use std::{path::Path, process::Command, time::Duration};

use anyhow::Result;
use xtask::shell;

use super::{certificates::Certificates, node::Node};
use crate::{program::follow, report::Report};

/// How long the program may take. It takes a few seconds.
const LIMIT: Duration = Duration::from_secs(60);

pub(super) fn run(root: &Path, node: &Node, certificates: &Certificates, report: &mut Report) {
    report.heading("the HTTP API over TLS");
    if shell::which("python3").is_none() {
        return report.skipped("no python3");
    }
    let mut command = Command::new("python3");
    command.arg("-B").arg(root.join("cluster-tests/conformance/clients/python/https.py")).args(node.http());
    // The node has a certificate of that authority by now.
    command.arg(certificates.other_authority()).arg(root.join("docs/reference/appendix-routes.md"));
    let before = report.count();
    let ended: Result<()> = follow(&mut command, LIMIT, |line| report.line(line));
    if ended.is_err() || report.count() == before {
        report.record("the client runs to its end", ended.and(Err(anyhow::anyhow!("it looked at nothing"))));
    }
}
