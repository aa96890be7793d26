//! `quorate ctl upgrade`: shows, holds and finishes an upgrade.

use anyhow::Result;
use api_documents::{NodeVersion, Upgrade as Status};
use clap::Subcommand;
use serde_json::json;

use crate::{
    client::Client,
    output::{self, Format, titled},
    terminal::visible,
};

/// The fields of a node, and their titles in a table.
const NODE_COLUMNS: [(&str, &str); 5] = [
    ("name", "node"),
    ("running", "reachable"),
    ("version", "version"),
    ("latest_data_format", "reads formats up to"),
    ("holds_upgrade", "holds by its settings"),
];
/// The fields that the formats for programs add to each node.
const CLUSTER_FIELDS: [&str; 2] = ["data_format", "state"];

/// What to do about an upgrade.
#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Upgrade {
    /// Shows the data format, the version of each node, and whether the upgrade is held
    Status,
    /// Keeps the cluster at its data format during the next upgrade, so that it can be downgraded
    Hold,
    /// Releases the hold, and switches to the newest data format; this cannot be undone
    Finish,
}

/// Carries out one command through the API; returns the text to print, which is the status after it.
pub(super) fn act(client: &Client, command: &Upgrade, format: Format) -> Result<String> {
    match command {
        Upgrade::Status => {}
        Upgrade::Hold => client.put("upgrade/hold", &json!({}))?,
        Upgrade::Finish => client.post_bytes("upgrade/finish", b"{}")?,
    }
    let document = client.get("upgrade")?;
    if format == Format::Json {
        return Ok(format!("{document:#}\n"));
    }
    let mut columns = titled(&NODE_COLUMNS, format);
    let mut nodes = output::items(&document["nodes"]).to_vec();
    if format != Format::Table {
        // A line of prose would not parse, so each row has the cluster's fields too.
        columns.extend(output::columns(&CLUSTER_FIELDS));
        for node in &mut nodes {
            CLUSTER_FIELDS.iter().for_each(|field| node[field] = document[field].clone());
        }
        return Ok(output::list(&nodes, &columns, format));
    }
    let nodes = output::list(&nodes, &columns, format);
    let status: Status = serde_json::from_value(document)?;
    Ok(format!("{nodes}data format {}, upgrade {}\n", status.data_format, visible(&state(&status))))
}

/// Describes the state of the upgrade, and what the operator can do next.
pub(super) fn state(status: &Status) -> String {
    let holders: Vec<_> = status.nodes.iter().filter(|node| node.holds_upgrade).map(|node| &*node.name).collect();
    let mut text = status.state.replace('_', " ");
    if status.state == "held" {
        let by_command = status.hold.then(|| "`quorate ctl upgrade hold`".to_owned());
        let by_settings = (!holders.is_empty()).then(|| format!("the settings of {}", holders.join(", ")));
        text = format!("held by {}", Vec::from_iter(by_command.into_iter().chain(by_settings)).join(" and "));
    }
    match &status.waiting {
        Some(waiting) => format!("{text}; {waiting}"),
        None if status.state == "held" && status.data_format != status.latest_data_format => {
            format!("{text}; `quorate ctl upgrade finish` switches to format {}", status.latest_data_format)
        }
        None if status.state == "finished" && !holders.is_empty() => {
            format!("{text}; remove the hold from the settings of {}, or it holds the next one", holders.join(", "))
        }
        None => text,
    }
}

/// Lists the nodes with their versions.
pub(super) fn versions(status: &Status) -> String {
    let describe = |node: &NodeVersion| {
        let version = node.version.as_deref().unwrap_or("unknown");
        format!("{}: {version}{}", node.name, if node.running { "" } else { " (down)" })
    };
    status.nodes.iter().map(describe).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, from_value};

    use super::*;

    fn status(state: &str, format: u32, hold: bool, waiting: Value) -> Status {
        let nodes = json!([
            {"name": "a", "running": true, "version": "0.5.0", "holds_upgrade": format == 4},
            {"name": "b", "running": true, "latest_data_format": 3},
            {"name": "c"},
        ]);
        let document = json!({
            "data_format": format, "latest_data_format": 5, "state": state, "hold": hold, "waiting": waiting, "nodes": nodes,
        });
        from_value(document).unwrap()
    }

    #[test]
    fn the_state_names_the_hold_and_the_next_step() {
        for (status, expected) in [
            (status("finished", 5, false, Value::Null), "finished"),
            (
                status("finished", 4, false, Value::Null),
                "finished; remove the hold from the settings of a, or it holds the next one",
            ),
            (status("held", 5, true, Value::Null), "held by `quorate ctl upgrade hold`"),
            (status("in_progress", 3, false, json!("node c is down")), "in progress; node c is down"),
            (status("held", 4, false, json!("node c is down")), "held by the settings of a; node c is down"),
            (
                status("held", 4, false, Value::Null),
                "held by the settings of a; `quorate ctl upgrade finish` switches to format 5",
            ),
        ] {
            assert_eq!(state(&status), expected);
        }
    }

    #[test]
    fn a_version_that_is_not_known_is_not_guessed() {
        let shown = versions(&status("finished", 5, false, Value::Null));
        assert_eq!(shown, "a: 0.5.0, b: unknown, c: unknown (down)");
    }
}
