//! Writes the logs that have no file yet. The replay never runs this code, so it may change, and may forget old formats.
//!
//! A log has only commands that a cluster of its format writes. Its digests are those of the version that records it, so the
//! logs of a format are recorded again until that format is released.

pub(crate) mod definitions;
mod group;
mod scenes;
mod seeded;

use capabilities::DataFormat;
use types::ShortStr;

use crate::log::write_if_missing;

/// The time of a log's first entry. Unit: milliseconds.
const START: u64 = 1_800_000_000_000;

pub(crate) fn missing_logs() {
    for format in DataFormat::ALL {
        let (name, seed) = (format!("{format}-seeded"), format.number());
        write_if_missing::<queue::Machine>(&name, || seeded::log(seed, &[format], 300 + 200 * seed));
        write_if_missing::<metadata::Machine>(&name, || definitions::log(seed, &[format], 700));
        scenes::write_missing(format);
    }
    let [one, two, three, four, five, ..] = DataFormat::ALL;
    for (name, seed, formats) in [("1-to-5", 15, &[one, two, three, four, five][..]), ("2-then-5", 25, &[two, five])] {
        write_if_missing::<queue::Machine>(name, || seeded::log(seed, formats, 160));
        write_if_missing::<metadata::Machine>(name, || definitions::log(seed, formats, 120));
    }
    scenes::write_missing_switches();
}

pub(crate) fn text(text: &str) -> ShortStr {
    ShortStr::truncated(text)
}
