//! Finds stored messages that were altered: each node hashes what its own store holds, and the hashes are compared.
//!
//! Replicas trim the records of consumed messages from an entry at different times. So an entry whose copies differ is
//! compared message by message, and a record that only some of them still have is no finding.

use std::collections::{BTreeMap, BTreeSet};

use axum::extract::{Query, State};
use broker_core::Broker;
use bytes::Bytes;
use origin::Stamped;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use types::{Blob, GroupId};

use super::{
    outcome::{Outcome, found},
    senders,
};
use crate::routes::App;

/// Asks a node for the hashes of a group's entries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct StoredQuestion {
    group: u32,
    from: u64,
    /// Asks for the messages of the entry `from` instead.
    messages: bool,
}

/// One node's answer: entries by their indexes, or messages by their slots.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Hashes {
    items: BTreeMap<u64, Item>,
    next: Option<u64>,
}

#[derive(Debug, Serialize, Deserialize)]
struct Item {
    hash: String,
    about: Value,
}

/// The answers of the nodes, by their names.
type Answers = BTreeMap<String, Hashes>;

/// Returns this node's answer; `null` when it cannot read its store.
pub(crate) async fn answer(broker: &Broker, question: StoredQuestion) -> Value {
    let Ok(page) = broker.stored_entries(GroupId(question.group), question.from).await else { return Value::Null };
    let hash = move || {
        let mut blobs = page.blobs.into_iter();
        let items = if question.messages {
            blobs.find(|(index, _)| *index == question.from).map(|(_, blob)| messages(blob)).unwrap_or_default()
        } else {
            blobs.map(|(index, blob)| (index, item(&blob, Value::Null))).collect()
        };
        json!(Hashes { items, next: page.next })
    };
    tokio::task::spawn_blocking(hash).await.unwrap_or_default()
}

/// Compares one page of entries, up to the first that differs.
pub(super) async fn verify(State(app): State<App>, Query(asked): Query<StoredQuestion>) -> Outcome {
    let question = StoredQuestion { group: asked.group.max(1), from: asked.from, messages: false };
    let (answers, silent) = ask_all(&app, question).await;
    // The pages of the nodes may end at different entries.
    let mut next = answers.values().filter_map(|answer| answer.next).min();
    let (mut compared, mut alone, mut altered) = (0, 0, Vec::new());
    for index in numbers(&answers).range(..next.unwrap_or(u64::MAX)).copied() {
        let copies = copies(&answers, index);
        *(if copies.len() > 1 { &mut compared } else { &mut alone }) += 1;
        if let Some((nodes, _)) = dissent(&copies) {
            let question = StoredQuestion { from: index, messages: true, ..question };
            let is_lost = copies.iter().any(|(_, copy)| copy.hash == item(&[], Value::Null).hash);
            altered = altered_messages(&ask_all(&app, question).await.0, question, is_lost.then_some(&nodes[..]));
            next = Some(index + 1);
            break;
        }
    }
    let groups = app.view.cluster().groups.into_iter().map(|group| group.id);
    let later = groups.filter(|group| *group > question.group).min().map(|group| format!("group={group}"));
    let next = next.map(|from| format!("group={}&from={from}", question.group)).or(later);
    found(&json!({"compared": compared, "alone": alone, "altered": altered, "silent": silent, "next": next}))
}

/// Describes the messages of an entry that differ. If none does, and a node lacks records that are needed (`lost` then
/// names the nodes whose copies differ), describes the entry.
fn altered_messages(answers: &Answers, question: StoredQuestion, lost: Option<&[&str]>) -> Vec<Value> {
    let finding = |nodes: &[&str], message: &Value| json!({"nodes": nodes, "group": question.group, "entry": question.from, "message": message});
    let differing = numbers(answers).into_iter().filter_map(|slot| dissent(&copies(answers, slot)));
    let findings: Vec<_> = differing.map(|(nodes, usual)| finding(&nodes, &usual.about)).collect();
    lost.filter(|_| findings.is_empty()).map_or(findings, |nodes| vec![finding(nodes, &Value::Null)])
}

/// Returns the answers, and the names of the nodes that gave none.
async fn ask_all(app: &App, question: StoredQuestion) -> (Answers, Vec<String>) {
    let (own, others) = tokio::join!(answer(&app.broker, question), app.view.stored(question));
    let mut by_id: BTreeMap<u64, Value> = others.into_iter().chain([(app.broker.config().node.0, own)]).collect();
    let (mut answers, mut silent) = (Answers::new(), Vec::new());
    for node in app.view.cluster().nodes {
        match by_id.remove(&node.id).and_then(|answer| serde_json::from_value(answer).ok()) {
            Some(answer) => drop(answers.insert(node.name, answer)),
            None => silent.push(node.name),
        }
    }
    (answers, silent)
}

fn numbers(answers: &Answers) -> BTreeSet<u64> {
    answers.values().flat_map(|answer| answer.items.keys().copied()).collect()
}

fn copies(answers: &Answers, number: u64) -> Vec<(&str, &Item)> {
    answers.iter().filter_map(|(node, answer)| Some((node.as_str(), answer.items.get(&number)?))).collect()
}

/// Returns the nodes whose copy is not that of a majority, if there are any, and the most common copy.
fn dissent<'a>(copies: &[(&'a str, &'a Item)]) -> Option<(Vec<&'a str>, &'a Item)> {
    let votes = |item: &Item| copies.iter().filter(|(_, other)| other.hash == item.hash).count();
    let nodes: Vec<_> =
        copies.iter().filter(|(_, item)| 2 * votes(item) <= copies.len()).map(|(node, _)| *node).collect();
    let (_, usual) = copies.iter().max_by_key(|(_, item)| votes(item))?;
    (!nodes.is_empty()).then_some((nodes, usual))
}

fn messages(blob: Bytes) -> BTreeMap<u64, Item> {
    let blob = Blob::from_bytes(blob).unwrap_or_default();
    let described = (0..blob.slot_count()).filter_map(|slot| {
        let record = blob.kept_record(slot)?;
        let about = Stamped::decode(record.clone()).ok().map(|Stamped { message, stamp }| {
            let [exchange, routing_key] = [message.exchange, message.routing_key].map(|name| name.to_string());
            json!({"exchange": exchange, "routing_key": routing_key, "sender": senders::of_stamp(&stamp)})
        });
        Some((slot.into(), item(&record, about.into())))
    });
    described.collect()
}

fn item(bytes: &[u8], about: Value) -> Item {
    Item { hash: format!("{:x}", Sha256::digest(bytes)), about }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn blob(bodies: [&'static [u8]; 3]) -> Blob {
        let mut builder = types::BlobBuilder::default();
        for body in bodies {
            let body = [Bytes::from_static(body)];
            builder.push(&types::RecordParts { exchange: b"", routing_key: b"", properties: &[0, 0], body: &body });
        }
        builder.finish()
    }

    #[test]
    fn a_trimmed_copy_is_no_finding_but_an_altered_or_lost_one_is() {
        let whole = blob([b"job", b"note", b"job"]);
        let named = |third: Blob, lost: Option<&[&str]>| {
            let hashes = |blob: &Blob| Hashes { items: messages(blob.as_bytes().clone()), next: None };
            let answers =
                [("a", &whole), ("b", &whole), ("c", &third)].map(|(node, blob)| (node.to_owned(), hashes(blob)));
            let findings = altered_messages(&answers.into(), StoredQuestion::default(), lost);
            findings.iter().map(|finding| finding["nodes"].to_string()).collect::<String>()
        };
        assert_eq!(named(whole.trimmed(|slot| slot == 1), None), "");
        assert_eq!(named(blob([b"job", b"nose", b"job"]).trimmed(|slot| slot == 1), None), r#"["c"]"#);
        assert_eq!(named(Blob::default(), Some(&["c"])), r#"["c"]"#);
    }

    #[test]
    fn the_minority_is_named_and_without_a_majority_all_are() {
        for (contents, named) in [("xxx", ""), ("x", ""), ("xyx", "b"), ("xy", "ab"), ("xyz", "abc")] {
            let items: Vec<_> = contents.bytes().map(|content| item(&[content], Value::Null)).collect();
            let copies: Vec<_> = ["a", "b", "c"].into_iter().zip(&items).collect();
            assert_eq!(dissent(&copies).map(|(nodes, _)| nodes.concat()).unwrap_or_default(), named);
        }
    }
}
