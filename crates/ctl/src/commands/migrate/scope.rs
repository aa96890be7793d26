//! Keeps a `finish` without `--vhost` from draining virtual hosts that no `start` or `back` has named.

use std::collections::BTreeSet;

use anyhow::Result;
use serde_json::json;

use super::{copied::record_prefix, shovels::Direction};
use crate::{
    client::Client,
    output::{items, text},
};

/// Records that a migration was begun for one virtual host. `finish` deletes the record with the others.
pub(super) fn record(client: &Client, vhost: Option<&str>) -> Result<()> {
    if let Some(vhost) = vhost {
        client.put(&format!("global-parameters/{}", parameter(vhost)), &json!({"value": {"vhost": vhost}}))?;
    }
    Ok(())
}

/// Returns the virtual hosts that are being migrated, if each was begun with `--vhost`, and otherwise none.
pub(super) fn begun_singly(client: &Client) -> Result<BTreeSet<String>> {
    let links = client.get("quorate/links?columns=vhost,kind,name,state")?;
    let running = items(&links).iter().filter(|link| Direction::of(link).is_some() && link["state"] != "stopped");
    let mut vhosts: BTreeSet<String> = running.map(|link| text(&link["vhost"])).collect();
    let parameters = client.get("global-parameters")?;
    let names: BTreeSet<String> = items(&parameters).iter().map(|one| text(&one["name"])).collect();
    if !vhosts.iter().all(|vhost| names.contains(&parameter(vhost))) {
        vhosts.clear();
    }
    Ok(vhosts)
}

fn parameter(vhost: &str) -> String {
    format!("{}scope", record_prefix(Some(vhost)))
}
