//! Puts the figures into words and columns. Nothing here knows a terminal.

use serde_json::{Value, json};

use super::{Choice, Figures};
use crate::{
    bytes,
    commands::status,
    output::{self, Format, columns, look_up, titled},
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
fn head(overview: &Value) -> String {
    let text = |path: &str| visible(&output::text(look_up(overview, path)));
    let count = |path: &str| look_up(overview, path).as_u64().unwrap_or_default();
    let alarms = overview["alarms"].as_array().into_iter().flatten();
    let alarms: String = alarms.map(|alarm| format!("ALARM: {}\n", visible(&output::text(alarm)))).collect();
    format!(
        "{} {}, cluster {}: {} connections, {} channels, {} queues, {} consumers\n\
         messages: {}; per second: {} published, {} delivered, {} acknowledged\n{alarms}",
        text("product_name"),
        text("product_version"),
        text("cluster_name"),
        count("object_totals.connections"),
        count("object_totals.channels"),
        count("object_totals.queues"),
        count("object_totals.consumers"),
        status::messages(overview),
        rate(overview, "publish"),
        rate(overview, "deliver_get"),
        rate(overview, "ack"),
    )
}

fn node(node: &Value) -> Value {
    let alarm = |key: &str, name: &'static str| (node[key] == true).then_some(name);
    let alarms: Vec<&str> =
        [alarm("mem_alarm", "memory"), alarm("disk_free_alarm", "disk")].into_iter().flatten().collect();
    json!({
        "node": node["name"], "state": if node["running"] == true { "up" } else { "DOWN" },
        "memory": bytes::shown(&node["mem_used"]), "of": bytes::shown(&node["mem_limit"]),
        "disk free": bytes::shown(&node["disk_free"]), "at least": bytes::shown(&node["disk_free_limit"]), "alarms": alarms,
    })
}

fn queue(queue: &Value) -> Value {
    let ready = if queue["type"] == "stream" { &Value::Null } else { &queue["messages_ready"] };
    json!({
        "messages": queue["messages"], "ready": ready, "unacked": queue["messages_unacknowledged"],
        "consumers": queue["consumers"], "publish/s": rate(queue, "publish"), "deliver/s": rate(queue, "deliver_get"),
        "vhost": queue["vhost"], "queue": queue["name"],
    })
}

/// A rate of messages per second.
fn rate(item: &Value, what: &str) -> String {
    let rate = item["message_stats"][format!("{what}_details")]["rate"].as_f64().unwrap_or_default();
    if rate > 0.0 && rate < 10.0 { format!("{rate:.1}") } else { format!("{rate:.0}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn figures() -> Figures {
        Figures {
            overview: json!({
                "product_name": "Quorate", "product_version": "1", "cluster_name": "prod",
                "object_totals": {"connections": 3, "channels": 4, "queues": 2, "consumers": 1},
                "queue_totals": {"messages_ready": 5, "messages_unacknowledged": 6},
                "message_stats": {"publish_details": {"rate": 2.5}, "ack_details": {"rate": 1234.5}},
                "alarms": ["memory on n2"],
            }),
            nodes: vec![
                json!({"name": "n1", "running": true, "mem_used": 1_610_612_736_u64, "mem_limit": 2_147_483_648_u64}),
                json!({"name": "n2", "running": false, "mem_alarm": true, "disk_free_alarm": true}),
            ],
            queues: vec![json!({
                "name": "orders\u{1b}[2J", "vhost": "/", "messages": 11, "messages_ready": 5, "consumers": 1,
                "message_stats": {"publish_details": {"rate": 99.6}},
            })],
        }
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
        let shown = queue(&json!({"type": "stream", "messages": 9, "messages_ready": 9}));
        assert_eq!((&shown["messages"], &shown["ready"]), (&json!(9), &Value::Null));
    }

    #[test]
    fn the_limits_have_plain_titles_for_people_and_stable_ones_for_programs() {
        let shown = |format| text(&figures(), &Choice::default(), format);
        assert!(shown(Format::Table).contains("memory alarm above"));
        assert!(shown(Format::Tabs).contains("\tmemory\tof\tdisk free\tat least\t"));
    }
}
