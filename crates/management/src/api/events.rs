//! `/api/quorate/events`: what has happened lately, on all nodes that answer, in one order.

use std::collections::BTreeMap;

use axum::extract::{Query, State};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::{
    answers::events::{COUNT_MAX, of_this_node},
    app::App,
    outcome::{Failure, Outcome, found},
    route_table::{Access::Monitoring, Routes},
    view::EventsQuestion,
};

/// How many lines are answered unless the caller says otherwise.
const COUNT: usize = 200;

/// What is asked for.
#[derive(Debug, Default, Deserialize)]
pub(crate) struct Asked {
    #[serde(default)]
    since: String,
    limit: Option<usize>,
}

/// Returns the routes of this file.
pub(super) fn routes() -> Routes {
    Routes::new("Diagnostics").at("/quorate/events").get(
        Monitoring,
        "Lists recent events on all nodes; pass a response's `next` as `?since=` to get later ones",
        events,
    )
}

pub(crate) async fn events(State(app): State<App>, Query(asked): Query<Asked>) -> Outcome {
    let count_max = asked.limit.unwrap_or(COUNT).min(COUNT_MAX);
    let question = question(&asked.since, count_max).ok_or_else(|| Failure::bad_request("invalid since"))?;
    let others = app.view.ask_events(question.clone()).await;
    let cluster = app.view.cluster();
    let here = app.view.node_id();
    let answers = others.into_iter().chain([(here, of_this_node(here, &question))]).collect();
    let names = cluster.nodes.into_iter().map(|node| (node.id, node.name)).collect();
    found(&merged(&question, &names, answers))
}

/// Reads the moment after which somebody asks: microseconds for all nodes, or `NODE:MICROSECONDS` for each.
fn question(since: &str, count_max: usize) -> Option<EventsQuestion> {
    if let Ok(since_of_others) = since.parse() {
        return Some(EventsQuestion { since: BTreeMap::new(), since_of_others, count_max });
    }
    let parts = since.split(',').filter(|part| !part.is_empty()).map(|part| {
        let (node, moment) = part.split_once(':')?;
        Some((node.parse().ok()?, moment.parse().ok()?))
    });
    Some(EventsQuestion { since: parts.collect::<Option<_>>()?, since_of_others: 0, count_max })
}

/// Puts the answers of all nodes in one order; the oldest lines go when there are too many.
fn merged(question: &EventsQuestion, names: &BTreeMap<u64, String>, answers: BTreeMap<u64, Value>) -> Value {
    let silent = names.iter().filter(|(node, _)| !answers.contains_key(node)).map(|(_, name)| name);
    let silent: Vec<&String> = silent.collect();
    let mut next = question.since.clone();
    // A node that is silent now is asked for the same later.
    next.extend(
        names.keys().filter(|node| !question.since.contains_key(node)).map(|node| (*node, question.since_of_others)),
    );
    next.retain(|node, _| names.contains_key(node));
    let (mut lines, mut is_missing) = (Vec::new(), false);
    for (node, mut answer) in answers {
        is_missing |= answer["missed"] == true;
        let Value::Array(events) = answer["events"].take() else { continue };
        for mut event in events {
            let last = event["last"].as_u64().unwrap_or_default();
            let moment = next.entry(node).or_default();
            *moment = last.max(*moment);
            event["node"] = json!(names.get(&node));
            lines.push((last, event));
        }
    }
    lines.sort_by_key(|(last, _)| *last);
    let left_out = lines.len().saturating_sub(question.count_max);
    let next: Vec<String> = next.into_iter().map(|(node, moment)| format!("{node}:{moment}")).collect();
    json!({
        "next": next.join(","),
        "missed": is_missing || left_out > 0,
        "silent": silent,
        "events": lines.into_iter().skip(left_out).map(|(_, event)| event).collect::<Vec<_>>(),
    })
}

#[cfg(test)]
mod tests {
    use telemetry::{
        audit::{self, Who},
        recent::{self, Kind},
    };
    use tracing_subscriber::layer::SubscriberExt;

    use super::*;

    fn names() -> BTreeMap<u64, String> {
        [(1, "a".to_owned()), (2, "b".to_owned()), (3, "c".to_owned())].into()
    }

    #[test]
    fn a_change_is_told_by_what_was_done() {
        let recorder =
            recent::Recorder::new(|metadata, _| (metadata.target() == audit::TARGET).then_some(Kind::Change));
        tracing::subscriber::with_default(tracing_subscriber::registry().with(recorder), || {
            audit::changed(&Who::node(), "PUT /api/a", "", Ok(()));
            audit::changed(&Who::node(), "PUT /api/b", "", Err("no majority"));
        });
        let told = of_this_node(1, &question("", 10).unwrap());
        let told: Vec<_> = told["events"].as_array().unwrap().iter().map(|event| event["text"].clone()).collect();
        assert_eq!(told, ["PUT /api/a", "PUT /api/b: no majority"]);
    }

    #[test]
    fn a_moment_is_one_for_all_nodes_or_one_for_each() {
        assert_eq!(question("", 1).unwrap(), EventsQuestion { count_max: 1, ..EventsQuestion::default() });
        assert_eq!(question("17", 1).unwrap().since_of_others, 17);
        assert_eq!(question("1:17,2:18", 1).unwrap().since, [(1, 17), (2, 18)].into());
        for wrong in ["x", "1:x", "1:2:3", "-1"] {
            assert_eq!(question(wrong, 1), None, "{wrong}");
        }
    }

    #[test]
    fn lines_of_all_nodes_are_in_one_order_and_come_once() {
        let answer = |lasts: &[u64]| {
            let events: Vec<Value> = lasts.iter().map(|last| json!({"last": last})).collect();
            json!({"events": events, "missed": false})
        };
        let asked = question("1:5,2:6,3:7", 3).unwrap();
        let all = merged(&asked, &names(), [(1, answer(&[10, 30])), (2, answer(&[20, 40]))].into());
        let order: Vec<_> = all["events"].as_array().unwrap().iter().map(|event| event["last"].clone()).collect();
        assert_eq!(order, [20, 30, 40]);
        assert_eq!(all["events"][0]["node"], "b");
        assert_eq!(
            (&all["next"], &all["missed"], &all["silent"]),
            (&json!("1:30,2:40,3:7"), &json!(true), &json!(["c"]))
        );
    }
}
