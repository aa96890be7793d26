//! Keeps a `finish` without `--vhost` from draining virtual hosts that no `start` or `back` has named.

use std::collections::BTreeSet;

use anyhow::Result;
use serde_json::json;

use super::{
    copied::record_prefix,
    documents::{GlobalParameter, Link, read},
};
use crate::client::Client;

/// Records that a migration was begun for one virtual host. `finish` deletes the record with the others.
pub(super) fn record(client: &Client, vhost: Option<&str>) -> Result<()> {
    if let Some(vhost) = vhost {
        client.put(&format!("global-parameters/{}", parameter(vhost)), &json!({"value": {"vhost": vhost}}))?;
    }
    Ok(())
}

/// Returns the virtual hosts that are being migrated, if each was begun with `--vhost`, and otherwise none.
pub(super) fn begun_singly(client: &Client) -> Result<BTreeSet<String>> {
    let mut vhosts: BTreeSet<String> = running_links(client)?.into_iter().map(|link| link.vhost).collect();
    let parameters: Vec<GlobalParameter> = read("list of global parameters", &client.get("global-parameters")?)?;
    let names: BTreeSet<String> = parameters.into_iter().map(|one| one.name).collect();
    if !vhosts.iter().all(|vhost| names.contains(&parameter(vhost))) {
        vhosts.clear();
    }
    Ok(vhosts)
}

/// Returns the links of all migrations that are not stopped.
pub(super) fn running_links(client: &Client) -> Result<Vec<Link>> {
    let mut links: Vec<Link> = read("list of links", &client.get("quorate/links?columns=vhost,kind,name,state")?)?;
    links.retain(|link| link.direction().is_some() && !link.is_stopped());
    Ok(links)
}

fn parameter(vhost: &str) -> String {
    format!("{}scope", record_prefix(Some(vhost)))
}
