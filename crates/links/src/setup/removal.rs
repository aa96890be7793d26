//! Removes what a deleted link has declared at its source, except a queue in which messages wait.
//!
//! Tools replace a link by deleting it and defining it again. The new link finds that queue by its name.

use broker_core::request::{Call, DeleteExchange, DeleteQueue};
use tracing::warn;
use types::ShortStr;

use super::{exists, federation::internal_exchanges, inspect, own_queue, queue_binding};
use crate::{
    end::{End, Error, Event, NOT_FOUND, PRECONDITION_FAILED},
    run::Link,
    spec::{Role, Source},
};

/// What happens to the messages in the queue of a deleted link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Backlog {
    Keep,
    /// The shovel has moved all that it was asked to.
    Discard,
}

/// Unbinds the link's own queue, if it has one, and deletes it unless it has messages to keep.
pub(crate) async fn remove(link: &Link, backlog: Backlog) -> Result<(), Error> {
    let queue = own_queue(link);
    let unbinds = match &link.spec.source {
        Source::Exchange { name, key } => vec![Call::Unbind(queue_binding(name.clone(), &queue, key.clone()))],
        Source::Federated(federated) if !federated.keeps_queue => {
            let delete = |exchange| Call::DeleteExchange(DeleteExchange { exchange, ..DeleteExchange::default() });
            internal_exchanges(&queue).map(delete).into()
        }
        _ => return Ok(()),
    };
    let mut end = End::open(link, Role::Source).await?;
    let removing = async {
        // No message can arrive after the count, and a queue that stays does not grow.
        let mut unbound = Ok(());
        for unbind in unbinds {
            // An empty queue is deleted even without the right to unbind it.
            if let Err(error) = exists(end.call(unbind).await) {
                unbound = Err(error);
            }
        }
        if let Some(messages) = delete_queue(&mut end, &queue, backlog).await? {
            unbound?;
            warn!(
                link = link.id.to_string(),
                queue = queue.to_string(),
                uri = end.uri,
                messages,
                "kept the queue of a deleted link: define the link again to forward its messages, or delete the queue"
            );
        }
        Ok::<(), Error>(())
    };
    let result = removing.await;
    end.close().await;
    result
}

/// Deletes a queue, or returns its ready messages if it has to stay.
async fn delete_queue(end: &mut End, queue: &ShortStr, backlog: Backlog) -> Result<Option<u64>, Error> {
    if backlog == Backlog::Keep
        && let Some(messages) = waiting(end, queue).await?
    {
        return Ok(Some(messages));
    }
    // Quorate's `if-empty` also counts the messages that wait for a delayed retry.
    let if_empty = backlog == Backlog::Keep && end.site.cluster_id.is_some();
    match end.call(Call::DeleteQueue(DeleteQueue { queue: queue.clone(), if_empty, ..DeleteQueue::default() })).await {
        Err(Error::Refused { code: PRECONDITION_FAILED, .. }) if if_empty => Ok(Some(0)),
        answer => answer.map(|_| None),
    }
}

/// Returns the ready messages of a queue; `None` if it has none, and no consumer that may hold some. RabbitMQ's quorum
/// queues refuse `if-empty` and `if-unused`.
async fn waiting(end: &mut End, queue: &ShortStr) -> Result<Option<u64>, Error> {
    match end.call(inspect(queue)).await {
        Ok(Event::Depth { messages: 0, consumers: 0 }) | Err(Error::Refused { code: NOT_FOUND, .. }) => Ok(None),
        Ok(Event::Depth { messages, .. }) => Ok(Some(messages)),
        Ok(_) => Err(Error::lost("a declaration got the wrong answer")),
        Err(error) => Err(error),
    }
}
