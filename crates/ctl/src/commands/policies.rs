//! `quorate ctl policies`: policies and operator policies.

use anyhow::Result;
use clap::Subcommand;
use serde_json::{Map, Value, json};

use super::{
    arguments::{VHOST, settings},
    lists::{shown, within},
};
use crate::{
    client::{Client, Error, part},
    hints::did_you_mean,
    output::Format,
    view::View,
};

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Policies {
    /// Lists policies
    List {
        /// Operator policies instead of ordinary ones
        #[arg(long)]
        operator: bool,
        /// Only those in this virtual host
        #[arg(long, short = 'p')]
        vhost: Option<String>,
        #[command(flatten)]
        view: View,
    },
    /// Sets a policy
    Set {
        /// The policy's name
        name: String,
        /// A regular expression for names of queues and exchanges
        pattern: String,
        /// A JSON object such as {"message-ttl":"1m","max-length-bytes":"1GB"}
        definition: String,
        /// Of several policies that match, the one with the highest priority applies
        #[arg(long, default_value_t = 0, allow_negative_numbers = true)]
        priority: i64,
        /// all, exchanges, queues, classic_queues or quorum_queues
        #[arg(long, default_value = "all")]
        apply_to: String,
        /// Operator policies instead of ordinary ones
        #[arg(long)]
        operator: bool,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
    /// Removes a policy
    Clear {
        /// The policy's name
        name: String,
        /// Operator policies instead of ordinary ones
        #[arg(long)]
        operator: bool,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
}

pub(super) fn act(client: &Client, command: &Policies, format: Format) -> Result<String> {
    let kind = |operator: bool| if operator { "operator-policies" } else { "policies" };
    match command {
        Policies::List { operator, vhost, view } => {
            let paths = ["vhost", "name", "pattern", "apply-to", "priority", "definition"];
            return shown(client, &within(kind(*operator), vhost.as_deref()), &paths, view, format);
        }
        Policies::Set { name, pattern, definition, priority, apply_to, operator, vhost } => {
            let definition = settings("the definition", definition)?;
            let body =
                json!({"pattern": pattern, "definition": definition, "priority": priority, "apply-to": apply_to});
            let path = format!("{}/{}/{}", kind(*operator), part(vhost), part(name));
            client.put(&path, &body).map_err(|error| with_unknown_keys(error, &definition))?;
        }
        Policies::Clear { name, operator, vhost } => {
            client.delete(&format!("{}/{}/{}", kind(*operator), part(vhost), part(name)), None)?;
        }
    }
    Ok(String::new())
}

/// Replaces the node's list of the policy keys that it does not take by one with suggestions.
fn with_unknown_keys(error: Error, definition: &Value) -> Error {
    let Error::Failed { status, reason } = &error else { return error };
    let explained = |key: &String| match metadata::policy_keys().any(|known| known == key) {
        true => format!("'{key}' (not in this kind of policy)"),
        false => format!("'{key}'{}", did_you_mean(key, metadata::policy_keys())),
    };
    let keys = definition.as_object().into_iter().flat_map(Map::keys);
    let unknown: Vec<_> = keys.filter(|key| reason.contains(&format!("{{<<\"{key}\">>,"))).map(explained).collect();
    if unknown.is_empty() || !reason.contains("not recognised") {
        return error;
    }
    Error::Failed { status: *status, reason: format!("not recognised policy settings: {}", unknown.join(", ")) }
}
