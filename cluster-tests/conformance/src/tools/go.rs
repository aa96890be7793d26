//! The test suites of three Go modules: rabbit-hole, the client of the HTTP API that terraform and the topology operator
//! use, the stream client, and those tests of amqp091-go that close connections through that API.

use std::{
    fs,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use xtask::shell;

use super::{Place, Prepared, site::Site};
use crate::{
    program::follow,
    stock::{copy, go_module, go_settings},
    suites::{over_tls::GO_LINES, parse_skipped},
};

/// How long a suite may take. Each takes one to two minutes.
const LIMIT: Duration = Duration::from_secs(400);
const RABBIT_HOLE: &str = "github.com/michaelklishin/rabbit-hole/v3@v3.5.0";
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
    let folder = build(place, &download(place, RABBIT_HOLE)?, ".", &[])?;
    let skipped = parse_skipped(&fs::read_to_string(place.suites.join("skipped.txt"))?, "rabbit-hole");
    Ok(Box::new(move |site| {
        let rabbitmqctl = site.folder().join("rabbitmqctl");
        symlink(site.broker(), &rabbitmqctl)?;
        for words in PREPARATION {
            let mut command = site.command(&rabbitmqctl);
            shell::quiet(command.args(words.split(' ')).env("QUORATE_NODE_DATA_DIR", site.folder().join("data")))?;
        }
        specs(site, &folder, &skipped)
    }))
}

/// Prepares the tests of one package of the stream client.
pub(super) fn streams(place: &Place, package: &str) -> Result<Prepared> {
    let folder = build(place, &download(place, STREAM_CLIENT)?, &format!("pkg/{package}"), &[])?;
    let skipped = parse_skipped(&fs::read_to_string(place.suites.join("skipped.txt"))?, &format!("go-{package}"));
    Ok(Box::new(move |site| specs(site, &folder, &skipped)))
}

/// Returns the folder with the sources of a module.
fn download(place: &Place, module: &str) -> Result<PathBuf> {
    let mut download = Command::new("go");
    download.args(["mod", "download", "-json", module]).current_dir(&place.cache);
    let module: Value = serde_json::from_str(&shell::capture(go_settings(&mut download)?)?)?;
    Ok(module["Dir"].as_str().context("go does not say where the module is")?.into())
}

/// Runs the specifications of a suite; returns a line for each.
fn specs(site: &Site, folder: &Path, skipped: &[(String, String)]) -> Result<Vec<String>> {
    let results = site.folder().join("results.json");
    let mut suite = site.command(folder.join("suite"));
    suite.current_dir(folder).arg(format!("-ginkgo.json-report={}", results.display()));
    suite
        .args(["-ginkgo.no-color", "-ginkgo.succinct", "-ginkgo.seed=1"])
        .stderr(fs::File::create(site.folder().join("suite.log"))?);
    suite.args(skipped.iter().map(|(name, _)| format!("-ginkgo.skip={}$", quoted(name))));
    let mut output = Vec::new();
    // The status is that of the worst test, and each of them is in the results.
    let ended = follow(&mut suite, LIMIT, |line| output.push(line.to_owned()));
    let Ok(results) = fs::read(&results) else {
        return Err(ended.err().context("there are no results")?.context(output.join("\n")));
    };
    let results: Value = serde_json::from_slice(&results)?;
    let mut lines = Vec::new();
    let mut left_out = skipped.to_vec();
    for spec in results[0]["SpecReports"].as_array().into_iter().flatten().filter(|spec| spec["LeafNodeType"] == "It") {
        let parts = spec["ContainerHierarchyTexts"].as_array().into_iter().flatten().chain([&spec["LeafNodeText"]]);
        let name = parts.filter_map(Value::as_str).collect::<Vec<_>>().join(" ");
        let reason = spec["Failure"]["Message"].as_str().unwrap_or_default();
        let reason = reason.split_whitespace().collect::<Vec<_>>().join(" ").chars().take(400).collect::<String>();
        lines.push(match spec["State"].as_str() {
            Some("passed") => format!("ok - {name}"),
            Some("skipped" | "pending") => {
                let listed = left_out.iter().position(|(listed, _)| name.ends_with(listed.as_str()));
                let why = listed
                    .map_or_else(|| format!("by the suite itself: {reason}"), |found| left_out.swap_remove(found).1);
                format!("skipped - {name}: {why}")
            }
            _ => format!("not ok - {name}: {reason} (line {})", spec["Failure"]["Location"]["LineNumber"]),
        });
    }
    lines.extend(left_out.iter().map(|(name, _)| format!("not ok - '{name}' of the list of skipped tests is a test")));
    Ok(lines)
}

/// The text as a regular expression that matches nothing else.
fn quoted(text: &str) -> String {
    let escaped = |letter: char| {
        if letter.is_alphanumeric() || letter == ' ' { letter.to_string() } else { format!("\\{letter}") }
    };
    text.chars().map(escaped).collect()
}

pub(super) fn recovery(place: &Place) -> Result<Prepared> {
    let folder = build(place, &go_module(&place.root, "github.com/rabbitmq/amqp091-go")?, ".", &["-tags=integration"])?;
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

/// Compiles the tests of a package in a copy of its module, and returns the package's folder.
fn build(place: &Place, sources: &Path, package: &str, options: &[&str]) -> Result<PathBuf> {
    // The name has the module's version.
    let folder = place.cache.join(sources.file_name().context("the module has no folder")?);
    copy(sources, &folder)?;
    let folder = folder.join(package);
    let mut build = shell::low_priority("go");
    build.args(["test", "-c", "-vet=off", "-o", "suite"]).args(options).arg(".").current_dir(&folder);
    shell::quiet(go_settings(&mut build)?)?;
    Ok(folder)
}
