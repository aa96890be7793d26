//! Translates a client's requests into those of the core.

use broker_core::{
    Client, Demand,
    streams::{AppendError, GroupName, Start, StreamRequest, Subscribe},
};
use bytes::Bytes;
use stream_codec::{Code, Offset, Pairs, Published, Request, Topology, record};
use types::{FieldTable, FieldValue, ShortStr, Timestamp};

use crate::Session;

/// The most that the records of one frame may take beside their bodies, and the share of each offset in that. A few
/// bytes of sub-entries can stand for very many messages; this allows 262,144 at most. Unit: bytes.
const OVERHEAD_MAX: usize = 16 * 1024 * 1024;
const OFFSET_BYTES: usize = 64;
/// The arguments of `Create` that are numbers, and those that are texts. RabbitMQ ignores all others.
const NUMBERS: [&str; 4] =
    ["max-length-bytes", "stream-max-segment-size-bytes", "stream-filter-size-bytes", "initial-cluster-size"];
const TEXTS: [&str; 2] = ["max-age", "queue-leader-locator"];

impl Session {
    /// Serves a request, or keeps it as [blocked](Session::blocked).
    pub(crate) fn serve(&mut self, client: &mut Client, request: Request) {
        let call = request.call();
        let translated = match request {
            _ if !self.handshake.is_open() => return self.shake_hands(client, request),
            Request::StoreOffset { reference: name, stream, offset } => {
                Ok(StreamRequest::StoreOffset { stream, name, offset })
            }
            _ if self.ending.is_some() => return,
            Request::Publish { publisher, entries } => return self.publish(client, publisher, entries),
            Request::Credit { id, credit } => {
                if self.streams.add_credit(id.into(), credit.into()).is_err() {
                    self.output.refuse_credit(id, Code::SUBSCRIPTION_ID_DOES_NOT_EXIST);
                }
                return;
            }
            Request::DeclarePublisher { id, reference: name, stream, .. } => {
                Ok(StreamRequest::AddPublisher { id: id.into(), stream, name })
            }
            Request::DeletePublisher { id, .. } => Ok(StreamRequest::RemovePublisher { id: id.into() }),
            Request::Subscribe(_, request) => subscribe(request),
            Request::Unsubscribe { id, .. } => Ok(StreamRequest::Unsubscribe { id: id.into() }),
            Request::ConsumerUpdateResponse { correlation, offset } => {
                Ok(StreamRequest::Activated { token: correlation, start: offset.map(start) })
            }
            Request::QueryOffset { reference: name, stream, .. } => Ok(StreamRequest::QueryOffset { stream, name }),
            Request::QueryPublisherSequence { reference: name, stream, .. } => {
                Ok(StreamRequest::QueryPublishingId { stream, name })
            }
            Request::StreamStats { stream, .. } => Ok(StreamRequest::Extent { stream }),
            Request::ResolveOffsetSpec { stream, offset, .. } => {
                Ok(StreamRequest::Resolve { stream, start: start(offset) })
            }
            Request::Topology(_, request) => topology(request),
            other => return self.shake_hands(client, other),
        };
        match translated {
            Ok(request) => {
                self.call = call;
                self.streams.request(client, request);
            }
            Err(code) => {
                client.note_error();
                call.into_iter().for_each(|call| self.output.answer(call, Err(code)));
            }
        }
    }

    fn publish(&mut self, client: &mut Client, publisher: u8, entries: Vec<Published>) {
        let user = client.user_name().len();
        let overhead = |Published { entry, filter, .. }: &Published| {
            entry.count() * OFFSET_BYTES + entry.bodies().len() * (user + filter.as_ref().map_or(0, Bytes::len))
        };
        if entries.iter().map(overhead).sum::<usize>() > OVERHEAD_MAX {
            return self.fail(client, Code::FRAME_TOO_LARGE, "frame too large: its sub-entries have too many messages");
        }
        match self.streams.appender(client, publisher.into()) {
            Ok(mut appender) => {
                for published in &entries {
                    appender.push(published.id, published.entry.bodies(), |blob, sizes, client| {
                        record::store(published, blob, sizes, |push| push(client.next_stamp()));
                        let charged = client.charged_property_bytes(filter_bytes(published));
                        if charged > 0 {
                            let added = u32::try_from(charged).unwrap_or(u32::MAX);
                            for size in sizes.iter_mut().rev().take(published.entry.bodies().len()) {
                                *size = size.saturating_add(added);
                            }
                        }
                    });
                }
            }
            Err(AppendError::Blocked) => self.blocked = Some(Request::Publish { publisher, entries }),
            Err(AppendError::NoSuchPublisher) => {
                let ids: Vec<_> = entries.iter().map(|entry| entry.id).collect();
                self.output.confirm(publisher, &ids, Err(Code::PUBLISHER_DOES_NOT_EXIST));
            }
        }
    }
}

/// Returns the size of an entry's filter value, which is stored with each of its bodies. Unit: bytes.
fn filter_bytes(published: &Published) -> usize {
    published.filter.as_ref().map_or(0, Bytes::len)
}

/// Returns the size of an entry's bodies with their filter values. Unit: bytes.
fn content_bytes(published: &Published) -> usize {
    published.entry.bodies().iter().map(|body| body.len() + filter_bytes(published)).sum()
}

/// Returns how a request is treated while its client is held back.
pub(crate) fn demand(request: &Request) -> Demand {
    match request {
        Request::Publish { entries, .. } => Demand::Publish {
            lets_acks_pass: true,
            messages: entries.iter().map(|one| one.entry.count()).sum(),
            bytes: entries.iter().map(content_bytes).sum(),
        },
        Request::Topology(_, Topology::Create { .. }) => Demand::Declare(1),
        Request::Topology(_, Topology::CreateSuperStream { partitions, .. }) => {
            Demand::Declare(1 + 2 * partitions.len())
        }
        Request::StoreOffset { .. } => Demand::Acknowledge,
        Request::Heartbeat | Request::Credit { .. } | Request::ConsumerUpdateResponse { .. } => Demand::Free,
        Request::Close { .. } => Demand::Close,
        _ => Demand::Ordered,
    }
}

fn subscribe(request: stream_codec::Subscribe) -> Result<StreamRequest, Code> {
    let stream_codec::Subscribe { id, stream, offset, credit, properties, .. } = request;
    let property = |name: &str| properties.iter().find(|(there, _)| there == name).map(|(_, value)| value.clone());
    let is_set = |name| property(name).is_some_and(|value| value == "true");
    let group = match (is_set("single-active-consumer"), property("name")) {
        (true, Some(name)) => Some(GroupName { name, super_stream: property("super-stream") }),
        (true, None) => return Err(Code::PRECONDITION_FAILED),
        (false, _) => None,
    };
    let values = properties.iter().filter(|(name, _)| name.starts_with(b"filter.")).map(|(_, value)| value.clone());
    Ok(StreamRequest::Subscribe(Subscribe {
        id: id.into(),
        stream,
        start: start(offset),
        credit: credit.into(),
        filter: values.clone().next().map(|_| values.collect()),
        matches_unfiltered: is_set("match-unfiltered"),
        group,
        properties,
    }))
}

fn topology(request: Topology) -> Result<StreamRequest, Code> {
    Ok(match request {
        Topology::Metadata { streams } => StreamRequest::Find { streams },
        Topology::Partitions { name } => StreamRequest::Partitions { name },
        Topology::Route { key, name } => StreamRequest::Route { name, key },
        Topology::Create { stream, arguments: given } => {
            StreamRequest::Create { stream, arguments: arguments(&given)? }
        }
        Topology::Delete { stream } => StreamRequest::Delete { stream },
        Topology::CreateSuperStream { partitions, keys, .. } if partitions.len() != keys.len() => {
            return Err(Code::PRECONDITION_FAILED);
        }
        Topology::CreateSuperStream { name, partitions, keys, arguments: given } => {
            let partitions = partitions.into_iter().zip(keys).collect();
            StreamRequest::CreateSuperStream { name, partitions, arguments: arguments(&given)? }
        }
        Topology::DeleteSuperStream { name } => StreamRequest::DeleteSuperStream { name },
    })
}

fn arguments(given: &Pairs) -> Result<FieldTable, Code> {
    let mut arguments = FieldTable::default();
    for key in NUMBERS.into_iter().chain(TEXTS) {
        let Some((_, text)) = given.iter().find(|(there, _)| there == key) else { continue };
        let number = || str::from_utf8(text).ok()?.parse().ok().map(FieldValue::I64);
        let value = if TEXTS.contains(&key) { Some(FieldValue::LongStr(text.clone())) } else { number() };
        arguments.push(ShortStr::truncated(&format!("x-{key}")), value.ok_or(Code::PRECONDITION_FAILED)?);
    }
    Ok(arguments)
}

fn start(offset: Offset) -> Start {
    match offset {
        Offset::First => Start::First,
        Offset::Last => Start::Last,
        Offset::Next => Start::Next,
        Offset::At(offset) => Start::Offset(offset),
        Offset::Since(ms) => Start::Since(Timestamp(ms)),
    }
}
