//! The progress of a migration, and what keeps it from being finished.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use anyhow::Result;
use serde_json::{Value, json};

use super::{
    Migration,
    definitions::{self, Name, is_stream, name},
    shovels::Direction,
};
use crate::{
    output::{self, Format, columns, items, text},
    terminal::visible,
};

pub(super) const QUEUES: &str = "queues?columns=vhost,name,type,exclusive,auto_delete,arguments,messages,message_bytes,consumers,effective_policy_definition";
pub(super) const CONNECTIONS: &str = "connections?columns=vhost,name,user,protocol,client_properties";
const BAR_WIDTH: u64 = 20;
/// The most rows of a table. The other formats have all.
pub(super) const ROWS_MAX: usize = 30;

pub(super) struct Status {
    direction: Direction,
    /// Those with a problem come first, then those with the most messages left.
    queues: Vec<Value>,
    /// The connections to the cluster that is being left, without those of the migration.
    clients: Vec<Value>,
}

impl Migration<'_> {
    pub(super) fn status(&self) -> Result<Status> {
        self.status_of(self.direction()?)
    }

    pub(super) fn status_of(&self, direction: Direction) -> Result<Status> {
        let (old, new) = (self.old.queues()?, self.new.get(QUEUES)?);
        let (sources, destinations, connections) = match direction {
            Direction::Forward => (old, new, self.old.get(CONNECTIONS)?),
            Direction::Back => (new, old, self.new.get(CONNECTIONS)?),
        };
        let (links, destinations) = (self.new.get("quorate/links")?, items(&destinations));
        let destinations: BTreeMap<Name, &Value> = destinations.iter().map(|queue| (name(queue), queue)).collect();
        let links = items(&links).iter().filter(|link| Direction::of(link) == Some(direction));
        let links: BTreeMap<Name, &Value> =
            links.map(|link| ((text(&link["vhost"]), text(&link["source"]["queue"])), link)).collect();
        let sources = items(&sources)
            .iter()
            .filter(|queue| self.includes(&queue["vhost"]) && definitions::why_left(queue).is_none());
        let mut queues: Vec<_> = sources
            .map(|queue| row(queue, destinations.get(&name(queue)).copied(), links.get(&name(queue)).copied()))
            .collect();
        queues.sort_by_key(|row| (row["problem"].is_null(), Reverse(row["left"].as_u64())));
        let mut clients = self.clients(&connections);
        if direction == Direction::Forward && self.old.overview["disable_stats"] == true {
            discount_shovels(&mut clients, &queues, &self.old.user);
        }
        Ok(Status { direction, queues, clients })
    }

    pub(super) fn clients(&self, connections: &Value) -> Vec<Value> {
        let row = |connection: &Value| {
            let client = text(&connection["client_properties"]["connection_name"]);
            let is_own =
                Direction::ALL.iter().any(|direction| client.starts_with(&format!("Shovel {}", direction.prefix())));
            let [vhost, user, protocol, name] = ["vhost", "user", "protocol", "name"].map(|field| &connection[field]);
            (!is_own).then(
                || json!({"vhost": vhost, "user": user, "protocol": protocol, "connection": name, "client": client}),
            )
        };
        items(connections).iter().filter(|connection| self.includes(&connection["vhost"])).filter_map(row).collect()
    }
}

/// Removes one connection of the migration's user for each running shovel. Without its metrics collector, RabbitMQ does
/// not list the names that tell them from clients.
fn discount_shovels(clients: &mut Vec<Value>, queues: &[Value], user: &str) {
    let mut shovels: BTreeMap<String, usize> = BTreeMap::new();
    for queue in queues.iter().filter(|queue| queue["state"] == "running") {
        *shovels.entry(text(&queue["vhost"])).or_default() += 1;
    }
    clients.retain(|client| match shovels.get_mut(&text(&client["vhost"])) {
        Some(count) if *count > 0 && client["user"] == user => {
            *count -= 1;
            false
        }
        _ => true,
    });
}

fn row(source: &Value, destination: Option<&Value>, link: Option<&Value>) -> Value {
    let problem = match (destination, link) {
        (_, None) => json!("it is new and has no shovel yet; `migrate start`, `back` or `finish` adds one"),
        (None, _) => json!("it does not exist in the other cluster; declare it there, or delete it"),
        (_, Some(link)) => link["reason"].clone(),
    };
    let (link, number) = (link.unwrap_or(&Value::Null), |value: &Value| value.as_u64().unwrap_or(0));
    let is_drained = link["drained"] == true;
    let (moved, left) = match (is_stream(source), number(&link["next_offset"])) {
        (true, copied) => (copied, if is_drained { 0 } else { number(&source["messages"]).saturating_sub(copied) }),
        // The statistics also count the messages that other consumers hold.
        (false, _) => (number(&link["forwarded"]), number(&source["messages"]).max(number(&link["backlog"]))),
    };
    json!({
        "vhost": source["vhost"], "queue": source["name"], "progress": link.is_object().then(|| bar(moved, left)), "moved": moved, "left": left,
        "consumers_at_source": source["consumers"], "consumers_at_destination": destination.map(|queue| &queue["consumers"]),
        "state": link["state"], "problem": problem,
        "drained": is_drained && left == 0 && (is_stream(source) || source["messages"].is_u64()),
    })
}

fn bar(moved: u64, left: u64) -> String {
    let percent = moved.saturating_mul(100).checked_div(moved.saturating_add(left)).unwrap_or(100);
    let cells: String = (0..BAR_WIDTH).map(|cell| if cell < percent * BAR_WIDTH / 100 { '█' } else { '░' }).collect();
    format!("{cells} {percent:>3} %")
}

impl Status {
    pub(super) fn is_starting(&self) -> bool {
        self.queues.iter().any(|row| row["state"] == "starting")
    }

    /// Leaves out all other queues.
    pub(super) fn restricted_to(mut self, queues: &BTreeSet<Name>) -> Self {
        self.queues.retain(|row| queues.contains(&(text(&row["vhost"]), text(&row["queue"]))));
        self
    }

    /// Describes the queues whose messages cannot be moved now, if there are any.
    pub(super) fn trouble(&self) -> Option<String> {
        let mut troubled = self.queues.iter().filter(|row| !row["problem"].is_null() && row["state"] != "blocked");
        let [queue, vhost, problem] =
            troubled.next().map(|row| ["queue", "vhost", "problem"].map(|field| visible(&text(&row[field]))))?;
        let others = match troubled.count() {
            0 => String::new(),
            count => format!(" (and {count} more)"),
        };
        Some(format!("queue '{queue}' in virtual host '{vhost}'{others}: {problem}"))
    }

    /// Returns what keeps the migration from being finished.
    pub(super) fn obstacle(&self, ignores_clients: bool) -> Option<String> {
        let (clients, undrained) =
            (self.clients.len(), self.queues.iter().filter(|row| row["drained"] != true).count());
        let clients = (clients > 0 && !ignores_clients)
            .then(|| format!("clients are still connected to {} ({clients})", self.source()));
        self.trouble()
            .or(clients)
            .or_else(|| (undrained > 0).then(|| format!("queues are not yet known to be empty ({undrained})")))
    }

    pub(super) fn total(&self) -> String {
        let [moved, left] =
            ["moved", "left"].map(|field| self.queues.iter().filter_map(|row| row[field].as_u64()).sum());
        format!("{}  {moved} moved, {left} left", bar(moved, left))
    }

    pub(super) fn show(&self, format: Format) -> String {
        let paths = [
            "vhost",
            "queue",
            "progress",
            "moved",
            "left",
            "consumers_at_source",
            "consumers_at_destination",
            "state",
            "problem",
        ];
        match format {
            Format::Json => {
                let direction = if self.direction == Direction::Back { "back" } else { "forward" };
                format!("{:#}\n", json!({"direction": direction, "queues": self.queues, "clients": self.clients}))
            }
            Format::Csv | Format::Tabs => output::list(&self.queues, &columns(&paths), format),
            Format::Table => {
                let (source, total, queues) = (self.source(), self.total(), table(&self.queues, &paths));
                let clients = table(&self.clients, &["vhost", "user", "protocol", "connection", "client"]);
                format!(
                    "From {source}: {total}\n{queues}Clients still connected to {source}: {}\n{clients}",
                    self.clients.len()
                )
            }
        }
    }

    fn source(&self) -> &'static str {
        if self.direction == Direction::Back { "this cluster" } else { "the old cluster" }
    }
}

fn table(rows: &[Value], paths: &[&str]) -> String {
    let table = |rows| output::list(rows, &columns(paths), Format::Table);
    match rows.split_at(rows.len().min(ROWS_MAX)) {
        ([], _) => String::new(),
        (all, []) => table(all),
        (first, rest) => format!("{}and {} more; --format json lists all\n", table(first), rest.len()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn without_statistics_only_as_many_connections_as_shovels_are_the_migrations() {
        let client = |(vhost, user)| json!({"vhost": vhost, "user": user});
        let mut clients = [("a", "admin"), ("a", "app"), ("a", "admin"), ("b", "admin")].map(client).to_vec();
        let expected = clients[1..].to_vec();
        discount_shovels(
            &mut clients,
            &["running", "failed"].map(|state| json!({"vhost": "a", "state": state})),
            "admin",
        );
        assert_eq!(clients, expected);
    }

    #[test]
    fn a_migration_ends_only_when_both_clusters_agree_that_nothing_is_left() {
        let (empty, drained) = (json!({"messages": 0}), json!({"state": "running", "drained": true}));
        let may_end = |source: &Value, destination, link, clients| {
            let queues = vec![row(source, destination, link)];
            Status { direction: Direction::Forward, queues, clients: vec![json!({}); clients] }
                .obstacle(false)
                .is_none()
        };
        assert!(may_end(&empty, Some(&empty), Some(&drained), 0));
        assert!(may_end(&json!({"type": "stream", "messages": 5}), Some(&empty), Some(&drained), 0));
        assert!(!may_end(&json!({"messages": 1}), Some(&empty), Some(&drained), 0));
        assert!(!may_end(&empty, Some(&empty), Some(&drained), 1));
        assert!(!may_end(&empty, Some(&empty), Some(&empty), 0));
        assert!(!may_end(&empty, None, Some(&drained), 0) && !may_end(&empty, Some(&empty), None, 0));
    }

    #[test]
    fn a_bar_is_full_only_when_nothing_is_left() {
        assert_eq!([bar(999, 1), bar(0, 0)], ["███████████████████░  99 %", "████████████████████ 100 %"]);
    }
}
