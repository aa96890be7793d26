//! What nodes of older versions tell of their clients: everything, in fewer fields, and whatever was asked.

use serde_json::Value;

use super::{
    STREAM_PROTOCOL,
    places::{Place, Places},
};
use crate::{
    list::{ListQuery, Names, SortKey},
    view::{ClientsOf, question::ClientsQuestion},
};

/// Returns the items that are meant, and their places in the same order.
pub(crate) fn places(question: &ClientsQuestion, query: &ListQuery, items: Vec<Value>) -> (Places, Vec<Value>) {
    let names = query.page.as_ref().filter(|_| question.is_cut).map_or(&Names::All, |page| page.names());
    let mut items: Vec<Value> = items.into_iter().filter(|item| is_meant(question, item)).collect();
    let total = items.len();
    items.retain(|item| names.have(name(question.what, item).as_bytes()));
    let place = |item: &Value| {
        let asked = query.sort.as_ref().map(|path| SortKey::of(item, path));
        Place(asked, vhost(question.what, item).to_owned(), name(question.what, item).to_owned(), (0, 0, 0))
    };
    let places = Places { total, filtered: items.len(), first: items.iter().map(place).collect() };
    if question.is_brief {
        for item in &mut items {
            let fields = ["name", "vhost", "user", "node"];
            *item = fields.into_iter().map(|field| (field.to_owned(), item[field].take())).collect();
        }
    }
    (places, items)
}

fn is_meant(question: &ClientsQuestion, item: &Value) -> bool {
    let is_of = |wanted: &Option<String>, value: &str| wanted.as_ref().is_none_or(|name| name == value);
    let (connection, number) = match question.what {
        ClientsOf::StreamConnections if item["protocol"] != STREAM_PROTOCOL => return false,
        ClientsOf::StreamPublishers | ClientsOf::StreamConsumers => return false,
        ClientsOf::Connections | ClientsOf::StreamConnections => (&item["name"], &Value::Null),
        ClientsOf::Channels => (&item["connection_details"]["name"], &item["number"]),
        ClientsOf::Consumers => (&item["channel_details"]["connection_name"], &item["channel_details"]["number"]),
    };
    is_of(&question.user, item["user"].as_str().unwrap_or_default())
        && is_of(&question.vhost, vhost(question.what, item))
        && is_of(&question.connection, connection.as_str().unwrap_or_default())
        && question.channel.is_none_or(|wanted| *number == wanted)
}

fn name(what: ClientsOf, item: &Value) -> &str {
    item[if what == ClientsOf::Consumers { "consumer_tag" } else { "name" }].as_str().unwrap_or_default()
}

fn vhost(what: ClientsOf, item: &Value) -> &str {
    let of = if what == ClientsOf::Consumers { &item["queue"] } else { item };
    of["vhost"].as_str().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn of_what_an_older_node_tells_only_what_is_asked_for_is_taken() {
        let item = |name: &str, user: &str, vhost: &str, channels: u16| json!({"name": name, "user": user, "vhost": vhost, "node": "old", "channels": channels});
        let items =
            vec![item("a", "u", "/", 1), item("b", "u", "/", 2), item("c", "u", "v", 3), item("d", "w", "/", 4)];
        let query = ListQuery::parse("page=1&name=B&sort=channels").unwrap();
        let all = ClientsQuestion::all(ClientsOf::Connections, None);
        let question =
            ClientsQuestion { user: Some("u".into()), vhost: Some("/".into()), is_cut: true, is_brief: true, ..all };
        let (places, shown) = places(&question, &query, items);
        assert_eq!((places.total, places.filtered), (2, 1));
        assert_eq!(places.first, [Place(Some(SortKey::Number(2.0)), "/".into(), "b".into(), (0, 0, 0))]);
        assert_eq!(shown, [json!({"name": "b", "user": "u", "vhost": "/", "node": "old"})]);
    }
}
