//! The progress of a migration, and what keeps it from being finished.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use anyhow::Result;
use serde_json::{Value, json};

use super::{
    Migration,
    definitions::{Name, by_name, is_stream, name},
    shovels::{Direction, warn_of_deleted},
};
use crate::{
    output::{self, Format, columns, items, text},
    terminal::visible,
};

pub(super) const QUEUES: &str = "queues?columns=vhost,name,type,exclusive,auto_delete,arguments,messages,message_bytes,consumers,message_stats.deliver_get";
pub(super) const CONNECTIONS: &str = "connections?columns=vhost,name,user,protocol,client_properties";
const BAR_WIDTH: u64 = 20;
/// The most rows of a table. The other formats have all.
pub(super) const ROWS_MAX: usize = 30;

pub(super) struct Status {
    direction: Direction,
    /// Those with a problem come first, then those with the most messages left.
    pub(super) queues: Vec<Value>,
    /// The queues that are not moved and have messages.
    pub(super) left_out: Vec<Value>,
    /// The connections to the cluster that is being left, without those of the migration.
    clients: Vec<Value>,
}

impl Migration<'_> {
    pub(super) fn status(&self) -> Result<Status> {
        let direction = self.direction()?;
        let (old, new) = self.definitions()?;
        self.expired(&new).iter().for_each(warn_of_deleted);
        let source = if direction == Direction::Back { new } else { old };
        self.report_deleted(&self.new.get("quorate/links")?, &source, direction);
        self.status_of(direction, &self.delay_queues(direction, &source)?)
    }

    /// Lists the queues of the source and of the destination.
    pub(super) fn queue_lists(&self, direction: Direction) -> Result<[Value; 2]> {
        let mut lists = [self.old.queues()?, self.new.get(QUEUES)?];
        if direction == Direction::Back {
            lists.reverse();
        }
        Ok(lists)
    }

    pub(super) fn status_of(&self, direction: Direction, delays: &BTreeSet<Name>) -> Result<Status> {
        // The shovels are asked first, so that the destination has had what they report.
        let links = self.new.get("quorate/links")?;
        let [sources, destinations] = self.queue_lists(direction)?;
        let destinations = by_name(&destinations);
        let connections = match direction {
            Direction::Forward => self.old.get(CONNECTIONS)?,
            Direction::Back => self.new.get(CONNECTIONS)?,
        };
        let links = items(&links).iter().filter(|link| Direction::of(link) == Some(direction));
        let links: BTreeMap<Name, &Value> =
            links.map(|link| ((text(&link["vhost"]), text(&link["source"]["queue"])), link)).collect();
        let mut queues = Vec::new();
        let mut left_out = Vec::new();
        for source in items(&sources).iter().filter(|queue| self.includes(&queue["vhost"])) {
            let name = name(source);
            let (destination, link) = (destinations.get(&name).copied(), links.get(&name).copied());
            if delays.contains(&name) {
                queues.push(delay_row(source, destination, link));
            } else if self.moves(source) {
                queues.push(row(source, destination, link));
            } else if source["messages"].as_u64() > Some(0) {
                left_out
                    .push(json!({"vhost": source["vhost"], "name": source["name"], "messages": source["messages"]}));
            }
        }
        queues.sort_by_key(|row| (row["problem"].is_null(), Reverse(row["left"].as_u64())));
        let mut clients = self.clients(&connections);
        if direction == Direction::Forward && self.old.overview["disable_stats"] == true {
            discount_shovels(&mut clients, own_connections(links.values().copied()), &self.old.user);
        }
        Ok(Status { direction, queues, left_out, clients })
    }

    pub(super) fn clients(&self, connections: &Value) -> Vec<Value> {
        let row = |connection: &Value| {
            let client = text(&connection["client_properties"]["connection_name"]);
            let is_own = (client.starts_with("Shovels of ") && connection["user"] == *self.old.user)
                || Direction::ALL.iter().any(|direction| client.starts_with(&format!("Shovel {}", direction.prefix())));
            let [vhost, user, protocol, name] = ["vhost", "user", "protocol", "name"].map(|field| &connection[field]);
            (!is_own).then(
                || json!({"vhost": vhost, "user": user, "protocol": protocol, "connection": name, "client": client}),
            )
        };
        items(connections).iter().filter(|connection| self.includes(&connection["vhost"])).filter_map(row).collect()
    }
}

/// Returns the number of connections that shovels have to each virtual host.
fn own_connections<'a>(links: impl Iterator<Item = &'a Value>) -> BTreeMap<String, usize> {
    let mut connections: BTreeMap<_, usize> = BTreeMap::new();
    let mut shared = BTreeSet::new();
    for link in links {
        let has_another = match link["shared_connection"].as_u64() {
            Some(id) => shared.insert(id),
            None => link["state"] == "running" || link["state"] == "blocked",
        };
        *connections.entry(text(&link["vhost"])).or_default() += usize::from(has_another);
    }
    connections
}

/// Removes as many connections of the migration's user as its shovels have. Without its metrics collector, RabbitMQ does
/// not list the names that tell them from clients.
fn discount_shovels(clients: &mut Vec<Value>, mut shovels: BTreeMap<String, usize>, user: &str) {
    clients.retain(|client| match shovels.get_mut(&text(&client["vhost"])) {
        Some(count) if *count > 0 && client["user"] == user => {
            *count -= 1;
            false
        }
        _ => true,
    });
}

/// A delay queue empties itself, so its shovel does not consume, or it has none.
fn delay_row(source: &Value, destination: Option<&Value>, link: Option<&Value>) -> Value {
    let mut row = row(source, destination, Some(link.unwrap_or(&Value::Null)));
    row["drained"] = (source["messages"] == 0 && row["left"] == 0).into();
    row["is_delay"] = true.into();
    row
}

fn row(source: &Value, destination: Option<&Value>, link: Option<&Value>) -> Value {
    let problem = match (destination, link) {
        (_, None) => json!(
            "it is new and has no shovel yet; `migrate start`, `back` or `finish` adds one, up to links.count_max"
        ),
        (None, _) => json!("it does not exist in the other cluster; declare it there, or delete it"),
        (_, Some(link)) => link["reason"].clone(),
    };
    let (link, number) = (link.unwrap_or(&Value::Null), |value: &Value| value.as_u64().unwrap_or(0));
    // The stream protocol shows every offset, so its copy has to reach the source's own count.
    let is_behind =
        link["source"]["protocol"] == "stream" && number(&link["next_offset"]) < number(&source["messages"]);
    let is_drained = link["drained"] == true && !is_behind;
    let destination = destination.unwrap_or(&Value::Null);
    let delivered = if is_stream(source) { &Value::Null } else { &destination["message_stats"]["deliver_get"] };
    let (moved, left) = match (is_stream(source), number(&link["next_offset"])) {
        (true, copied) => (copied, if is_drained { 0 } else { number(&source["messages"]).saturating_sub(copied) }),
        // The statistics also count the messages that other consumers hold.
        (false, _) => (number(&link["forwarded"]), number(&source["messages"]).max(number(&link["backlog"]))),
    };
    json!({
        "vhost": source["vhost"], "queue": source["name"], "progress": link.is_object().then(|| bar(moved, left)), "moved": moved, "left": left,
        "consumers_at_source": source["consumers"], "consumers_at_destination": destination["consumers"],
        "forwarded": number(&link["forwarded"]), "at_destination": destination["messages"], "delivered_at_destination": delivered,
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

    pub(super) fn has_clients(&self) -> bool {
        !self.clients.is_empty()
    }

    /// Leaves out all other queues.
    pub(super) fn restricted_to(mut self, queues: &BTreeSet<Name>) -> Self {
        self.queues.retain(|row| queues.contains(&(text(&row["vhost"]), text(&row["queue"]))));
        self
    }

    /// Describes the queues whose messages cannot be moved now, if there are any.
    pub(super) fn trouble(&self) -> Option<String> {
        self.describe(|row| !row["problem"].is_null() && row["state"] != "blocked")
    }

    pub(super) fn has_problem(&self, words: &str) -> bool {
        self.queues.iter().any(|row| text(&row["problem"]).contains(words))
    }

    fn describe(&self, is_troubled: fn(&&Value) -> bool) -> Option<String> {
        let mut troubled = self.queues.iter().filter(is_troubled);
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
        let delaying = self.queues.iter().filter(|row| row["is_delay"] == true && row["drained"] != true).count();
        let delaying = (delaying > 0).then(|| format!("delay queues have messages that are not due ({delaying})"));
        self.trouble()
            .or(clients)
            .or_else(|| self.describe(|row| row["state"] == "blocked"))
            .or(delaying)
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

pub(super) fn table(rows: &[Value], paths: &[&str]) -> String {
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
    fn without_statistics_only_the_connections_that_shovels_share_are_the_migrations() {
        let client = |(vhost, user)| json!({"vhost": vhost, "user": user});
        let mut clients = [("a", "admin"), ("a", "app"), ("a", "admin"), ("b", "admin")].map(client).to_vec();
        let expected = clients[1..].to_vec();
        let link = |(state, id)| json!({"vhost": "a", "state": state, "shared_connection": id});
        let links = [("running", Some(1)), ("running", Some(1)), ("failed", None)].map(link);
        discount_shovels(&mut clients, own_connections(links.iter()), "admin");
        assert_eq!(clients, expected);
        let links = [("running", Some(1)), ("running", Some(2)), ("running", None)].map(link);
        assert_eq!(own_connections(links.iter())["a"], 3);
    }

    #[test]
    fn a_migration_ends_only_when_both_clusters_agree_that_nothing_is_left() {
        let (empty, drained) = (json!({"messages": 0}), json!({"state": "running", "drained": true}));
        let may_end = |source: &Value, destination, link, clients| {
            let queues = vec![row(source, destination, link)];
            Status { direction: Direction::Forward, queues, left_out: Vec::new(), clients: vec![json!({}); clients] }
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
