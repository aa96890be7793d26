//! `quorate ctl queues`: lists, declares, changes and deletes queues.

use anyhow::{Context, Result, ensure};
use clap::Subcommand;
use serde_json::json;

use super::{
    arguments::{VHOST, settings},
    lists::within,
    message_view::Bodies,
    moves, queue_show, queue_type, senders, state_queue,
};
use crate::{
    client::{Client, part},
    output::{self, Format},
    view::View,
};

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Queues {
    /// Lists queues
    List {
        /// Only those in this virtual host
        #[arg(long, short = 'p')]
        vhost: Option<String>,
        #[command(flatten)]
        view: View,
    },
    /// Shows a queue, why its messages wait, and who holds the unacknowledged ones
    Show {
        /// The queue's name
        name: String,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
    /// Declares a queue
    Declare {
        /// The queue's name
        name: String,
        /// The queue's type; by default, that of the virtual host
        #[arg(long = "type", value_name = "TYPE", value_parser = ["classic", "quorum", "stream"])]
        kind: Option<String>,
        /// A JSON object such as {"x-max-length":100,"x-message-ttl":"10m"}
        #[arg(long, default_value = "{}")]
        arguments: String,
        /// Keep the queue in one node's memory, without replicas
        #[arg(long)]
        transient: bool,
        /// Delete it when its last consumer is gone
        #[arg(long)]
        auto_delete: bool,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
    /// Moves a queue or stream to another Raft group, or changes its replica count, while it is in use
    Move {
        /// The queue's name
        name: String,
        #[command(flatten)]
        to: moves::Destination,
        /// Wait until the move has ended
        #[arg(long)]
        wait: bool,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
    /// Changes the type of durable queues between classic and quorum, while they are in use
    SetType(queue_type::SetType),
    /// Pauses a queue's deliveries; publishing and expiry continue
    Pause {
        /// The queue's name
        name: String,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
    /// Resumes a queue's deliveries
    Resume {
        /// The queue's name
        name: String,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
    /// Deletes all ready messages in a queue
    Purge {
        /// The queue's name
        name: String,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
    /// Makes a queue forget its deduplication keys, which frees their part of a quota
    ForgetKeys {
        /// The queue's name
        name: String,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
    /// Shows the first ready messages and their senders without consuming them
    Peek {
        /// The queue's name
        name: String,
        /// Number of messages to show
        #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u16).range(1..=500))]
        count: u16,
        #[command(flatten)]
        bodies: Bodies,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
    /// Deletes a queue with its messages
    Delete {
        /// The queue's name
        name: String,
        /// Only if it has no consumers
        #[arg(long)]
        if_unused: bool,
        /// Only if it has no messages
        #[arg(long)]
        if_empty: bool,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
}

pub(super) fn act(client: &Client, command: &Queues, format: Format) -> Result<String> {
    let path = |vhost: &str, name: &str| format!("queues/{}/{}", part(vhost), part(name));
    match command {
        Queues::List { vhost, view } => {
            let paths = [
                "vhost",
                "name",
                "type",
                "durable",
                "messages_ready",
                "messages_unacknowledged",
                "consumers",
                "policy",
                "leader",
                "members",
                "state",
                "head_message_age",
            ];
            let answer = client.get(&within("queues", vhost.as_deref()))?;
            let queues = output::items(&answer);
            if format == Format::Table {
                state_queue::explain(queues);
            }
            return view.show(queues, &paths, format);
        }
        Queues::Declare { name, kind, arguments, transient, auto_delete, vhost } => {
            let mut arguments = settings("arguments", arguments)?;
            if let Some(kind) = kind {
                let fields = arguments.as_object_mut().context("arguments is not a JSON object")?;
                let given = fields.entry("x-queue-type").or_insert_with(|| json!(kind));
                ensure!(given == kind, "--type is {kind}, but x-queue-type in --arguments is {given}");
            }
            let body = json!({"durable": !transient, "auto_delete": auto_delete, "arguments": arguments});
            client.put(&path(vhost, name), &body)?;
        }
        Queues::Move { name, to, wait, vhost } => return moves::order(client, &path(vhost, name), to, *wait),
        Queues::Show { name, vhost } => return queue_show::run(client, vhost, name, format),
        Queues::SetType(change) => return queue_type::act(client, change),
        Queues::Peek { name, count, bodies, vhost } => {
            return senders::peek(client, &path(vhost, name), *count, bodies, format);
        }
        Queues::Pause { name, vhost } => client.put(&format!("{}/pause", path(vhost, name)), &json!({}))?,
        Queues::Resume { name, vhost } => client.put(&format!("{}/resume", path(vhost, name)), &json!({}))?,
        Queues::ForgetKeys { name, vhost } => client.delete(&format!("quorate/{}/keys", path(vhost, name)), None)?,
        Queues::Purge { name, vhost } => client.delete(&format!("{}/contents", path(vhost, name)), None)?,
        Queues::Delete { name, if_unused, if_empty, vhost } => {
            // The state queue never counts as unused or empty.
            if !if_unused && !if_empty {
                state_queue::warn_before_deletion(name);
            }
            let query = format!("?if-unused={if_unused}&if-empty={if_empty}");
            client.delete(&(path(vhost, name) + &query), None)?;
        }
    }
    Ok(String::new())
}
