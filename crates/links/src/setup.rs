//! Opens the ends of a link, declares what they need, and removes that again when the link is deleted.

mod federation;
mod removal;

use broker_core::request::{Binding, Call, DeclareQueue, Destination};
use types::{FieldTable, FieldValue, ShortStr};

pub(crate) use self::{
    federation::Bindings,
    removal::{Backlog, remove},
};
use crate::{
    Kind,
    end::{End, Error, Event, NOT_FOUND},
    rewrite::Rewriter,
    run::Link,
    spec::{Queue, Role, Source, Target},
    store::stable_hash,
    tables,
};

/// The open source of a link, before it has a consumer.
pub(crate) struct Opened {
    pub(crate) end: End,
    pub(crate) queue: ShortStr,
    /// Its ready messages.
    pub(crate) length: u64,
    /// `None` if only a subscription can show it.
    pub(crate) is_stream: Option<bool>,
    pub(crate) bindings: Option<Bindings>,
    pub(crate) rewriter: Rewriter,
}

pub(crate) async fn open_destination(link: Link) -> Result<End, Error> {
    let mut end = End::open(&link, Role::Destination).await?;
    let prepared = async {
        // A link may have no other right than to publish. If the queue is missing, its messages are returned.
        if let Target::Queue { queue, .. } = &link.spec.target
            && !queue.is_predeclared
        {
            ensure(&mut end, queue).await?;
        }
        end.requests().begin_publishing();
        end.answer().await
    };
    match prepared.await {
        Ok(_) => Ok(end),
        Err(error) => close_with(end, error).await,
    }
}

pub(crate) async fn open_source(link: Link) -> Result<Opened, Error> {
    if matches!(link.spec.source, Source::Exchange { .. } | Source::Federated(_)) {
        // A restore changes the cluster's id, and the backlog waits under the old one.
        let label = link.definition.first_cluster(&link.node.broker, link.node.label()).await.map_err(Error::lost)?;
        link.first_cluster.get_or_init(|| label);
    }
    let end = End::open(&link, Role::Source).await?;
    let rewriter = Rewriter::new(&link, &end);
    let mut opened =
        Opened { end, queue: own_queue(&link), length: 0, is_stream: Some(false), bindings: None, rewriter };
    match prepare_source(&link, &mut opened).await {
        Ok(()) => Ok(opened),
        Err(error) => close_with(opened.end, error).await,
    }
}

/// Returns the name of the queue in which messages from an exchange wait for the link.
pub(crate) fn own_queue(link: &Link) -> ShortStr {
    let cluster = link.first_cluster.get().cloned().unwrap_or_else(|| link.node.label());
    let name = match &link.spec.source {
        Source::Federated(federated) => {
            format!("federation: {} -> {cluster}:{}:{}", federated.name, link.id.vhost, link.id.name)
        }
        _ => format!("shovel: {} -> {cluster}:{}", link.id.name, link.id.vhost),
    };
    // Two bytes are left for the suffix of the exchange of a federation link.
    ShortStr::truncated(&if name.len() <= 253 { name } else { format!("{name:.58} {:016x}", stable_hash(&name)) })
}

/// Returns the call that asks for a queue's length.
pub(crate) fn inspect(queue: &ShortStr) -> Call {
    Call::DeclareQueue(DeclareQueue { queue: queue.clone(), passive: true, ..DeclareQueue::default() })
}

async fn prepare_source(link: &Link, opened: &mut Opened) -> Result<(), Error> {
    let Opened { end, queue: name, .. } = opened;
    match &link.spec.source {
        Source::Queue(queue) => {
            opened.length = ensure(end, queue).await?;
            (opened.queue, opened.is_stream) = (queue.name.clone(), is_stream(link, queue));
        }
        Source::Address(_) => opened.is_stream = None,
        Source::Exchange { name: exchange, key } => {
            let arguments = tables::of([("x-internal-purpose", tables::text("shovel"))]);
            opened.length = ensure(end, &Queue { name: name.clone(), arguments, ..Queue::default() }).await?;
            end.call(Call::Bind(queue_binding(exchange.clone(), name, key.clone()))).await?;
            let earlier =
                link.stored_progress().binding.filter(|earlier| *exchange != *earlier.0 || *key != *earlier.1);
            if let Some((exchange, key)) = earlier {
                let binding = queue_binding(ShortStr::truncated(&exchange), name, ShortStr::truncated(&key));
                exists(end.call(Call::Unbind(binding)).await)?;
            }
        }
        Source::Federated(federated) => opened.bindings = Some(Bindings::declare(link, federated, end, name).await?),
    }
    Ok(())
}

fn is_stream(link: &Link, queue: &Queue) -> Option<bool> {
    match link.spec.from.local_vhost() {
        _ if link.id.kind != Kind::Shovel => Some(false),
        Some(vhost) => {
            Some(link.node.broker.read_metadata().queue(vhost.as_bytes(), queue.name.as_bytes())?.is_stream())
        }
        None => queue.arguments.get("x-queue-type").and_then(FieldValue::as_str).map(|kind| kind == "stream"),
    }
}

/// Declares a queue if it is missing, and returns its length. One that exists may have other settings.
async fn ensure(end: &mut End, queue: &Queue) -> Result<u64, Error> {
    let mut answer = end.call(inspect(&queue.name)).await;
    if !queue.is_predeclared && matches!(answer, Err(Error::Refused { code: NOT_FOUND, .. })) {
        let Queue { name, is_transient, auto_delete, arguments, .. } = queue.clone();
        let declare =
            DeclareQueue { queue: name, durable: !is_transient, auto_delete, arguments, ..DeclareQueue::default() };
        answer = end.call(Call::DeclareQueue(declare)).await;
    }
    let Event::Depth { messages, .. } = answer? else { return Err(Error::lost("a declaration got the wrong answer")) };
    Ok(messages)
}

fn queue_binding(source: ShortStr, queue: &ShortStr, routing_key: ShortStr) -> Binding {
    Binding {
        source,
        destination: Destination::Queue(queue.clone()),
        routing_key,
        arguments: FieldTable::default(),
        no_wait: false,
    }
}

/// Returns whether the object of a call exists.
fn exists(answer: Result<Event, Error>) -> Result<bool, Error> {
    match answer {
        Err(Error::Refused { code: NOT_FOUND, .. }) => Ok(false),
        answer => answer.map(|_| true),
    }
}

async fn close_with<T>(end: End, error: Error) -> Result<T, Error> {
    end.close().await;
    Err(error)
}
