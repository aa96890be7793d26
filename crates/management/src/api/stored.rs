//! Finds stored messages that were altered: each node hashes what its own store holds, and the hashes are compared.
//!
//! Replicas trim the records of consumed messages from an entry at different times. So an entry whose copies differ is
//! compared message by message, and a record that only some of them still have is no finding.
//!
//! A replica that needs an entry and cannot read it answers with an empty blob. That copy is damaged by its own
//! evidence, whatever the others hold, and is left out of the comparison.

use std::collections::{BTreeMap, BTreeSet};

use axum::extract::{Query, State};
use serde_json::{Value, json};

use crate::{
    answers::stored::{Hashes, Item, answer, item},
    app::App,
    outcome::{Outcome, found},
    view::StoredQuestion,
};

/// The result of comparing one page of entries.
#[derive(Debug, Default)]
struct Comparison {
    /// Entries with several readable copies.
    compared: u64,
    /// Entries with one readable copy.
    alone: u64,
    /// One finding for each entry that a replica cannot read.
    damaged: Vec<Value>,
    /// The entry whose readable copies differ, which ends the page.
    differing: Option<u64>,
    next: Option<u64>,
}

/// The answers of the nodes, by their names.
type Answers = BTreeMap<String, Hashes>;

/// The copies of one entry or message, each with its node's name.
type Copies<'a> = Vec<(&'a str, &'a Item)>;

/// Compares one page of entries, up to the first whose readable copies differ.
pub(super) async fn verify(State(app): State<App>, Query(asked): Query<StoredQuestion>) -> Outcome {
    let question = StoredQuestion { group: asked.group.max(1), from: asked.from, messages: false };
    let (answers, silent) = ask_all(&app, question).await;
    let Comparison { compared, alone, damaged, differing, next } = compare(&answers, question.group);
    let mut altered = Vec::new();
    if let Some(index) = differing {
        let question = StoredQuestion { from: index, messages: true, ..question };
        altered = altered_messages(&ask_all(&app, question).await.0, question);
    }
    let groups = app.view.cluster().groups.into_iter().map(|group| group.id);
    let later = groups.filter(|group| *group > question.group).min().map(|group| format!("group={group}"));
    let next = next.map(|from| format!("group={}&from={from}", question.group)).or(later);
    found(&json!({
        "compared": compared, "alone": alone, "altered": altered, "damaged": damaged, "silent": silent, "next": next,
    }))
}

fn compare(answers: &Answers, group: u32) -> Comparison {
    // The pages of the nodes may end at different entries.
    let next = answers.values().filter_map(|answer| answer.next).min();
    let mut page = Comparison { next, ..Comparison::default() };
    let empty = item(&[], Value::Null).hash;
    for index in numbers(answers).range(..next.unwrap_or(u64::MAX)).copied() {
        let (unreadable, readable): (Copies<'_>, Copies<'_>) =
            copies(answers, index).into_iter().partition(|(_, copy)| copy.hash == empty);
        if !unreadable.is_empty() {
            let nodes = names(&unreadable);
            page.damaged.push(json!({"nodes": nodes, "group": group, "entry": index, "readable": readable.len()}));
        }
        match readable.len() {
            0 => {}
            1 => page.alone += 1,
            _ => page.compared += 1,
        }
        if dissent(&readable).is_some() {
            (page.differing, page.next) = (Some(index), Some(index + 1));
            break;
        }
    }
    page
}

/// Describes the messages of an entry whose copies differ.
fn altered_messages(answers: &Answers, question: StoredQuestion) -> Vec<Value> {
    let finding = |kind: &str, nodes: &[&str], message: &Value| json!({"nodes": nodes, "group": question.group, "entry": question.from, "message": message, "kind": kind});
    let mut findings = Vec::new();
    for slot in numbers(answers) {
        let mut copies = copies(answers, slot);
        // A record that does not decode is evidence only beside one that does.
        if let Some(&(_, decoded)) = copies.iter().find(|(_, copy)| !copy.about.is_null()) {
            let undecodable: Copies<'_> = copies.extract_if(.., |(_, copy)| copy.about.is_null()).collect();
            if !undecodable.is_empty() {
                findings.push(finding("undecodable", &names(&undecodable), &decoded.about));
            }
        }
        if let Some((nodes, usual)) = dissent(&copies) {
            findings.push(finding("differs", &nodes, &usual.about));
        }
    }
    findings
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

fn copies(answers: &Answers, number: u64) -> Copies<'_> {
    answers.iter().filter_map(|(node, answer)| Some((node.as_str(), answer.items.get(&number)?))).collect()
}

fn names<'a>(copies: &[(&'a str, &Item)]) -> Vec<&'a str> {
    copies.iter().map(|(node, _)| *node).collect()
}

/// Returns the nodes whose copy is not that of a majority, if there are any, and the most common copy.
fn dissent<'a>(copies: &[(&'a str, &'a Item)]) -> Option<(Vec<&'a str>, &'a Item)> {
    let votes = |item: &Item| copies.iter().filter(|(_, other)| other.hash == item.hash).count();
    let nodes: Vec<_> =
        copies.iter().filter(|(_, item)| 2 * votes(item) <= copies.len()).map(|(node, _)| *node).collect();
    let (_, usual) = copies.iter().max_by_key(|(_, item)| votes(item))?;
    (!nodes.is_empty()).then_some((nodes, usual))
}

#[cfg(test)]
mod tests;
