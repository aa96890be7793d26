//! Records the definitions that the destination has had during a migration, so that one that is deleted there stays deleted.
//!
//! The record is a list of hashes in global parameters of this cluster. `finish` deletes it.

use std::collections::BTreeSet;

use anyhow::Result;
use serde_json::json;
use sha2::{Digest, Sha256};

use super::{
    Migration, definitions,
    documents::{Definitions, GlobalParameter, Queue},
    item::{Item, filtered, items},
    shovels::Direction,
};
use crate::{
    client::part,
    output::{self, text},
};

const PREFIX: &str = "quorate-migrate-copied.";

/// A parameter has at most 64 KiB.
const HASHES_PER_PARAMETER: usize = 3000;

pub(super) fn is_record(parameter: &str) -> bool {
    parameter.starts_with(PREFIX)
}

/// Returns the items of `wanted` that the destination lacks and has not deleted.
///
/// A queue or a virtual host returns in any case, with all that was deleted with it, since it may have messages to move.
pub(super) fn to_copy(
    direction: Direction,
    wanted: &Definitions,
    destination: &Definitions,
    new: &Definitions,
) -> Definitions {
    let (missing, recorded) = (definitions::missing(wanted, destination), recorded_under(PREFIX, new));
    let vhosts: BTreeSet<&str> = missing.vhosts.iter().map(|vhost| &*vhost.name).collect();
    let queues: BTreeSet<_> = missing.queues.iter().map(Queue::key).collect();
    let returns = |item: Item<'_>| {
        item.place().0.is_some_and(|vhost| vhosts.contains(vhost))
            || matches!(item, Item::Binding(binding) if binding.queue().is_some_and(|queue| queues.contains(&queue)))
    };
    filtered(&missing, |item| returns(item) || hash(direction, item).is_none_or(|hash| !recorded.contains(&hash)))
}

impl Migration<'_> {
    /// Records the items of `wanted` that the destination has.
    pub(super) fn record_copied(&self, direction: Direction, wanted: &Definitions) -> Result<()> {
        let new = self.new_definitions()?;
        let old = (direction == Direction::Back).then(|| self.old.definitions()).transpose()?;
        let present = &hashes(direction, wanted) & &hashes(direction, old.as_ref().unwrap_or(&new));
        let parameters = records(&record_prefix(self.vhost), &present, &new);
        self.new.post_for("definitions", &json!({"global_parameters": parameters}))?;
        Ok(())
    }

    pub(super) fn forget_copied(&self, new: &Definitions) -> Result<()> {
        let prefix = record_prefix(self.vhost);
        for record in new.global_parameters.iter().filter(|record| record.name.starts_with(&prefix)) {
            self.new.delete(&format!("global-parameters/{}", part(&record.name)), None)?;
        }
        Ok(())
    }
}

/// Returns the start of the names of the parameters that `finish` deletes.
pub(super) fn record_prefix(vhost: Option<&str>) -> String {
    vhost.map_or_else(|| PREFIX.to_owned(), |vhost| format!("{PREFIX}{}.", digest(vhost)))
}

/// Returns the parameters that complete the record under a prefix.
fn records(prefix: &str, hashes: &BTreeSet<String>, new: &Definitions) -> Vec<GlobalParameter> {
    let fresh = Vec::from_iter(hashes - &recorded_under(prefix, new));
    let record = |part: &[String]| GlobalParameter::new(format!("{prefix}{}", digest(&part.concat())), json!(part));
    fresh.chunks(HASHES_PER_PARAMETER).map(record).collect()
}

fn recorded_under(prefix: &str, new: &Definitions) -> BTreeSet<String> {
    let records = new.global_parameters.iter().filter(|item| item.name.starts_with(prefix));
    records.flat_map(|record| output::items(&record.value)).map(text).collect()
}

fn hashes(direction: Direction, document: &Definitions) -> BTreeSet<String> {
    items(document).filter_map(|item| hash(direction, item)).collect()
}

/// Returns `None` for an item that is not recorded.
fn hash(direction: Direction, item: Item<'_>) -> Option<String> {
    let side = if direction == Direction::Back { "back " } else { "" };
    (!matches!(item, Item::Vhost(_) | Item::Queue(_))).then(|| digest(&format!("{side}{}", item.identity())))
}

pub(super) fn digest(text: &str) -> String {
    hex::encode(&Sha256::digest(text)[..8])
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::{super::documents::examples::partial, *};

    fn record(direction: Direction, document: &Definitions) -> Vec<GlobalParameter> {
        records(PREFIX, &hashes(direction, document), &Definitions::default())
    }

    #[test]
    fn what_was_deleted_here_is_not_copied_again_unless_it_went_with_a_queue() {
        let [kept, gone] = ["kept", "gone"].map(|name| json!({"vhost": "v", "name": name}));
        let binding = |queue| json!({"vhost": "v", "source": "x", "destination": queue, "destination_type": "queue"});
        let bindings = ["kept", "gone"].map(binding);
        let mut old = partial(json!({"users": [{"name": "leaver"}], "queues": [kept, gone], "bindings": bindings}));
        let new = partial(json!({"queues": [kept], "global_parameters": record(Direction::Forward, &old)}));
        old.users = partial(json!({"users": [{"name": "leaver"}, {"name": "late"}]})).users;
        assert_eq!(
            to_copy(Direction::Forward, &old, &new, &new),
            partial(json!({"users": [{"name": "late"}], "queues": [gone], "bindings": [binding("gone")]}))
        );
    }

    #[test]
    fn each_direction_has_its_own_record() {
        let wanted = partial(json!({"exchanges": [{"vhost": "v", "name": "x", "type": "topic"}]}));
        for recorded in Direction::ALL {
            let new = Definitions { global_parameters: record(recorded, &wanted), ..Definitions::default() };
            for direction in Direction::ALL {
                assert_eq!(to_copy(direction, &wanted, &Definitions::default(), &new) == wanted, direction != recorded);
            }
        }
    }

    #[test]
    fn a_long_record_fits_its_parameters() {
        let users =
            partial(json!({"users": Value::from_iter((0..3001).map(|name| json!({"name": name.to_string()})))}));
        let sizes =
            Vec::from_iter(record(Direction::Forward, &users).iter().map(|record| record.value.to_string().len()));
        assert_eq!(sizes, [57_001, 20]);
    }
}
