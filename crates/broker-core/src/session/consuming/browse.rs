//! Reads the ready messages of a queue page by page, and leaves the queue as it is.

use bytes::Bytes;
use message::Stored;
use replication::PeekedRecords;
use types::{MessageRecord, QueueId};

use super::{
    super::{
        Protocol, Response,
        declaring::{LastQueue, Place, Step},
        endpoint::Endpoint,
        request::Browse,
        shared::Context,
    },
    get::readable,
    view::SenderView,
};
use crate::failure::Failure;

/// Returns the step that reads a page.
pub(crate) fn browse(cx: &mut Context<'_, impl Protocol>, browse: Browse) -> Result<Step, Failure> {
    let (queue, place) = readable(cx, &LastQueue::default(), &browse.queue, crate::QueueUse::Browse, "browsing")?;
    Ok(Step::Browse(place, Browse { queue, ..browse }))
}

/// Sends the client a page that was read.
pub(crate) fn browsed<P: Protocol>(
    cx: &mut Context<'_, P>,
    endpoint: &Endpoint,
    place: Place,
    browse: &Browse,
    PeekedRecords { mut records, next, .. }: PeekedRecords,
) -> Result<(), Failure> {
    records.retain(|record| !record.is_empty());
    if let Some(selector) = &browse.selector {
        records.retain(|record| cx.shared.selects(selector, record));
    }
    let messages = shown(cx, place.queue, records)?;
    endpoint.send(cx, Response::Page { messages, next });
    Ok(())
}

/// Returns messages as the client would get them from that queue.
pub(crate) fn shown<P: Protocol>(
    cx: &Context<'_, P>,
    queue: QueueId,
    records: Vec<Bytes>,
) -> Result<Vec<MessageRecord>, Failure> {
    let mut view = SenderView::default();
    view.refresh(cx.shared, queue);
    let format = view.input_format(P::FORMAT);
    let converted = records.into_iter().map(|record| Stored::decode(record)?.into_format(format, &view.queue));
    let mut stamped = converted.collect::<Result<Vec<_>, _>>().map_err(|_| Failure::unreadable())?;
    view.show(cx.shared, &mut stamped, P::FORMAT)?;
    Ok(stamped.into_iter().map(|one| one.message).collect())
}
