//! Searches a queue's messages by a selector, a bounded number for each request.

use std::time::Duration;

use axum::{
    extract::{Query, State},
    http::StatusCode,
};
use broker_core::{FoundMessage, QueueUse, Search, SearchCursor};
use metadata::{Destination, Machine, senders};
use serde::Deserialize;
use serde_json::json;
use tokio::time::Instant;
use types::{QueueId, ShortStr};

use super::{SEEN, SEEN_BODY, SEEN_MAX, SMALL_ANSWER_BYTES, append, record, reserve_answer};
use crate::{
    api::{caller::Caller, path::Names, rights::refused},
    app::App,
    budgets::holding,
    outcome::{Failure, Outcome, json_text},
};

/// A request begins no further page after so many, or after this time.
const PAGES_MAX: usize = 64;
const TIME_SLICE: Duration = Duration::from_secs(1);

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Parameters {
    selector: String,
    parked: bool,
    cursor: Option<String>,
    count: Option<usize>,
    truncate: Option<usize>,
}

/// The part of a search that one request does.
#[derive(Debug)]
pub(super) struct Scan {
    pub(super) queue: QueueId,
    /// `None` before the first page of the search, and after its last.
    pub(super) cursor: Option<SearchCursor>,
    pub(super) examined: u64,
    search: Search,
    /// Set for an administrator, who may return the dead letters that another broker or a restore has written.
    accepts_claims: bool,
    /// The number of matches that are still wanted.
    wanted: usize,
    pages: usize,
    began: Instant,
}

impl Scan {
    /// Checks the caller's right to read the queue or exchange, and the parameters.
    pub(super) async fn begin<const OF_EXCHANGE: bool>(
        app: &App,
        caller: &Caller,
        names: &[ShortStr; 2],
        selector: &str,
        cursor: Option<&str>,
        wanted: usize,
    ) -> Result<Self, Failure> {
        let queue = if OF_EXCHANGE {
            caller.use_held(app, names).await?
        } else {
            caller.use_queue(app, QueueUse::Take, names).await?
        };
        if wanted == 0 {
            return Err(Failure::bad_request("count must be at least 1"));
        }
        let search = app.broker.search(queue, selector).map_err(refused)?;
        let invalid = || Failure::bad_request("the cursor or id does not belong to this queue: search again");
        let cursor = cursor.map(|text| SearchCursor::parse(text, queue).ok_or_else(invalid)).transpose()?;
        let accepts_claims = caller.administrates().is_ok();
        Ok(Scan { queue, cursor, examined: 0, search, accepts_claims, wanted, pages: 0, began: Instant::now() })
    }

    /// Leaves out the messages that are not parked. They come first, so later requests of the search are past them.
    pub(super) fn skip_to_parked(&mut self) {
        if self.cursor.is_none_or(|cursor| cursor.parked().is_none()) {
            self.cursor = Some(SearchCursor::first_parked(self.queue));
        }
    }

    /// Returns whether this request examines another page.
    pub(super) fn continues(&self) -> bool {
        let has_budget = self.wanted > 0 && self.pages < PAGES_MAX && self.began.elapsed() < TIME_SLICE;
        self.pages == 0 || (self.cursor.is_some() && has_budget)
    }

    /// Returns the queue to which a message can be returned. Any publisher can write an `x-death` header, so one that this
    /// cluster has not written only counts if the queue that it names does send its dead letters here.
    pub(super) fn origin_of(&self, app: &App, message: &FoundMessage) -> Option<ShortStr> {
        if message.cursor.parked().is_some() {
            return app.broker.read_metadata().queue_by_id(self.queue).map(|queue| queue.name.clone());
        }
        message.origin().or_else(|| {
            let claimed = self.accepts_claims.then(|| message.claimed_origin())??;
            may_have_died_in(&app.broker.read_metadata(), self.queue, &claimed)?.then_some(claimed)
        })
    }

    /// Returns the matches of the next page.
    pub(super) async fn next_page(&mut self, app: &App) -> Result<Vec<FoundMessage>, broker_core::AdminError> {
        let page = app.broker.search_page(&self.search, self.cursor, self.wanted).await?;
        self.pages += 1;
        self.wanted -= page.messages.len();
        self.examined += page.examined;
        self.cursor = page.next;
        Ok(page.messages)
    }
}

/// Returns whether `origin` dead-letters straight into a queue. One that requires a verified sender takes no such claim.
fn may_have_died_in(machine: &Machine, queue: QueueId, origin: &ShortStr) -> Option<bool> {
    let queue = machine.queue_by_id(queue)?;
    let origin = machine.queue(queue.vhost.as_bytes(), origin.as_bytes())?;
    if machine.applied_to_queue(origin).is_some_and(|policies| policies.value(senders::REQUIRED).is_some()) {
        return Some(false);
    }
    let settings = machine.effective_queue(origin);
    let exchange = settings.dead_letter_exchange?;
    if exchange.is_empty() {
        return Some(settings.dead_letter_routing_key? == queue.name);
    }
    let destination = Destination::Queue(queue.id);
    Some(machine.bindings_between(queue.vhost.as_bytes(), &exchange, &destination).next().is_some())
}

pub(super) async fn list<const OF_EXCHANGE: bool>(
    State(app): State<App>,
    caller: Caller,
    Names(names): Names<2>,
    Query(asked): Query<Parameters>,
) -> Outcome {
    let count = asked.count.unwrap_or(SEEN).min(SEEN_MAX);
    let mut scan =
        Scan::begin::<OF_EXCHANGE>(&app, &caller, &names, &asked.selector, asked.cursor.as_deref(), count).await?;
    if asked.parked {
        scan.skip_to_parked();
    }
    let mut text = br#"{"messages":["#.to_vec();
    while scan.continues() && text.len() < SMALL_ANSWER_BYTES {
        for message in scan.next_page(&app).await.map_err(refused)? {
            let cursor = message.cursor;
            let origin = scan.origin_of(&app, &message).filter(|_| !OF_EXCHANGE).map(|queue| queue.to_string());
            let is_unverified = origin.is_some() && !message.has_verified_origin();
            let mut view = record(&message.into_amqp091(&names[1]), asked.truncate.unwrap_or(SEEN_BODY));
            view["id"] = json!(cursor.to_string());
            view["origin"] = json!(origin);
            if is_unverified {
                view["origin_unverified"] = json!(true);
            }
            view["delayed_until"] = json!(cursor.due().map(|due| due.0));
            if let Some(parked) = cursor.parked() {
                view["parked"] = json!({"reason": parked.reason.as_str(), "cause": parked.cause.as_str()});
            }
            append(&mut text, &view);
        }
    }
    let next = json!(scan.cursor.map(|cursor| cursor.to_string()));
    text.extend(format!(r#"],"examined":{},"next":{next}}}"#, scan.examined).as_bytes());
    let mut reservation = None;
    reserve_answer(&app, &caller, text.len(), &mut reservation)?;
    Ok(json_text(StatusCode::OK, holding(text, reservation)))
}
