//! Replays the logs in `golden/replay`, and compares what the state machines do with what they did when the logs were recorded.
//!
//! A node replays old entries by the rules of their data format, so a difference here loses or invents messages after an upgrade.
//! The files never change. To change a rule or a limit, add a capability to a new format, and [`record`] logs for that one.

mod digest;
mod forced;
mod log;
mod metadata_replica;
mod queue_replica;
mod record;

use capabilities::DataFormat;

use crate::log::{Replica, Restores};

fn assert_all_replay<R: Replica>(restores: Restores) {
    let logs = log::all::<R>();
    let differences: Vec<String> = logs.iter().filter_map(|log| log.replay::<R>(restores).err()).collect();
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

#[test]
fn the_queue_machine_replays_each_log_as_it_was_recorded() {
    assert_all_replay::<queue::Machine>(Restores::Never);
}

#[test]
fn a_queue_machine_from_a_snapshot_continues_each_log_as_it_was_recorded() {
    assert_all_replay::<queue::Machine>(Restores::AtEachSnapshot);
}

#[test]
fn the_metadata_machine_replays_each_log_as_it_was_recorded() {
    assert_all_replay::<metadata::Machine>(Restores::Never);
}

#[test]
fn a_metadata_machine_from_a_snapshot_continues_each_log_as_it_was_recorded() {
    assert_all_replay::<metadata::Machine>(Restores::AtEachSnapshot);
}

#[test]
fn each_format_has_a_seeded_log_for_each_machine() {
    for (machine, logs) in [("queue", log::all::<queue::Machine>()), ("metadata", log::all::<metadata::Machine>())] {
        for format in DataFormat::ALL {
            let name = format!("{machine}-{format}-seeded");
            assert!(logs.iter().any(|log| log.name == name), "{name} is missing: run with QUORATE_WRITE_GOLDEN=1");
        }
    }
}
