//! `quorate ctl bindings`: lists, adds and deletes bindings.

use anyhow::{Context, Result, bail};
use api_documents::Binding;
use clap::Subcommand;
use serde_json::{Value, json};

use super::{
    arguments::{VHOST, parsed},
    lists::within,
};
use crate::{
    client::{Client, part},
    missing,
    output::{Format, items},
    view::View,
};

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Bindings {
    /// Lists bindings
    List {
        /// Only those in this virtual host
        #[arg(long, short = 'p')]
        vhost: Option<String>,
        #[command(flatten)]
        view: View,
    },
    /// Binds a queue or an exchange to an exchange
    #[command(alias = "declare")]
    Add(Ends),
    /// Deletes a binding
    Delete(Ends),
}

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Ends {
    /// The exchange that routes the messages
    source: String,
    /// The queue that receives them
    destination: String,
    /// The routing key or pattern
    #[arg(default_value = "", hide_default_value = true)]
    routing_key: String,
    /// The destination is an exchange
    #[arg(long)]
    to_exchange: bool,
    /// A JSON object such as {"x-match":"any","region":"eu"}
    #[arg(long, default_value = "{}")]
    arguments: String,
    /// The virtual host
    #[arg(long, short = 'p', default_value = VHOST)]
    vhost: String,
}

pub(super) fn act(client: &Client, command: &Bindings, format: Format) -> Result<String> {
    match command {
        Bindings::List { vhost, view } => {
            let paths = ["vhost", "source", "destination_type", "destination", "routing_key", "arguments"];
            return view.show(items(&client.get(&within("bindings", vhost.as_deref()))?), &paths, format);
        }
        Bindings::Add(ends) => {
            let body = json!({"routing_key": ends.routing_key, "arguments": ends.arguments()?});
            client.post_for(&ends.path(), &body).map_err(|error| missing::among(client, error, &ends.objects()))?;
        }
        Bindings::Delete(ends) => ends.unbind(client)?,
    }
    Ok(String::new())
}

/// Encodes the name of an exchange for a path. Lists show the default exchange without a name.
pub(super) fn exchange_part(name: &str) -> String {
    part(if name.is_empty() { "amq.default" } else { name })
}

impl Ends {
    /// Lists show no arguments as an empty cell.
    fn arguments(&self) -> Result<Value> {
        if self.arguments.is_empty() { Ok(json!({})) } else { parsed("arguments", &self.arguments) }
    }

    fn path(&self) -> String {
        let kind = if self.to_exchange { 'e' } else { 'q' };
        format!("bindings/{}/e/{}/{kind}/{}", part(&self.vhost), exchange_part(&self.source), part(&self.destination))
    }

    fn objects(&self) -> [String; 2] {
        let (vhost, kind) = (part(&self.vhost), if self.to_exchange { "exchanges" } else { "queues" });
        [
            format!("exchanges/{vhost}/{}", exchange_part(&self.source)),
            format!("{kind}/{vhost}/{}", part(&self.destination)),
        ]
    }

    fn unbind(&self, client: &Client) -> Result<()> {
        let Ends { source, destination, routing_key, .. } = self;
        let arguments = self.arguments()?;
        let between: Vec<Binding> =
            serde_json::from_value(client.get(&self.path())?).context("the answer is not a list of bindings")?;
        match between.iter().find(|binding| binding.routing_key == *routing_key && binding.arguments == arguments) {
            Some(binding) => Ok(client.delete(&format!("{}/{}", self.path(), part(&binding.properties_key)), None)?),
            None => {
                self.objects().iter().try_for_each(|path| client.get(path).map(drop))?;
                bail!(
                    "'{source}' has no binding to '{destination}' with the key '{routing_key}' and the arguments {arguments}"
                )
            }
        }
    }
}
