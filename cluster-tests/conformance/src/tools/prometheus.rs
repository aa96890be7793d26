//! Runs the queries of the dashboards and the alert rules in Debian's Prometheus. The checks are in `monitoring`.

use std::{path::Path, process::Command, time::Duration};

use anyhow::Result;
use xtask::{install, shell};

use super::{Place, Prepared};
use crate::{
    program::{Program, follow, run_all},
    report::Report,
};

const TITLE: &str = "dashboards and alerts in Prometheus";
const LIMIT: Duration = Duration::from_secs(200);

/// Scrapes the cluster that has a node with its HTTP API at `address`.
pub(super) fn run(place: &Place, broker: &Path, address: &str, report: &mut Report) {
    if let Some(missing) = ["python3", "apt-get", "dpkg"].into_iter().find(|program| shell::which(program).is_none()) {
        report.heading(TITLE);
        return report.skipped(&format!("no {missing}"));
    }
    // From Debian 13 on, promtool has its own package.
    let program = install::unpack("prometheus", &["promtool"]).map(|folder| {
        let mut command = Command::new("python3");
        command.arg("-B").arg(place.root.join("cluster-tests/conformance/monitoring/check.py"));
        command.arg("--programs").arg(folder.join("usr/bin")).arg("--broker").arg(broker).args(["--http", address]);
        Program { title: TITLE.to_owned(), command, limit: LIMIT }
    });
    run_all(vec![program], report);
}

/// Checks the metrics of stream clients. The cluster of the other checks has no stream ports.
pub(super) fn protocols(place: &Place) -> Result<Prepared> {
    let script = place.root.join("cluster-tests/conformance/monitoring/protocols.py");
    Ok(Box::new(move |site| {
        let mut command = site.command("python3");
        command.arg("-B").arg(script).arg("--broker").arg(site.broker());
        command.args(["--uri=amqp://guest:guest@127.0.0.1:5672", "--stream-port=5552", "--http=127.0.0.1:15672"]);
        let mut lines = Vec::new();
        follow(&mut command, LIMIT, |line| lines.push(line.to_owned()))?;
        Ok(lines)
    }))
}
