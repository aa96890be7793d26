//! `quorate ctl permissions` and `topic-permissions`: what users may do in virtual hosts.

use anyhow::Result;
use clap::Subcommand;
use serde_json::json;

use super::{
    arguments::VHOST,
    lists::{shown, shown_within},
};
use crate::{
    client::{Client, part},
    output::Format,
    view::View,
};

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Permissions {
    /// Lists permissions
    List {
        /// Only those in this virtual host
        #[arg(long, short = 'p')]
        vhost: Option<String>,
        #[command(flatten)]
        view: View,
    },
    /// Sets the patterns of names that a user may configure, write and read
    Set {
        /// The user's name
        user: String,
        /// A regular expression for the names that the user may declare and delete
        configure: String,
        /// A regular expression for what the user may publish to
        write: String,
        /// A regular expression for what the user may consume or bind to
        read: String,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
    /// Removes all permissions of a user in a virtual host
    Clear {
        /// The user's name
        user: String,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
}

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum TopicPermissions {
    /// Lists topic permissions
    List {
        /// Only those in this virtual host
        #[arg(long, short = 'p')]
        vhost: Option<String>,
        #[command(flatten)]
        view: View,
    },
    /// Sets the patterns of routing keys that a user may write and read
    Set {
        /// The user's name
        user: String,
        /// The topic exchange
        exchange: String,
        /// A regular expression for the routing keys that the user may publish with
        write: String,
        /// A regular expression for the routing keys that the user may bind with
        read: String,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
    /// Removes all topic permissions of a user in a virtual host, so that every routing key is allowed
    Clear {
        /// The user's name
        user: String,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
}

pub(super) fn act(client: &Client, command: &Permissions, format: Format) -> Result<String> {
    match command {
        Permissions::List { vhost, view } => {
            let path = vhost
                .as_ref()
                .map_or_else(|| "permissions".to_owned(), |vhost| format!("vhosts/{}/permissions", part(vhost)));
            return shown(client, &path, &["vhost", "user", "configure", "write", "read"], view, format);
        }
        Permissions::Set { user, configure, write, read, vhost } => {
            let body = json!({"configure": configure, "write": write, "read": read});
            client.put(&format!("permissions/{}/{}", part(vhost), part(user)), &body)?;
        }
        Permissions::Clear { user, vhost } => {
            client.delete(&format!("permissions/{}/{}", part(vhost), part(user)), None)?;
        }
    }
    Ok(String::new())
}

pub(super) fn act_on_topics(client: &Client, command: &TopicPermissions, format: Format) -> Result<String> {
    match command {
        TopicPermissions::List { vhost, view } => {
            let paths = ["vhost", "user", "exchange", "write", "read"];
            return shown_within(client, "topic-permissions", vhost.as_deref(), &paths, view, format);
        }
        TopicPermissions::Set { user, exchange, write, read, vhost } => {
            let body = json!({"exchange": exchange, "write": write, "read": read});
            client.put(&format!("topic-permissions/{}/{}", part(vhost), part(user)), &body)?;
        }
        TopicPermissions::Clear { user, vhost } => {
            client.delete(&format!("topic-permissions/{}/{}", part(vhost), part(user)), None)?;
        }
    }
    Ok(String::new())
}
