//! Runs the tests in `protocols/`, which has a folder for each protocol, and in `cluster-tests/golden`. They start clusters of their own.

use std::{fs, path::Path, time::Duration};

use anyhow::Result;
use xtask::{install, paths, python, shell};

use crate::{
    program::{Program, pytest, run_all},
    report::Report,
    stock::install_node_program,
};

const TIMEOUT: Duration = Duration::from_secs(1800);
const PROTOCOLS: &str = "conformance/protocols";

/// A folder of tests, which has `requirements.txt`, and may have a program for Node.js in `node/`.
#[derive(Clone, Copy, Debug)]
pub struct Suite {
    /// The folder above it, from `cluster-tests`.
    parent: &'static str,
    folder: &'static str,
    /// The programs that the tests run, each with its Debian package.
    programs: &'static [(&'static str, &'static str)],
}

/// The tests of MQTT.
pub const MQTT: Suite =
    Suite { parent: PROTOCOLS, folder: "mqtt", programs: &[("mosquitto_pub", "mosquitto-clients")] };
/// The tests of STOMP.
pub const STOMP: Suite = Suite { parent: PROTOCOLS, folder: "stomp", programs: &[] };
/// The tests of ZeroMQ.
pub const ZEROMQ: Suite = Suite { parent: PROTOCOLS, folder: "zeromq", programs: &[] };
/// The tests that open the data directories and backups of the releases.
pub const GOLDEN: Suite = Suite { parent: "", folder: "golden", programs: &[] };

impl Suite {
    /// Installs the clients and runs the tests.
    ///
    /// # Errors
    /// When a package for Python or Node.js cannot be installed.
    pub fn run(self, root: &Path, broker: &Path, report: &mut Report) -> Result<()> {
        let folder = root.join("cluster-tests").join(self.parent).join(self.folder);
        let cache = paths::cache()?.join("conformance").join(self.folder);
        let requirements = fs::read_to_string(folder.join("requirements.txt"))?;
        let interpreter = python::environment(&cache.join("venv"), &requirements.lines().collect::<Vec<_>>())?;
        let mut command = pytest(&interpreter, root, self.folder, broker)?;
        command.current_dir(&folder).args(report.is_quick().then_some(["-m", "not slow"]).into_iter().flatten());
        for (program, package) in self.programs {
            if shell::which(program).is_none()
                && let Err(error) = install::install(&[package])
            {
                report.skipped(&format!("no {program}: {error:#}"));
            }
        }
        if folder.join("node").is_dir() {
            if shell::which("npm").is_some() {
                install_node_program(&folder.join("node"), &cache.join("node"))?;
                command.env("NODE_PROGRAM", cache.join("node/main.js"));
            } else {
                report.skipped("no npm");
            }
        }
        run_all(vec![Ok(Program { title: self.folder.to_owned(), command, limit: TIMEOUT })], report);
        Ok(())
    }
}
