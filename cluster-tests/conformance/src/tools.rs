//! Runs the tools that people use with RabbitMQ's HTTP API, as they are published: rabbitmqadmin in both versions,
//! Ansible, the test suites of rabbit-hole and amqp091-go, perf-test, and the stream clients; and asks what collectors of
//! metrics ask.
//!
//! A suite with fixed ports in its sources gets its own node, in its own network namespace. The program downloads the tools
//! in pinned versions into the user's cache folder. `suites/skipped.txt` lists the tests that it leaves out, with the
//! reason.

mod ansible;
mod collectors;
mod commands;
mod go;
pub(crate) mod java;
mod perf_test;
mod prometheus;
mod rabbitmqadmin;
mod site;
mod table;

use std::{
    fs,
    path::{Path, PathBuf},
    thread,
};

use anyhow::{Context, Result};
use xtask::{paths, shell};

use self::site::Site;
use crate::{program::report_lines, report::Report};

/// A tool, and how it is run.
struct Tool {
    title: &'static str,
    /// The folder for its node.
    folder: &'static str,
    /// The programs that must be on the machine.
    needs: &'static [&'static str],
    /// Fetches and builds the tool.
    prepare: fn(&Place) -> Result<Prepared>,
}

/// Runs a tool that is ready against the node of a site; returns a line for each behaviour.
type Prepared = Box<dyn FnOnce(&Site) -> Result<Vec<String>> + Send>;

const TOOLS: [Tool; 10] = [
    Tool {
        title: "rabbitmqadmin, version 2",
        folder: "rabbitmqadmin-2",
        needs: &["cargo"],
        prepare: rabbitmqadmin::second,
    },
    Tool {
        title: "rabbitmqadmin, version 1",
        folder: "rabbitmqadmin-1",
        needs: &["python3", "apt-get", "dpkg"],
        prepare: rabbitmqadmin::first,
    },
    Tool { title: "Ansible's community.rabbitmq", folder: "ansible", needs: &["python3"], prepare: ansible::prepare },
    Tool { title: "suite of rabbit-hole", folder: "rabbit-hole", needs: &["go", "python3"], prepare: go::rabbit_hole },
    Tool { title: "recovery in the suite of amqp091-go", folder: "recovery", needs: &["go"], prepare: go::recovery },
    Tool {
        title: "suite of the stream client for Go",
        folder: "go-stream",
        needs: &["go"],
        prepare: |place| go::streams(place, "stream"),
    },
    Tool { title: "its suite of recovery", folder: "go-ha", needs: &["go"], prepare: |place| go::streams(place, "ha") },
    Tool {
        title: "its suite of offsets",
        folder: "go-offsets",
        needs: &["go"],
        prepare: |place| go::streams(place, "integration_test"),
    },
    Tool { title: "stream client for Java", folder: "java-streams", needs: &["java", "mvn"], prepare: java::streams },
    Tool {
        title: "metrics of stream clients",
        folder: "stream-metrics",
        needs: &["python3"],
        prepare: prometheus::protocols,
    },
];

/// The folders of this part.
#[derive(Clone, Debug)]
struct Place {
    root: PathBuf,
    /// The folder with the lists of commands and of skipped tests.
    suites: PathBuf,
    /// The folder that this part may write to.
    cache: PathBuf,
}

/// Runs all tools for which this machine has the languages. Those that need a node of their own run side by side; the
/// others use the cluster at `uris`, whose HTTP API is at `address`.
///
/// # Errors
/// When there is no cache folder, or the cluster does not answer.
pub fn run(root: &Path, broker: &Path, uris: &[String], address: &str, report: &mut Report) -> Result<()> {
    let cache = paths::cache()?.join("conformance/tools");
    fs::create_dir_all(&cache).with_context(|| format!("cannot make {}", cache.display()))?;
    let place = Place { root: root.to_owned(), suites: root.join("cluster-tests/conformance/suites"), cache };
    // Programs are started in folders of their own.
    let broker = &fs::canonicalize(broker).with_context(|| format!("no {}", broker.display()))?;
    alone(&place, broker, report);
    perf_test::run(&place, uris, address, report);
    prometheus::run(&place, broker, address, report);
    collectors::run(&place, broker, uris, address, report)
}

fn alone(place: &Place, broker: &Path, report: &mut Report) {
    thread::scope(|scope| {
        let mut running = Vec::new();
        for tool in TOOLS {
            if report.is_quick() && tool.needs.contains(&"cargo") {
                report.left_to_full_run(tool.title);
                continue;
            }
            let missing = tool.needs.iter().find(|program| shell::which(program).is_none());
            // One after the other: what is built takes all cores.
            let prepared = missing.map_or_else(|| Ok((tool.prepare)(place)), |missing| Err(*missing));
            let folder = place.root.join("target/conformance-tools").join(tool.folder);
            running.push((tool.title, prepared.map(|tool| scope.spawn(move || tool?(&Site::start(&folder, broker)?)))));
        }
        for (title, tool) in running {
            report.heading(title);
            match tool {
                Err(missing) => report.skipped(&format!("no {missing}")),
                Ok(thread) => report_lines(thread, report),
            }
        }
    });
}
