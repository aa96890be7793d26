//! A list of what clients have open on all nodes.
//!
//! Each node first tells what it has: how many, and where the first of them stand in the order that is asked for, as many
//! as are needed. Then only those are asked for that are shown, a bounded number at a time.

use std::{collections::BTreeMap, convert::Infallible, ops::Range};

use axum::{
    body::Body,
    http::{HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
};
use futures_util::{StreamExt, stream};
use serde_json::Value;

use crate::{
    app::App,
    clients::{
        places::{Place, Places},
        share::{self, Host},
    },
    list::{ListQuery, columns::Chosen},
    outcome::{Outcome, document},
    view::question::{ClientSelection, ClientsQuestion, Id},
};

/// Most items that are asked for at once.
const PORTION: usize = 500;

/// Items of all nodes, of which only the places are known.
pub(super) struct Listing {
    app: App,
    question: ClientsQuestion,
    total: usize,
    filtered: usize,
    places: Vec<(Place, Source)>,
}

/// Where an item can be had.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Source {
    Here,
    Node(u64),
}

/// Answers with a list, or the page of it that is asked for.
pub(super) async fn answer(app: &App, query: ListQuery, question: ClientsQuestion) -> Outcome {
    let page = query.page.clone().filter(|_| question.is_cut);
    // A page far beyond all that there can be is refused below.
    let first = page.as_ref().map_or(usize::MAX, |page| page.cut(usize::MAX / 2).map_or(0, |cut| cut.end));
    let listing = Listing::ask(app, &query, question, first).await;
    let Some(page) = page else { return Ok(listing.into_whole(query).await) };
    let items = listing.items(page.cut(listing.filtered)?).await;
    Ok(query.answer_page(&page, listing.total, listing.filtered, items.into_iter()))
}

/// Returns all items that are meant, which are not many.
pub(super) async fn all(app: &App, question: ClientsQuestion) -> Vec<Value> {
    let listing = Listing::ask(app, &ListQuery::default(), question, usize::MAX).await;
    listing.items(0..listing.places.len()).await
}

/// Returns the number of items that are meant.
pub(super) async fn count(app: &App, question: ClientsQuestion) -> u64 {
    Listing::ask(app, &ListQuery::default(), question, 0).await.filtered.try_into().unwrap_or(u64::MAX)
}

/// Returns the one item that is meant.
pub(super) async fn one(app: &App, question: ClientsQuestion) -> Option<Value> {
    let listing = Listing::ask(app, &ListQuery::default(), question, 1).await;
    listing.items(0..listing.places.len().min(1)).await.pop()
}

impl Listing {
    async fn ask(app: &App, query: &ListQuery, question: ClientsQuestion, first: usize) -> Self {
        let question = ClientsQuestion { wanted: ClientSelection::Places(first), ..question };
        let (here, others) = tokio::join!(
            on_this_node(app, question.clone(), move |host, question| share::places(host, question, first)),
            app.view.ask_clients(None, question.clone())
        );
        let mut listing = Listing { app: app.clone(), question, total: 0, filtered: 0, places: Vec::new() };
        listing.add(here.unwrap_or_default(), Source::Here);
        for (node, answer) in others {
            listing.add(serde_json::from_slice(&answer).unwrap_or_default(), Source::Node(node));
        }
        listing.places.sort_unstable_by(|(one, at), (other, there)| {
            one.order(other, query.is_reversed).then_with(|| at.cmp(there))
        });
        listing
    }

    fn add(&mut self, places: Places, source: Source) {
        self.total += places.total;
        self.filtered += places.filtered;
        self.places.extend(places.first.into_iter().map(|place| (place, source)));
    }

    /// Returns the items at these places. What is gone meanwhile is left out.
    async fn items(&self, places: Range<usize>) -> Vec<Value> {
        let places = self.places.get(places).unwrap_or_default();
        let mut asked: BTreeMap<Source, Vec<(usize, Id)>> = BTreeMap::new();
        let mut items = vec![Value::Null; places.len()];
        for (at, (place, source)) in places.iter().enumerate() {
            asked.entry(*source).or_default().push((at, place.3));
        }
        let answers = asked.into_iter().map(|(source, wanted)| async move {
            let ids = wanted.iter().map(|(_, id)| *id).collect();
            let found = self.ask_for(source, ids).await;
            wanted.into_iter().map(|(at, _)| at).zip(found).collect::<Vec<_>>()
        });
        for (at, item) in futures_util::future::join_all(answers).await.into_iter().flatten() {
            items[at] = item;
        }
        items.retain(|item| !item.is_null());
        items
    }

    /// Returns items of one node, in that order; less when it stops answering.
    async fn ask_for(&self, source: Source, ids: Vec<Id>) -> Vec<Value> {
        let Source::Node(node) = source else {
            let found = on_this_node(&self.app, self.question.clone(), move |host, question| {
                share::items(host, question, &ids).collect()
            });
            return found.await.unwrap_or_default();
        };
        let mut found = Vec::new();
        // An answer ends early when it has become large.
        while found.len() < ids.len() {
            let question = ClientsQuestion {
                wanted: ClientSelection::Items(ids[found.len()..].to_vec()),
                ..self.question.clone()
            };
            let answer = self.app.view.ask_clients(Some(node), question).await.pop();
            let Some((_, answer)) = answer else { break };
            match serde_json::from_slice::<Vec<Value>>(&answer) {
                Ok(more) if !more.is_empty() => found.extend(more),
                Ok(_) | Err(_) => break,
            }
        }
        found
    }

    /// Answers with the whole list. A long one is sent while it is asked for, so that it is never in memory as a whole.
    async fn into_whole(self, query: ListQuery) -> Response {
        let mut response = if self.places.len() <= PORTION {
            let items = self.items(0..self.places.len()).await;
            document(StatusCode::OK, &query.choose_all(items))
        } else {
            let begin = Sending { listing: self, query, at: 0, separator: '[' };
            // What compresses the answer asks once more after the end.
            let portions = stream::unfold(begin, |sending| sending.next()).fuse();
            let json = HeaderValue::from_static("application/json");
            ([(header::CONTENT_TYPE, json)], Body::from_stream(portions)).into_response()
        };
        response.extensions_mut().insert(Chosen);
        response
    }
}

/// A long list that is being sent.
struct Sending {
    listing: Listing,
    query: ListQuery,
    /// The next place.
    at: usize,
    /// What stands before the next item.
    separator: char,
}

impl Sending {
    /// Returns the text of the next items, and what is left to be sent.
    async fn next(mut self) -> Option<(Result<String, Infallible>, Self)> {
        let places = self.listing.places.len();
        if self.at >= places {
            return None;
        }
        let end = places.min(self.at + PORTION);
        let mut text = String::new();
        for item in self.query.choose_all(self.listing.items(self.at..end).await) {
            text.push(std::mem::replace(&mut self.separator, ','));
            text.push_str(&item.to_string());
        }
        if end == places {
            text.push_str(if self.separator == '[' { "[]" } else { "]" });
        }
        self.at = end;
        Some((Ok(text), self))
    }
}

/// Lets `work` go through the connections of this node, which takes milliseconds when there are many.
async fn on_this_node<T: Send + 'static>(
    app: &App,
    question: ClientsQuestion,
    work: impl FnOnce(Host<'_>, &ClientsQuestion) -> T + Send + 'static,
) -> Option<T> {
    let (threads, app) = (&app.budgets.searches, app.clone());
    let working = threads.run(move || {
        let name = app.view.cluster().node;
        work(Host { name: &name, broker: &app.broker, statistics: Some(&app.statistics) }, &question)
    });
    // Its only failure is a panic, which the runtime has reported.
    working.await.ok()
}
