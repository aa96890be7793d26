//! What is to be known about a message at an exchange or in a queue.

use metadata::{Exchange, Overflow, QueueSettings, StreamSettings};
use routing::{ExchangeKind, Stop};

use super::{Fullness, Note, Weight};
use crate::message::route;

fn note(weight: Weight, code: &'static str, text: impl Into<String>) -> Note {
    Note { weight, code, text: text.into() }
}

/// How an exchange chooses among its bindings.
pub(super) fn routing_kind(exchange: &Exchange) -> ExchangeKind {
    route::routing_kind(exchange.kind.routes_as(&exchange.arguments))
}

/// Returns what an exchange does with the message besides sending it on, and why it does not.
pub(super) fn of_exchange(exchange: Option<&Exchange>, stop: &Stop) -> Vec<Note> {
    let mut notes = Vec::new();
    let name = &stop.exchange;
    let Some(exchange) = exchange else {
        if stop.queues.is_empty() && name.is_empty() {
            notes.push(note(Weight::Error, "no-queue", "there is no queue whose name is the routing key"));
        } else if !name.is_empty() {
            notes.push(note(Weight::Error, "no-such-alternate", format!("there is no exchange `{name}`")));
        }
        return notes;
    };
    if stop.is_delayed {
        notes.push(note(Weight::Info, "delayed", "the message is delayed by its `x-delay` header"));
    }
    if stop.is_kept {
        notes.push(note(
            Weight::Info,
            "keeps-history",
            "the exchange keeps the message for queues that are bound later",
        ));
    }
    match routing_kind(exchange) {
        ExchangeKind::ConsistentHash | ExchangeKind::ModulusHash => {
            notes.push(note(
                Weight::Info,
                "chance",
                "a hash chooses one of the destinations: other messages go elsewhere",
            ));
        }
        ExchangeKind::Random | ExchangeKind::LocalRandom => {
            notes.push(note(
                Weight::Info,
                "chance",
                "a destination is chosen at random: the next message may go elsewhere",
            ));
        }
        ExchangeKind::Direct
        | ExchangeKind::Fanout
        | ExchangeKind::Topic
        | ExchangeKind::Headers
        | ExchangeKind::RecentHistory => {}
    }
    if stop.queues.is_empty() && stop.exchanges.is_empty() {
        let text = format!("no binding of the exchange `{name}` matches, and it has no alternate exchange");
        notes.push(note(Weight::Error, "no-binding", text));
    }
    notes
}

/// Returns what a queue does with the message, and whether the message stays there. `ttl_ms`: how long the message itself
/// says that it lives.
pub(super) fn of_queue(settings: &QueueSettings, ttl_ms: Option<u64>, fullness: Option<Fullness>) -> (Vec<Note>, bool) {
    let mut notes: Vec<Note> = Vec::new();
    let mut keeps = true;
    if let Some(full) = length(settings, fullness) {
        keeps = full.weight != Weight::Error;
        notes.push(full);
    }
    match (settings.message_ttl_ms.into_iter().chain(ttl_ms).min(), fullness.map(|fullness| fullness.consumers)) {
        (Some(0), Some(0)) => {
            keeps = false;
            notes.push(note(Weight::Error, "ttl-zero", "the message TTL is 0 ms, and the queue has no consumers"));
        }
        (Some(0), _) => {
            let text = "the message TTL is 0 ms: the message expires unless it is delivered immediately";
            notes.push(note(Weight::Warning, "ttl-zero", text));
        }
        (Some(ms), _) => notes.push(note(Weight::Info, "message-ttl", format!("the message expires after {ms} ms"))),
        (None, _) => {}
    }
    if let Some(exchange) = &settings.dead_letter_exchange {
        let name =
            if exchange.is_empty() { "the default exchange".to_owned() } else { format!("the exchange `{exchange}`") };
        notes.push(note(Weight::Info, "dead-letters", format!("dead letters go to {name}")));
    }
    if let Some(ms) = settings.expires_ms {
        notes.push(note(Weight::Info, "expires", format!("the queue is deleted after it has been unused for {ms} ms")));
    }
    (notes, keeps)
}

/// Returns how long a stream retains the message. A stream is never full, and ignores a message's TTL.
pub(super) fn of_stream(settings: &StreamSettings) -> Vec<Note> {
    let by_age = settings.max_age_ms.map(|ms| format!("the stream drops the message after {} s", ms / 1000));
    let by_size =
        settings.max_length_bytes.map(|most| format!("beyond {most} bytes the stream drops its oldest segments"));
    by_age.into_iter().chain(by_size).map(|text| note(Weight::Info, "retention", text)).collect()
}

/// What the limit of the queue's length means for one more message.
fn length(settings: &QueueSettings, fullness: Option<Fullness>) -> Option<Note> {
    let QueueSettings { max_length, max_length_bytes, overflow, .. } = settings;
    let limits =
        [max_length.map(|most| format!("{most} messages")), max_length_bytes.map(|most| format!("{most} bytes"))];
    let limits: Vec<String> = limits.into_iter().flatten().collect();
    if limits.is_empty() {
        return None;
    }
    let limits = limits.join(" or ");
    let is_full = fullness.is_some_and(|fullness| {
        max_length.is_some_and(|most| fullness.ready >= most)
            || max_length_bytes.is_some_and(|most| fullness.ready_bytes >= most)
    });
    Some(match (is_full, overflow) {
        (true, Overflow::DropHead) => {
            let text = format!("the queue is full ({limits}): the oldest message is dropped to make room");
            note(Weight::Warning, "full-drops-oldest", text)
        }
        (true, Overflow::RejectPublish | Overflow::RejectPublishDlx) => {
            note(Weight::Error, "full-rejects", format!("the queue is full ({limits}) and rejects the message"))
        }
        (false, Overflow::DropHead) => {
            note(Weight::Info, "max-length", format!("beyond {limits} the queue drops its oldest messages"))
        }
        (false, Overflow::RejectPublish | Overflow::RejectPublishDlx) => {
            note(Weight::Info, "max-length", format!("beyond {limits} the queue rejects new messages"))
        }
    })
}
