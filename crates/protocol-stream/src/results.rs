//! Translates the results of the core into frames.

use broker_core::{
    Client, OUTPUT_HIGH, StreamError,
    streams::{ACTIVATION_TIMEOUT, Batch, Extent, Sent, StreamEvent, StreamResponse},
};
use stream_codec::{Answer, Call, ChunkHead, Code};
use tracing::error;
use types::ShortStr;

use crate::Session;

impl Session {
    /// Acts on an event of the client's streams.
    pub(crate) fn on_stream_event(&mut self, client: &mut Client, event: StreamEvent) {
        match event {
            StreamEvent::OffsetNotStored(error) => {
                // The protocol has no answer to an offset, so only the end of the connection can tell the client.
                let reason = "cannot store an offset: the stream has no leader, or too many names";
                self.fail(client, code(&error), reason);
            }
            _ if self.ending.is_some() => {}
            StreamEvent::Response(response) => {
                self.call.take().into_iter().for_each(|call| self.respond(call, &response))
            }
            StreamEvent::Confirmed { publisher, publishing_ids } => {
                self.output.confirm(id(publisher), &publishing_ids, Ok(()));
            }
            StreamEvent::Closed(stream) => self.output.metadata_update(stream.as_bytes()),
            StreamEvent::Activation { subscription, token, is_active } => {
                self.output.consumer_update(token, id(subscription), is_active);
            }
            StreamEvent::ActivationTimedOut => {
                let reason = format!("a consumer update was not answered within {} s", ACTIVATION_TIMEOUT.as_secs());
                self.fail(client, Code::PRECONDITION_FAILED, &reason);
            }
        }
    }

    /// Sends each batch as a chunk, until the client has enough to read.
    pub(crate) fn deliver(&mut self, client: &mut Client) {
        let Session { streams, output, handshake, .. } = self;
        let mut is_damaged = false;
        streams.deliver(client, |Batch { subscription, stream, offset, time, records, last_batch }| {
            if output.bytes() >= OUTPUT_HIGH {
                return None;
            }
            let last_chunk = handshake.takes_deliver_v2.then_some(last_batch);
            let head = ChunkHead { subscription: id(subscription), offset, time, last_chunk };
            let Ok((records, messages)) = output.deliver(head, records, handshake.tuning.frame_max) else {
                error!(queue_id = %stream, offset, "a stored message cannot be read");
                is_damaged = true;
                return None;
            };
            Some(Sent { records, messages })
        });
        if is_damaged {
            self.fail(client, Code::INTERNAL_ERROR, "a stored message cannot be read");
        }
    }

    fn respond(&mut self, call: Call, response: &Result<StreamResponse, StreamError>) {
        let outcome = match response {
            Err(error) => Err(code(error)),
            Ok(StreamResponse::Done) => Ok(Answer::Done),
            Ok(StreamResponse::StoredOffset(offset)) => offset.map(Answer::Number).ok_or(Code::NO_OFFSET),
            Ok(StreamResponse::PublishingId(id)) => Ok(Answer::Number(id.unwrap_or(0))),
            Ok(StreamResponse::Resolved(offset)) => offset.map(Answer::Resolved).ok_or(Code::NO_OFFSET),
            Ok(StreamResponse::Extent(extent)) => Ok(stats(*extent)),
            Ok(StreamResponse::Streams(names)) => Ok(Answer::Names(names.iter().map(ShortStr::bytes).collect())),
            Ok(StreamResponse::Found { streams, has_replicas }) => {
                let codes =
                    streams.iter().map(|(name, found)| (name.clone(), found.as_ref().map_or_else(code, |()| Code::OK)));
                // This node is named as the leader of every stream, since it serves them all.
                return self.output.metadata(call, &self.config.advertised, *has_replicas, &codes.collect::<Vec<_>>());
            }
        };
        self.output.answer(call, outcome);
    }
}

fn stats(Extent { first, last_batch, end }: Extent) -> Answer {
    let stats = [
        ("first_chunk_id", first),
        ("last_chunk_id", last_batch),
        ("committed_chunk_id", last_batch),
        ("committed_offset", end.saturating_sub(1)),
    ];
    Answer::Stats(stats.map(|(name, offset)| (name, (first < end).then_some(offset))).into())
}

fn id(id: u32) -> u8 {
    u8::try_from(id).expect("the core returns the ids that it was given")
}

fn code(error: &StreamError) -> Code {
    match error {
        StreamError::NotFound => Code::STREAM_DOES_NOT_EXIST,
        StreamError::AlreadyExists => Code::STREAM_ALREADY_EXISTS,
        StreamError::Unavailable => Code::STREAM_NOT_AVAILABLE,
        StreamError::Undecided => Code::INTERNAL_ERROR,
        StreamError::AccessRefused => Code::ACCESS_REFUSED,
        StreamError::Invalid(_) | StreamError::TooManyNames | StreamError::PublisherExists => Code::PRECONDITION_FAILED,
        StreamError::NoSuchPublisher => Code::PUBLISHER_DOES_NOT_EXIST,
        StreamError::SubscriptionExists => Code::SUBSCRIPTION_ID_ALREADY_EXISTS,
        StreamError::NoSuchSubscription => Code::SUBSCRIPTION_ID_DOES_NOT_EXIST,
    }
}
