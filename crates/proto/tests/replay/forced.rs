//! Checks that the logs are complete: each rule or capability that a state machine names, given to all formats, fails a test.

use std::{collections::BTreeSet, fs, path::Path};

use capabilities::injected_bugs::FORCED;

use crate::log::{self, Replica, Restores};

/// Adds the names after `Capability::` and `Rule::` in the sources of a folder. Those in the tests at the end of a file do not count.
fn add_names(folder: &Path, names: &mut BTreeSet<String>) {
    for file in fs::read_dir(folder).expect("the folder is there") {
        let path = file.expect("the folder can be read").path();
        if path.is_dir() {
            add_names(&path, names);
            continue;
        }
        let text = fs::read_to_string(&path).expect("a source is text");
        let product = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
        let rests = ["Capability::", "Rule::"].into_iter().flat_map(|kind| product.split(kind).skip(1));
        for rest in rests.filter(|rest| !rest.starts_with(char::is_lowercase)) {
            names.insert(rest.chars().take_while(char::is_ascii_alphanumeric).collect());
        }
    }
}

fn named_by<R: Replica>() -> Vec<&'static str> {
    let mut names = BTreeSet::new();
    add_names(&Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(R::CRATE).join("src"), &mut names);
    assert!(!names.is_empty(), "`{}` names no capability: adapt this search to its sources", R::CRATE);
    names.into_iter().map(|name| &*name.leak()).collect()
}

/// Asserts that forcing each capability of a machine fails the replay of one of its logs.
fn assert_each_is_noticed<R: Replica>() {
    let logs = log::all::<R>();
    let mut unnoticed = named_by::<R>();
    unnoticed.retain(|capability| {
        FORCED.set(Some(*capability));
        let is_noticed = logs.iter().any(|log| log.replay::<R>(Restores::Never).is_err());
        FORCED.set(None);
        !is_noticed
    });
    assert!(unnoticed.is_empty(), "no log of `{}` depends on {unnoticed:?}: record a scene for each", R::CRATE);
}

#[test]
fn forcing_any_capability_of_the_queue_machine_changes_a_replay() {
    assert_each_is_noticed::<queue::Machine>();
}

#[test]
fn forcing_any_capability_of_the_metadata_machine_changes_a_replay() {
    assert_each_is_noticed::<metadata::Machine>();
}
