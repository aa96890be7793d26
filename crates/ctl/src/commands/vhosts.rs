//! `quorate ctl vhosts`: lists, adds and deletes virtual hosts.

use anyhow::Result;
use clap::Subcommand;
use serde_json::json;

use super::lists::shown;
use crate::{
    client::{Client, part},
    output::Format,
    view::View,
};

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Vhosts {
    /// Lists virtual hosts
    List(View),
    /// Creates or updates a virtual host
    Add {
        /// The virtual host's name
        name: String,
        /// A text for people
        #[arg(long)]
        description: Option<String>,
        /// Comma-separated tags
        #[arg(long)]
        tags: Option<String>,
        /// classic or quorum
        #[arg(long)]
        default_queue_type: Option<String>,
        /// Copy messages to amq.rabbitmq.trace
        #[arg(long)]
        tracing: Option<bool>,
        /// Protect the virtual host from deletion
        #[arg(long)]
        protected: Option<bool>,
    },
    /// Deletes a virtual host with everything in it
    Delete {
        /// The virtual host's name
        name: String,
    },
}

pub(super) fn act(client: &Client, command: &Vhosts, format: Format) -> Result<String> {
    match command {
        Vhosts::List(view) => shown(
            client,
            "vhosts",
            &["name", "description", "tags", "default_queue_type", "tracing", "queues"],
            view,
            format,
        ),
        Vhosts::Add { name, description, tags, default_queue_type, tracing, protected } => {
            let body = json!({
                "description": description, "tags": tags, "default_queue_type": default_queue_type, "tracing": tracing,
                "protected_from_deletion": protected,
            });
            client.put(&format!("vhosts/{}", part(name)), &body)?;
            Ok(String::new())
        }
        Vhosts::Delete { name } => {
            client.delete(&format!("vhosts/{}", part(name)), None)?;
            Ok(String::new())
        }
    }
}
