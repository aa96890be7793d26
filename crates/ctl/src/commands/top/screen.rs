//! Puts the figures into words and columns. Nothing here knows a terminal.

use api_documents::{Counters, Node, Overview, Queue};
use serde_json::{Value, json};

use super::{Choice, Figures};
use crate::{
    commands::status::{self, amount},
    output::{self, Format, columns, titled},
    terminal::visible,
};

/// The columns of the nodes: their names, and their titles in a table.
const NODE_COLUMNS: [(&str, &str); 7] = [
    ("node", "node"),
    ("state", "state"),
    ("memory", "memory"),
    ("of", "memory alarm above"),
    ("disk free", "disk free"),
    ("at least", "disk alarm below"),
    ("alarms", "alarms"),
];

/// Returns everything that there is to see; each line ends with a newline.
pub(super) fn text(figures: &Figures, choice: &Choice, format: Format) -> String {
    let nodes: Vec<Value> = figures.nodes.iter().map(node).collect();
    let queues: Vec<Value> = figures.queues.iter().map(queue).collect();
    let filter = if choice.filter.is_empty() {
        String::new()
    } else {
        format!(" with '{}' in their names", visible(&choice.filter))
    };
    format!(
        "{}{}\nqueues{filter}, by {}\n{}",
        head(&figures.overview),
        output::list(&nodes, &titled(&NODE_COLUMNS, format), format),
        choice.order.name(),
        output::list(
            &queues,
            &columns(&["messages", "ready", "unacked", "consumers", "publish/s", "deliver/s", "vhost", "queue"]),
            format
        ),
    )
}

/// The cluster in a few lines.
fn head(overview: &Overview) -> String {
    let alarms: Vec<String> = overview.alarms.iter().map(|alarm| format!("ALARM: {}\n", visible(alarm))).collect();
    let counters = Some(&overview.message_stats);
    format!(
        "{} {}, cluster {}: {}\nmessages: {}; per second: {} published, {} delivered, {} acknowledged\n{}",
        visible(&overview.product_name),
        visible(&overview.product_version),
        visible(&output::text(&overview.cluster_name)),
        status::totals(overview),
        status::messages(overview),
        rate(counters, "publish"),
        rate(counters, "deliver_get"),
        rate(counters, "ack"),
        alarms.concat()
    )
}

fn node(node: &Node) -> Value {
    let report = node.report.clone().unwrap_or_default();
    let alarms = [report.mem_alarm.then_some("memory"), report.disk_free_alarm.then_some("disk")];
    let alarms: Vec<&str> = alarms.into_iter().flatten().collect();
    json!({
        "node": node.name, "state": if node.running { "up" } else { "DOWN" },
        "memory": amount(report.mem_used), "of": amount(report.mem_limit),
        "disk free": amount(report.disk_free), "at least": amount(report.disk_free_limit), "alarms": alarms,
    })
}

fn queue(queue: &Queue) -> Value {
    let ready = if queue.kind == "stream" { None } else { queue.counts.messages_ready };
    let counters = queue.message_stats.as_ref();
    json!({
        "messages": queue.counts.messages, "ready": ready, "unacked": queue.counts.messages_unacknowledged,
        "consumers": queue.consumers, "publish/s": rate(counters, "publish"), "deliver/s": rate(counters, "deliver_get"),
        "vhost": queue.vhost, "queue": queue.name,
    })
}

/// A rate of messages per second.
fn rate(counters: Option<&Counters>, name: &str) -> String {
    let rate = counters.and_then(|counters| counters.rate(name)).unwrap_or_default();
    if rate > 0.0 && rate < 10.0 { format!("{rate:.1}") } else { format!("{rate:.0}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn figures() -> Figures {
        let answers = json!({
            "overview": {
                "product_name": "Quorate", "product_version": "1", "cluster_name": "prod",
                "object_totals": {"connections": 3, "channels": 4, "queues": 2, "consumers": 1},
                "queue_totals": {"messages_ready": 5, "messages_unacknowledged": 6},
                "message_stats": {"publish_details": {"rate": 2.5}, "ack_details": {"rate": 1234.5}},
                "alarms": ["memory on n2"],
            },
            "nodes": [
                {"name": "n1", "running": true, "mem_used": 1_610_612_736_u64, "mem_limit": 2_147_483_648_u64},
                {"name": "n2", "running": false, "mem_alarm": true, "disk_free_alarm": true},
            ],
            "queues": [{
                "name": "orders\u{1b}[2J", "vhost": "/", "messages": 11, "messages_ready": 5, "consumers": 1,
                "message_stats": {"publish_details": {"rate": 99.6}},
            }],
        });
        serde_json::from_value(answers).unwrap()
    }

    #[test]
    fn everything_of_interest_is_on_the_screen_and_names_stay_names() {
        let shown = text(&figures(), &Choice { filter: "or\u{7}".to_owned(), ..Choice::default() }, Format::Tabs);
        for part in [
            "Quorate 1, cluster prod: 3 connections, 4 channels, 2 queues, 1 consumers\n",
            "messages: 5 ready, 6 unacknowledged; per second: 2.5 published, 0 delivered, 1234 acknowledged\n",
            "ALARM: memory on n2\n",
            "\nn1\tup\t1.5 GiB\t2.0 GiB\t\t\t\n",
            "\nn2\tDOWN\t\t\t\t\tmemory, disk\n",
            "\nqueues with 'or\\u0007' in their names, by messages\n",
            "\n11\t5\t\t1\t100\t0\t/\torders\\u001b[2J\n",
        ] {
            assert!(shown.contains(part), "{part:?} is not in {shown}");
        }
        assert!(!shown.contains(['\u{1b}', '\u{7}']));
    }

    #[test]
    fn a_stream_has_no_ready_messages() {
        let counts = api_documents::MessageCounts::default().with(9, 0);
        let shown = queue(&Queue { kind: "stream".to_owned(), counts, ..Queue::default() });
        assert_eq!((&shown["messages"], &shown["ready"]), (&json!(9), &Value::Null));
    }

    #[test]
    fn the_limits_have_plain_titles_for_people_and_stable_ones_for_programs() {
        let shown = |format| text(&figures(), &Choice::default(), format);
        assert!(shown(Format::Table).contains("memory alarm above"));
        assert!(shown(Format::Tabs).contains("\tmemory\tof\tdisk free\tat least\t"));
    }
}
