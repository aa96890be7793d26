//! Records the definitions that the destination has had during a migration, so that one that is deleted there stays deleted.
//!
//! The record is a list of hashes in global parameters of this cluster. `finish` deletes it.

use std::collections::BTreeSet;

use anyhow::Result;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use super::{
    Migration,
    definitions::{self, SECTIONS, identity, name},
    documents::Definitions,
    shovels::Direction,
};
use crate::{
    client::part,
    output::{items, text},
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
pub(super) fn to_copy(direction: Direction, wanted: &Value, destination: &Value, new: &Definitions) -> Value {
    let (mut missing, recorded) = (definitions::missing(wanted, destination), recorded(new));
    let vhosts: BTreeSet<_> = items(&missing["vhosts"]).iter().map(|vhost| text(&vhost["name"])).collect();
    let queues: BTreeSet<_> = items(&missing["queues"]).iter().map(name).collect();
    let returns = |item: &Value| {
        let vhost = text(&item["vhost"]);
        vhosts.contains(&vhost)
            || (item["destination_type"] == "queue" && queues.contains(&(vhost, text(&item["destination"]))))
    };
    for (section, fields) in recorded_sections() {
        if let Some(Value::Array(list)) = missing.get_mut(section) {
            list.retain(|item| returns(item) || !recorded.contains(&hash(direction, section, item, fields)));
        }
    }
    missing
}

impl Migration<'_> {
    /// Records the items of `wanted` that the destination has.
    pub(super) fn record_copied(&self, direction: Direction, wanted: &Value) -> Result<()> {
        let new = self.new_definitions()?;
        let old = (direction == Direction::Back).then(|| self.old.definitions()).transpose()?;
        let present = &hashes(direction, wanted) & &hashes(direction, &old.as_ref().unwrap_or(&new).raw);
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
fn records(prefix: &str, hashes: &BTreeSet<String>, new: &Definitions) -> Vec<Value> {
    let fresh = Vec::from_iter(hashes - &recorded_under(prefix, new));
    let record = |part: &[String]| json!({"name": format!("{prefix}{}", digest(&part.concat())), "value": part});
    fresh.chunks(HASHES_PER_PARAMETER).map(record).collect()
}

fn recorded(new: &Definitions) -> BTreeSet<String> {
    recorded_under(PREFIX, new)
}

fn recorded_under(prefix: &str, new: &Definitions) -> BTreeSet<String> {
    let records = new.global_parameters.iter().filter(|item| item.name.starts_with(prefix));
    records.flat_map(|record| items(&record.value)).map(text).collect()
}

fn recorded_sections() -> impl Iterator<Item = (&'static str, &'static [&'static str])> {
    SECTIONS.into_iter().filter(|(section, _)| !matches!(*section, "vhosts" | "queues"))
}

fn hashes(direction: Direction, document: &Value) -> BTreeSet<String> {
    recorded_sections()
        .flat_map(|(section, fields)| {
            items(&document[section]).iter().map(move |item| hash(direction, section, item, fields))
        })
        .collect()
}

fn hash(direction: Direction, section: &str, item: &Value, fields: &[&str]) -> String {
    let side = if direction == Direction::Back { "back " } else { "" };
    digest(&format!("{side}{section}{}", identity(item, fields)))
}

pub(super) fn digest(text: &str) -> String {
    format!("{:.16x}", Sha256::digest(text))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(direction: Direction, document: &Value) -> Vec<Value> {
        records(PREFIX, &hashes(direction, document), &Definitions::partial(json!({})))
    }

    #[test]
    fn what_was_deleted_here_is_not_copied_again_unless_it_went_with_a_queue() {
        let [kept, gone] = ["kept", "gone"].map(|name| json!({"vhost": "v", "name": name}));
        let binding = |queue| json!({"vhost": "v", "source": "x", "destination": queue, "destination_type": "queue"});
        let bindings = ["kept", "gone"].map(binding);
        let mut old = json!({"users": [{"name": "leaver"}], "queues": [kept, gone], "bindings": bindings});
        let new =
            Definitions::partial(json!({"queues": [kept], "global_parameters": record(Direction::Forward, &old)}));
        old["users"] = json!([{"name": "leaver"}, {"name": "late"}]);
        assert_eq!(
            to_copy(Direction::Forward, &old, &new.raw, &new),
            json!({"users": [{"name": "late"}], "queues": [gone], "bindings": [binding("gone")]})
        );
    }

    #[test]
    fn each_direction_has_its_own_record() {
        let (wanted, empty) = (json!({"exchanges": [{"vhost": "v", "name": "x"}]}), json!({}));
        for recorded in Direction::ALL {
            let new = Definitions::partial(json!({"global_parameters": record(recorded, &wanted)}));
            for direction in Direction::ALL {
                assert_eq!(to_copy(direction, &wanted, &empty, &new) == wanted, direction != recorded);
            }
        }
    }

    #[test]
    fn a_long_record_fits_its_parameters() {
        let users = json!({"users": Value::from_iter((0..3001).map(|name| json!({"name": name})))});
        let sizes =
            Vec::from_iter(record(Direction::Forward, &users).iter().map(|record| record["value"].to_string().len()));
        assert_eq!(sizes, [57_001, 20]);
    }
}
