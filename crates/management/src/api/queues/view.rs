//! A queue as RabbitMQ's API shows it.

use metadata::{Machine, Queue, QueueType};
use queue::QueueStats;
use replication::clock;
use serde_json::{Value, json};
use types::{GroupId, QueueId, Timestamp};

use super::{places::Places, stream};
use crate::{
    api::{clients::consumers, messages::properties, moves},
    app::App,
    definitions, fields,
    list::ListQuery,
    statistics::{EMPTY_QUEUE_BYTES, TICK_S, backlog},
};

/// How many queues of a list are read from the metadata at once.
const DRAFTS_AT_ONCE: usize = 200;

/// A queue without change for so long is idle. Unit: seconds.
const IDLE_AFTER: u64 = 2 * TICK_S;

/// What is known of a queue's messages and consumers.
#[derive(Clone, Copy, Debug, Default)]
struct Figures {
    ready: u64,
    unacked: u64,
    ready_bytes: u64,
    unacked_bytes: u64,
    consumers: u32,
    dead_letters: u64,
    dead_letter_bytes: u64,
}

/// A view in the making.
struct Draft {
    queue: QueueId,
    group: GroupId,
    is_stream: bool,
    view: Value,
}

/// Shows some queues of a list; those that are gone are left out. Figures come from this node's replicas or, where it has
/// none, from what the nodes tell each other every few seconds.
pub(super) fn several(app: App, queues: Vec<QueueId>, query: &ListQuery) -> impl Iterator<Item = Value> + Send + use<> {
    let (query, mut queues, mut drafts) = (query.clone(), queues.into_iter(), Vec::new().into_iter());
    std::iter::from_fn(move || {
        while drafts.as_slice().is_empty() && !queues.as_slice().is_empty() {
            let (places, machine) = (Places::of(&app), app.broker.read_metadata());
            let some = queues.by_ref().take(DRAFTS_AT_ONCE).filter_map(|queue| machine.queue_by_id(queue));
            drafts = some.map(|queue| draft(&app, &machine, &places, queue)).collect::<Vec<_>>().into_iter();
        }
        Some(finish(&app, drafts.next()?, None, &query))
    })
}

/// Shows a queue with its consumers; `None` when it is gone.
pub(super) async fn alone(app: &App, queue: QueueId, query: &ListQuery) -> Option<Value> {
    let places = Places::of(app);
    let draft = {
        let machine = app.broker.read_metadata();
        draft(app, &machine, &places, machine.queue_by_id(queue)?)
    };
    // A request to a group without a leader would wait until the HTTP request times out. A move may delay one, too.
    let is_running = !places.is_unavailable(draft.group);
    let mut asked = None;
    if is_running
        && draft.view["move"].is_null()
        && app.view.queue_stats(draft.group, queue).is_none()
        && let Ok(depths) = app.broker.depths(draft.group, &[queue]).await
        && let Some(Some((ready, consumers))) = depths.first()
    {
        // Only the leader knows it to the moment.
        asked = Some((*ready, *consumers));
    }
    let is_stream_elsewhere = draft.is_stream && asked.is_some();
    let mut view = finish(app, draft, asked, query);
    (view["incoming"], view["deliveries"]) = (json!([]), json!([]));
    if !query.has_no_stats {
        if is_stream_elsewhere && let Ok(state) = app.broker.stream_state(queue).await {
            stream::add(&state, &mut view);
        }
        if is_running {
            add_head(app, queue, &mut view).await;
        }
        add_consumers(app, queue, &mut view).await;
    }
    Some(view)
}

fn draft(app: &App, machine: &Machine, places: &Places, queue: &Queue) -> Draft {
    let mut view = definitions::queue(queue);
    // Clients cannot name the queues that the broker keeps for itself.
    view["internal"] = json!(false);
    let applied = machine.applied_to_queue(queue);
    let name = |name: Option<&types::ShortStr>| json!(name.map(ToString::to_string));
    view["policy"] = name(applied.and_then(|applied| applied.policy_name()));
    view["operator_policy"] = name(applied.and_then(|applied| applied.operator_name()));
    let effective = applied.map(|applied| fields::to_json(&applied.effective_definition()));
    view["effective_policy_definition"] = effective.unwrap_or_else(|| json!({}));
    if let Some(limit) = machine.effective_queue(queue).delivery_limit {
        view["delivery_limit"] = json!(limit);
    } else if queue.declared_type == QueueType::Quorum {
        view["delivery_limit"] = json!("unlimited");
    }
    if let Some((name, peer)) = queue.owner.and_then(|owner| app.broker.connection_of(owner)) {
        view["owner_pid_details"] = json!({"name": name, "peer_host": peer.ip().to_string(), "peer_port": peer.port()});
    }
    places.add(queue.group, &mut view);
    if !queue.is_local() {
        view["group"] = json!(queue.group.0);
        view["group_size"] = json!(machine.cluster().size_of(queue.group).count());
    }
    if let Some(moving) = moves::view(machine, queue) {
        view["move"] = moving;
    }
    Draft { queue: queue.id, group: queue.group, is_stream: queue.is_stream(), view }
}

/// Adds figures as far as they are wanted. `asked`: what the queue's leader says of ready messages and consumers.
fn finish(app: &App, draft: Draft, asked: Option<(u64, u32)>, query: &ListQuery) -> Value {
    let Draft { queue, group, is_stream, mut view } = draft;
    if query.has_no_stats && !query.has_totals {
        return view;
    }
    let mut figures = match app.view.queue_stats(group, queue) {
        Some(stats) => Figures::from(stats),
        None => elsewhere(app, queue),
    };
    if let Some((ready, consumers)) = asked {
        (figures.ready, figures.consumers) = (ready, consumers);
    }
    view["messages"] = json!(figures.ready + figures.unacked);
    view["messages_ready"] = json!(figures.ready);
    view["messages_unacknowledged"] = json!(figures.unacked);
    if !query.has_no_stats {
        figures.add(group, &mut view);
        let waiting = if is_stream { 0 } else { figures.ready };
        view["backlog"] = backlog(waiting, figures.unacked);
        if is_stream {
            stream::add_known(app, group, queue, &mut view);
        }
        let utilisation = app.statistics.utilisation_of_queue(queue, figures.consumers, waiting);
        (view["consumer_utilisation"], view["consumer_capacity"]) = (json!(utilisation), json!(utilisation));
        view["memory"] = json!(memory(app, group, queue));
        app.statistics.add_to_queue(queue, &query.ranges, &mut view);
        add_idle(app, queue, &mut view);
    }
    view
}

/// What the nodes that have the queue have told last.
fn elsewhere(app: &App, queue: QueueId) -> Figures {
    let levels = app.statistics.levels_of_queue(queue).unwrap_or_default();
    Figures {
        ready: levels.ready,
        unacked: levels.unacked,
        ready_bytes: levels.ready_bytes,
        unacked_bytes: levels.unacked_bytes,
        consumers: levels.consumers,
        dead_letters: levels.dead_letters,
        dead_letter_bytes: levels.dead_letter_bytes,
    }
}

/// Returns the memory of this node's replica, or else that which another node has reported. Unit: bytes.
fn memory(app: &App, group: GroupId, queue: QueueId) -> u64 {
    let reported = || app.statistics.levels_of_queue(queue).map(|levels| levels.memory);
    app.view.queue_memory(group, queue).or_else(reported).unwrap_or(0).max(EMPTY_QUEUE_BYTES)
}

impl From<QueueStats> for Figures {
    fn from(stats: QueueStats) -> Self {
        Figures {
            ready: stats.ready,
            unacked: stats.unacked,
            ready_bytes: stats.ready_bytes,
            unacked_bytes: stats.unacked_bytes,
            consumers: stats.consumers,
            dead_letters: stats.dead_letters.waiting,
            dead_letter_bytes: stats.dead_letters.waiting_bytes,
        }
    }
}

impl Figures {
    /// Adds all but the numbers of messages.
    fn add(&self, group: GroupId, view: &mut Value) {
        let (messages, bytes) = (self.ready + self.unacked, self.ready_bytes + self.unacked_bytes);
        // What is replicated is on disk, whatever the message says; the rest is in one node's memory alone.
        let is_in_memory = group.local_node().is_some();
        let kept = |figure: u64| if is_in_memory { 0 } else { figure };
        let in_memory = |figure: u64| if is_in_memory { figure } else { 0 };
        for (field, value) in [
            ("message_bytes", json!(bytes)),
            ("message_bytes_ready", json!(self.ready_bytes)),
            ("message_bytes_unacknowledged", json!(self.unacked_bytes)),
            ("message_bytes_persistent", json!(kept(bytes))),
            ("message_bytes_ram", json!(in_memory(bytes))),
            ("messages_persistent", json!(kept(messages))),
            ("messages_ram", json!(in_memory(messages))),
            ("messages_ready_ram", json!(in_memory(self.ready))),
            ("messages_unacknowledged_ram", json!(in_memory(self.unacked))),
            ("messages_dlx", json!(self.dead_letters)),
            ("message_bytes_dlx", json!(self.dead_letter_bytes)),
            ("consumers", json!(self.consumers)),
            ("head_message_timestamp", Value::Null),
            ("single_active_consumer_tag", Value::Null),
            ("exclusive_consumer_tag", Value::Null),
        ] {
            view[field] = value;
        }
    }
}

/// Adds since when nothing has happened to the queue.
fn add_idle(app: &App, queue: QueueId, view: &mut Value) {
    let now = clock::now();
    let last = app.statistics.last_change_of_queue(queue).map(|seconds| seconds * 1000);
    let since = Timestamp(last.unwrap_or_else(|| now.0.saturating_sub(app.view.process().uptime_ms)));
    if since.plus_ms(IDLE_AFTER * 1000) <= now
        && let Some(text) = crate::clients::time_text(since)
    {
        view["idle_since"] = json!(text);
    }
}

/// Adds the time that the first ready message's publisher gave it. Lists do without: each queue would have to be asked.
async fn add_head(app: &App, queue: QueueId, view: &mut Value) {
    if view["messages_ready"] != 0
        && let Ok(seen) = app.broker.look_at(queue, 0, 1, 0).await
        && let Some(first) = seen.messages.first()
    {
        view["head_message_timestamp"] = properties::of_record(&first.properties)["timestamp"].take();
    }
}

/// Adds the consumers, and the one that alone gets messages.
async fn add_consumers(app: &App, queue: QueueId, view: &mut Value) {
    let consumers = if view["consumers"] == 0 { Vec::new() } else { consumers::of_queue(app, queue).await };
    let tag =
        |is_meant: &dyn Fn(&&Value) -> bool| consumers.iter().find(is_meant).map(|one| one["consumer_tag"].clone());
    view["exclusive_consumer_tag"] = json!(tag(&|one| one["exclusive"] == true));
    let is_single = view["arguments"]["x-single-active-consumer"] == true;
    view["single_active_consumer_tag"] = json!(tag(&|one| is_single && one["active"] == true));
    view["consumer_details"] = json!(consumers);
}
