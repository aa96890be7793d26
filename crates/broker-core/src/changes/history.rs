//! Changes of metadata that are not done before something else is: an `x-recent-history` exchange has the queue in
//! which it keeps its messages, and what is bound to it has got those.
//!
//! The messages are looked at and stay where they are, so that any number of bindings may be made at once, on any node.
//! They are given to the new destination a page at a time, and the next page is asked for when its groups have
//! answered.

use std::collections::BTreeMap;

use bytes::Bytes;
use message::Stored;
use metadata::{Change, Command as Declare, ExchangeKind, LeaderLocator, Reply as Declared, Target};
use queue::Command;
use replication::{Answer, MetadataUnavailable, PeekedRecords, queue_config};
use routing::{Message, RouteOutcome, Routes};
use tracing::warn;
use types::{Blob, GroupId, QueueId, ShortStr};

use super::placement::choose_group;
use crate::{
    message::{
        batch::Batch,
        options,
        route::{Asks, Route},
    },
    services::Backend,
    time_slice::{ROUTING_STEPS, TimeSlice},
};

/// Bodies of a page. As much as a group takes into one log entry. Unit: bytes.
const PAGE_BYTES: u64 = 1024 * 1024;

/// What follows from a change that was made.
#[derive(Debug)]
pub(crate) enum Follow {
    /// Nothing.
    Nothing,
    /// An exchange with a history or a holding queue has come into metadata.
    Create { vhost: ShortStr, exchange: ShortStr },
    /// Something was bound to an exchange with a history.
    Replay { vhost: ShortStr, exchange: ShortStr, destination: Target },
}

impl Follow {
    /// Returns what follows from the command. One that declares an exchange with a history is told where to keep it.
    pub(crate) fn of(backend: &Backend, command: &mut Declare) -> Follow {
        match command {
            Declare::DeclareExchange(c)
                if [ExchangeKind::RecentHistory, ExchangeKind::DelayedMessage]
                    .iter()
                    .any(|kind| c.kind == kind.as_str()) =>
            {
                let machine = backend.metadata.read();
                c.history = choose_group(
                    &*backend.groups,
                    &machine,
                    LeaderLocator::ClientLocal,
                    metadata::Replicas::USUAL,
                    &BTreeMap::new(),
                );
                Follow::Create { vhost: c.vhost.clone(), exchange: c.name.clone() }
            }
            Declare::Bind(c) => {
                let machine = backend.metadata.read();
                match machine.history(c.vhost.as_bytes(), c.source.as_bytes()) {
                    Some(_) => Follow::Replay {
                        vhost: c.vhost.clone(),
                        exchange: c.source.clone(),
                        destination: c.destination.clone(),
                    },
                    None => Follow::Nothing,
                }
            }
            _ => Follow::Nothing,
        }
    }

    /// Does what follows, when the change has changed something.
    pub(crate) async fn act(self, backend: &Backend, reply: &Declared) -> Result<(), MetadataUnavailable> {
        if *reply != Declared::Done(Change::Created) {
            return Ok(());
        }
        match self {
            Follow::Nothing => Ok(()),
            Follow::Create { vhost, exchange } => create(backend, &vhost, &exchange).await,
            Follow::Replay { vhost, exchange, destination } => replay(backend, &vhost, &exchange, &destination).await,
        }
    }
}

/// Makes the queue in which an exchange keeps its messages.
async fn create(backend: &Backend, vhost: &ShortStr, exchange: &ShortStr) -> Result<(), MetadataUnavailable> {
    let create = {
        let machine = backend.metadata.read();
        let own = machine.exchange(vhost.as_bytes(), exchange.as_bytes()).and_then(|exchange| exchange.history);
        own.and_then(|queue| machine.queue_by_id(queue))
            .map(|queue| (queue.group, queue.id, queue_config(&machine, queue.id)))
    };
    let Some((group, queue, config)) = create else { return Ok(()) };
    backend.ask(group, vec![Command::CreateQueue { queue, config }], Blob::default()).await.map(drop)
}

/// Gives the messages that an exchange has kept to what was bound to it, the oldest first: as many as it keeps, though
/// more come meanwhile.
async fn replay(
    backend: &Backend,
    vhost: &ShortStr,
    exchange: &ShortStr,
    destination: &Target,
) -> Result<(), MetadataUnavailable> {
    let Some((group, queue, mut left)) = place_of(backend, vhost, exchange) else { return Ok(()) };
    let mut from = Some(0);
    while let Some(position) = from
        && left > 0
    {
        let PeekedRecords { mut records, next, .. } = peek(backend, group, queue, position).await?;
        records.truncate(usize::try_from(left).unwrap_or(usize::MAX));
        left -= u64::try_from(records.len()).unwrap_or(left);
        records.retain(|record| !record.is_empty());
        give(backend, vhost, destination, records).await?;
        from = next;
    }
    Ok(())
}

/// Where an exchange keeps its messages, and how many.
fn place_of(backend: &Backend, vhost: &ShortStr, exchange: &ShortStr) -> Option<(GroupId, QueueId, u64)> {
    let machine = backend.metadata.read();
    let queue = machine.history(vhost.as_bytes(), exchange.as_bytes())?;
    Some((queue.group, queue.id, queue_config(&machine, queue.id).max_length.unwrap_or_default()))
}

async fn peek(
    backend: &Backend,
    group: GroupId,
    queue: QueueId,
    from: u64,
) -> Result<PeekedRecords, MetadataUnavailable> {
    loop {
        let peek = Command::Peek { queue, from, bytes_max: PAGE_BYTES };
        let answers = backend.ask(group, vec![peek], Blob::default()).await?;
        match answers.and_then(|answers| answers.into_iter().next()) {
            Some(Answer::Peeked(peeked)) => return Ok(peeked),
            Some(Answer::Repairing { retry_after }) => tokio::time::sleep(retry_after).await,
            // It is gone, with its exchange.
            Some(Answer::Reply(_) | Answer::Got(..)) => return Ok(PeekedRecords::default()),
            // A leader has died with the answer.
            None => {}
        }
    }
}

/// Gives messages to a queue, or to where an exchange routes them. Its groups have answered then.
async fn give(
    backend: &Backend,
    vhost: &ShortStr,
    destination: &Target,
    records: Vec<Bytes>,
) -> Result<(), MetadataUnavailable> {
    let mut batches: BTreeMap<GroupId, Batch> = BTreeMap::new();
    let (mut routes, mut slice) = (Routes::new(), TimeSlice::default());
    for record in records {
        let Ok(mut stored) = Stored::decode(record) else {
            warn!(%vhost, "a stored message cannot be read");
            continue;
        };
        let stamp = backend.senders.passed_on(&stored.stamp, "replayed", b"");
        // Invalid options were refused when the message was published.
        let asked = stored.view().options().unwrap_or_default();
        let mut route = loop {
            if slice.is_over() {
                slice.pass().await;
            }
            if let Some(route) = route_kept(backend, vhost, destination, &stored, &asked.more_keys, &mut routes) {
                break route;
            }
        };
        if backend.senders.has_guards() {
            let copies = asked.more_keys.iter().map(|key| &key[..]);
            let keys: Vec<_> = copies.chain([stored.message.routing_key.as_bytes()]).collect();
            let way = if let Target::Exchange(name) = destination { Some((name, &routes)) } else { None };
            let machine = backend.metadata.read();
            backend.senders.guard_of_stored(&machine, vhost.as_bytes(), &stamp, &keys).restrict(way, &mut route);
        }
        let delay_ms = if route.is_delayed() { stored.take_delay_ms() } else { None };
        let asks = Asks { options: options::for_queues(&asked), delay: options::delay(delay_ms) };
        for part in &route.parts {
            let batch = batches.entry(part.group).or_insert_with(|| Batch::new(part.group));
            batch.push(part, &stored.parts(), &stored.meta(&stamp), asks);
        }
        if batches.values().any(Batch::is_full) {
            submit(backend, std::mem::take(&mut batches)).await?;
        }
    }
    submit(backend, batches).await
}

/// Gives batches to their groups, and waits for the answers.
async fn submit(backend: &Backend, batches: BTreeMap<GroupId, Batch>) -> Result<(), MetadataUnavailable> {
    for (group, batch) in batches {
        let (enqueue, blob) = batch.finish();
        backend.ask(group, vec![Command::Enqueue(enqueue)], blob).await?;
    }
    Ok(())
}

/// Finds where a kept message goes. `None`: routing has paused in `routes`.
fn route_kept(
    backend: &Backend,
    vhost: &ShortStr,
    to: &Target,
    stored: &Stored,
    more_keys: &[Bytes],
    routes: &mut Routes,
) -> Option<Route> {
    let table = backend.tables.read();
    let exchange = match to {
        Target::Queue(name) => return Some(Route::to(table.queue(vhost.as_bytes(), name.as_bytes()))),
        Target::Exchange(name) => name,
    };
    let message = Message {
        more_keys,
        properties: &stored.view(),
        random: rand::random(),
        ..Message::with_key(stored.message.routing_key.as_bytes())
    };
    match table.route_part(vhost.as_bytes(), exchange.as_bytes(), &message, routes, ROUTING_STEPS)? {
        RouteOutcome::Routed(_) => Some(Route::of(routes)),
        RouteOutcome::NoSuchExchange => Some(Route::default()),
    }
}
