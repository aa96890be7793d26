//! `--changed`: finds the steps, and the crates' unit tests, that a set of changed paths can affect.
//!
//! Unit tests follow from cargo's dependency graph. The other steps run the whole broker, so [`PATHS`] lists them by hand.

use std::{collections::BTreeSet, path::Path};

use anyhow::{Context, Result};
use cargo_metadata::{DependencyKind, MetadataCommand};

use crate::git;

/// The steps that a path can affect, apart from those of [`RUST_STEPS`]. Paths and step names are prefixes, and the first
/// row that matches counts. A path without a row can affect every step.
const PATHS: &[(&str, &[&str])] = &[
    (".github/", &[]),
    ("README.md", &[]),
    (DOCS, &[]),
    ("helm/", &["chart: ", "compatibility"]),
    ("clients/python/", &["Python lints", "conformance: senders", "compatibility"]),
    // Tests and tools.
    ("cluster-tests/chart/", &["chart: "]),
    ("cluster-tests/compatibility/", &["Python lints", "compatibility"]),
    ("cluster-tests/conformance/amqp10/", &["Python lints", "conformance: amqp10"]),
    ("cluster-tests/conformance/monitoring/", &["Python lints", "conformance: tools"]),
    ("cluster-tests/conformance/protocols/mqtt/", &["Python lints", "conformance: mqtt"]),
    ("cluster-tests/conformance/protocols/stomp/", &["Python lints", "conformance: stomp"]),
    ("cluster-tests/conformance/protocols/zeromq/", &["Python lints", "conformance: zeromq"]),
    ("cluster-tests/conformance/python/behaviours/", &["conformance: behaviours"]),
    ("cluster-tests/conformance/", &["Python lints", "conformance: ", "manual: "]),
    ("cluster-tests/containers/", &["Python lints"]),
    ("cluster-tests/costs.tsv", &[]),
    ("cluster-tests/faults/", &["faults", "rolling upgrade"]),
    ("cluster-tests/fuzz/", &[]),
    ("cluster-tests/golden/", &["Python lints", "conformance: golden", "compatibility"]),
    ("cluster-tests/installers/", &["Python lints"]),
    ("cluster-tests/links/packed/", &["conformance: links", "compatibility", "chart: pods"]),
    ("cluster-tests/links/format-1.backup", &["conformance: links", "compatibility", "chart: pods"]),
    ("cluster-tests/links/format-2.backup", &["conformance: links", "compatibility"]),
    (
        "cluster-tests/links/brokers.py",
        &[
            "Python lints",
            "conformance: golden",
            "conformance: links",
            "conformance: mqtt",
            "conformance: stomp",
            "conformance: zeromq",
        ],
    ),
    ("cluster-tests/links/", &["Python lints", "conformance: golden", "conformance: links"]),
    ("cluster-tests/manual/", &["Python lints", "manual: "]),
    ("cluster-tests/nats/", &["Go lints"]),
    ("cluster-tests/openstack/", &["Python lints"]),
    ("cluster-tests/repairs/", &["faults"]),
    ("cluster-tests/shim/", &["format", "build and lint the tests", "faults"]),
    ("cluster-tests/sim/", &["simulation"]),
    ("crates/page/tests/", &["management UI"]),
    ("crates/archive/golden/", &["compatibility"]),
    ("crates/proto/tests/golden/", &["compatibility"]),
    ("crates/replication/golden/", &["compatibility"]),
    ("crates/storage/tests/golden/", &["compatibility"]),
    ("crates/broker/", &[]),
    ("crates/packaging/", &[]),
    ("crates/test-streams/", &["simulation", "faults", "rolling upgrade"]),
    ("crates/test-support/", &[]),
    // Crates at the edge of the broker.
    (
        "crates/ctl/",
        &[
            "conformance: life",
            "conformance: links",
            "conformance: mqtt",
            "conformance: secure",
            "conformance: senders",
            "conformance: tools",
            "conformance: zeromq",
            "compatibility",
            "manual: ",
            "chart: pods",
        ],
    ),
    ("crates/kubernetes/", &["conformance: tools", "compatibility", "chart: "]),
    (
        "crates/links/",
        &[
            "conformance: links",
            "conformance: senders",
            "conformance: tools",
            "compatibility",
            "rolling upgrade",
            "chart: pods",
            "management UI in a browser",
        ],
    ),
    ("crates/page/", &["management UI"]),
    (
        "crates/perf/",
        &["conformance: ordinary", "conformance: senders", "conformance: tools", "compatibility", "chart: pods"],
    ),
    // The operators' side.
    ("crates/management/", OPERATIONS),
    ("crates/api-documents/", OPERATIONS),
    ("crates/archive/", &["conformance: golden", "conformance: links", "compatibility", "simulation: ", "chart: pods"]),
    ("crates/identity/", &["conformance: senders", "management UI in a browser"]),
    ("crates/certs/", TLS),
    ("crates/tls/", TLS),
    // The protocols.
    ("crates/protocol-amqp091/", AMQP_0_9_1),
    ("crates/amqp-connection/", AMQP_0_9_1),
    ("crates/amqp-codec/", AMQP_0_9_1),
    ("crates/amqp091-client/", &["conformance: links", "conformance: ordinary", "faults", "simulation"]),
    ("crates/protocol-amqp10/", AMQP_1_0),
    ("crates/amqp10-client/", AMQP_1_0),
    ("crates/amqp10-codec/", AMQP_1_0),
    ("crates/amqp10-connection/", AMQP_1_0),
    ("crates/protocol-stream/", STREAM),
    ("crates/stream-codec/", STREAM),
    ("crates/protocol-mqtt/", MQTT),
    ("crates/mqtt-codec/", MQTT),
    ("crates/protocol-stomp/", &["conformance: stomp", "compatibility"]),
    ("crates/stomp-codec/", &["conformance: stomp", "compatibility"]),
    ("crates/protocol-zeromq/", &["conformance: zeromq", "compatibility"]),
    ("crates/zmtp-codec/", &["conformance: zeromq", "compatibility"]),
    // The core.
    ("crates/broker-core/", CORE),
    ("crates/amqp-server/", CORE),
    ("crates/auth/", CORE),
    ("crates/filter/", CORE),
    ("crates/message/", CORE),
    ("crates/origin/", CORE),
    ("crates/patterns/", CORE),
    ("crates/routing/", CORE),
    // Storage and replication.
    ("crates/storage/", REPLICATION),
    ("crates/replication/", REPLICATION),
    ("crates/replication-core/", REPLICATION),
    // The state machines.
    ("crates/queue/", MACHINES),
    ("crates/stream/", MACHINES),
    ("crates/metadata/", MACHINES),
];
const OPERATIONS: &[&str] = &[
    "conformance: behaviours",
    "conformance: life",
    "conformance: links",
    "conformance: senders",
    "conformance: tools",
    "compatibility",
    "chart: pods",
    "management UI in a browser",
];
const TLS: &[&str] = &["conformance: secure", "conformance: links", "chart: pods"];
const AMQP_0_9_1: &[&str] = &[
    "conformance: adversarial",
    "conformance: bad-input",
    "conformance: behaviours",
    "conformance: conversions",
    "conformance: edges",
    "conformance: ordinary",
    "conformance: secure",
    "conformance: stock",
    "conformance: suites",
    "compatibility",
    "faults: partitions and kills",
    "manual: ",
    "simulation",
];
const AMQP_1_0: &[&str] =
    &["conformance: amqp10", "conformance: links", "compatibility", "faults: partitions and kills", "simulation"];
const STREAM: &[&str] =
    &["conformance: conversions", "conformance: senders", "conformance: tools", "compatibility", "simulation"];
const MQTT: &[&str] = &["conformance: mqtt", "compatibility", "faults: the others", "simulation: "];
const CORE: &[&str] = &["conformance: ", "compatibility", "faults: partitions and kills", "manual: ", "simulation"];
const REPLICATION: &[&str] = &[
    "conformance: golden",
    "conformance: life",
    "conformance: links",
    "conformance: minority",
    "conformance: ordinary",
    "compatibility",
    "faults",
    "rolling upgrade",
    "simulation",
];
const MACHINES: &[&str] = &[
    "conformance: adversarial",
    "conformance: amqp10",
    "conformance: behaviours",
    "conformance: conversions",
    "conformance: edges",
    "conformance: golden",
    "conformance: links",
    "conformance: mqtt",
    "conformance: stock",
    "conformance: stomp",
    "conformance: suites",
    "compatibility",
    "faults: partitions and kills",
    "rolling upgrade",
    "simulation",
];
/// The steps that any file of a crate can affect.
const RUST_STEPS: [&str; 3] = ["format", "build and lint the tests", "unit and property tests"];
/// The step that reads all files.
const TIDY: &str = "tidy";
/// The manual. Some tests compare its pages with the code, but an edit here must not wait for a build.
const DOCS: &str = "docs/";
/// The chart, and the crate whose tests compare its alerts and dashboard with the manual.
const CHART_READER: (&str, &str) = ("helm/", "quorate");

/// The steps and crates that a change can affect.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Affected {
    /// All steps and all crates, because of this path.
    Everything(String),
    /// The steps whose names begin with one of `steps`, with the unit tests of `packages` only.
    Some { steps: BTreeSet<&'static str>, packages: BTreeSet<String> },
}

impl Affected {
    /// Compares the checkout with a revision, and prints what follows from that.
    pub(super) fn since(root: &Path, revision: &str) -> Result<Self> {
        let paths = git::changed_paths(root, revision)?;
        println!("paths that differ from {revision}: {}", paths.len());
        let affected = Self::by(root, &paths)?;
        match &affected {
            Affected::Everything(path) => println!("{path} can affect every step"),
            Affected::Some { packages, .. } => {
                if !packages.is_empty() {
                    println!("unit tests of: {}", Vec::from_iter(packages.iter().map(String::as_str)).join(", "));
                }
                if paths.iter().any(|path| path.starts_with(DOCS)) {
                    println!(
                        "an edit in {DOCS} compiles nothing, so its examples, tables and alerts are left to a whole run"
                    );
                }
            }
        }
        Ok(affected)
    }

    fn by(root: &Path, paths: &[String]) -> Result<Self> {
        let workspace = Workspace::read(root)?;
        let mut steps = BTreeSet::new();
        let mut packages = BTreeSet::new();
        let mut touched = BTreeSet::new();
        for path in paths {
            // A manifest can change the features of any crate.
            if path.ends_with("Cargo.toml") {
                return Ok(Affected::Everything(path.clone()));
            }
            let member = workspace.member_with(path);
            let is_test = member.is_some_and(|member| member.is_test(path));
            let mut rows = PATHS.iter().filter(|(prefix, _)| path.starts_with(prefix));
            // A crate's own tests affect no other step, unless a row names them.
            match rows.find(|(prefix, _)| !is_test || prefix.contains("/tests/")) {
                Some((_, listed)) => steps.extend(*listed),
                None if is_test => {}
                None => return Ok(Affected::Everything(path.clone())),
            }
            steps.insert(TIDY);
            if path.starts_with(CHART_READER.0) {
                packages.insert(CHART_READER.1.to_owned());
            }
            if let Some(member) = member {
                touched.insert(&member.folder);
                packages.insert(member.name.clone());
                if !is_test {
                    packages.extend(workspace.dependants(&member.name));
                }
            }
        }
        for folder in touched {
            packages.extend(workspace.includers(root, folder)?);
        }
        if !packages.is_empty() {
            steps.extend(RUST_STEPS);
        }
        Ok(Affected::Some { steps, packages })
    }

    /// Returns whether the step with this name can be affected.
    pub(super) fn includes(&self, name: &str) -> bool {
        match self {
            Affected::Everything(_) => true,
            Affected::Some { steps, .. } => steps.iter().any(|prefix| name.starts_with(prefix)),
        }
    }

    /// Returns the crates to which the unit tests are limited; none if they are not limited.
    pub(super) fn packages(&self) -> Vec<String> {
        match self {
            Affected::Everything(_) => Vec::new(),
            Affected::Some { packages, .. } => packages.iter().cloned().collect(),
        }
    }
}

/// The crates of the workspace.
struct Workspace(Vec<Member>);

struct Member {
    name: String,
    /// Relative to the checkout, with a slash at the end.
    folder: String,
    /// The crates that its library or program is built from.
    dependencies: BTreeSet<String>,
    /// The crates that only its tests use.
    test_dependencies: BTreeSet<String>,
}

impl Member {
    fn is_test(&self, path: &str) -> bool {
        path.strip_prefix(&self.folder).is_some_and(|rest| rest.starts_with("tests/"))
    }
}

impl Workspace {
    fn read(root: &Path) -> Result<Self> {
        let metadata = MetadataCommand::new().manifest_path(root.join("Cargo.toml")).no_deps().exec()?;
        let mut members = Vec::new();
        for package in &metadata.packages {
            let folder = package.manifest_path.parent().context("a manifest has no folder")?;
            let mut member = Member {
                name: package.name.to_string(),
                folder: format!("{}/", folder.strip_prefix(&metadata.workspace_root)?),
                dependencies: BTreeSet::new(),
                test_dependencies: BTreeSet::new(),
            };
            for dependency in package.dependencies.iter().filter(|dependency| dependency.path.is_some()) {
                if dependency.kind == DependencyKind::Development {
                    member.test_dependencies.insert(dependency.name.clone());
                } else {
                    member.dependencies.insert(dependency.name.clone());
                }
            }
            members.push(member);
        }
        Ok(Workspace(members))
    }

    fn member_with(&self, path: &str) -> Option<&Member> {
        self.0.iter().find(|member| path.starts_with(&member.folder))
    }

    /// Returns the crates whose code or tests are built from this one, directly or not.
    fn dependants(&self, name: &str) -> BTreeSet<String> {
        let mut found = BTreeSet::from([name.to_owned()]);
        while let Some(next) =
            self.0.iter().find(|member| !found.contains(&member.name) && !member.dependencies.is_disjoint(&found))
        {
            found.insert(next.name.clone());
        }
        let testers = self.0.iter().filter(|member| !member.test_dependencies.is_disjoint(&found));
        let testers: Vec<_> = testers.map(|member| member.name.clone()).collect();
        found.extend(testers);
        found
    }

    /// Returns the crates that name a file of this folder by a relative path, as `#[path]` and `include_str!` do.
    fn includers(&self, root: &Path, folder: &str) -> Result<Vec<String>> {
        let (parent, own) = folder.split_once('/').context("a crate is at the top of the checkout")?;
        let files = git::rust_files_with(root, &format!(r"\.\./({parent}/)?{own}"))?;
        Ok(files.iter().filter_map(|file| self.member_with(file)).map(|member| member.name.clone()).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        paths,
        test::{plan, step::select},
    };

    fn affected(paths: &[&str]) -> Affected {
        let paths: Vec<_> = paths.iter().map(|path| (*path).to_owned()).collect();
        Affected::by(&paths::root().unwrap(), &paths).unwrap()
    }

    /// Returns the steps that run after an edit of these paths, with the builds that they need.
    fn steps(paths: &[&str]) -> Vec<String> {
        let affected = affected(paths);
        select(plan::steps(false, &[]), |step| affected.includes(&step.name))
            .into_iter()
            .map(|step| step.name)
            .collect()
    }

    #[test]
    fn an_edit_of_the_manual_builds_nothing_and_no_edit_runs_nothing() {
        assert_eq!(steps(&["docs/reference/mqtt.md", "README.md"]), ["tidy"]);
        assert!(steps(&[]).is_empty());
    }

    #[test]
    fn an_edit_of_ctl_tests_its_dependants_and_starts_no_fault_test() {
        let path = ["crates/ctl/src/lib.rs"];
        assert_eq!(affected(&path).packages(), ["ctl", "kubernetes", "quorate"]);
        let steps = steps(&path);
        let runs = |name: &str| steps.iter().any(|step| step.starts_with(name));
        assert!(runs("build the broker") && runs("conformance: tools"), "{steps:?}");
        assert!(!runs("faults") && !runs("rolling upgrade") && !runs("simulation"), "{steps:?}");
    }

    #[test]
    fn each_part_of_the_broker_runs_its_own_steps() {
        for (folder, runs, skips) in [
            ("queue", "conformance: behaviours", "conformance: tools"),
            ("storage", "faults: the others", "conformance: amqp10"),
            ("broker-core", "conformance: stomp", "rolling upgrade"),
            ("protocol-amqp091", "conformance: stock", "conformance: amqp10"),
            ("amqp10-codec", "conformance: amqp10", "conformance: stock"),
            ("protocol-stream", "conformance: conversions", "conformance: mqtt"),
            ("management", "conformance: tools", "simulation"),
        ] {
            let steps = steps(&[&format!("crates/{folder}/src/lib.rs")]);
            assert!(steps.iter().any(|step| step == runs), "{folder}: {steps:?}");
            assert!(steps.iter().all(|step| step != skips), "{folder}: {steps:?}");
        }
    }

    #[test]
    fn a_shared_crate_a_manifest_and_an_unknown_path_select_everything() {
        let all = plan::steps(false, &[]).len();
        for path in ["crates/types/src/lib.rs", "crates/ctl/Cargo.toml", "crates/ctl2/a.rs", "proto/a.proto", "new"] {
            assert_eq!(affected(&["README.md", path]), Affected::Everything(path.to_owned()));
            assert_eq!(steps(&[path]).len(), all);
        }
    }

    #[test]
    fn an_edit_of_a_test_runs_its_crate_and_those_that_include_the_file() {
        let path = ["crates/metadata/tests/behaviour/generate.rs"];
        assert_eq!(affected(&path).packages(), ["metadata", "proto"]);
        assert_eq!(steps(&path), ["format", "tidy", "RocksDB", "build and lint the tests", "unit and property tests"]);
    }

    #[test]
    fn golden_data_and_browser_tests_have_steps_of_their_own() {
        assert!(affected(&["crates/proto/tests/golden/chunks.bin"]).includes("compatibility"));
        assert!(affected(&["crates/page/tests/browser/run.mjs"]).includes("management UI in a browser"));
    }

    #[test]
    fn every_row_names_a_path_and_steps_that_exist() {
        let (root, all) = (paths::root().unwrap(), plan::steps(false, &[]));
        let is_step = |prefix: &&str| all.iter().any(|step| step.name.starts_with(prefix));
        for (path, steps) in PATHS {
            assert!(root.join(path).exists(), "{path}");
            assert!(steps.iter().chain(&RUST_STEPS).all(is_step), "{path}: {steps:?}");
        }
    }
}
