//! `quorate ctl messages`: searches a queue, and deletes, moves or returns the messages that match.

use std::num::NonZeroU64;

use anyhow::{Context, Result, bail};
use api_documents::{MessageReport, SearchPage};
use clap::{Subcommand, builder::NonEmptyStringValueParser};
use serde_json::{Value, json};

use super::{arguments::VHOST, message_view::Bodies, publish};
use crate::{
    client::{Client, part},
    missing,
    output::{self, Format, columns, items},
    progress::{Progress, utc},
    terminal::{self, visible},
};

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Messages {
    /// Publishes one persistent message, and fails if no queue takes it; needs --user, who is its sender
    Publish(publish::Publish),
    /// Lists ready, delayed and parked messages without changing them
    Search {
        #[command(flatten)]
        source: Source,
        /// List at most this many
        #[arg(long, default_value = "50")]
        count: NonZeroU64,
        #[command(flatten)]
        bodies: Bodies,
    },
    /// Deletes messages without dead-lettering them; needs --selector, --id or --parked
    Delete(Change),
    /// Moves messages to another queue
    Move {
        #[command(flatten)]
        change: Change,
        /// The destination queue
        #[arg(long)]
        to: String,
    },
    /// Returns dead letters to the queues that they came from, and makes parked messages ready again
    Return(Change),
}

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Source {
    /// The queue's name
    queue: String,
    /// A JMS selector on headers and properties, such as "tenant = 'acme'"
    #[arg(long, value_parser = NonEmptyStringValueParser::new())]
    selector: Option<String>,
    /// The name is that of a delayed message exchange, whose waiting messages are meant
    #[arg(long)]
    exchange: bool,
    /// Only parked messages
    #[arg(long)]
    parked: bool,
    /// The virtual host
    #[arg(long, short = 'p', default_value = VHOST)]
    vhost: String,
}

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Change {
    #[command(flatten)]
    source: Source,
    /// Only the message that a search has listed with this id
    #[arg(long)]
    id: Option<String>,
    /// Stop after this many matching messages
    #[arg(long)]
    count: Option<NonZeroU64>,
    /// Count the messages, and change nothing
    #[arg(long)]
    dry_run: bool,
}

pub(super) fn act(client: &Client, command: &Messages, format: Format) -> Result<String> {
    match command {
        Messages::Publish(message) => publish::act(client, message),
        Messages::Search { source, count, bodies } => source.search(client, count.get(), bodies, format),
        Messages::Delete(change) => change.show(&change.run(client, "delete", None)?, "deleted", format),
        Messages::Move { change, to } => change.show(&change.run(client, "move", Some(to))?, "moved", format),
        Messages::Return(change) if change.source.exchange => bail!("only a queue has messages to return"),
        Messages::Return(change) => change.show(&change.run(client, "return", None)?, "returned", format),
    }
}

impl Source {
    fn path(&self, action: &str) -> String {
        format!("quorate/{}/messages/{action}", self.object())
    }

    fn object(&self) -> String {
        format!("{}/{}/{}", if self.exchange { "exchanges" } else { "queues" }, part(&self.vhost), part(&self.queue))
    }

    fn selector(&self) -> &str {
        self.selector.as_deref().unwrap_or_default()
    }

    /// Explains why nothing has matched, if the selector has a usual mistake. It may be meant so, if something matches.
    fn doubt(&self) {
        for doubt in filter::selector_doubts(self.selector()) {
            terminal::complain(&visible(&format!("Warning: in the selector, {doubt}")));
        }
    }

    fn search(&self, client: &Client, count: u64, bodies: &Bodies, format: Format) -> Result<String> {
        let truncate = bodies.bytes_max(format);
        let parked = if self.parked { "&parked=true" } else { "" };
        let path = format!("{}?selector={}&truncate={truncate}{parked}", self.path("search"), part(self.selector()));
        let count = usize::try_from(count)?;
        let mut progress = Progress::start();
        let mut messages: Vec<Value> = Vec::new();
        let mut examined = 0;
        let mut cursor = Some(String::new());
        while let Some(from) = cursor.as_ref().filter(|_| messages.len() < count) {
            let page = client.get(&format!("{path}&count={}{from}", count - messages.len()))?;
            let page: SearchPage = serde_json::from_value(page).context("the answer is not a page of a search")?;
            messages.extend(page.messages);
            examined += page.examined;
            cursor = page.next.map(|next| format!("&cursor={}", part(&next)));
            progress.report(|_| format!("{examined} examined, {} found", messages.len()));
        }
        drop(progress);
        if format == Format::Table {
            for time in messages.iter_mut().filter_map(|message| message.get_mut("delayed_until")) {
                *time = json!(time.as_u64().map(utc));
            }
        }
        let mut paths = vec!["id", "origin", "delayed_until", "routing_key", "payload_bytes", "payload"];
        if messages.iter().any(|message| message.get("parked").is_some()) {
            paths.splice(3..3, ["parked.reason", "parked.cause"]);
        }
        terminal::print(&bodies.show(&messages, &paths, format));
        terminal::complain(&format!("{examined} examined, {} found", messages.len()));
        if cursor.is_some() {
            terminal::complain("Note: the search ended at --count");
        }
        if messages.is_empty() {
            self.doubt();
        }
        Ok(String::new())
    }
}

impl Change {
    /// Follows the cursor, and sums up the answers.
    fn run(&self, client: &Client, action: &str, to: Option<&str>) -> Result<MessageReport> {
        let mut progress = Progress::start();
        let mut sum = MessageReport::default();
        loop {
            let mut body = json!({
                "selector": self.source.selector(), "id": self.id, "to": to, "dry_run": self.dry_run, "cursor": sum.next,
                "count": self.count.map(|count| count.get() - sum.matched),
            });
            // A node of release 0.5.0 refuses the field.
            if self.source.parked {
                body["parked"] = json!(true);
            }
            let answer = match client.post_for(&self.source.path(action), &body) {
                Ok(answer) => answer,
                Err(error) if sum.next.is_none() => {
                    let path = |queue| format!("queues/{}/{}", part(&self.source.vhost), part(queue));
                    let queues: Vec<_> = [self.source.object()].into_iter().chain(to.map(path)).collect();
                    return Err(missing::among(client, error, &queues).into());
                }
                Err(error) => return Ok(MessageReport { stopped: Some(error.to_string()), next: None, ..sum }),
            };
            let report: MessageReport = serde_json::from_value(answer).context("the answer is not a report")?;
            sum.examined += report.examined;
            sum.matched += report.matched;
            sum.next = report.next;
            sum.stopped = report.stopped;
            report.results.into_iter().for_each(|result| sum.add(result));
            if sum.next.is_none() || self.count.is_some_and(|count| sum.matched >= count.get()) {
                return Ok(sum);
            }
            progress.report(|_| format!("{} examined, {} done", sum.examined, sum.done));
        }
    }

    /// A run that has stopped or skipped messages prints its report, and then fails.
    fn show(&self, report: &MessageReport, verb: &str, format: Format) -> Result<String> {
        let MessageReport { examined, matched, done, .. } = report;
        if *matched == 0 {
            self.source.doubt();
        }
        for result in report.results.iter().filter(|result| result.unverified && result.skipped.is_none()) {
            terminal::complain(&visible(&format!(
                "Warning: the origin '{}' is unverified for {} of the messages. They were migrated or restored, or their \
                 publisher wrote the x-death header, and may have no right to that queue.",
                result.queue.as_deref().unwrap_or_default(),
                result.messages
            )));
        }
        let document = json!(report);
        let list = || output::list(items(&document["results"]), &columns(&["queue", "messages", "skipped"]), format);
        let would = if self.dry_run { "would be " } else { "" };
        let text = match format {
            Format::Json => format!("{document:#}\n"),
            Format::Csv | Format::Tabs => list(),
            Format::Table => format!("{}{examined} examined, {matched} matched, {done} {would}{verb}\n", list()),
        };
        let failure = match &report.stopped {
            Some(why) => format!("stopped early: {}; run the command again for the rest", visible(why)),
            None if *matched == 0 && self.id.is_some() => "the message is no longer waiting in the queue".to_owned(),
            None if done < matched && !self.dry_run => format!("messages skipped: {}", matched - done),
            None => return Ok(text),
        };
        terminal::print(&text);
        bail!(failure)
    }
}
