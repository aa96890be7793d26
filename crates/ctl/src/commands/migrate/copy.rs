//! Copies the definitions that the destination lacks. One that it refuses does not stop the others.

use std::collections::BTreeSet;

use anyhow::{Result, bail};
use serde_json::{Value, json};

use super::{
    Migration, copied, definitions,
    documents::{Definitions, Queue, read},
    expiry::Expiring,
    holds::fanout,
    shovels::{Direction, PREFIX, prefixed},
};
use crate::{
    client::Error,
    output::{items, text},
    terminal::{self, visible},
};

/// The most items in one import into RabbitMQ, which has to end within its HTTP timeout.
const IMPORT_ITEMS: usize = 200;

impl Migration<'_> {
    /// Returns the definitions that this cluster is to have.
    pub(super) fn wanted(&self, old: &Definitions, new: &Definitions) -> Result<Definitions> {
        let mut wanted = Definitions::of(definitions::movable(old, self.vhost, &self.skipped))?;
        if let Some(keys) = self.order_keys.as_ref().filter(|_| !self.has_older_nodes()) {
            self.old.fifo().add_policies(&mut wanted.raw, &wanted.queues, new, keys);
        }
        Definitions::of(wanted.raw)
    }

    /// Returns the queues whose messages are to be moved. One that this cluster has refused is among them, so that its
    /// shovel fails and the migration cannot finish without it.
    pub(super) fn copy_forward(&self, old: &Definitions, new: &Definitions, expiring: &Expiring) -> Result<Vec<Queue>> {
        let wanted = self.wanted(old, new)?;
        self.import_old(&definitions::missing(&self.exchange_holds(old), &old.raw))?;
        let mut missing = copied::to_copy(Direction::Forward, &wanted.raw, &new.raw, new);
        if let Some(parameters) = missing["parameters"].as_array_mut() {
            parameters.extend(expiring.holds(&wanted.queues, new));
        }
        // The old cluster's own links would take messages from systems that it still serves.
        self.import_new("definitions?links=stopped", &missing)?;
        self.record_copied(Direction::Forward, &wanted.raw)?;
        Ok(wanted.queues)
    }

    /// Does the same for the queues, exchanges and bindings of the virtual hosts that RabbitMQ has.
    pub(super) fn copy_back(&self, new: &Definitions, old: &Definitions, expiring: &Expiring) -> Result<Vec<Queue>> {
        let all = definitions::movable(new, self.vhost, &self.skipped);
        let vhosts: BTreeSet<_> = old.vhosts.iter().map(|vhost| vhost.name.clone()).collect();
        let moved: Vec<Queue> = read("queues", &all["queues"])?;
        let with_queues: BTreeSet<_> = moved.iter().map(|queue| queue.vhost.clone()).collect();
        if let Some(vhost) = with_queues.difference(&vhosts).next() {
            bail!("RabbitMQ has no virtual host '{vhost}': create it there, or name another with --vhost");
        }
        let [queues, exchanges, bindings] = ["queues", "exchanges", "bindings"].map(|section| {
            Vec::from_iter(items(&all[section]).iter().filter(|item| vhosts.contains(&text(&item["vhost"]))).cloned())
        });
        let mut holds = self.exchange_holds(new);
        holds["parameters"] = expiring.holds(&moved, new).into();
        self.import_new("definitions", &holds)?;
        let wanted = json!({"queues": queues, "exchanges": exchanges, "bindings": bindings});
        self.import_old(&copied::to_copy(Direction::Back, &wanted, &old.raw, new))?;
        self.record_copied(Direction::Back, &wanted)?;
        // The migration's own routes are not recorded, since they have to return whenever they are missing.
        let (mut exchanges, mut bindings) = (Vec::new(), Vec::new());
        for (vhost, queue) in moved.iter().map(Queue::key) {
            let exchange = prefixed(PREFIX, &queue);
            exchanges.push(fanout(&vhost, &exchange));
            bindings.push(json!({
                "vhost": vhost, "source": exchange, "destination": queue, "destination_type": "queue",
                "routing_key": "", "arguments": {},
            }));
        }
        self.import_old(&definitions::missing(&json!({"exchanges": exchanges, "bindings": bindings}), &old.raw))?;
        Ok(moved)
    }

    pub(super) fn import_new(&self, path: &str, document: &Value) -> Result<()> {
        match self.new.post_for(path, document) {
            Err(Error::Failed { status: 400, reason }) => terminal::complain(&format!("Warning: {reason}")),
            imported => drop(imported?),
        }
        Ok(())
    }

    pub(super) fn import_old(&self, document: &Value) -> Result<()> {
        for section in ["exchanges", "queues", "bindings"] {
            for batch in items(&document[section]).chunks(IMPORT_ITEMS) {
                if self.old.import(&json!({section: batch}))?.is_none() {
                    continue;
                }
                // RabbitMQ gives up at the first item that it refuses.
                for item in batch {
                    if let Some(reason) = self.old.import(&json!({section: [item]}))? {
                        terminal::complain(&visible(&format!("Warning: RabbitMQ refused {item}: {reason}")));
                    }
                }
            }
        }
        Ok(())
    }
}
