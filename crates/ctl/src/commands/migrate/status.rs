//! The progress of a migration, and what keeps it from being finished.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use anyhow::Result;
use serde::Serialize;
use serde_json::{Value, json};

use super::{
    Migration,
    definitions::{Name, by_name},
    documents::{Connection, Link, Queue, read},
    shovels::{Direction, warn_of_deleted},
};
use crate::{
    output::{self, Format, columns},
    terminal::visible,
};

pub(super) const QUEUES: &str = "queues?columns=vhost,name,type,exclusive,auto_delete,arguments,messages,message_bytes,consumers,message_stats.deliver_get";
pub(super) const CONNECTIONS: &str = "connections?columns=vhost,name,user,protocol,client_properties";
const EXCHANGES: &str = "exchanges?columns=vhost,name,messages_delayed";
const NO_SHOVEL: &str =
    "it is new and has no shovel yet; `migrate start`, `back` or `finish` adds one, up to links.count_max";
const NO_DESTINATION: &str = "it does not exist in the other cluster; declare it there, or delete it";
const BAR_WIDTH: u64 = 20;
/// The most rows of a table. The other formats have all.
pub(super) const ROWS_MAX: usize = 30;

pub(super) struct Status {
    direction: Direction,
    /// Those with a problem come first, then those with the most messages left.
    pub(super) queues: Vec<Row>,
    /// The queues that are not moved and have messages.
    pub(super) left_out: Vec<Value>,
    /// The connections to the cluster that is being left, without those of the migration.
    clients: Vec<Client>,
}

/// The progress of one queue or stream.
#[derive(Debug, Default, Serialize)]
pub(super) struct Row {
    pub(super) vhost: String,
    pub(super) queue: String,
    pub(super) progress: Option<String>,
    /// The messages of a queue, or the offset in a stream.
    pub(super) moved: u64,
    pub(super) left: u64,
    pub(super) consumers_at_source: Option<u64>,
    pub(super) consumers_at_destination: Option<u64>,
    /// The messages that its shovel has moved since it last started.
    pub(super) forwarded: u64,
    pub(super) at_destination: Option<u64>,
    pub(super) delivered_at_destination: Option<u64>,
    pub(super) state: Option<String>,
    pub(super) problem: Option<String>,
    pub(super) drained: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_delay: bool,
    #[serde(skip)]
    pub(super) is_stream: bool,
    /// `forwarded`, with the earlier runs of the shovel that this command has seen.
    #[serde(skip)]
    pub(super) total: u64,
}

/// A connection that is not the migration's.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub(super) struct Client {
    pub(super) vhost: Option<String>,
    pub(super) user: Option<String>,
    protocol: Value,
    connection: Option<String>,
    #[serde(rename = "client")]
    given_name: String,
}

impl Migration<'_> {
    pub(super) fn status(&self) -> Result<Status> {
        let direction = self.direction()?;
        let (old, new) = self.definitions()?;
        self.expired(&new)?.iter().for_each(warn_of_deleted);
        let source = if direction == Direction::Back { new } else { old };
        self.report_deleted(&self.links()?, &source, direction);
        self.status_of(direction, &self.delay_queues(direction, &source)?)
    }

    /// Lists the queues of the source and of the destination.
    pub(super) fn queue_lists(&self, direction: Direction) -> Result<[Vec<Queue>; 2]> {
        let mut lists = [self.old.queues()?, read("list of queues", &self.new.get(QUEUES)?)?];
        if direction == Direction::Back {
            lists.reverse();
        }
        Ok(lists)
    }

    pub(super) fn status_of(&self, direction: Direction, delays: &BTreeSet<Name>) -> Result<Status> {
        // The shovels are asked first, so that the destination has had what they report.
        let links = self.links()?;
        let [sources, destinations] = self.queue_lists(direction)?;
        let destinations = by_name(&destinations);
        let connections = match direction {
            Direction::Forward => self.old.get(CONNECTIONS)?,
            Direction::Back => self.new.get(CONNECTIONS)?,
        };
        let links = links.iter().filter(|link| link.direction() == Some(direction));
        let links: BTreeMap<Name, &Link> = links.filter_map(|link| Some((link.queue()?, link))).collect();
        let mut queues = Vec::new();
        let mut left_out = Vec::new();
        for source in sources.iter().filter(|queue| self.includes(&queue.vhost)) {
            let name = source.key();
            let (destination, link) = (destinations.get(&name).copied(), links.get(&name).copied());
            if delays.contains(&name) {
                queues.push(delay_row(source, destination, link));
            } else if self.moves(source) {
                queues.push(row(source, destination, link));
            } else if source.messages > Some(0) {
                left_out.push(json!({"vhost": source.vhost, "name": source.name, "messages": source.messages}));
            }
        }
        queues.extend(self.delaying_exchanges(direction)?);
        queues.sort_by_key(|row| (row.problem.is_none(), Reverse(row.left)));
        let mut clients = self.clients(&connections)?;
        if direction == Direction::Forward && self.old.lacks_statistics() {
            discount_shovels(&mut clients, own_connections(links.values().copied()), &self.old.user);
        }
        Ok(Status { direction, queues, left_out, clients })
    }

    /// Returns a row for each exchange of the source that holds delayed messages. They come to its queues, as those of a delay queue do.
    fn delaying_exchanges(&self, direction: Direction) -> Result<Vec<Row>> {
        let exchanges = match direction {
            Direction::Forward => self.old.get(EXCHANGES)?,
            Direction::Back => self.new.get(EXCHANGES)?,
        };
        let row = |exchange: &Value| {
            let [vhost, name] = ["vhost", "name"].map(|key| exchange[key].as_str().unwrap_or_default().to_owned());
            let left = exchange["messages_delayed"].as_u64().filter(|left| *left > 0)?;
            let is_wanted = self.moves(&Queue { vhost: vhost.clone(), name: name.clone(), ..Queue::default() });
            let state = Some("delayed in the exchange".to_owned());
            is_wanted.then(|| Row { vhost, queue: name, left, state, is_delay: true, ..Row::default() })
        };
        Ok(output::items(&exchanges).iter().filter_map(row).collect())
    }

    pub(super) fn clients(&self, connections: &Value) -> Result<Vec<Client>> {
        let client = |Connection { name, vhost, user, protocol, given_name }| {
            let is_own = (given_name.starts_with("Shovels of ") && user.as_ref() == Some(&self.old.user))
                || Direction::ALL
                    .iter()
                    .any(|direction| given_name.starts_with(&format!("Shovel {}", direction.prefix())));
            let is_included = self.includes(vhost.as_deref().unwrap_or_default());
            (is_included && !is_own).then_some(Client { vhost, user, protocol, connection: name, given_name })
        };
        Ok(read::<Vec<Connection>>("list of connections", connections)?.into_iter().filter_map(client).collect())
    }
}

/// Returns the number of connections that shovels have to each virtual host.
fn own_connections<'a>(links: impl Iterator<Item = &'a Link>) -> BTreeMap<String, usize> {
    let mut connections: BTreeMap<_, usize> = BTreeMap::new();
    let mut shared = BTreeSet::new();
    for link in links {
        let has_another = match link.shared_connection {
            Some(id) => shared.insert(id),
            None => link.state == "running" || link.state == "blocked",
        };
        *connections.entry(link.vhost.clone()).or_default() += usize::from(has_another);
    }
    connections
}

/// Removes as many connections of the migration's user as its shovels have. Without its metrics collector, RabbitMQ does
/// not list the names that tell them from clients.
fn discount_shovels(clients: &mut Vec<Client>, mut shovels: BTreeMap<String, usize>, user: &str) {
    clients.retain(|client| match client.vhost.as_ref().and_then(|vhost| shovels.get_mut(vhost)) {
        Some(count) if *count > 0 && client.user.as_deref() == Some(user) => {
            *count -= 1;
            false
        }
        _ => true,
    });
}

/// A delay queue empties itself, so its shovel does not consume, or it has none.
fn delay_row(source: &Queue, destination: Option<&Queue>, link: Option<&Link>) -> Row {
    let row = row(source, destination, link);
    let problem =
        if link.is_some() { row.problem.clone() } else { destination.is_none().then(|| NO_DESTINATION.to_owned()) };
    Row { problem, drained: source.messages == Some(0) && row.left == 0, is_delay: true, ..row }
}

fn row(source: &Queue, destination: Option<&Queue>, link: Option<&Link>) -> Row {
    let problem = match (destination, link) {
        (_, None) => Some(NO_SHOVEL.to_owned()),
        (None, _) => Some(NO_DESTINATION.to_owned()),
        (_, Some(link)) => link.reason.clone(),
    };
    let (is_stream, messages) = (source.is_stream(), source.messages.unwrap_or(0));
    let [forwarded, copied, backlog] =
        link.map_or([0; 3], |link| [link.forwarded, link.next_offset.unwrap_or(0), link.backlog.unwrap_or(0)]);
    // The stream protocol shows every offset, so its copy has to reach the source's own count.
    let is_behind = |link: &Link| link.source.as_ref().is_some_and(|end| end.protocol == "stream") && copied < messages;
    let is_drained = link.is_some_and(|link| link.drained && !is_behind(link));
    let (moved, left) = if is_stream {
        (copied, if is_drained { 0 } else { messages.saturating_sub(copied) })
    } else {
        // The statistics also count the messages that other consumers hold.
        (forwarded, messages.max(backlog))
    };
    Row {
        vhost: source.vhost.clone(),
        queue: source.name.clone(),
        progress: link.map(|_| bar(moved, left)),
        moved,
        left,
        consumers_at_source: source.consumers,
        consumers_at_destination: destination.and_then(|queue| queue.consumers),
        forwarded,
        at_destination: destination.and_then(|queue| queue.messages),
        delivered_at_destination: destination.and_then(|queue| queue.delivered).filter(|_| !is_stream),
        state: link.map(|link| link.state.clone()),
        problem,
        drained: is_drained && left == 0 && (is_stream || source.messages.is_some()),
        is_delay: false,
        is_stream,
        total: forwarded,
    }
}

impl Row {
    pub(super) fn key(&self) -> Name {
        (self.vhost.clone(), self.queue.clone())
    }

    pub(super) fn is_in(&self, state: &str) -> bool {
        self.state.as_deref() == Some(state)
    }

    pub(super) fn set_total(&mut self, total: u64) {
        self.total = total;
        if !self.is_stream {
            self.moved = total;
        }
    }
}

fn bar(moved: u64, left: u64) -> String {
    let percent = moved.saturating_mul(100).checked_div(moved.saturating_add(left)).unwrap_or(100);
    let cells: String = (0..BAR_WIDTH).map(|cell| if cell < percent * BAR_WIDTH / 100 { '█' } else { '░' }).collect();
    format!("{cells} {percent:>3} %")
}

impl Status {
    pub(super) fn is_starting(&self) -> bool {
        self.queues.iter().any(|row| row.is_in("starting"))
    }

    pub(super) fn has_clients(&self) -> bool {
        !self.clients.is_empty()
    }

    /// Leaves out all other queues.
    pub(super) fn restricted_to(mut self, queues: &BTreeSet<Name>) -> Self {
        self.queues.retain(|row| queues.contains(&row.key()));
        self
    }

    /// Describes the queues whose messages cannot be moved now, if there are any.
    pub(super) fn trouble(&self) -> Option<String> {
        self.describe(|row| row.problem.is_some() && !row.is_in("blocked"))
    }

    fn describe(&self, is_troubled: fn(&&Row) -> bool) -> Option<String> {
        let mut troubled = self.queues.iter().filter(is_troubled);
        let [queue, vhost, problem] = troubled
            .next()
            .map(|row| [&*row.queue, &row.vhost, row.problem.as_deref().unwrap_or_default()].map(visible))?;
        let others = match troubled.count() {
            0 => String::new(),
            count => format!(" (and {count} more)"),
        };
        Some(format!("queue '{queue}' in virtual host '{vhost}'{others}: {problem}"))
    }

    /// Returns what keeps the migration from being finished.
    pub(super) fn obstacle(&self, ignores_clients: bool) -> Option<String> {
        let (clients, undrained) = (self.clients.len(), self.queues.iter().filter(|row| !row.drained).count());
        let clients = (clients > 0 && !ignores_clients)
            .then(|| format!("clients are still connected to {} ({clients})", self.source()));
        let delaying = self.queues.iter().filter(|row| row.is_delay && !row.drained).count();
        let delaying = (delaying > 0).then(|| format!("delay queues have messages that are not due ({delaying})"));
        self.trouble()
            .or(clients)
            .or_else(|| self.describe(|row| row.is_in("blocked")))
            .or(delaying)
            .or_else(|| (undrained > 0).then(|| format!("queues are not yet known to be empty ({undrained})")))
    }

    pub(super) fn total(&self) -> String {
        let (moved, left) = self.queues.iter().fold((0, 0), |(moved, left), row| (moved + row.moved, left + row.left));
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
        let (queues, clients) = (json!(self.queues), json!(self.clients));
        match format {
            Format::Json => {
                let direction = if self.direction == Direction::Back { "back" } else { "forward" };
                format!("{:#}\n", json!({"direction": direction, "queues": queues, "clients": clients}))
            }
            Format::Csv | Format::Tabs => output::list(output::items(&queues), &columns(&paths), format),
            Format::Table => {
                let (source, total, queues) = (self.source(), self.total(), table(output::items(&queues), &paths));
                let clients = table(output::items(&clients), &["vhost", "user", "protocol", "connection", "client"]);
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
    use super::{super::documents::examples, *};

    #[test]
    fn without_statistics_only_the_connections_that_shovels_share_are_the_migrations() {
        let client = |(vhost, user): (&str, &str)| Client {
            vhost: Some(vhost.into()),
            user: Some(user.into()),
            ..Client::default()
        };
        let mut clients = [("a", "admin"), ("a", "app"), ("a", "admin"), ("b", "admin")].map(client).to_vec();
        let expected = clients[1..].to_vec();
        let link = |(state, id): (&str, _)| Link {
            vhost: "a".into(),
            state: state.into(),
            shared_connection: id,
            ..Link::default()
        };
        let links = [("running", Some(1)), ("running", Some(1)), ("failed", None)].map(link);
        discount_shovels(&mut clients, own_connections(links.iter()), "admin");
        assert_eq!(clients, expected);
        let links = [("running", Some(1)), ("running", Some(2)), ("running", None)].map(link);
        assert_eq!(own_connections(links.iter())["a"], 3);
    }

    #[test]
    fn a_migration_ends_only_when_both_clusters_agree_that_nothing_is_left() {
        let queue = |kind, messages| Queue { messages: Some(messages), ..examples::queue("q", kind, json!({})) };
        let (empty, drained) = (queue("classic", 0), Link { drained: true, ..Link::default() });
        let busy = Link::default();
        let may_end = |source: &Queue, destination, link, clients| {
            let queues = vec![row(source, destination, link)];
            Status {
                direction: Direction::Forward,
                queues,
                left_out: Vec::new(),
                clients: vec![Client::default(); clients],
            }
            .obstacle(false)
            .is_none()
        };
        assert!(may_end(&empty, Some(&empty), Some(&drained), 0));
        assert!(may_end(&queue("stream", 5), Some(&empty), Some(&drained), 0));
        assert!(!may_end(&queue("classic", 1), Some(&empty), Some(&drained), 0));
        assert!(!may_end(&empty, Some(&empty), Some(&drained), 1));
        assert!(!may_end(&empty, Some(&empty), Some(&busy), 0));
        assert!(!may_end(&empty, None, Some(&drained), 0) && !may_end(&empty, Some(&empty), None, 0));
    }

    #[test]
    fn a_bar_is_full_only_when_nothing_is_left() {
        assert_eq!([bar(999, 1), bar(0, 0)], ["███████████████████░  99 %", "████████████████████ 100 %"]);
    }
}
