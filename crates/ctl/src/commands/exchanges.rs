//! `quorate ctl exchanges`: lists, declares and deletes exchanges.

use anyhow::Result;
use clap::Subcommand;
use serde_json::json;

use super::{
    arguments::{VHOST, parsed},
    lists::{shown, within},
};
use crate::{
    client::{Client, part},
    output::Format,
    view::View,
};

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Exchanges {
    /// Lists exchanges
    List {
        /// Only those in this virtual host
        #[arg(long, short = 'p')]
        vhost: Option<String>,
        #[command(flatten)]
        view: View,
    },
    /// Declares an exchange
    Declare {
        /// The exchange's name
        name: String,
        /// direct, fanout, topic, headers, x-consistent-hash, ...
        kind: String,
        /// A JSON object
        #[arg(long, default_value = "{}")]
        arguments: String,
        /// Delete it when its last binding is gone
        #[arg(long)]
        auto_delete: bool,
        /// Let only other exchanges publish to it
        #[arg(long)]
        internal: bool,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
    /// Deletes an exchange
    Delete {
        /// The exchange's name
        name: String,
        /// Only if it has no bindings
        #[arg(long)]
        if_unused: bool,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
}

pub(super) fn act(client: &Client, command: &Exchanges, format: Format) -> Result<String> {
    let path = |vhost: &str, name: &str| format!("exchanges/{}/{}", part(vhost), part(name));
    match command {
        Exchanges::List { vhost, view } => {
            let paths = ["vhost", "name", "type", "durable", "auto_delete", "internal", "policy", "arguments"];
            return shown(client, &within("exchanges", vhost.as_deref()), &paths, view, format);
        }
        Exchanges::Declare { name, kind, arguments, auto_delete, internal, vhost } => {
            let arguments = parsed("arguments", arguments)?;
            let body = json!({"type": kind, "auto_delete": auto_delete, "internal": internal, "arguments": arguments});
            client.put(&path(vhost, name), &body)?;
        }
        Exchanges::Delete { name, if_unused, vhost } => {
            client.delete(&format!("{}?if-unused={if_unused}", path(vhost, name)), None)?;
        }
    }
    Ok(String::new())
}
