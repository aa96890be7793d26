//! Commands for shovels and federation links. `parameters` and `policies` define them.

use anyhow::Result;
use clap::Subcommand;
use serde_json::{Value, json};

use crate::{
    client::{Client, part},
    output::{Format, items},
    view::View,
};

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Links {
    /// Lists shovels and federation links, with the reason for each that does not run
    List {
        /// List only this virtual host
        #[arg(long, short = 'p')]
        vhost: Option<String>,
        #[command(flatten)]
        view: View,
    },
    /// Starts a shovel, or all links of an upstream, with the caller's rights
    Start(Named),
    /// Stops a shovel, or all links of an upstream; the messages that they hold return to their sources
    Stop(Named),
}

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Named {
    /// The kind of its parameter
    #[arg(value_parser = ["shovel", "federation-upstream"])]
    component: String,
    /// The name of its parameter
    name: String,
    /// Its virtual host
    #[arg(long, short = 'p', default_value = "/")]
    vhost: String,
}

pub(super) fn act(client: &Client, command: &Links, format: Format) -> Result<String> {
    let (Named { component, name, vhost }, verb) = match command {
        Links::List { vhost, view } => return list(client, vhost.as_deref(), view, format),
        Links::Start(named) => (named, "start"),
        Links::Stop(named) => (named, "stop"),
    };
    client.post_for(&format!("quorate/links/{component}/{}/{}/{verb}", part(vhost), part(name)), &json!({}))?;
    Ok(String::new())
}

fn list(client: &Client, vhost: Option<&str>, view: &View, format: Format) -> Result<String> {
    vhost.map(|vhost| client.get(&format!("vhosts/{}", part(vhost)))).transpose()?;
    let is_wanted = |link: &&Value| vhost.is_none_or(|vhost| link["vhost"] == vhost);
    let links: Vec<_> = items(&client.get("quorate/links")?).iter().filter(is_wanted).cloned().collect();
    let paths = ["vhost", "kind", "name", "upstream", "state", "node", "forwarded", "pending", "backlog", "reason"];
    view.show(&links, &paths, format)
}
