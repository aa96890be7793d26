//! Checks the order of the modules inside a crate. A module that is a folder may use those before it, and none after
//! it.
//!
//! All of them may use the single files in the crate's top folder, which use no folder.

use super::source::Source;

/// Crates whose modules have an order, which is that of the data's way.
const MODULES: [(&str, &[&str]); 4] = [
    (
        "crates/management/src/",
        &[
            "budgets",
            "listener",
            "rules",
            "rebalance",
            "view",
            "problems",
            "statistics",
            "list",
            "clients",
            "peers",
            "definitions",
            "answers",
            "node",
            "app",
            "last_backup",
            "route_table",
            "prometheus",
            "site",
            "api",
            "routes",
            "starting",
            "server",
        ],
    ),
    ("crates/replication-core/src/", &["peers", "raft", "meta", "queues", "host"]),
    ("crates/replication/src/", &["cluster", "node"]),
    (
        "crates/broker-core/src/",
        &[
            "message",
            "services",
            "changes",
            "events",
            "dead_letter",
            "client",
            "session",
            "broker",
            "streams",
            "driver",
        ],
    ),
];
/// Files of the top folder that speak for the whole crate, and so may use all modules.
const WHOLE_CRATE: [&str; 3] = ["lib.rs", "fuzzing.rs", "golden.rs"];

/// Finds uses of a module in files that belong to an earlier one, or to none.
pub(super) fn check(source: &Source) -> Vec<String> {
    let found = MODULES.iter().find_map(|(top, modules)| Some((source.path.strip_prefix(top)?, *modules)));
    let Some((file, modules)) = found else { return Vec::new() };
    if WHOLE_CRATE.contains(&file) || file.starts_with("fuzzing/") || file.ends_with("tests.rs") {
        return Vec::new();
    }
    let place = |name: &str| modules.iter().position(|module| *module == name);
    let own = file.split(['/', '.']).next().and_then(place);
    let text = source.text.split("#[cfg(test)]\nmod tests").next().unwrap_or_default();
    let mut later: Vec<&str> = used(text).into_iter().filter(|name| place(name) > own).collect();
    later.sort_unstable();
    later.dedup();
    later.iter().map(|module| format!("{}: uses {module}, a module that comes after its own", source.path)).collect()
}

/// The modules of the crate's top that a file names, in imports and in paths.
fn used(text: &str) -> Vec<&str> {
    let mut names = Vec::new();
    for after in text.split("crate::").skip(1) {
        match after.strip_prefix('{') {
            Some(list) => names.extend(heads(list)),
            None => names.push(word(after)),
        }
    }
    names
}

/// The first words of a list in braces, whose opening brace is behind us.
fn heads(list: &str) -> Vec<&str> {
    let (mut names, mut depth, mut is_head) = (Vec::new(), 0_u32, true);
    for (at, letter) in list.char_indices() {
        match letter {
            '{' => depth += 1,
            '}' if depth == 0 => break,
            '}' => depth -= 1,
            ',' if depth == 0 => is_head = true,
            letter if is_head && !letter.is_whitespace() => {
                names.push(word(list.get(at..).unwrap_or_default()));
                is_head = false;
            }
            _ => {}
        }
    }
    names
}

fn word(text: &str) -> &str {
    text.split(|letter: char| !letter.is_alphanumeric() && letter != '_').next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn findings(file: &str, text: &str) -> usize {
        check(&Source { path: format!("crates/replication-core/src/{file}"), text: text.to_owned() }).len()
    }

    #[test]
    fn a_module_uses_itself_and_those_before_it() {
        let text = "use crate::{\n    api::Answer,\n    peers::{self, wire},\n    raft::{batcher, group::Group},\n};\n";
        assert_eq!(findings("raft/network.rs", text), 0);
        assert_eq!(findings("raft.rs", text), 0);
        assert_eq!(findings("raft/network.rs", "fn f() { crate::raft_types::f() }"), 0);
    }

    #[test]
    fn a_use_of_a_later_module_is_found_in_imports_and_in_paths() {
        assert_eq!(
            findings("peers/wire.rs", "use crate::{api::Answer, queues::{client::Route, shard}, raft::group};"),
            2
        );
        assert_eq!(findings("meta/members.rs", "fn f() { crate::host::f() }"), 1);
        assert_eq!(findings("clock.rs", "use crate::peers::wire;"), 1, "a single file uses no folder");
    }

    #[test]
    fn each_crate_has_modules_of_its_own() {
        let text = "use crate::{session::Connection, node::Replication};".to_owned();
        let findings = |path: &str| check(&Source { path: path.to_owned(), text: text.clone() }).len();
        assert_eq!(findings("crates/broker-core/src/events.rs"), 1);
        assert_eq!(findings("crates/broker-core/src/broker/admin.rs"), 0);
        assert_eq!(findings("crates/queue/src/machine.rs"), 0);
    }

    #[test]
    fn tests_and_files_for_the_whole_crate_use_what_they_like() {
        assert_eq!(findings("peers/wire/tests.rs", "use crate::node::Replication;"), 0);
        assert_eq!(findings("lib.rs", "pub use crate::node::Replication;"), 0);
        assert_eq!(findings("peers/wire.rs", "#[cfg(test)]\nmod tests {\n    use crate::node::Replication;\n}"), 0);
    }
}
