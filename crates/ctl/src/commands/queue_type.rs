//! `quorate ctl queues set-type`: changes the declared type of one queue or many.

use anyhow::{Context as _, Result, ensure};
use api_documents::Queue;
use patterns::Expression;
use serde_json::json;

use crate::{
    client::{Client, Error, part},
    terminal::visible,
};

/// The arguments of the command.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct SetType {
    /// The new type
    #[arg(value_name = "TYPE", value_parser = ["classic", "quorum"])]
    kind: String,
    /// The queue
    #[arg(required_unless_present = "pattern")]
    name: Option<String>,
    /// Change all queues whose names match this regular expression; streams are skipped
    #[arg(long, conflicts_with = "name")]
    pattern: Option<String>,
    /// The virtual host
    #[arg(long, short = 'p', default_value = "/")]
    vhost: String,
}

pub(super) fn act(client: &Client, change: &SetType) -> Result<String> {
    if let Some(name) = &change.name {
        change.apply(client, name)?;
        return Ok(String::new());
    }
    let mut changed = 0_usize;
    let mut refusals = Vec::new();
    for queue in change.matching(client)? {
        match change.apply(client, &queue.name) {
            Ok(()) => changed += 1,
            Err(Error::NotFound(_)) => refusals.push(format!("queue '{}' was not found", visible(&queue.name))),
            Err(Error::Failed { status: 400, reason }) => refusals.push(visible(&reason)),
            Err(error) => return Err(error).context(format!("stopped after {changed} queues; run the command again")),
        }
    }
    let summary = format!("queues changed to {}: {changed}", change.kind);
    ensure!(refusals.is_empty(), "{summary}; not changed: {}\n{}", refusals.len(), refusals.join("\n"));
    Ok(summary + "\n")
}

impl SetType {
    /// Returns the queues that match the pattern and have the other type.
    fn matching(&self, client: &Client) -> Result<Vec<Queue>> {
        let pattern = Expression::new(self.pattern.as_deref().unwrap_or_default()).context("--pattern is invalid")?;
        let listed = client.get(&format!("queues/{}?disable_stats=true&columns=name,type", part(&self.vhost)))?;
        let mut queues: Vec<Queue> = serde_json::from_value(listed)?;
        queues.retain(|queue| {
            queue.kind != self.kind && queue.kind != "stream" && pattern.matches(queue.name.as_bytes())
        });
        Ok(queues)
    }

    fn apply(&self, client: &Client, name: &str) -> Result<(), Error> {
        client.put(&format!("queues/{}/{}/type", part(&self.vhost), part(name)), &json!({"type": self.kind}))
    }
}
