//! Checks and stores retained messages and wills, and reads retained messages.

use auth::{Access, Kind};
use bytes::Bytes;
use message::Stored;
use queue::{KeyedCommand, NewRetained, Reply};
use replication::PeekedRecords;
use routing::Routes;
use types::RecordParts;

use crate::{
    client::{Client, TopicRight},
    failure::{self, Failure},
    session::{
        Protocol, consuming,
        declaring::Place,
        endpoint::Endpoint,
        order::note_failure,
        outbox::ChunkDraft,
        request::{Publish, Scan, StateResponse},
        shared::{Context, Shared},
    },
};

/// The slot in which a retained message was submitted, if it has a body, or the reason why it was not.
pub(super) type Outcome = Result<Option<u32>, Failure>;

/// Checks a message as routing does at its first exchange.
pub(super) fn check_publish(
    client: &mut Client,
    Publish { exchange, routing_key, .. }: &Publish,
) -> Result<(), Failure> {
    client.check(Access::Write, Kind::Exchange, exchange)?;
    client.check_topic(Access::Write, exchange, routing_key)?;
    let machine = client.services.metadata().read();
    client
        .services
        .senders()
        .guard(&machine, client.variables(), &[routing_key.as_bytes()])
        .of_mqtt(true)
        .check(exchange, &Routes::new())
}

/// Adds the messages that the client may publish to the chunk of the state queue.
///
/// # Errors
/// When a login back end has to be asked first. Nothing is added then.
pub(super) fn store_all(
    shared: &mut Shared,
    endpoint: &mut Endpoint,
    place: Place,
    messages: &[Publish],
    outcomes: &mut Vec<Outcome>,
) -> Result<Vec<NewRetained>, Failure> {
    for publish in messages {
        match check_publish(&mut shared.client, publish) {
            Err(failure) if shared.client.has_unanswered() => return Err(failure),
            checked => outcomes.push(checked.map(|()| None)),
        }
    }
    let (chunk, mut stored) = (endpoint.chunk(shared, place.group), Vec::new());
    for (publish, outcome) in messages.iter().zip(outcomes) {
        match outcome {
            Ok(slot) => {
                let new = store(&mut shared.client, chunk, publish);
                *slot = new.slot;
                shared.client.note_stored(0, &[place.queue]);
                stored.push(new);
            }
            Err(failure) => {
                shared.client.refund_publish(publish.properties.len() + publish.body.len());
                note_failure(shared, failure);
            }
        }
    }
    Ok(stored)
}

pub(super) fn store(client: &mut Client, chunk: &mut ChunkDraft, publish: &Publish) -> NewRetained {
    let (slot, size) = (!publish.body.is_empty()).then(|| write(client, chunk, publish)).unzip();
    let ttl_ms = publish.view().options().ok().and_then(|options| options.ttl_ms);
    NewRetained { key: publish.routing_key.clone(), slot, size: size.unwrap_or(0), ttl_ms }
}

/// Adds a message's record to a chunk. Returns its slot and its size. Unit: bytes.
pub(super) fn write(client: &mut Client, chunk: &mut ChunkDraft, publish: &Publish) -> (u32, u32) {
    let Publish { exchange, routing_key, properties, body, format, .. } = publish;
    let parts = RecordParts {
        exchange: exchange.as_bytes(),
        routing_key: routing_key.as_bytes(),
        properties,
        body: body.pieces(),
    };
    let slot = chunk.blob.push_with_meta(&parts, &format.meta(client.next_stamp()));
    // Publishes in this chunk cannot be routed anew from its blob.
    chunk.pending.is_final = true;
    (slot, chunk.blob.record_len(slot).expect("the slot was just written"))
}

pub(super) fn updated(client: &Client, outcomes: Vec<Outcome>, reply: &Reply) -> StateResponse {
    let rejected = if let Reply::NotTaken { rejected, .. } = reply { &rejected[..] } else { &[] };
    let failure = |outcome| match outcome {
        Ok(Some(slot)) if rejected.iter().any(|run| (run.first..run.first + run.count).contains(&slot)) => {
            Some(Failure::not_allowed(format!("vhost '{}' has reached its limit of retained messages", client.vhost)))
        }
        other => other.err(),
    };
    StateResponse::Updated(
        outcomes.into_iter().enumerate().filter_map(|(at, outcome)| Some((at, failure(outcome)?))).collect(),
    )
}

pub(super) fn scan(client: &mut Client, scan: &Scan) -> Result<KeyedCommand, Failure> {
    client.check(Access::Read, Kind::Exchange, &scan.exchange)?;
    client.check_topic(Access::Read, &scan.exchange, &scan.pattern)?;
    let from = scan.from.clone();
    if scan.more.is_empty() {
        return Ok(KeyedCommand::Scan { pattern: scan.pattern.clone(), from });
    }
    let permitted = scan.more.iter().take_while(|key| client.right_to_read(&scan.exchange, key) == TopicRight::Granted);
    Ok(KeyedCommand::ScanMany { patterns: [&scan.pattern].into_iter().chain(permitted).cloned().collect(), from })
}

/// Returns the messages of a page that the subscriber's queue would have taken.
pub(super) fn scanned(
    cx: &Context<'_, impl Protocol>,
    scan: &Scan,
    page: PeekedRecords,
) -> Result<StateResponse, Failure> {
    let Client { services, vhost, .. } = &cx.shared.client;
    let machine = services.metadata().read();
    let queue = machine.queue(vhost.as_bytes(), scan.queue.as_bytes());
    let queue = queue.ok_or_else(|| Failure::not_found(failure::queue(&scan.queue, vhost)))?.id;
    let is_shown = |record: &Bytes| {
        let Ok(Stored { message, stamp, .. }) = Stored::decode(record.clone()) else { return !record.is_empty() };
        let keys = [message.routing_key.as_bytes()];
        let guard = services.senders().guard_of_stored(&machine, vhost.as_bytes(), &stamp, &keys).direct();
        message.exchange == scan.exchange && !routing::is_private_key(keys[0]) && guard.check_queue(queue).is_ok()
    };
    let mut records = page.records.into_iter();
    let mut finished = Vec::new();
    for count in &page.counts[..page.counts.len().saturating_sub(1)] {
        let count = usize::try_from(*count).unwrap_or(usize::MAX);
        finished.push(records.by_ref().take(count).filter(is_shown).collect());
    }
    let last = records.filter(is_shown).collect();
    drop(machine);
    let show = |records| consuming::shown(cx, queue, records);
    let finished = finished.into_iter().map(show).collect::<Result<_, _>>()?;
    Ok(StateResponse::Retained { finished, messages: show(last)?, next: page.next_key })
}
