//! `quorate ctl top`: nodes, rates and the busiest queues, once as text or as a view that follows them.

mod live;
mod screen;

use std::io::{self, IsTerminal as _};

use anyhow::Result;
use api_documents::{Node, Overview, Queue};
use clap::ValueEnum;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::{
    client::{Client, part},
    output::Format,
};

/// Most queues that are asked for: more than a terminal has lines.
const QUEUES_MAX: usize = 200;
/// The fields of queues that are shown or sorted by.
const COLUMNS: &str = "name,vhost,type,backlog,messages,messages_ready,messages_unacknowledged,consumers,\
                       message_stats.publish_details.rate,message_stats.deliver_get_details.rate";

/// What the command takes.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Top {
    /// Print the statistics once and exit; this is the default when the output is not a terminal
    #[arg(long)]
    once: bool,
    /// Sort order of the queues
    #[arg(long, value_enum, default_value_t)]
    sort: Order,
    /// Only queues whose names contain this text
    #[arg(long, default_value = "", hide_default_value = true)]
    filter: String,
    /// Refresh interval, in seconds or such as 1m
    #[arg(long, value_name = "SECONDS", default_value_t = 2, value_parser = interval)]
    every: u64,
}

fn interval(text: &str) -> Result<u64, String> {
    let seconds = crate::units::seconds(text)?;
    (1..=3600).contains(&seconds).then_some(seconds).ok_or_else(|| "it must be from 1s to 1h".to_owned())
}

/// By what the queues are sorted; the largest come first, but names from A to Z.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(super) enum Order {
    /// Messages that wait in the queue; streams have none.
    #[default]
    Messages,
    /// Unacknowledged messages.
    Unacknowledged,
    /// Messages published per second.
    Published,
    /// Messages delivered per second.
    Delivered,
    /// Number of consumers.
    Consumers,
    /// Name.
    Name,
}

impl Order {
    /// The field of the API's answer that decides.
    fn field(self) -> &'static str {
        match self {
            Order::Messages => "messages",
            Order::Unacknowledged => "messages_unacknowledged",
            Order::Published => "message_stats.publish_details.rate",
            Order::Delivered => "message_stats.deliver_get_details.rate",
            Order::Consumers => "consumers",
            Order::Name => "name",
        }
    }

    /// The name that the option `--sort` takes.
    fn name(self) -> String {
        self.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
    }

    fn next(self) -> Self {
        let all = Self::value_variants();
        let at = all.iter().position(|order| *order == self).unwrap_or_default();
        all[(at + 1) % all.len()]
    }
}

/// Which queues are wanted, and in which order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Choice {
    order: Order,
    filter: String,
}

/// What a node has told.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
struct Figures {
    overview: Overview,
    nodes: Vec<Node>,
    queues: Vec<Queue>,
}

/// Shows the figures until the user has seen enough, or returns them as text.
pub(super) fn act(client: &Client, options: &Top, format: Format) -> Result<String> {
    let choice = Choice { order: options.sort, filter: options.filter.clone() };
    let is_live = !options.once && format == Format::Table && io::stdout().is_terminal() && io::stdin().is_terminal();
    if is_live {
        return live::run(client, choice, options.every).map(|()| String::new());
    }
    Ok(match format {
        Format::Json => serde_json::to_string_pretty(&Figures::fetch(client, &choice)?)? + "\n",
        Format::Table | Format::Csv | Format::Tabs => screen::text(&Figures::of(client, &choice)?, &choice, format),
    })
}

impl Figures {
    fn of(client: &Client, choice: &Choice) -> Result<Self> {
        Ok(serde_json::from_value(Self::fetch(client, choice)?)?)
    }

    /// Returns the documents with all the fields that the node has sent.
    fn fetch(client: &Client, choice: &Choice) -> Result<Value> {
        let is_reversed = choice.order != Order::Name;
        let overview = client.get("overview")?;
        let queues = client.get(&format!(
            "queues?page=1&page_size={QUEUES_MAX}&sort={}&sort_reverse={is_reversed}&name={}&columns={COLUMNS}",
            if choice.order == Order::Messages { "backlog.messages" } else { choice.order.field() },
            part(&choice.filter),
        ))?;
        let nodes = client.get("nodes")?;
        Ok(json!({"overview": overview, "nodes": nodes, "queues": queues["items"]}))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_order_comes_up_in_turn() {
        let mut order = Order::default();
        let seen: Vec<Order> = (0..6)
            .map(|_| {
                order = order.next();
                order
            })
            .collect();
        assert_eq!(seen[..5], Order::value_variants()[1..]);
        assert_eq!(seen[5], Order::default());
    }
}
