//! The record of the round from which a cluster was promoted. `restore-queue --since` compares with that round.

use anyhow::{Context, Result};
use archive::rounds::Chosen;
use ctl::{
    Client,
    progress::{exact_utc, parse_utc},
};
use metadata::{Command, PutGlobalParameter};
use serde_json::json;
use types::{ShortStr, Timestamp};

/// A global parameter, whose value is the round's time.
const PARAMETER: &str = "quorate-promoted-round";

/// Notes the round in metadata that no cluster uses yet. A round with damaged files is not noted: once they are repaired, it
/// has messages that the cluster never got.
pub(super) fn record(metadata: &mut metadata::Machine, round: Option<&Chosen>) {
    let name = ShortStr::from_static(PARAMETER);
    let command = match round.filter(|round| round.damage().is_empty()) {
        Some(round) => {
            let value = json!(exact_utc(round.summary().manifest.time_ms)).to_string();
            Command::PutGlobalParameter(PutGlobalParameter { name, value })
        }
        None => Command::DeleteGlobalParameter { name },
    };
    metadata.apply(&command, Timestamp::default());
}

/// Returns the time of that round. Unit: milliseconds since 1970.
pub(super) fn time_ms(client: &Client) -> Result<u64> {
    let parameter = match client.get(&format!("global-parameters/{PARAMETER}")) {
        Err(ctl::Error::NotFound(_)) => json!({}),
        found => found?,
    };
    parameter["value"].as_str().and_then(|time| parse_utc(time).ok()).context(
        "the cluster was not promoted from an undamaged round: name one whose messages it got in --since-at, or leave out --since",
    )
}
