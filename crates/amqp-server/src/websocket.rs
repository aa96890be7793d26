//! Carries a protocol over WebSocket (RFC 6455).
//!
//! [`WebSocket`] wraps a connection and is driven like one. It has no timers: the HTTP request counts towards the
//! handshake timeout of the connection inside, and only its own frames count as signs of life.

pub(crate) mod frames;
pub(crate) mod handshake;

use std::{io, sync::Arc};

use broker_core::{Client, ProtocolConnection};
use bytes::{Bytes, BytesMut};
use types::Timestamp;

use self::{
    frames::{End, Reader},
    handshake::{Accepted, Refusal},
};

/// How one protocol uses WebSocket.
#[derive(Debug)]
pub(crate) struct Binding {
    /// The protocol's name in refusals.
    pub(crate) protocol: &'static str,
    /// The subprotocols, of which a client has to offer one. The first is preferred.
    pub(crate) subprotocols: &'static [&'static str],
    /// Set if a web page may not log in as a user who is limited to localhost.
    pub(crate) is_browser_remote: bool,
    /// Set for a text protocol. Its clients may send text messages and need not offer a subprotocol, and each piece that
    /// the connection transmits is a message.
    pub(crate) is_text: bool,
}

/// The settings for clients that connect over WebSocket.
#[derive(Clone, Debug, Default)]
pub struct WebSocketClients {
    /// The values of the `Origin` header that are accepted, such as `https://app.example`. A request with any other is
    /// refused: a browser lets every web page connect, also to `localhost`. A request without the header is accepted,
    /// and so is one whose origin equals its `Host`, if that is an IP address or `localhost`.
    pub origins: Vec<String>,
}

/// A connection inside a WebSocket.
#[derive(Debug)]
pub(crate) struct WebSocket<C> {
    inner: C,
    binding: &'static Binding,
    clients: Arc<WebSocketClients>,
    phase: Phase,
    /// The HTTP response, until it is transmitted.
    response: Option<Bytes>,
    reader: Reader,
    /// The payload that `inner` has not taken yet.
    payload: BytesMut,
    is_close_sent: bool,
}

#[derive(Debug)]
enum Phase {
    /// The HTTP request is not complete.
    Handshake,
    Refused(Refusal),
    Open,
    /// The client's frames have ended, and further input is skipped.
    Ended(End),
}

impl<C: ProtocolConnection> WebSocket<C> {
    /// Wraps a connection that has received nothing yet.
    pub(crate) fn new(inner: C, binding: &'static Binding, clients: Arc<WebSocketClients>) -> Self {
        WebSocket {
            inner,
            binding,
            clients,
            phase: Phase::Handshake,
            response: None,
            reader: Reader::new(binding.is_text),
            payload: BytesMut::new(),
            is_close_sent: false,
        }
    }

    fn receive_request(&mut self, bytes: &mut BytesMut) {
        (self.response, self.phase) = match handshake::accept(bytes, self.binding, &self.clients.origins) {
            Ok(None) => return,
            Ok(Some(Accepted { response, is_from_browser, is_proxied })) => {
                if is_proxied || (is_from_browser && self.binding.is_browser_remote) {
                    self.inner.client_mut().note_relayed();
                }
                (Some(response), Phase::Open)
            }
            Err(refusal) => (Some(refusal.response()), Phase::Refused(refusal)),
        };
    }

    fn receive_frames(&mut self, now: Timestamp, bytes: &mut BytesMut, is_end: bool) {
        let before = self.payload.len();
        let end = self.reader.read(bytes, &mut self.payload).err().or_else(|| is_end.then_some(End::Closed));
        if self.payload.len() > before || end.is_some() {
            self.inner.receive(now, &mut self.payload, end.is_some());
        }
        if let Some(end) = end {
            self.phase = Phase::Ended(end);
        }
    }
}

impl<C: ProtocolConnection> ProtocolConnection for WebSocket<C> {
    fn client(&self) -> &Client {
        self.inner.client()
    }

    fn client_mut(&mut self) -> &mut Client {
        self.inner.client_mut()
    }

    fn receive(&mut self, now: Timestamp, bytes: &mut BytesMut, is_end: bool) {
        if matches!(self.phase, Phase::Handshake) {
            self.receive_request(bytes);
        }
        match self.phase {
            Phase::Handshake if is_end => self.inner.receive(now, &mut self.payload, true),
            Phase::Handshake => {}
            Phase::Open => self.receive_frames(now, bytes, is_end),
            Phase::Refused(_) | Phase::Ended(_) => bytes.clear(),
        }
    }

    fn on_mail(&mut self) {
        self.inner.on_mail();
    }

    fn on_timeout(&mut self, now: Timestamp) {
        self.inner.on_timeout(now);
    }

    fn next_timeout(&self) -> Option<Timestamp> {
        self.inner.next_timeout()
    }

    fn is_behind(&self) -> bool {
        self.inner.is_behind()
    }

    fn resume(&mut self) {
        self.inner.resume();
    }

    fn flush(&mut self, now: Timestamp) {
        self.inner.flush(now);
    }

    fn transmit(&mut self, pieces: &mut Vec<Bytes>) {
        pieces.extend(self.response.take());
        let end = match self.phase {
            Phase::Handshake | Phase::Refused(_) => return,
            Phase::Open | Phase::Ended(_) if self.is_close_sent => return,
            Phase::Open => End::Closed,
            Phase::Ended(end) => end,
        };
        pieces.extend(self.reader.take_pong());
        let mut payload = Vec::new();
        self.inner.transmit(&mut payload);
        if self.binding.is_text {
            frames::put_each(payload, pieces);
        } else {
            frames::put_messages(payload, pieces);
        }
        if self.inner.is_closed() && self.inner.unsent_bytes() == 0 {
            self.is_close_sent = true;
            pieces.push(end.close_frame());
        }
    }

    fn unsent_bytes(&self) -> usize {
        self.inner.unsent_bytes()
    }

    fn unfinished_bytes(&self) -> usize {
        self.payload.len() + self.inner.unfinished_bytes()
    }

    fn wants_input(&self) -> bool {
        self.inner.wants_input()
    }

    fn set_reading(&mut self, now: Timestamp, is_reading: bool) {
        self.inner.set_reading(now, is_reading);
    }

    fn awaits_socket_drain(&self) -> bool {
        self.inner.awaits_socket_drain()
    }

    fn socket_drained(&mut self) {
        self.inner.socket_drained();
    }

    fn shut_down(&mut self, reason: &str) {
        self.inner.shut_down(reason);
    }

    fn is_closed(&self) -> bool {
        matches!(self.phase, Phase::Refused(_)) || self.inner.is_closed()
    }

    fn log_end(&self, error: Option<&io::Error>) {
        match &self.phase {
            Phase::Refused(refusal) => self.client().log_end(&refusal.to_string(), true),
            Phase::Ended(End::Violation(violation)) => self.client().log_end(&violation.to_string(), true),
            Phase::Handshake | Phase::Open | Phase::Ended(End::Closed) => self.inner.log_end(error),
        }
    }

    fn disconnect(&mut self) {
        self.inner.disconnect();
    }

    fn wants_last_input(&self) -> bool {
        matches!(self.phase, Phase::Open) && self.inner.wants_last_input()
    }

    fn is_finished(&self) -> bool {
        self.inner.is_finished()
    }

    fn trim(&mut self) {
        self.inner.trim();
        if self.payload.is_empty() {
            self.payload = BytesMut::new();
        }
    }
}
