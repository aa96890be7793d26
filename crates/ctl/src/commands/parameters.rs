//! `quorate ctl parameters`: the parameters of virtual hosts, and global ones.

use anyhow::Result;
use clap::Subcommand;
use serde_json::json;

use super::{
    arguments::{VHOST, parsed},
    lists::{shown, shown_within},
};
use crate::{
    client::{Client, part},
    output::Format,
    view::View,
};

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Parameters {
    /// Lists the parameters of virtual hosts
    List {
        /// Only those in this virtual host
        #[arg(long, short = 'p')]
        vhost: Option<String>,
        #[command(flatten)]
        view: View,
    },
    /// Lists global parameters
    ListGlobal(View),
    /// Sets a parameter; the value is JSON
    Set {
        /// The kind of parameter, such as shovel or federation-upstream
        component: String,
        /// The parameter's name
        name: String,
        /// The value, as JSON
        value: String,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
    /// Removes a parameter
    Clear {
        /// The kind of parameter, such as shovel or federation-upstream
        component: String,
        /// The parameter's name
        name: String,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
    /// Sets a global parameter; the value is JSON
    SetGlobal {
        /// The parameter's name
        name: String,
        /// The value, as JSON
        value: String,
    },
    /// Removes a global parameter
    ClearGlobal {
        /// The parameter's name
        name: String,
    },
}

pub(super) fn act(client: &Client, command: &Parameters, format: Format) -> Result<String> {
    let path = |component: &str, vhost: &str, name: &str| {
        format!("parameters/{}/{}/{}", part(component), part(vhost), part(name))
    };
    match command {
        Parameters::List { vhost, view } => {
            let paths = ["vhost", "component", "name", "value"];
            return shown_within(client, "parameters", vhost.as_deref(), &paths, view, format);
        }
        Parameters::ListGlobal(view) => return shown(client, "global-parameters", &["name", "value"], view, format),
        Parameters::Set { component, name, value, vhost } => {
            let body = json!({"value": parsed("the value", value)?});
            client.put(&path(component, vhost, name), &body)?;
        }
        Parameters::Clear { component, name, vhost } => client.delete(&path(component, vhost, name), None)?,
        Parameters::SetGlobal { name, value } => {
            let body = json!({"value": parsed("the value", value)?});
            client.put(&format!("global-parameters/{}", part(name)), &body)?;
        }
        Parameters::ClearGlobal { name } => client.delete(&format!("global-parameters/{}", part(name)), None)?,
    }
    Ok(String::new())
}
