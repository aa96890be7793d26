//! Collects the results of a client without a socket, which has one request in flight at a time.

use bytes::Bytes;
use message::Format;
use types::{SeqRange, ShortStr};

use super::ClientError;
use crate::{
    client::ClientEvent,
    failure::Failure,
    session::{
        Delivery, Protocol, Response, SessionStats,
        request::{Publish, RequestKind},
    },
};

/// RabbitMQ's code for a connection that the broker has closed.
const CONNECTION_FORCED: u16 = 320;

/// The results that the client has not taken.
#[derive(Debug, Default)]
pub(super) struct Results {
    pub(super) outcome: Option<Result<Outcome, ClientError>>,
    /// The error that has ended the session or the connection.
    pub(super) failure: Option<ClientError>,
    is_returned: bool,
    /// The number of publishes that were answered, and whether any of them has not reached a queue.
    pub(super) confirms: u64,
    pub(super) has_misses: bool,
}

/// The result of a request that has succeeded.
#[derive(Debug)]
pub(super) enum Outcome {
    Done,
    Confirmed { is_routed: bool },
    Fetched { delivery: Box<Delivery>, stamp: Bytes, remaining: u64 },
}

impl Results {
    fn end(&mut self, error: ClientError) {
        self.failure.get_or_insert(error);
    }
}

impl Protocol for Results {
    const FORMAT: Format = Format::Amqp091;

    fn client_event(&mut self, event: ClientEvent) {
        match event {
            ClientEvent::LoggedIn | ClientEvent::Opened => self.outcome = Some(Ok(Outcome::Done)),
            ClientEvent::LoginRefused => {
                let text =
                    "Login was refused using authentication mechanism PLAIN. For details see the broker logfile.";
                self.end(ClientError::from(&Failure::access_refused(text)));
            }
            ClientEvent::OpenRefused(failure) => self.end(ClientError::from(&failure)),
            ClientEvent::ForceClose(reason) => {
                self.end(ClientError::Refused {
                    code: CONNECTION_FORCED,
                    text: format!("CONNECTION_FORCED - {reason}"),
                });
            }
            // An alarm that is raised while a message is in flight does not stop it.
            _ => {}
        }
    }

    fn respond(&mut self, _: u16, _: Response) {
        self.outcome = Some(Ok(Outcome::Done));
    }

    fn fetched(&mut self, _: u16, delivery: Delivery, stamp: Bytes, remaining: u64) {
        self.outcome = Some(Ok(Outcome::Fetched { delivery: Box::new(delivery), stamp, remaining }));
    }

    fn confirm(&mut self, _: u16, range: SeqRange, is_accepted: bool) {
        let is_routed = !std::mem::take(&mut self.is_returned);
        self.confirms += range.last - range.first + 1;
        self.has_misses |= !(is_routed && is_accepted);
        self.outcome =
            Some(if is_accepted { Ok(Outcome::Confirmed { is_routed }) } else { Err(ClientError::Rejected) });
    }

    fn return_message(&mut self, _: u16, _: &Publish) {
        self.is_returned = true;
    }

    fn fail(&mut self, _: u16, failure: &Failure, _: Option<RequestKind>) {
        self.end(ClientError::from(failure));
    }

    fn unsent_bytes(&self) -> usize {
        0
    }

    fn stats(&self, _: u16) -> Option<SessionStats> {
        None
    }

    // The client has no consumers and no exclusive queues, and does not drain.
    fn deliver(&mut self, _: u16, _: &ShortStr, _: Delivery) {}
    fn consumer_ended(&mut self, _: u16, _: &ShortStr) {}
    fn consumer_timed_out(&mut self, _: u16, _: &ShortStr, _: u64) {}
    fn drained(&mut self, _: u16) {}
    fn released(&mut self) {}
}
