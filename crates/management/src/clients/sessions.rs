//! The sessions and links of an AMQP 1.0 connection, with RabbitMQ's field names.

use broker_core::listing::{Link, LinkFilter, LinkSession};
use serde_json::{Value, json};

/// The longest name, address or filter that is shown. A client can make each as long as a frame. Unit: characters.
const TEXT_MAX: usize = 1024;

/// Returns a session with its links.
pub(super) fn show(session: &LinkSession) -> Value {
    let links = |is_incoming| session.links.iter().filter(move |link| link.is_incoming == is_incoming);
    json!({
        "channel_number": session.channel, "handle_max": session.handle_max,
        "next_incoming_id": session.next_incoming_id, "incoming_window": session.incoming_window,
        "next_outgoing_id": session.next_outgoing_id, "remote_incoming_window": session.remote_incoming_window,
        // Tools require it. The broker does not act on the client's outgoing window, and so does not keep it.
        "remote_outgoing_window": 0,
        "outgoing_unsettled_deliveries": links(false).map(|link| link.unsettled).sum::<u64>(),
        "incoming_links": links(true).map(incoming).collect::<Value>(),
        "outgoing_links": links(false).map(outgoing).collect::<Value>(),
    })
}

fn incoming(link: &Link) -> Value {
    json!({
        "handle": link.handle, "link_name": cut(&link.name), "target_address": link.address.as_deref().map(cut),
        "snd_settle_mode": link.settle_mode, "max_message_size": message_size(link),
        "delivery_count": link.delivery_count, "credit": link.credit, "unconfirmed_messages": link.unsettled,
    })
}

fn outgoing(link: &Link) -> Value {
    json!({
        "handle": link.handle, "link_name": cut(&link.name), "source_address": link.address.as_deref().map(cut),
        "queue_name": link.queue.as_ref().map(ToString::to_string).unwrap_or_default(),
        "send_settled": link.settle_mode == "settled", "max_message_size": message_size(link),
        "delivery_count": link.delivery_count, "credit": link.credit, "unsettled_deliveries": link.unsettled,
        "filter": link.filters.iter().map(filter).collect::<Value>(),
    })
}

fn filter(filter: &LinkFilter) -> Value {
    json!({"name": cut(&filter.name), "descriptor": cut(&filter.descriptor), "value": cut(&filter.value)})
}

fn message_size(link: &Link) -> Value {
    if link.message_bytes_max == 0 { "unlimited".into() } else { link.message_bytes_max.into() }
}

fn cut(text: &str) -> String {
    text.chars().take(TEXT_MAX).collect()
}

#[cfg(test)]
mod tests {
    use types::ShortStr;

    use super::*;

    #[test]
    fn links_are_shown_by_direction_and_long_text_is_cut() {
        let publisher = Link {
            handle: 1,
            name: "é".repeat(TEXT_MAX + 1),
            is_incoming: true,
            settle_mode: "mixed",
            message_bytes_max: 1000,
            delivery_count: 2,
            credit: 3,
            unsettled: 4,
            ..Link::default()
        };
        let consumer = Link {
            name: "reader".into(),
            address: Some("/queues/a%20b".into()),
            queue: Some(ShortStr::from_static("a b")),
            settle_mode: "unsettled",
            unsettled: 5,
            filters: vec![LinkFilter { name: "f".into(), descriptor: "amqp:sql-filter".into(), value: "a > 1".into() }],
            ..Link::default()
        };
        let shown = show(&LinkSession { channel: 7, links: vec![consumer, publisher], ..LinkSession::default() });
        assert_eq!((&shown["channel_number"], &shown["outgoing_unsettled_deliveries"]), (&json!(7), &json!(5)));
        let incoming = json!([{
            "handle": 1, "link_name": "é".repeat(TEXT_MAX), "target_address": null, "snd_settle_mode": "mixed",
            "max_message_size": 1000, "delivery_count": 2, "credit": 3, "unconfirmed_messages": 4,
        }]);
        let outgoing = json!([{
            "handle": 0, "link_name": "reader", "source_address": "/queues/a%20b", "queue_name": "a b",
            "send_settled": false, "max_message_size": "unlimited", "delivery_count": 0, "credit": 0,
            "unsettled_deliveries": 5, "filter": [{"name": "f", "descriptor": "amqp:sql-filter", "value": "a > 1"}],
        }]);
        assert_eq!((&shown["incoming_links"], &shown["outgoing_links"]), (&incoming, &outgoing));
    }
}
