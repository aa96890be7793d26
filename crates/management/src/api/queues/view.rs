//! A queue as RabbitMQ's API shows it.

use api_documents::{DeliveryLimit, Queue, QueueDetails, QueueStatistics};
use metadata::{Machine, QueueType};
use replication::clock;
use serde_json::{Value, json};
use types::{GroupId, QueueId, Timestamp};

use super::{places::Places, stream};
use crate::{
    api::{clients::consumers, moves},
    app::App,
    fields,
    list::ListQuery,
    properties,
    statistics::{EMPTY_QUEUE_BYTES, Levels, TICK_S, backlog, tracked::Messages},
};

/// How many queues of a list are read from the metadata at once.
const DRAFTS_AT_ONCE: usize = 200;

/// A queue without change for so long is idle. Unit: seconds.
const IDLE_AFTER: u64 = 2 * TICK_S;

/// A view in the making.
struct Draft {
    queue: QueueId,
    group: GroupId,
    created_at: Timestamp,
    is_stream: bool,
    /// Neither a stream nor the state of MQTT has them.
    has_fates: bool,
    view: Queue,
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
        let draft = drafts.next()?;
        let levels =
            if query.has_no_stats && !query.has_totals { None } else { levels(&app, draft.group, draft.queue) };
        Some(json!(finish(&app, draft, levels, &query)))
    })
}

/// Shows a queue with its consumers; `None` when it is gone.
pub(super) async fn alone(app: &App, queue: QueueId, query: &ListQuery) -> Option<Queue> {
    let places = Places::of(app);
    let mut draft = {
        let machine = app.broker.read_metadata();
        draft(app, &machine, &places, machine.queue_by_id(queue)?)
    };
    draft.view.details = Some(QueueDetails::default());
    if query.has_no_stats && !query.has_totals {
        return Some(draft.view);
    }
    // A request to a group without a leader would wait until the HTTP request times out. A move may delay one, too.
    let is_running = !places.is_unavailable(draft.group);
    let mut levels = levels(app, draft.group, draft.queue);
    let mut is_stream_elsewhere = false;
    if is_running
        && draft.view.moving.is_none()
        && app.view.queue_stats(draft.group, queue).is_none()
        && let Ok(depths) = app.broker.depths(draft.group, &[queue]).await
        && let Some(&Some((ready, consumers))) = depths.first()
    {
        // Only the leader knows these two to the moment.
        is_stream_elsewhere = draft.is_stream;
        if let Some(levels) = &mut levels {
            levels.ready = ready;
            levels.consumers = consumers;
        } else {
            draft.view.counts.messages_ready = Some(ready);
            draft.view.consumers = Some(consumers);
        }
    }
    if is_running
        && !query.has_no_stats
        && let Some(levels) = &mut levels
    {
        refresh_head(app, queue, levels).await;
    }
    let mut view = finish(app, draft, levels, query);
    if !query.has_no_stats {
        if is_stream_elsewhere && let Ok(state) = app.broker.stream_state(queue).await {
            stream::add(&state, &mut view);
        }
        add_consumers(app, queue, &mut view).await;
    }
    Some(view)
}

fn draft(app: &App, machine: &Machine, places: &Places, queue: &metadata::Queue) -> Draft {
    let mut view = Queue {
        name: queue.name.to_string(),
        vhost: queue.vhost.to_string(),
        kind: queue.type_name().to_owned(),
        role: queue.is_state().then(|| "mqtt-state".to_owned()),
        durable: queue.durable,
        auto_delete: queue.auto_delete,
        exclusive: queue.owner.is_some(),
        arguments: fields::to_json(&queue.arguments),
        effective_policy_definition: json!({}),
        paused: queue.is_paused,
        moving: moves::view(machine, queue),
        ..Queue::default()
    };
    if let Some(applied) = machine.applied_to_queue(queue) {
        view.policy = applied.policy_name().map(ToString::to_string);
        view.operator_policy = applied.operator_name().map(ToString::to_string);
        view.effective_policy_definition = fields::to_json(&applied.effective_definition());
    }
    if let Some(limit) = machine.effective_queue(queue).delivery_limit {
        view.delivery_limit = Some(DeliveryLimit::Count(limit));
    } else if queue.declared_type == QueueType::Quorum {
        view.delivery_limit = Some(DeliveryLimit::Unlimited);
    }
    if let Some((name, peer)) = queue.owner.and_then(|owner| app.broker.connection_of(owner)) {
        view.owner_pid_details =
            Some(json!({"name": name, "peer_host": peer.ip().to_string(), "peer_port": peer.port()}));
    }
    places.add(queue.group, &mut view);
    if !queue.is_local() {
        view.group = Some(queue.group.0);
        view.group_size = Some(machine.cluster().size_of(queue.group).count());
    }
    Draft {
        queue: queue.id,
        group: queue.group,
        created_at: queue.created_at,
        is_stream: queue.is_stream(),
        has_fates: !queue.is_stream() && !queue.is_state(),
        view,
    }
}

/// Returns how full this node's replica is, or else what other nodes have reported; `None` if neither is known yet.
pub(in crate::api) fn levels(app: &App, group: GroupId, queue: QueueId) -> Option<Levels> {
    if app.statistics.is_starting() {
        return None;
    }
    let sampled = app.statistics.known_levels(group, queue);
    let Some(stats) = app.view.queue_stats(group, queue) else { return sampled };
    let has_messages = stats.ready + stats.unacked > 0;
    let head_arrival = if has_messages { app.broker.groups().head_arrival(group, queue) } else { None };
    Some(Levels {
        head_timestamp: sampled.and_then(|sampled| sampled.head_timestamp),
        head_arrival: head_arrival.map(|time| time.0),
        ..Levels::from(&stats)
    })
}

/// Adds counts and statistics, as far as they are known and requested.
fn finish(app: &App, mut draft: Draft, levels: Option<Levels>, query: &ListQuery) -> Queue {
    let Some(levels) = levels else { return draft.view };
    if !query.has_no_stats {
        draft.view.consumers = Some(levels.consumers);
        draft.view.statistics = Some(statistics(app, &draft, &levels));
        if draft.is_stream {
            stream::add_known(app, draft.group, draft.queue, &mut draft.view);
        }
        app.statistics.add_to_queue(draft.queue, &query.ranges, &mut draft.view);
    }
    draft.view.counts = levels.messages().shown_in(draft.view.counts);
    draft.view
}

fn statistics(app: &App, draft: &Draft, levels: &Levels) -> QueueStatistics {
    let messages = levels.messages().total();
    let bytes = levels.bytes();
    let waiting = if draft.is_stream { 0 } else { levels.ready };
    let utilisation = app.statistics.utilisation_of_queue(draft.queue, levels.consumers, waiting);
    let mut statistics = QueueStatistics {
        backlog: backlog(Messages { ready: waiting, ..levels.messages() }),
        message_bytes: bytes,
        message_bytes_ready: levels.ready_bytes,
        message_bytes_unacknowledged: levels.unacked_bytes,
        messages_delayed: levels.delayed,
        message_bytes_delayed: levels.delayed_bytes,
        messages_dlx: levels.dead_letters,
        message_bytes_dlx: levels.dead_letter_bytes,
        messages_parked: levels.parked,
        message_fates: levels.fates().filter(|_| draft.has_fates),
        memory: app.view.queue_memory(draft.group, draft.queue).unwrap_or(levels.memory).max(EMPTY_QUEUE_BYTES),
        consumer_utilisation: utilisation,
        consumer_capacity: utilisation,
        head_message_timestamp: levels.head_timestamp.filter(|_| levels.ready + levels.unacked > 0),
        head_message_age: levels.head_age(),
        idle_since: idle_since(app, draft),
        ..QueueStatistics::default()
    };
    // What is replicated is on disk, whatever the message says; the rest is in one node's memory alone.
    if draft.group.local_node().is_some() {
        statistics.messages_ram = messages;
        statistics.message_bytes_ram = bytes;
        statistics.messages_ready_ram = levels.ready;
        statistics.messages_unacknowledged_ram = levels.unacked;
    } else {
        statistics.messages_persistent = messages;
        statistics.message_bytes_persistent = bytes;
    }
    statistics
}

fn idle_since(app: &App, draft: &Draft) -> Option<String> {
    let now = clock::now();
    let last = app.statistics.last_change_of_queue(draft.queue).map(|seconds| seconds * 1000);
    let since = Timestamp(last.unwrap_or_else(|| now.0.saturating_sub(app.view.process().uptime_ms)));
    let since = since.max(draft.created_at);
    if since.plus_ms(IDLE_AFTER * 1000) <= now { crate::clients::time_text(since) } else { None }
}

/// Reads the timestamp of the first ready message, unless the sampled one may be that of an unacknowledged message.
async fn refresh_head(app: &App, queue: QueueId, levels: &mut Levels) {
    if levels.ready == 0 || (levels.unacked > 0 && levels.head_timestamp.is_some()) {
        return;
    }
    if let Ok(seen) = app.broker.look_at(queue, 0, 1, 0).await
        && let Some(first) = seen.messages.first()
    {
        levels.head_timestamp = properties::of_record(&first.properties)["timestamp"].as_u64();
    }
}

/// Adds the consumers, and the one that alone gets messages.
async fn add_consumers(app: &App, queue: QueueId, view: &mut Queue) {
    let consumers = if view.consumers == Some(0) { Vec::new() } else { consumers::of_queue(app, queue).await };
    let tag_of = |flag: &str| {
        let consumer = consumers.iter().find(|consumer| consumer[flag] == true)?;
        consumer["consumer_tag"].as_str().map(str::to_owned)
    };
    if let Some(statistics) = &mut view.statistics {
        statistics.exclusive_consumer_tag = tag_of("exclusive");
        if view.arguments["x-single-active-consumer"] == true {
            statistics.single_active_consumer_tag = tag_of("active");
        }
    }
    view.details = Some(QueueDetails { consumer_details: Some(consumers), ..QueueDetails::default() });
}
