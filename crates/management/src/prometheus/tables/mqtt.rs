//! Sessions, subscriptions and retained messages of MQTT.

use metadata::STATE_QUEUE;
use queue::QueueStats;

use super::super::{
    family::{Family, Row, gauge},
    figures::{led, wide},
    text::{Figure::Whole, labels},
};
use crate::app::App;

/// The counts of one virtual host.
pub(crate) struct Counts {
    state: QueueStats,
    subscriptions: u64,
}

/// The metrics of each virtual host that has had an MQTT client.
pub(crate) const MQTT: Family<Counts> = Family {
    name: "mqtt",
    labels: &["vhost"],
    columns: &[
        gauge("quorate_mqtt_connected_sessions", "Sessions whose client is connected to any node", |counts| {
            Whole(counts.state.connected_sessions)
        }),
        gauge(
            "quorate_mqtt_offline_sessions",
            "Sessions without a connection, until ten seconds after they end",
            |counts| Whole(counts.state.offline_sessions),
        ),
        gauge("quorate_mqtt_subscriptions", "Subscriptions of all sessions; a shared one counts once", |counts| {
            Whole(counts.subscriptions)
        }),
        gauge("quorate_mqtt_retained_messages", "Retained messages", |counts| Whole(counts.state.ready)),
        gauge(
            "quorate_mqtt_retained_bytes",
            "Size of the retained messages, with their topics and properties",
            |counts| Whole(counts.state.ready_bytes),
        ),
    ],
};

/// Returns a row for each virtual host whose state queue this node leads, so that a sum over the nodes counts each once. Blocks.
pub(crate) fn rows(app: &App) -> Vec<Row<Counts>> {
    let groups = led(&*app.view);
    let queues: Vec<_> = {
        let machine = app.broker.read_metadata();
        let all = machine.vhosts().filter_map(|vhost| machine.queue(vhost.name.as_bytes(), STATE_QUEUE.as_bytes()));
        all.filter(|queue| groups.contains(&queue.group))
            .map(|queue| (queue.vhost.clone(), queue.group, queue.id))
            .collect()
    };
    let mut rows = Vec::new();
    for (vhost, group, queue) in queues {
        if let Some(state) = app.view.queue_stats(group, queue) {
            let subscriptions = wide(app.statistics.subscriptions.get(&app.broker, &vhost));
            rows.push(Row { labels: labels(&[("vhost", &vhost.to_string())]), of: Counts { state, subscriptions } });
        }
    }
    rows
}

/// Returns the sum of those rows, which names no virtual host. Blocks.
pub(crate) fn total(app: &App) -> Vec<Row<Counts>> {
    let add = |mut sum: Counts, more: Counts| {
        sum.state.connected_sessions += more.state.connected_sessions;
        sum.state.offline_sessions += more.state.offline_sessions;
        sum.state.ready += more.state.ready;
        sum.state.ready_bytes += more.state.ready_bytes;
        sum.subscriptions += more.subscriptions;
        sum
    };
    rows(app).into_iter().map(|row| row.of).reduce(add).into_iter().flat_map(Row::only).collect()
}
