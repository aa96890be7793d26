//! The times of the cluster's last complete backup, and of the last round that a follower has stored. They are in the
//! metadata, so every node reports them, also after a restart.

use broker_core::{AdminError, Broker};
use metadata::{Command, PutGlobalParameter};
use types::ShortStr;

use crate::app::App;

/// A hidden global parameter. Unit: seconds since 1970.
const PARAMETER: &[u8] = b"\xfflast-backup";
/// The same for rounds. The nodes have the exact time in memory.
const ROUND_PARAMETER: &[u8] = b"\xfflast-round";
/// How far that parameter may lag. Each change of it makes a round bring all metadata. Unit: milliseconds.
const ROUND_LAG_MS_MAX: u64 = 3_600_000;

/// Stores the time of a backup's cut.
pub(crate) async fn record(broker: &Broker, time_ms: u64) -> Result<(), AdminError> {
    put(broker, PARAMETER, time_ms).await
}

/// Returns the time of the last backup, if there has been one. Unit: seconds since 1970.
pub(crate) fn time_s(broker: &Broker) -> Option<u64> {
    read_ms(broker, PARAMETER).map(|time_ms| time_ms / 1000)
}

/// Notes the time of a round that a follower has stored.
pub(crate) async fn record_round(app: &App, time_ms: u64) -> Result<(), AdminError> {
    if let Some(replication) = &app.replication {
        replication.note_stored_round(time_ms).await;
    }
    if read_ms(&app.broker, ROUND_PARAMETER).is_some_and(|recorded| time_ms < recorded + ROUND_LAG_MS_MAX) {
        return Ok(());
    }
    put(&app.broker, ROUND_PARAMETER, time_ms).await
}

/// Returns the time of the last stored round; `None` if the cluster has no follower.
pub(crate) fn round_ms(app: &App) -> Option<u64> {
    let heard = app.replication.as_ref().map_or(0, replication::Replication::stored_round_ms);
    read_ms(&app.broker, ROUND_PARAMETER).map(|recorded| recorded.max(heard))
}

/// Notes that the cluster has no follower any more.
pub(crate) async fn forget_rounds(broker: &Broker) -> Result<(), AdminError> {
    broker.change(Command::DeleteGlobalParameter { name: name(ROUND_PARAMETER) }).await.map(drop)
}

/// Notes the same in metadata that no cluster uses yet: the follower of the old cluster does not follow a restored one.
pub fn forget_follower(machine: &mut metadata::Machine) {
    machine.apply(&Command::DeleteGlobalParameter { name: name(ROUND_PARAMETER) }, types::Timestamp::default());
}

/// Sets the gauges.
pub(crate) fn refresh_metrics(app: &App) {
    let seconds = |time_ms| std::time::Duration::from_millis(time_ms).as_secs_f64();
    if let Some(time_ms) = read_ms(&app.broker, PARAMETER) {
        metrics::gauge!(crate::metrics::LAST_BACKUP).set(seconds(time_ms));
    }
    metrics::gauge!(crate::metrics::LAST_ROUND).set(round_ms(app).map_or(0.0, seconds));
}

fn name(parameter: &'static [u8]) -> ShortStr {
    ShortStr::from_bytes(parameter.into()).expect("the name is short")
}

fn read_ms(broker: &Broker, parameter: &[u8]) -> Option<u64> {
    let metadata = broker.is_attached().then(|| broker.read_metadata())?;
    Some(u64::from(metadata.global_parameter(parameter)?.parse::<u32>().ok()?) * 1000)
}

async fn put(broker: &Broker, parameter: &'static [u8], time_ms: u64) -> Result<(), AdminError> {
    let (name, value) = (name(parameter), (time_ms / 1000).to_string());
    broker.change(Command::PutGlobalParameter(PutGlobalParameter { name, value })).await.map(drop)
}
