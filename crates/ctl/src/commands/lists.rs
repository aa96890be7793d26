//! Asks the API for a list, and shows it.

use anyhow::Result;

use crate::{
    client::{Client, part},
    output::{self, Format},
    view::View,
};

pub(super) fn shown(client: &Client, path: &str, paths: &[&str], view: &View, format: Format) -> Result<String> {
    view.show(output::items(&client.get(path)?), paths, format)
}

/// Shows a list that the API has only for all virtual hosts, reduced to the items of `vhost` if one is given.
pub(super) fn shown_within(
    client: &Client,
    path: &str,
    vhost: Option<&str>,
    paths: &[&str],
    view: &View,
    format: Format,
) -> Result<String> {
    let answer = client.get(path)?;
    let mut items = answer.as_array().cloned().unwrap_or_default();
    if let Some(vhost) = vhost {
        // One that is not there has no empty list.
        client.get(&format!("vhosts/{}", part(vhost)))?;
        // Consumers are where their queue is.
        items.retain(|item| item["vhost"] == vhost || item["queue"]["vhost"] == vhost);
    }
    view.show(&items, paths, format)
}

pub(super) fn within(kind: &str, vhost: Option<&str>) -> String {
    vhost.map_or_else(|| kind.to_owned(), |vhost| format!("{kind}/{}", part(vhost)))
}
