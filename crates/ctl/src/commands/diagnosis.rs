//! `quorate ctl log-level` and `quorate ctl report`: what it takes to report a bug.

use std::{
    path::{Path, PathBuf},
    time::{Duration, UNIX_EPOCH},
};

use anyhow::{Context, Result};
use serde_json::{Value, json};

use crate::{
    client::{Client, Error},
    output::{self, Format, columns},
    private_file,
    progress::utc,
    terminal,
};

const LOG_LEVEL: &str = "quorate/log-level";
/// A report is needed most when parts of the cluster do not answer.
const SECTION_TIMEOUT: Duration = Duration::from_secs(15);
/// The sections of a report after the overview, and their routes. Users, parameters and definitions have password hashes
/// and URIs with passwords, and clients may put anything into their properties, so all those are left out.
const SECTIONS: [(&str, &str); 16] = [
    ("problems", "quorate/problems"),
    ("settings", "config/effective"),
    ("log_level", LOG_LEVEL),
    ("nodes", "nodes"),
    ("cluster", "cluster"),
    ("upgrade", "upgrade"),
    ("disks", "cluster/disks"),
    ("moves", "cluster/moves"),
    ("feature_flags", "feature-flags"),
    ("policies", "policies"),
    ("operator_policies", "operator-policies"),
    ("limits", "quorate/limits"),
    ("links", "quorate/links"),
    ("longest_queues", "queues?page=1&page_size=500&sort=messages&sort_reverse=true"),
    (
        "connections",
        "connections?page=1&page_size=500&columns=name,node,user,vhost,state,protocol,channels,timeout,frame_max,\
         connected_at,client_properties.product,client_properties.version",
    ),
    ("events", "quorate/events?limit=1000"),
];

/// The kinds of events that are about the nodes themselves. Any other can repeat what a client has sent.
const KINDS_OF_NODES: [&str; 4] = ["node", "cluster", "alarm", "leaders"];
/// The fields that a report keeps of those others.
const NAMING_FIELDS: [&str; 12] = [
    "action",
    "outcome",
    "user",
    "token",
    "remote",
    "protocol",
    "mechanism",
    "vhost",
    "queue",
    "tenant",
    "group_id",
    "node",
];

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct LogLevel {
    /// A level (error, warn, info, debug or trace), or a whole filter such as info,openraft=error,replication=debug
    filter: Option<String>,
    /// Return to the node's setting log.filter
    #[arg(long, conflicts_with = "filter")]
    reset: bool,
}

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Report {
    /// The file to write, or - for standard output; by default quorate-report-TIME.json
    file: Option<PathBuf>,
}

pub(super) fn log_level(client: &Client, wanted: &LogLevel, format: Format) -> Result<String> {
    let answer = match &wanted.filter {
        Some(filter) => client.put_for(LOG_LEVEL, &json!({"filter": filter}))?,
        None if wanted.reset => client.delete_for(LOG_LEVEL)?,
        None => client.get(LOG_LEVEL)?,
    };
    Ok(output::list(&[answer], &columns(&["node", "filter", "configured"]), format))
}

pub(super) fn report(client: &Client, wanted: &Report) -> Result<String> {
    let time = utc(UNIX_EPOCH.elapsed()?.as_secs() * 1000);
    let mut report = json!({"created": time, "ctl_version": env!("CARGO_PKG_VERSION")});
    for (name, path) in [("overview", "overview")].into_iter().chain(SECTIONS) {
        report[name] = match client.get_any(path, SECTION_TIMEOUT) {
            Ok(section) => section,
            // Without a node or a login, all sections would fail alike.
            Err(error @ (Error::Unreachable { .. } | Error::Refused(_) | Error::NoCredentials(_)))
                if name == "overview" =>
            {
                return Err(error.into());
            }
            Err(error) => {
                terminal::complain(&format!("Warning: the report lacks its section '{name}': {error}"));
                json!({"error": error.to_string()})
            }
        };
    }
    if let Some(Value::Array(events)) = report.pointer_mut("/events/events") {
        events.iter_mut().for_each(remove_input);
    }
    let text = format!("{report:#}\n");
    let file =
        wanted.file.clone().unwrap_or_else(|| format!("quorate-report-{}.json", time.replace([':', '-'], "")).into());
    if file == Path::new("-") {
        return Ok(text);
    }
    private_file::write(&file, &text).with_context(|| format!("cannot write {}", file.display()))?;
    Ok(format!("Wrote {}. It has names and addresses, but no passwords, keys or messages.\n", file.display()))
}

/// Removes the reasons and details of an event, which may quote a refused password, or the header values in a selector.
fn remove_input(event: &mut Value) {
    if KINDS_OF_NODES.iter().any(|kind| event["kind"] == *kind) {
        return;
    }
    if let Some(Value::Object(fields)) = event.get_mut("fields") {
        fields.retain(|name, _| NAMING_FIELDS.contains(&name.as_str()));
    }
    // The text is fixed, or a request's path, up to its reason.
    if let Some(Value::String(text)) = event.get_mut("text") {
        text.truncate(text.find(": ").unwrap_or(text.len()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_events_of_nodes_keep_their_reasons() {
        let event = |kind| {
            let fields = json!({"user": "u", "reason": "secret", "detail": "secret", "later": "secret"});
            json!({"kind": kind, "text": "PUT /api/users/a: secret", "fields": fields})
        };
        let reported = |kind| {
            let mut event = event(kind);
            remove_input(&mut event);
            event
        };
        for kind in ["change", "login", "import", "connections", "other", "later"] {
            assert_eq!(reported(kind), json!({"kind": kind, "text": "PUT /api/users/a", "fields": {"user": "u"}}));
        }
        assert_eq!(reported("node"), event("node"));
    }
}
