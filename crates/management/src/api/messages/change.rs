//! Deletes, moves or returns the messages that match a selector, a bounded number for each request.

use std::collections::BTreeMap;

use api_documents::{MessageReport, MessageResult};
use axum::{
    extract::{ConnectInfo, State},
    http::StatusCode,
};
use broker_core::{ClientError, FoundMessage, Moved, QueueUse};
use serde::Deserialize;
use serde_json::json;
use types::{QueueId, ShortStr};

use super::{cut, search::Scan};
use crate::{
    api::{audit::with_detail, body::Body, caller::Caller, path::Names},
    app::App,
    listener::Peer,
    outcome::{Failure, Outcome, found, short},
};

/// The part of a selector that the audit log has. Unit: bytes.
const LOGGED_SELECTOR: usize = 500;

/// The fields of an [`Order`] that limit it.
pub(super) const CONDITIONS: &[&str] = &["selector", "parked", "id", "cursor", "count", "dry_run"];

/// A misspelt `selector` or `dry_run` must not change all messages, so unknown fields are refused.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Order {
    selector: String,
    parked: bool,
    id: Option<String>,
    cursor: Option<String>,
    count: Option<usize>,
    dry_run: bool,
    to: Option<String>,
}

#[derive(Debug)]
enum Action {
    Delete,
    Move(ShortStr, QueueId),
    Return,
}

/// The destination of some messages.
#[derive(Clone, Copy, Debug)]
enum To<'a> {
    Nowhere,
    Queue(&'a ShortStr),
    /// The queue in a header that this cluster has not written. Their publisher may have no right to it.
    ClaimedOrigin(&'a ShortStr),
}

/// One request in progress.
struct Run<'a> {
    app: &'a App,
    caller: &'a Caller,
    vhost: &'a ShortStr,
    is_dry: bool,
    scan: Scan,
    /// Each origin's id, or the reason why its dead letters are skipped.
    origins: BTreeMap<ShortStr, Result<QueueId, &'static str>>,
    report: MessageReport,
}

pub(super) async fn delete<const OF_EXCHANGE: bool>(
    State(app): State<App>,
    caller: Caller,
    ConnectInfo(peer): ConnectInfo<Peer>,
    Names(names): Names<2>,
    Body(order): Body<Order>,
) -> Outcome {
    let run = Run::begin::<OF_EXCHANGE>(&app, &caller, &peer, &names, &order).await?;
    if order.selector.trim().is_empty() && order.id.is_none() && !order.parked {
        return Err(Failure::bad_request("selector or id is required; the selector TRUE matches all messages"));
    }
    run.complete(&order, Action::Delete).await
}

pub(super) async fn move_to<const OF_EXCHANGE: bool>(
    State(app): State<App>,
    caller: Caller,
    ConnectInfo(peer): ConnectInfo<Peer>,
    Names(names): Names<2>,
    Body(order): Body<Order>,
) -> Outcome {
    let run = Run::begin::<OF_EXCHANGE>(&app, &caller, &peer, &names, &order).await?;
    let to = short("the queue's name", order.to.as_deref().ok_or_else(|| Failure::bad_request("to is required"))?)?;
    caller.may_move_to(&app, run.vhost, &to).await?;
    let target = caller.find_queue(&app, QueueUse::Take, run.vhost, &to)?;
    if target == run.scan.queue {
        return Err(Failure::bad_request("the messages are in that queue already"));
    }
    run.complete(&order, Action::Move(to, target)).await
}

pub(super) async fn return_to_origin(
    State(app): State<App>,
    caller: Caller,
    ConnectInfo(peer): ConnectInfo<Peer>,
    Names(names): Names<2>,
    Body(order): Body<Order>,
) -> Outcome {
    Run::begin::<false>(&app, &caller, &peer, &names, &order).await?.complete(&order, Action::Return).await
}

impl<'a> Run<'a> {
    async fn begin<const OF_EXCHANGE: bool>(
        app: &'a App,
        caller: &'a Caller,
        peer: &Peer,
        names: &'a [ShortStr; 2],
        order: &Order,
    ) -> Result<Self, Failure> {
        let cursor = order.id.as_deref().or(order.cursor.as_deref());
        let mut scan =
            Scan::begin::<OF_EXCHANGE>(app, caller, names, &order.selector, cursor, order.count.unwrap_or(usize::MAX))
                .await?;
        if order.parked {
            scan.skip_to_parked();
        }
        peer.extend();
        let report = MessageReport::default();
        Ok(Run { app, caller, vhost: &names[0], is_dry: order.dry_run, scan, origins: BTreeMap::new(), report })
    }

    async fn complete(mut self, order: &Order, action: Action) -> Outcome {
        if order.to.is_some() && !matches!(action, Action::Move(..)) {
            return Err(Failure::bad_request("only a move takes the field to"));
        }
        self.report.stopped = self.change_pages(order, &action).await.err();
        let Run { mut report, scan, .. } = self;
        report.examined = scan.examined;
        report.next = scan.cursor.filter(|_| report.stopped.is_none()).map(|cursor| cursor.to_string());
        let detail = format!(
            "dry_run={} {}done={} selector={:?} id={} stopped={} results={}",
            order.dry_run,
            if order.parked { "parked=true " } else { "" },
            report.done,
            cut(&order.selector, LOGGED_SELECTOR),
            json!(order.id),
            json!(report.stopped),
            json!(report.results)
        );
        with_detail(found(&report), detail)
    }

    async fn change_pages(&mut self, order: &Order, action: &Action) -> Result<(), String> {
        let only = self.scan.cursor.filter(|_| order.id.is_some());
        while self.scan.continues() {
            let mut messages = self.scan.next_page(self.app).await.map_err(|why| why.to_string())?;
            if let Some(only) = &only {
                messages.retain(|message| message.cursor.is_same_message(only));
                self.scan.cursor = None;
            }
            self.report.matched += number(&messages);
            self.change(messages, action).await.map_err(|why| match why {
                ClientError::Rejected => "the destination queue is full".to_owned(),
                why => why.to_string(),
            })?;
        }
        Ok(())
    }

    async fn change(&mut self, messages: Vec<FoundMessage>, action: &Action) -> Result<(), ClientError> {
        let app = self.app;
        match action {
            Action::Delete => self.count(To::Nowhere, &messages, app.broker.delete_found(&messages)).await,
            Action::Move(name, to) => {
                self.count(To::Queue(name), &messages, app.broker.move_found(&messages, *to)).await
            }
            Action::Return => {
                let mut by_origin = BTreeMap::<ShortStr, Vec<FoundMessage>>::new();
                for message in messages {
                    match self.scan.origin_of(app, &message) {
                        Some(origin) => by_origin.entry(origin.compact()).or_default().push(message),
                        None => self.note(To::Nowhere, Some("not a dead letter"), 1),
                    }
                }
                for (origin, messages) in by_origin {
                    // Runs keep the order, which sorting the messages into two lists would not.
                    let kind =
                        |message: &FoundMessage| (message.has_verified_origin(), message.cursor.parked().is_some());
                    for run in messages.chunk_by(|one, next| kind(one) == kind(next)) {
                        self.return_to(&origin, run).await?;
                    }
                }
                Ok(())
            }
        }
    }

    /// Either all messages or none must have a verified origin, and be parked.
    async fn return_to(&mut self, name: &ShortStr, messages: &[FoundMessage]) -> Result<(), ClientError> {
        let to = if messages[0].has_verified_origin() { To::Queue(name) } else { To::ClaimedOrigin(name) };
        let mut origin = match self.origins.get(name) {
            Some(known) => *known,
            None => self.check_origin(name).await,
        };
        let app = self.app;
        match origin {
            Err(reason) => self.note(to, Some(reason), number(messages)),
            Ok(queue) if queue == self.scan.queue && messages[0].cursor.parked().is_none() => {
                self.note(to, Some("already in its queue"), number(messages));
            }
            Ok(queue) => match self.count(to, messages, app.broker.return_found(messages, queue)).await {
                // A delayed message that is put back gets a later place, where the run would find it again.
                Err(ClientError::Rejected) if messages.iter().all(|message| message.cursor.due().is_none()) => {
                    origin = Err("queue full");
                }
                result => result?,
            },
        }
        self.origins.insert(name.clone(), origin);
        Ok(())
    }

    async fn check_origin(&self, name: &ShortStr) -> Result<QueueId, &'static str> {
        self.caller.may_move_to(self.app, self.vhost, name).await.map_err(|_| "access refused")?;
        match self.caller.find_queue(self.app, QueueUse::Take, self.vhost, name) {
            Ok(queue) => Ok(queue),
            Err(failure) if failure.status == StatusCode::NOT_FOUND => Err("queue not found"),
            Err(_) => Err("queue exclusive"),
        }
    }

    /// Makes a change, except in a dry run, and counts its messages.
    async fn count(
        &mut self,
        to: To<'_>,
        messages: &[FoundMessage],
        change: impl Future<Output = Moved>,
    ) -> Result<(), ClientError> {
        let moved = if self.is_dry { Moved { messages: number(messages), stopped: None } } else { change.await };
        self.note(to, None, moved.messages);
        let rest = number(messages) - moved.messages;
        match moved.stopped {
            None => self.note(to, Some("no longer waiting"), rest),
            Some(ClientError::Rejected) => self.note(to, Some("queue full"), rest),
            // A commit without an answer may have moved them.
            Some(_) => {}
        }
        moved.stopped.map_or(Ok(()), Err)
    }

    fn note(&mut self, to: To<'_>, skipped: Option<&str>, messages: u64) {
        let (queue, unverified) = match to {
            To::Nowhere => (None, false),
            To::Queue(name) => (Some(name.to_string()), false),
            To::ClaimedOrigin(name) => (Some(name.to_string()), true),
        };
        self.report.add(MessageResult { queue, skipped: skipped.map(str::to_owned), unverified, messages });
    }
}

fn number(messages: &[FoundMessage]) -> u64 {
    u64::try_from(messages.len()).unwrap_or(u64::MAX)
}
