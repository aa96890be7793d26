//! Runs AMQP 1.0 clients against the cluster: the suites of two Go modules, and the programs below `amqp10/`.
//!
//! Pinned versions of the clients are fetched and built in the user's cache folder. A client whose language is not on
//! this machine is skipped, and the report says so.

mod programs;
mod suites;

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::Command,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result};
use xtask::{paths, shell};

use crate::{
    program::{follow, report_lines},
    report::Report,
};

/// The environment variable that selects clients by a text in their titles.
const CLIENT_VARIABLE: &str = "AMQP10_CLIENT";
const JAVA: &[&str] = &["java", "javac", "mvn"];
/// How long one program may take. The slowest takes about a minute.
const LIMIT: Duration = Duration::from_secs(300);

/// A client, and how its tests are run.
struct Client {
    title: &'static str,
    /// The programs that must be on the machine.
    needs: &'static [&'static str],
    /// Fetches and builds the client and its tests.
    prepare: fn(&Place<'_>) -> Result<Prepared>,
}

/// Runs tests that are ready; returns a line for each.
type Prepared = Box<dyn FnOnce() -> Result<Vec<String>> + Send>;

/// The slowest come first, because a client runs while the following ones are prepared.
const CLIENTS: [Client; 8] = [
    Client { title: "suite of rabbitmq-amqp-go-client", needs: &["go"], prepare: suites::rabbitmq },
    Client { title: "suite of go-amqp", needs: &["go"], prepare: suites::go_amqp },
    Client { title: "Qpid JMS", needs: JAVA, prepare: |place| programs::java(place, "jms") },
    Client { title: "Proton for Python", needs: &["python3"], prepare: |place| programs::python(place, "qpid_proton") },
    Client {
        title: "RabbitMQ's client for Python",
        needs: &["python3"],
        prepare: |place| programs::python(place, "rabbitmq_client"),
    },
    Client { title: "RabbitMQ's client for Java", needs: JAVA, prepare: |place| programs::java(place, "rabbitmq") },
    Client { title: "ProtonJ2", needs: JAVA, prepare: |place| programs::java(place, "protonj2") },
    Client { title: "rhea", needs: &["node", "npm"], prepare: programs::node },
];

/// The folders of this part, and the nodes.
#[derive(Debug)]
struct Place<'a> {
    /// The folder of this crate.
    conformance: PathBuf,
    /// The folder that this part may write to.
    cache: PathBuf,
    uris: &'a [String],
    /// The first node's address (`host:port`) of the HTTP API.
    http: &'a str,
}

/// Runs the tests of all clients in parallel. The nodes must log ANONYMOUS clients in as `guest`.
///
/// # Errors
/// When there is no cache folder.
pub fn run(root: &Path, uris: &[String], http: Option<&str>, report: &mut Report) -> Result<()> {
    let Some(http) = http else {
        report.skipped("amqp10 needs a node's HTTP API: pass --http");
        return Ok(());
    };
    let cache = paths::cache()?.join("conformance/amqp10");
    fs::create_dir_all(&cache).with_context(|| format!("cannot make {}", cache.display()))?;
    let place = Place { conformance: root.join("cluster-tests/conformance"), cache, uris, http };
    let wanted = env::var(CLIENT_VARIABLE).unwrap_or_default();
    thread::scope(|scope| {
        let mut running = Vec::new();
        for client in CLIENTS.iter().filter(|client| client.title.contains(&wanted)) {
            let missing = client.needs.iter().find(|program| shell::which(program).is_none());
            let prepared = missing.map_or_else(|| Ok((client.prepare)(&place)), Err);
            running.push((client.title, prepared.map(|tests| scope.spawn(move || timed(tests?)))));
        }
        for (title, tests) in running {
            report.heading(title);
            match tests {
                Ok(thread) => report_lines(thread, report),
                Err(missing) => report.skipped(&format!("no {missing}")),
            }
        }
    });
    Ok(())
}

/// Runs tests, and adds a line with their number and duration.
fn timed(tests: Prepared) -> Result<Vec<String>> {
    let begin = Instant::now();
    let mut lines = tests()?;
    let count = |start| lines.iter().filter(|line| line.starts_with(start)).count();
    let (passed, failed) = (count("ok - "), count("not ok - "));
    lines.push(format!("{passed} of {} in {:.1} s", passed + failed, begin.elapsed().as_secs_f64()));
    Ok(lines)
}

/// Prepares a command that prints a line for each of its tests.
fn printing(mut command: Command) -> Prepared {
    Box::new(move || {
        let mut lines = Vec::new();
        if let Err(error) = follow(&mut command, LIMIT, |line| lines.push(line.to_owned())) {
            lines.push(format!("not ok - the program runs to its end: {error:#}"));
        }
        Ok(lines)
    })
}
