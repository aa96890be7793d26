//! The time of the cluster's last complete backup. It is in the metadata, so every node reports it, also after a restart.

use broker_core::{AdminError, Broker};
use metadata::{Command, PutGlobalParameter};
use types::ShortStr;

/// A hidden global parameter. Unit: seconds since 1970.
const PARAMETER: &[u8] = b"\xfflast-backup";

/// Stores the time of a backup's cut.
pub(crate) async fn record(broker: &Broker, time_ms: u64) -> Result<(), AdminError> {
    let name = ShortStr::from_bytes(PARAMETER.into()).expect("the name is short");
    let value = (time_ms / 1000).to_string();
    broker.change(Command::PutGlobalParameter(PutGlobalParameter { name, value })).await.map(drop)
}

/// Sets the gauge, if there has been a backup.
pub(crate) fn refresh_metric(broker: &Broker) {
    if broker.is_attached()
        && let Some(value) = broker.read_metadata().global_parameter(PARAMETER)
        && let Ok(seconds) = value.parse::<f64>()
    {
        metrics::gauge!(crate::metrics::LAST_BACKUP).set(seconds);
    }
}
