//! Compares the exported definitions of two clusters. A migration adds what is missing, and overwrites nothing.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    copied,
    documents::{Definitions, Queue},
    expiry, holds,
    item::{Item, filtered, items},
    shovels::{Direction, PREFIX},
    skipped::Skipped,
};

/// The global parameters that describe a cluster itself.
const OF_CLUSTER: [&str; 4] = ["cluster_name", "cluster_tags", "internal_cluster_id", "imported_definition_hash_value"];

/// The virtual host and the name of a queue, an exchange or a shovel.
pub(super) type Name = (String, String);

pub(super) fn by_name(queues: &[Queue]) -> BTreeMap<Name, &Queue> {
    queues.iter().map(|queue| (queue.key(), queue)).collect()
}

/// Returns why a queue and its messages stay behind; `None` if they are moved.
pub(super) fn why_left(queue: &Queue, skipped: &Skipped) -> Option<&'static str> {
    if skipped.includes(&queue.name) {
        return Some("--skip leaves it out");
    }
    if queue.exclusive || queue.auto_delete || queue.name.starts_with("amq.") {
        return Some(
            "it is exclusive, auto-delete or named by the server, so it belongs to its clients, who declare it again",
        );
    }
    queue
        .has_argument("x-internal-purpose")
        .then_some("it belongs to a shovel or a federation link, which has to empty it")
}

/// Returns the part of a document that a migration copies: of one virtual host, or of all.
pub(super) fn movable(definitions: &Definitions, vhost: Option<&str>, skipped: &Skipped) -> Definitions {
    let includes = |name: &str| vhost.is_none_or(|only| name == only);
    let moved = definitions.queues.iter().filter(|queue| why_left(queue, skipped).is_none());
    let queues: BTreeSet<Name> = moved.map(Queue::key).collect();
    let is_of_link = |exchange: &str| [PREFIX, "federation: "].iter().any(|start| exchange.starts_with(start));
    let permitted = definitions.permissions.iter().filter(|one| includes(&one.vhost));
    let users: BTreeSet<_> = permitted.map(|one| &one.user).collect();
    let is_moved = |item: Item<'_>| match item {
        Item::Vhost(one) => includes(&one.name),
        Item::User(one) => vhost.is_none() || users.contains(&one.name),
        Item::Permission(_) | Item::TopicPermission(_) => true,
        Item::GlobalParameter(one) => {
            vhost.is_none() && !copied::is_record(&one.name) && !OF_CLUSTER.contains(&&*one.name)
        }
        Item::Parameter(one) => Direction::of(&one.component, &one.name).is_none() && one.component != expiry::HOLD,
        Item::Policy(one) | Item::OperatorPolicy(one) => !one.name.starts_with(holds::HOLD),
        Item::Exchange(one) => !is_of_link(&one.name),
        Item::Queue(one) => queues.contains(&one.key()),
        Item::Binding(one) => match one.queue() {
            Some(queue) => !is_of_link(&one.source) && queues.contains(&queue),
            None => !is_of_link(&one.destination),
        },
    };
    filtered(definitions, |item| item.place().0.is_none_or(includes) && is_moved(item))
}

/// Returns the items of `wanted` that `present` does not have.
pub(super) fn missing(wanted: &Definitions, present: &Definitions) -> Definitions {
    let known: BTreeSet<_> = items(present).map(Item::identity).collect();
    filtered(wanted, |item| !known.contains(&item.identity()))
}

/// Returns the items that both documents have with different settings.
pub(super) fn differing<'a>(wanted: &'a Definitions, present: &Definitions) -> Vec<Item<'a>> {
    let known: BTreeMap<_, _> = items(present).map(|item| (item.identity(), item)).collect();
    let differs =
        |item: &Item<'_>| known.get(&item.identity()).is_some_and(|other| other.settings() != item.settings());
    items(wanted).filter(differs).collect()
}

/// Returns the sections that have items, with their numbers.
pub(super) fn counts(document: &Definitions) -> Vec<(&'static str, usize)> {
    let sections = Vec::from_iter(items(document).map(Item::section));
    sections.chunk_by(|one, next| one == next).map(|run| (run[0], run.len())).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::{super::documents::examples::partial, *};

    fn document() -> Definitions {
        let binding =
            |source, queue| json!({"vhost": "v", "source": source, "destination": queue, "destination_type": "queue"});
        let permission = |vhost, user| json!({"vhost": vhost, "user": user, "write": "", "read": ""});
        partial(json!({
            "vhosts": [{"name": "v"}, {"name": "w"}],
            "users": [{"name": "a", "password_hash": "1"}, {"name": "b"}],
            "permissions": [permission("v", "a"), permission("w", "b")],
            "global_parameters": [{"name": "cluster_name", "value": "c"}],
            "queues": [{"vhost": "v", "name": "q"}, {"vhost": "v", "name": "own", "auto_delete": true}, {"vhost": "w", "name": "q"}],
            "bindings": [binding("x", "q"), binding("x", "own"), binding("quorate-migrate.q", "q")],
        }))
    }

    #[test]
    fn a_virtual_host_comes_with_its_users_and_without_the_queues_of_clients() {
        let one = ["vhosts", "users", "permissions", "queues", "bindings"].map(|section| (section, 1));
        assert_eq!(counts(&movable(&document(), Some("v"), &Skipped::default())), one);
        assert_eq!(movable(&document(), None, &Skipped::default()).global_parameters, []);
    }

    #[test]
    fn an_item_that_exists_is_reported_and_not_overwritten() {
        let (wanted, mut present) = (document(), document());
        present.users.truncate(1);
        present.users[0].password_hash = Some("2".to_owned());
        assert_eq!(counts(&missing(&wanted, &present)), [("users", 1)]);
        assert_eq!(differing(&wanted, &present), [Item::User(&wanted.users[0])]);
    }
}
