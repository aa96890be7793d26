//! `quorate ctl limits`: the limits and quotas of virtual hosts and users, and the limits of the node.

use anyhow::Result;
use clap::{ArgGroup, Subcommand};
use serde_json::{Map, Value, json};

use super::lists::{shown_within, within};
use crate::{
    bytes,
    client::{Client, part},
    output::Format,
    units::Limit,
    view::View,
};

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Limits {
    /// Lists limits
    List {
        /// Only those of this virtual host
        #[arg(long, short = 'p')]
        vhost: Option<String>,
        #[command(flatten)]
        view: View,
    },
    /// Lists the limits and quotas in force, with their usage
    Usage {
        /// Only those of this virtual host
        #[arg(long, short = 'p')]
        vhost: Option<String>,
        #[command(flatten)]
        view: View,
    },
    /// Sets max-connections, max-queues or a quota, such as max-stored-bytes, of a virtual host
    SetVhost {
        /// The virtual host
        vhost: String,
        /// The limit's name
        limit: String,
        /// A number, or a size such as 10GB
        #[arg(allow_negative_numbers = true, value_parser = Limit::parse)]
        value: Limit,
    },
    /// Removes a limit of a virtual host
    ClearVhost {
        /// The virtual host
        vhost: String,
        /// The limit's name
        limit: String,
    },
    /// Sets max-connections, max-channels or a quota, such as max-publish-rate, of a user
    SetUser {
        /// The user's name
        user: String,
        /// The limit's name
        limit: String,
        /// A number, or a size such as 10GB
        #[arg(allow_negative_numbers = true, value_parser = Limit::parse)]
        value: Limit,
    },
    /// Removes a limit of a user
    ClearUser {
        /// The user's name
        user: String,
        /// The limit's name
        limit: String,
    },
    /// Sets the memory and disk limits at which the node blocks publishers, until it restarts
    #[command(group = ArgGroup::new("what").required(true).multiple(true).args(["memory_high_watermark", "memory", "disk_free"]))]
    SetNode {
        /// Fraction of the available memory, 0 to 1
        #[arg(long, conflicts_with = "memory")]
        memory_high_watermark: Option<f64>,
        /// Memory limit in bytes, such as 2GiB
        #[arg(long, value_parser = bytes::parsed)]
        memory: Option<u64>,
        /// Minimum free disk space in bytes, such as 5GB
        #[arg(long, value_parser = bytes::parsed)]
        disk_free: Option<u64>,
    },
}

pub(super) fn act(client: &Client, command: &Limits, format: Format) -> Result<String> {
    match command {
        Limits::List { vhost, view } => {
            let vhosts = client.get(&within("vhost-limits", vhost.as_deref()))?;
            let users = if vhost.is_none() { client.get("user-limits")? } else { Value::Null };
            let both = [vhosts, users].into_iter().flat_map(|list| list.as_array().cloned().unwrap_or_default());
            return view.show(&both.collect::<Vec<_>>(), &["vhost", "user", "value"], format);
        }
        Limits::Usage { vhost, view } => {
            let paths = ["vhost", "user", "name", "value", "usage"];
            return shown_within(client, "quorate/limits", vhost.as_deref(), &paths, view, format);
        }
        Limits::SetVhost { vhost, limit, value } => {
            client
                .put(&format!("vhost-limits/{}/{}", part(vhost), part(limit)), &json!({"value": value.of(limit)?}))?;
        }
        Limits::ClearVhost { vhost, limit } => {
            client.delete(&format!("vhost-limits/{}/{}", part(vhost), part(limit)), None)?;
        }
        Limits::SetUser { user, limit, value } => {
            client.put(&format!("user-limits/{}/{}", part(user), part(limit)), &json!({"value": value.of(limit)?}))?;
        }
        Limits::ClearUser { user, limit } => {
            client.delete(&format!("user-limits/{}/{}", part(user), part(limit)), None)?;
        }
        Limits::SetNode { memory_high_watermark, memory, disk_free } => {
            let mut body = Map::new();
            let mut put = |key: &str, value: Option<Value>| drop(value.map(|value| body.insert(key.to_owned(), value)));
            put("memory_high_watermark", memory_high_watermark.map(Value::from));
            put("memory_high_watermark_bytes", memory.map(Value::from));
            put("disk_free_limit_bytes", disk_free.map(Value::from));
            client.put("resource-limits", &Value::Object(body))?;
        }
    }
    Ok(String::new())
}
