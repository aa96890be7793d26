//! The test suites of three Go modules: rabbit-hole, the client of the HTTP API that terraform and the topology operator
//! use, the stream client, and those tests of amqp091-go that close connections through that API.

use std::{
    fs,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
};

use anyhow::{Result, ensure};
use xtask::shell;

use super::{Place, Prepared, site::Site};
use crate::{
    go::{self, LIMIT},
    program::follow,
    stock::go_module,
    suites::{over_tls::GO_LINES, parse_skipped},
};

const RABBIT_HOLE: &str = "github.com/michaelklishin/rabbit-hole/v3@v3.6.0";
const STREAM_CLIENT: &str = "github.com/rabbitmq/rabbitmq-stream-go-client@v1.8.3";

/// The commands of `rabbitmqctl` that make the users and virtual hosts which the tests of rabbit-hole need.
const PREPARATION: [&str; 6] = [
    "add_user policymaker policymaker",
    "set_user_tags policymaker policymaker",
    "set_permissions -p / policymaker .* .* .*",
    "add_vhost rabbit/hole",
    "set_permissions -p rabbit/hole guest .* .* .*",
    "set_cluster_name rabbitmq@localhost",
];

pub(super) fn rabbit_hole(place: &Place) -> Result<Prepared> {
    let folder = build(place, &go::download(&place.cache, RABBIT_HOLE)?, &[])?;
    let skipped = parse_skipped(&fs::read_to_string(place.suites.join("skipped.txt"))?, "rabbit-hole");
    Ok(Box::new(move |site| {
        let rabbitmqctl = site.folder().join("rabbitmqctl");
        symlink(site.broker(), &rabbitmqctl)?;
        for words in PREPARATION {
            let mut command = site.command(&rabbitmqctl);
            shell::quiet(command.args(words.split(' ')).env("QUORATE_NODE_DATA_DIR", site.folder().join("data")))?;
        }
        // Some tests take the first of a queue's samples without waiting for it.
        site.wait_for_statistics()?;
        specs(site, &folder, &skipped)
    }))
}

/// Prepares the tests of one package of the stream client.
pub(super) fn streams(place: &Place, package: &str) -> Result<Prepared> {
    let folder = go::copy_module(&go::download(&place.cache, STREAM_CLIENT)?, &place.cache)?.join("pkg").join(package);
    if package == "ha" {
        limit_backoff(&folder.join("reliable_common.go"))?;
        wait_for_resubscription(&folder.join("ha_consumer_test.go"))?;
        wait_for_last_offset(&folder.join("ha_consumer_test.go"))?;
    }
    go::compile_tests(&folder, &[])?;
    let skipped = parse_skipped(&fs::read_to_string(place.suites.join("skipped.txt"))?, &format!("go-{package}"));
    Ok(Box::new(move |site| specs(site, &folder, &skipped)))
}

/// Limits the client's random backoff to 9 s. It sleeps twice for 3 to 11 s before it asks the broker about a deleted
/// stream, which exceeds its own test's timeout of 20 s in about one run of thirty.
fn limit_backoff(file: &Path) -> Result<()> {
    patch(file, "3_000 + r.Intn(8_000)", "3_000 + r.Intn(6_000)")
}

/// Makes a test wait until its consumer has subscribed again. It waits only until the new connection is listed, and until the
/// subscription is answered the client writes queries to its closed socket, where they time out.
fn wait_for_resubscription(file: &Path) -> Result<()> {
    const QUERY: &str = "Eventually(func() (int64, error) { return consumer.QueryOffset() }, 10*time.Second)";
    patch(file, QUERY, &format!("Eventually(consumer.GetStatus, 10*time.Second).Should(Equal(StatusOpen)); {QUERY}"))
}

/// Makes the same test wait for its last offset before it kills the connection. Its handler fails on any write to a closed
/// socket, and on a busy machine is still storing offsets by then.
fn wait_for_last_offset(file: &Path) -> Result<()> {
    const RESUME: &str = "dropSignal <- struct{}{}";
    patch(file, RESUME, &format!("{RESUME}; Eventually(consumer.QueryOffset, 10*time.Second).Should(Equal(int64(98)))"))
}

fn patch(file: &Path, old: &str, new: &str) -> Result<()> {
    let source = fs::read_to_string(file)?;
    ensure!(source.contains(old), "{} has changed; update or remove this patch", file.display());
    Ok(fs::write(file, source.replace(old, new))?)
}

/// Runs the specifications of a suite; returns a line for each.
fn specs(site: &Site, folder: &Path, skipped: &[(String, String)]) -> Result<Vec<String>> {
    go::specs(site.command(folder.join("suite")).current_dir(folder), site.folder(), skipped)
}

pub(super) fn recovery(place: &Place) -> Result<Prepared> {
    let folder = build(place, &go_module(&place.root, "github.com/rabbitmq/amqp091-go")?, &["-tags=integration"])?;
    let tests = fs::read_to_string(folder.join("recovery_test.go"))?;
    let tests = tests.lines().filter_map(|line| line.strip_prefix("func Test")?.split('(').next());
    let names = tests.map(|name| format!("Test{name}")).collect::<Vec<_>>();
    ensure!(!names.is_empty(), "amqp091-go has no tests of recovery any more");
    Ok(Box::new(move |site| {
        let mut command = site.command("sh");
        command.args(["-c", GO_LINES, "sh", &format!("^({})$", names.join("|"))]).current_dir(&folder);
        let mut lines = Vec::new();
        follow(&mut command, LIMIT, |line| lines.push(line.to_owned()))?;
        Ok(lines)
    }))
}

/// Compiles the tests of a module's root package in a copy of the module, and returns the copy.
fn build(place: &Place, sources: &Path, options: &[&str]) -> Result<PathBuf> {
    let folder = go::copy_module(sources, &place.cache)?;
    go::compile_tests(&folder, options)?;
    Ok(folder)
}
