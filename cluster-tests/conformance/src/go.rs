//! Fetches, compiles and runs the test suites of Go modules.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use anyhow::{Context, Result};
use serde_json::Value;
use xtask::shell;

use crate::{
    program::follow,
    stock::{copy, go_settings},
};

/// How long a suite may take. Each takes up to two minutes.
pub(crate) const LIMIT: Duration = Duration::from_secs(400);

/// Returns the folder with the sources of a module.
pub(crate) fn download(cache: &Path, module: &str) -> Result<PathBuf> {
    let mut download = Command::new("go");
    download.args(["mod", "download", "-json", module]).current_dir(cache);
    let module: Value = serde_json::from_str(&shell::capture(go_settings(&mut download)?)?)?;
    Ok(module["Dir"].as_str().context("go does not say where the module is")?.into())
}

/// Copies a module into the cache folder, and returns the copy.
pub(crate) fn copy_module(sources: &Path, cache: &Path) -> Result<PathBuf> {
    // The name has the module's version.
    let folder = cache.join(sources.file_name().context("the module has no folder")?);
    copy(sources, &folder)?;
    Ok(folder)
}

/// Compiles the tests of the package in this folder into the program `suite` there.
pub(crate) fn compile_tests(package: &Path, options: &[&str]) -> Result<()> {
    let mut build = shell::low_priority("go");
    build.args(["test", "-c", "-vet=off", "-o", "suite"]).args(options).arg(".").current_dir(package);
    shell::quiet(go_settings(&mut build)?)
}

/// Runs a compiled Ginkgo suite, with its results and log in the folder `logs`; returns a line for each specification.
pub(crate) fn specs(suite: &mut Command, logs: &Path, skipped: &[(String, String)]) -> Result<Vec<String>> {
    let results = logs.join("results.json");
    suite.arg(format!("-ginkgo.json-report={}", results.display()));
    suite
        .args(["-ginkgo.no-color", "-ginkgo.succinct", "-ginkgo.seed=1"])
        .stderr(fs::File::create(logs.join("suite.log"))?);
    suite.args(skipped.iter().map(|(name, _)| format!("-ginkgo.skip={}$", quoted(name))));
    let mut output = Vec::new();
    // The status is that of the worst test, and each of them is in the results.
    let ended = follow(suite, LIMIT, |line| output.push(line.to_owned()));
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
