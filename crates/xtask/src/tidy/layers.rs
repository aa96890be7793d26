//! Checks which crate depends on which, and that some foreign crates are named only by the crates that are meant to use
//! them.

use std::path::Path;

use anyhow::{Context, Result};
use cargo_metadata::{DependencyKind, MetadataCommand, Package};

/// The layer of each crate. All normal dependencies of a crate are in lower layers.
const LAYERS: [(&str, u8); 59] = [
    ("types", 0),
    ("allocator", 0),
    ("capabilities", 0),
    ("patterns", 0),
    ("page", 0),
    ("archive", 0),
    ("api-documents", 0),
    ("telemetry", 0),
    ("tls", 1),
    ("certs", 1),
    ("amqp-codec", 1),
    ("mqtt-codec", 1),
    ("stomp-codec", 1),
    ("zmtp-codec", 1),
    ("routing", 1),
    ("metadata", 1),
    ("stream", 1),
    ("queue", 2),
    ("amqp-connection", 2),
    ("amqp091-client", 2),
    ("auth", 2),
    ("origin", 2),
    ("message", 3),
    ("proto", 3),
    ("identity", 3),
    ("storage", 3),
    ("stream-codec", 4),
    ("amqp10-codec", 4),
    ("filter", 4),
    ("replication-core", 4),
    ("replication", 5),
    ("amqp10-connection", 5),
    ("amqp10-client", 5),
    ("broker-core", 6),
    ("protocol-amqp091", 7),
    ("protocol-amqp10", 7),
    ("protocol-stream", 7),
    ("protocol-mqtt", 7),
    ("protocol-stomp", 7),
    ("protocol-zeromq", 7),
    ("links", 7),
    ("perf", 7),
    ("ctl", 7),
    ("management", 8),
    ("amqp-server", 8),
    ("kubernetes", 8),
    ("broker", 9),
    ("quorate", 10),
    ("test-support", DEVELOPMENT),
    ("test-streams", DEVELOPMENT),
    ("harness", DEVELOPMENT),
    ("xtask", DEVELOPMENT + 1),
    ("chart", DEVELOPMENT + 2),
    ("conformance", DEVELOPMENT + 2),
    ("faults", DEVELOPMENT + 2),
    ("fuzz", DEVELOPMENT + 2),
    ("repairs", DEVELOPMENT + 2),
    ("sim", DEVELOPMENT + 2),
    ("packaging", DEVELOPMENT + 2),
];

/// From this layer on crates are for development: the product does not depend on them, they may depend on all of it.
const DEVELOPMENT: u8 = 100;

/// Foreign crates that only some crates of the workspace may depend on.
const USERS: [(&str, &[&str]); 5] = [
    ("librocksdb-sys", &["storage"]),
    ("rocksdb", &["storage"]),
    ("openraft", &["replication-core", "replication"]),
    ("axum", &["management"]),
    ("tonic", &["proto", "replication-core", "sim"]),
];

/// The crates of each wire protocol. Those of one may not depend on those of another.
const PROTOCOLS: [&[&str]; 6] = [
    &["amqp-codec", "amqp-connection", "amqp091-client", "protocol-amqp091"],
    &["stream-codec", "protocol-stream"],
    &["amqp10-codec", "amqp10-connection", "amqp10-client", "protocol-amqp10"],
    &["mqtt-codec", "protocol-mqtt"],
    &["stomp-codec", "protocol-stomp"],
    &["zmtp-codec", "protocol-zeromq"],
];
/// The crate that may depend on no protocol's crates. It reads messages through `message`.
const CORE: &str = "broker-core";

/// A crate of the workspace and its dependencies, each with whether it is more than a dependency of tests.
#[derive(Clone, Debug)]
struct Crate {
    name: String,
    dependencies: Vec<(String, bool)>,
}

/// Checks the workspace at `root`.
pub(super) fn check(root: &Path) -> Result<Vec<String>> {
    let metadata = MetadataCommand::new().manifest_path(root.join("Cargo.toml")).no_deps().exec();
    let metadata = metadata.context("cannot read the workspace")?;
    let crates = metadata.workspace_packages().into_iter().map(read).collect::<Vec<_>>();
    Ok(crates.iter().flat_map(findings).collect())
}

fn read(package: &Package) -> Crate {
    // What is used only to test a crate may lie anywhere.
    let dependencies = package.dependencies.iter().map(|d| (d.name.clone(), d.kind != DependencyKind::Development));
    Crate { name: package.name.to_string(), dependencies: dependencies.collect() }
}

fn findings(one: &Crate) -> Vec<String> {
    let Some(layer) = layer(&one.name) else {
        return vec![format!("{}: not in the table of layers", one.name)];
    };
    let mut findings = Vec::new();
    for (dependency, is_normal) in &one.dependencies {
        if self::layer(dependency).is_some_and(|below| *is_normal && below >= layer) {
            findings.push(format!("{}: depends on {dependency}, which is not in a lower layer", one.name));
        }
        if *is_normal && crosses_protocols(&one.name, dependency) {
            findings.push(format!(
                "{}: depends on {dependency}, which belongs to a protocol that it may not know",
                one.name
            ));
        }
        let users = USERS.iter().find(|(foreign, _)| foreign == dependency);
        if users.is_some_and(|(_, users)| !users.contains(&&*one.name)) {
            findings.push(format!("{}: names {dependency}, which only other crates may use", one.name));
        }
    }
    findings
}

fn crosses_protocols(name: &str, dependency: &str) -> bool {
    let protocol = |name| PROTOCOLS.iter().position(|crates| crates.contains(&name));
    protocol(dependency).is_some_and(|used| name == CORE || protocol(name).is_some_and(|own| own != used))
}

fn layer(name: &str) -> Option<u8> {
    LAYERS.iter().find(|(known, _)| *known == name).map(|(_, layer)| *layer)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn findings_of(name: &str, dependencies: &[(&str, bool)]) -> usize {
        let dependencies = dependencies.iter().map(|(name, normal)| ((*name).to_owned(), *normal)).collect();
        findings(&Crate { name: name.to_owned(), dependencies }).len()
    }

    #[test]
    fn a_crate_may_depend_on_lower_layers_and_in_tests_on_any() {
        assert_eq!(findings_of("broker-core", &[("queue", true), ("replication", true), ("bytes", true)]), 0);
        assert_eq!(findings_of("queue", &[("test-support", false), ("replication", false)]), 0);
    }

    #[test]
    fn a_crate_may_not_depend_on_its_own_layer_or_a_higher_one() {
        assert_eq!(findings_of("stream", &[("routing", true)]), 1);
        assert_eq!(findings_of("storage", &[("broker", true)]), 1);
        assert_eq!(findings_of("quorate", &[("test-support", true)]), 1);
    }

    #[test]
    fn a_foreign_crate_with_certain_users_is_named_only_there() {
        assert_eq!(findings_of("storage", &[("rocksdb", true)]), 0);
        assert_eq!(findings_of("replication", &[("rocksdb", false)]), 1);
    }

    #[test]
    fn the_core_knows_no_protocol_and_no_protocol_knows_another() {
        assert_eq!(findings_of("broker-core", &[("amqp-codec", true), ("stream-codec", true), ("message", true)]), 2);
        assert_eq!(findings_of("protocol-stream", &[("amqp-connection", true), ("stream-codec", true)]), 1);
        assert_eq!(findings_of("protocol-amqp091", &[("stream-codec", true), ("amqp-codec", true)]), 1);
        assert_eq!(findings_of("amqp-server", &[("protocol-amqp091", true), ("protocol-stream", true)]), 0);
    }

    #[test]
    fn a_crate_without_a_layer_is_found() {
        assert_eq!(findings_of("utils", &[]), 1);
    }
}
