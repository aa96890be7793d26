//! `quorate ctl mqtt`: sessions by client id, and retained messages.

use anyhow::{Context, Result, ensure};
use api_documents::{MqttSession, MqttWill};
use clap::{Subcommand, builder::NonEmptyStringValueParser};
use serde::Deserialize;
use serde_json::{Value, json};

use super::arguments::VHOST;
use crate::{
    client::{Client, part},
    output::{self, Format, columns, items},
    progress::utc,
    terminal::{self, visible},
    view::View,
};

/// The API's largest page.
const PAGE_MAX: usize = 1000;
/// The part of a payload that a table shows. Unit: bytes.
const TABLE_PAYLOAD: u32 = 60;

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Mqtt {
    /// Lists the sessions of a virtual host, connected or offline
    Sessions {
        /// Only those whose client id contains this text
        text: Option<String>,
        #[command(flatten)]
        listing: Listing,
    },
    /// Shows a session with its will, backlog and subscriptions
    Session(Named),
    /// Closes a client's connection, which publishes its will; a persistent session stays
    Disconnect(Named),
    /// Disconnects a client, and deletes its session with its subscriptions and queued messages
    Discard(Named),
    /// Lists retained messages with their payloads
    Retained {
        /// A topic, or a filter with + and #
        #[arg(default_value = "#")]
        filter: String,
        /// Show at most this many bytes of each payload; by default 60 in a table, and all in other formats
        #[arg(long)]
        truncate: Option<u32>,
        #[command(flatten)]
        listing: Listing,
    },
    /// Deletes retained messages, without notifying subscribers
    DeleteRetained {
        /// A topic, or a filter with + and #
        filter: String,
        /// The virtual host
        #[arg(long, short = 'p', default_value = VHOST)]
        vhost: String,
    },
}

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Listing {
    /// List at most this many
    #[arg(long)]
    limit: Option<std::num::NonZeroUsize>,
    #[command(flatten)]
    view: View,
    /// The virtual host
    #[arg(long, short = 'p', default_value = VHOST)]
    vhost: String,
}

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Named {
    /// The session's client id
    #[arg(value_parser = NonEmptyStringValueParser::new())]
    client_id: String,
    /// The virtual host
    #[arg(long, short = 'p', default_value = VHOST)]
    vhost: String,
}

pub(super) fn act(client: &Client, command: &Mqtt, format: Format) -> Result<String> {
    match command {
        Mqtt::Sessions { text, listing } => {
            let sessions =
                listing.read(client, &format!("sessions?name={}", part(text.as_deref().unwrap_or_default())))?;
            list_sessions(sessions, &listing.view, format)
        }
        Mqtt::Session(named) => show_session(&client.get(&named.path())?, format),
        Mqtt::Disconnect(named) => {
            client.delete(&format!("{}/connection", named.path()), None)?;
            Ok(String::new())
        }
        Mqtt::Discard(named) => {
            client.delete(&named.path(), None)?;
            Ok(String::new())
        }
        Mqtt::Retained { filter, truncate, listing } => {
            let truncate = truncate.unwrap_or(if format == Format::Table { TABLE_PAYLOAD } else { u32::MAX });
            let messages = listing.read(client, &format!("retained?filter={}&truncate={truncate}", part(filter)))?;
            let paths = ["topic", "qos", "sender.user", "payload_bytes", "payload_encoding", "payload"];
            listing.view.show(&messages, &paths, format)
        }
        Mqtt::DeleteRetained { filter, vhost } => {
            let answer =
                client.delete_for(&format!("quorate/mqtt/{}/retained?filter={}", part(vhost), part(filter)))?;
            Ok(if format == Format::Json {
                format!("{answer:#}\n")
            } else {
                format!("Retained messages deleted: {}\n", answer["deleted"])
            })
        }
    }
}

impl Listing {
    /// Reads the pages of a list, whose path has a query already.
    fn read(&self, client: &Client, list: &str) -> Result<Vec<Value>> {
        let wanted = self.limit.map_or(usize::MAX, usize::from);
        let mut all = Vec::new();
        let mut after = String::new();
        while all.len() < wanted {
            let limit = PAGE_MAX.min(wanted - all.len());
            let page = client.get(&format!(
                "quorate/mqtt/{}/{list}&limit={limit}&after={}",
                part(&self.vhost),
                part(&after)
            ))?;
            all.extend_from_slice(items(&page["items"]));
            let Some(next) = page["next"].as_str() else { return Ok(all) };
            ensure!(next != after, "the node returned the same page twice");
            next.clone_into(&mut after);
        }
        terminal::complain("Note: the list was cut at --limit");
        Ok(all)
    }
}

impl Named {
    fn path(&self) -> String {
        format!("quorate/mqtt/{}/sessions/{}", part(&self.vhost), part(&self.client_id))
    }
}

fn list_sessions(mut sessions: Vec<Value>, view: &View, format: Format) -> Result<String> {
    if format == Format::Table {
        for time in sessions.iter_mut().filter_map(|session| session.get_mut("expires_at")) {
            *time = json!(time.as_u64().map(utc));
        }
    }
    let paths = ["client_id", "user", "connected", "node", "subscription_count", "messages", "expires_at"];
    view.show(&sessions, &paths, format)
}

/// CSV and tabs can hold only one list, so they have just the subscriptions.
fn show_session(document: &Value, format: Format) -> Result<String> {
    let paths = ["filter", "qos", "no_local", "retain_as_published"];
    let subscriptions = || output::list(items(&document["subscriptions"]), &columns(&paths), format);
    Ok(match format {
        Format::Json => format!("{document:#}\n"),
        Format::Csv | Format::Tabs => subscriptions(),
        Format::Table => {
            summary(MqttSession::deserialize(document).context("the answer is not a session")?) + &subscriptions()
        }
    })
}

fn summary(session: MqttSession) -> String {
    let unknown = || "unknown".to_owned();
    let state = match session.disconnected_at {
        Some(time) => format!("offline since {}", utc(time)),
        None => format!("connected to {}", session.node.unwrap_or_else(unknown)),
    };
    let expiry = match (session.expires_at, session.expiry_s) {
        (Some(time), _) => utc(time),
        (None, Some(0)) => "with the connection".to_owned(),
        (None, Some(seconds)) => format!("{seconds} s after the connection ends"),
        (None, None) => "never".to_owned(),
    };
    let will = session.will.map(|MqttWill { topic, delay_s, retain }| {
        format!("{}, delay {delay_s} s{}", topic.unwrap_or_else(unknown), if retain { ", retained" } else { "" })
    });
    let backlog = session.messages.zip(session.message_bytes).map(|(count, bytes)| format!("{count} ({bytes} bytes)"));
    let lines = [
        ("Client id", session.client_id),
        ("User", session.user.unwrap_or_else(unknown)),
        ("State", state),
        ("Expires", expiry),
        ("Will", will.unwrap_or_else(|| "none".to_owned())),
        ("Messages", backlog.unwrap_or_else(unknown)),
    ];
    lines.map(|(name, value)| format!("{name:<11}{}\n", visible(&value))).concat()
}
