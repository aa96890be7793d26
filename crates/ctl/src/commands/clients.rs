//! `quorate ctl connections`, `channels` and `consumers`.

use anyhow::{Result, bail};
use clap::Subcommand;

use super::lists::shown_within;
use crate::{
    client::{Client, Error, part},
    output::Format,
    terminal,
    view::View,
};

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Connections {
    /// Lists connections
    List {
        /// Only those in this virtual host
        #[arg(long, short = 'p')]
        vhost: Option<String>,
        #[command(flatten)]
        view: View,
    },
    /// Closes a connection and sends its client the reason
    Close {
        /// A connection's or channel's name, or the name that its client has given it
        name: String,
        /// The text that the client is sent
        #[arg(long, default_value = "closed by an administrator")]
        reason: String,
    },
}

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Channels {
    /// Lists channels
    List {
        /// Only those in this virtual host
        #[arg(long, short = 'p')]
        vhost: Option<String>,
        #[command(flatten)]
        view: View,
    },
}

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Consumers {
    /// Lists consumers
    List {
        /// Only those of queues in this virtual host
        #[arg(long, short = 'p')]
        vhost: Option<String>,
        #[command(flatten)]
        view: View,
    },
}

pub(super) fn connections(client: &Client, command: &Connections, format: Format) -> Result<String> {
    match command {
        Connections::List { vhost, view } => {
            let mut paths = vec![
                "name",
                "node",
                "user",
                "vhost",
                "state",
                "channels",
                "protocol",
                "user_provided_name",
                "recv_oct",
                "send_oct",
            ];
            if format == Format::Table && terminal::width().is_some() {
                paths.insert(5, "blocked_reason");
            }
            shown_within(client, "connections", vhost.as_deref(), &paths, view, format)
        }
        Connections::Close { name, reason } => {
            let path = |name: &str| format!("connections/{}", part(name));
            // An attempt to close a name that is no connection's would be in the audit log.
            let meant = match client.get(&path(name)) {
                Err(Error::NotFound(_)) => connection_meant(client, name)?,
                Ok(_) | Err(_) => name.clone(),
            };
            client.delete(&path(&meant), Some(reason))?;
            Ok(String::new())
        }
    }
}

/// Returns the connection for another name that lists print: that of a channel, or the one that a client has given itself.
fn connection_meant(client: &Client, name: &str) -> Result<String> {
    #[derive(serde::Deserialize)]
    struct Connection {
        name: String,
        user_provided_name: Option<String>,
    }
    let mut all: Vec<Connection> = serde_json::from_value(client.get("connections?columns=name,user_provided_name")?)?;
    let of_channel = name.strip_suffix(')').and_then(|name| name.rsplit_once(" (")).map(|(connection, _)| connection);
    all.retain(|one| Some(&*one.name) == of_channel || one.user_provided_name.as_deref() == Some(name));
    match Vec::from_iter(all.into_iter().map(|one| one.name)).as_slice() {
        [] => bail!("there is no connection '{name}'"),
        [one] => Ok(one.clone()),
        several => bail!("{} connections are called '{name}'; name one of them: {}", several.len(), several.join(", ")),
    }
}

pub(super) fn channels(client: &Client, Channels::List { vhost, view }: &Channels, format: Format) -> Result<String> {
    let paths = [
        "name",
        "user",
        "vhost",
        "prefetch_count",
        "messages_unacknowledged",
        "messages_unconfirmed",
        "consumer_count",
    ];
    shown_within(client, "channels", vhost.as_deref(), &paths, view, format)
}

pub(super) fn consumers(
    client: &Client,
    Consumers::List { vhost, view }: &Consumers,
    format: Format,
) -> Result<String> {
    let mut paths = vec![
        "queue.vhost",
        "queue.name",
        "consumer_tag",
        "ack_required",
        "prefetch_count",
        "priority",
        "active",
        "channel_details.name",
    ];
    // Scripts find the columns of the other formats by their position.
    if format == Format::Json || (format == Format::Table && terminal::width().is_some()) {
        paths.insert(5, "messages_unacknowledged");
    }
    shown_within(client, "consumers", vhost.as_deref(), &paths, view, format)
}
