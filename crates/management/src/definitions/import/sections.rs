//! Reports the top-level keys of a document that an import does not read.

use super::{CLUSTER_LISTS, LISTS, Plan, Planner, refused};

/// The keys with which an export describes itself.
const DESCRIPTIVE_KEYS: [&str; 5] =
    ["explanation", "original_cluster_name", "product_name", "product_version", "rabbitmq_definition_format"];
/// Most unknown keys that a message names.
const NAMED_MAX: usize = 3;
/// Longest key in a message. Unit: characters.
const KEY_CHARS_MAX: usize = 40;

/// The keys of a document that no export has.
#[derive(Debug, Default)]
pub(super) struct UnknownKeys {
    first: Vec<String>,
    count: usize,
    /// Set if one is probably meant to be `topic_permissions`.
    has_topics: bool,
}

impl UnknownKeys {
    /// Records a key that is not read.
    pub(super) fn add(&mut self, key: &str) {
        if DESCRIPTIVE_KEYS.contains(&key) {
            return;
        }
        self.count += 1;
        self.has_topics |= ["topic", "perm"].iter().all(|part| key.to_ascii_lowercase().contains(part));
        if self.first.len() < NAMED_MAX {
            self.first.push(key.chars().take(KEY_CHARS_MAX).collect());
        }
    }
}

impl Planner<'_> {
    /// Refuses a document without any known section, and warns about the sections that were skipped.
    pub(super) fn check_sections(&self, plan: &mut Plan) {
        let names = LISTS.map(|(name, _)| name);
        if !self.is_of_one_vhost && !names.iter().any(|name| self.fields.contains_key(*name)) {
            plan.refused.push(refused("definitions", &format!("they have none of the sections {}", names.join(", "))));
        }
        let UnknownKeys { first, count, has_topics } = &self.unknown;
        plan.withheld.is_everybody |= has_topics;
        if *count > 0 {
            plan.warnings.push(format!("unknown sections were skipped ({count}): '{}'", first.join("', '")));
        }
        let Some(vhost) = self.frame.only else { return };
        let protection =
            self.fields.get("metadata").and_then(|text| text.fields(|key| key == "protected_from_deletion"));
        if protection.is_some_and(|fields| fields.values().any(|flag| flag.as_bytes() == b"true")) {
            plan.warnings.push(format!("an import into vhost '{vhost}' does not change its protection from deletion"));
        }
        let has_items = |name: &&str| self.fields.get(*name).and_then(|list| list.items()?.next()).is_some();
        let skipped: Vec<&str> = names.into_iter().take(CLUSTER_LISTS).filter(has_items).collect();
        if !skipped.is_empty() {
            plan.warnings.push(format!("an import into vhost '{vhost}' skips these sections: {}", skipped.join(", ")));
        }
    }
}
