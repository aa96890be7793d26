//! Assembles a message from its method, header and body frames.

use amqp_codec::{Method, content::ContentHeader};
use bytes::{Bytes, BytesMut};

use crate::{Error, Event, Message};

/// The message that is arriving.
#[derive(Debug, Default)]
pub(crate) enum Assembly {
    #[default]
    Idle,
    AwaitingHeader(Method),
    AwaitingBody {
        message: Message,
        received: BytesMut,
        missing: usize,
    },
    SkippingBody {
        missing: usize,
    },
}

impl Assembly {
    pub(crate) fn on_method(&mut self, method: Method) -> Result<(), Error> {
        // A later acknowledgement would cover the message that was cut short.
        if !matches!(self, Assembly::Idle) {
            return Err(Error::violation("a message is not complete"));
        }
        *self = Assembly::AwaitingHeader(method);
        Ok(())
    }

    pub(crate) fn on_header(&mut self, payload: Bytes, body_bytes_max: usize) -> Result<Option<Event>, Error> {
        let Assembly::AwaitingHeader(method) = std::mem::take(self) else { return Err(mismatch()) };
        let header = ContentHeader::decode(payload).map_err(Error::violation)?;
        let missing = usize::try_from(header.body_size).unwrap_or(usize::MAX);
        let message = Message { method, properties: header.properties, body: Bytes::new() };
        if missing == 0 {
            return Ok(Some(Event::Message(message)));
        }
        if missing > body_bytes_max {
            *self = Assembly::SkippingBody { missing };
            return Ok(Some(Event::Oversized(message)));
        }
        *self = Assembly::AwaitingBody { message, received: BytesMut::new(), missing };
        Ok(None)
    }

    pub(crate) fn on_body(&mut self, payload: Bytes) -> Result<Option<Event>, Error> {
        match std::mem::take(self) {
            Assembly::AwaitingBody { message, mut received, missing } if payload.len() <= missing => {
                let is_last = payload.len() == missing;
                if is_last && received.is_empty() {
                    return Ok(Some(Event::Message(Message { body: payload, ..message })));
                }
                received.reserve(missing);
                received.extend_from_slice(&payload);
                if is_last {
                    return Ok(Some(Event::Message(Message { body: received.freeze(), ..message })));
                }
                *self = Assembly::AwaitingBody { message, received, missing: missing - payload.len() };
            }
            Assembly::SkippingBody { missing } if payload.len() < missing => {
                *self = Assembly::SkippingBody { missing: missing - payload.len() };
            }
            Assembly::SkippingBody { missing } if payload.len() == missing => {}
            // An empty frame after an empty body is redundant, but harmless.
            Assembly::Idle if payload.is_empty() => {}
            _ => return Err(mismatch()),
        }
        Ok(None)
    }
}

fn mismatch() -> Error {
    Error::violation("the frames of a message do not fit together")
}
