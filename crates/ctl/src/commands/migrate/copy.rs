//! Copies the definitions that the destination lacks. One that it refuses does not stop the others.

use std::collections::BTreeSet;

use anyhow::{Result, bail};
use api_documents::definitions::Binding;
use serde::Serialize;
use serde_json::json;

use super::{
    Migration, copied, definitions,
    documents::{Definitions, Queue},
    expiry::Expiring,
    holds::fanout,
    item::{Item, filtered},
    shovels::{Direction, PREFIX, prefixed},
};
use crate::{
    client::Error,
    terminal::{self, visible},
};

/// The most items in one import into RabbitMQ, which has to end within its HTTP timeout.
const IMPORT_ITEMS: usize = 200;

impl Migration<'_> {
    /// Returns the definitions that this cluster is to have.
    pub(super) fn wanted(&self, old: &Definitions, new: &Definitions) -> Definitions {
        let mut wanted = definitions::movable(old, self.vhost, &self.skipped);
        self.old.fifo().add_policies(&mut wanted, new, &super::fifo::keys());
        wanted
    }

    /// Returns the queues whose messages are to be moved. One that this cluster has refused is among them, so that its
    /// shovel fails and the migration cannot finish without it.
    pub(super) fn copy_forward(&self, old: &Definitions, new: &Definitions, expiring: &Expiring) -> Result<Vec<Queue>> {
        let wanted = self.wanted(old, new);
        self.import_old(&definitions::missing(&self.exchange_holds(old), old))?;
        let mut missing = copied::to_copy(Direction::Forward, &wanted, new, new);
        missing.parameters.extend(expiring.holds(&wanted.queues, new));
        // The old cluster's own links would take messages from systems that it still serves.
        self.import_new("definitions?links=stopped", &missing)?;
        self.record_copied(Direction::Forward, &wanted)?;
        Ok(wanted.queues)
    }

    /// Does the same for the queues, exchanges and bindings of the virtual hosts that RabbitMQ has.
    pub(super) fn copy_back(&self, new: &Definitions, old: &Definitions, expiring: &Expiring) -> Result<Vec<Queue>> {
        let all = definitions::movable(new, self.vhost, &self.skipped);
        let vhosts: BTreeSet<&str> = old.vhosts.iter().map(|vhost| &*vhost.name).collect();
        if let Some(Queue { vhost, .. }) = all.queues.iter().find(|queue| !vhosts.contains(&*queue.vhost)) {
            bail!("RabbitMQ has no virtual host '{vhost}': create it there, or name another with --vhost");
        }
        let holds = Definitions { parameters: expiring.holds(&all.queues, new), ..self.exchange_holds(new) };
        self.import_new("definitions", &holds)?;
        let wanted = filtered(&all, |item| {
            matches!(item, Item::Queue(_) | Item::Exchange(_) | Item::Binding(_))
                && item.place().0.is_some_and(|vhost| vhosts.contains(vhost))
        });
        self.import_old(&copied::to_copy(Direction::Back, &wanted, old, new))?;
        self.record_copied(Direction::Back, &wanted)?;
        // The migration's own routes are not recorded, since they have to return whenever they are missing.
        let mut routes = Definitions::default();
        for (vhost, destination) in all.queues.iter().map(Queue::key) {
            let source = prefixed(PREFIX, &destination);
            routes.exchanges.push(fanout(&vhost, &source));
            routes.bindings.push(Binding {
                vhost,
                source,
                destination,
                destination_type: "queue".to_owned(),
                ..Binding::default()
            });
        }
        self.import_old(&definitions::missing(&routes, old))?;
        Ok(all.queues)
    }

    pub(super) fn import_new(&self, path: &str, document: &Definitions) -> Result<()> {
        match self.new.post_for(path, &document.to_json()) {
            Err(Error::Failed { status: 400, reason }) => terminal::complain(&format!("Warning: {reason}")),
            imported => drop(imported?),
        }
        Ok(())
    }

    /// Imports the exchanges, queues and bindings of a document.
    pub(super) fn import_old(&self, document: &Definitions) -> Result<()> {
        self.import_section("exchanges", &document.exchanges)?;
        self.import_section("queues", &document.queues)?;
        self.import_section("bindings", &document.bindings)
    }

    fn import_section(&self, section: &str, items: &[impl Serialize]) -> Result<()> {
        for batch in items.chunks(IMPORT_ITEMS) {
            if self.old.import(&json!({section: batch}))?.is_none() {
                continue;
            }
            // RabbitMQ gives up at the first item that it refuses.
            for item in batch {
                if let Some(reason) = self.old.import(&json!({section: [item]}))? {
                    terminal::complain(&visible(&format!("Warning: RabbitMQ refused {}: {reason}", json!(item))));
                }
            }
        }
        Ok(())
    }
}
