//! The roles in the stream protocol. A subscriber that does not acknowledge is one that never renews its credit.

use anyhow::{Result, bail};
use bytes::BytesMut;
use test_streams::{Code, Entry, Frame, Request, Response, Start};

use super::{Client, DURABLE, Progress, Role, Spec, Subscription};

// A correlation id names the kind of its request.
const PROPERTIES: u32 = 1;
const HANDSHAKE: u32 = 2;
const OPEN: u32 = 3;
const DECLARATION: u32 = 4;
const OTHER: u32 = 5;

/// The credit of a subscriber that is expected to renew it. Unit: chunks.
const SMALL_CREDIT: u16 = 10;
/// A credit that no cell uses up. Unit: chunks.
const LARGE_CREDIT: u16 = 30_000;

pub(super) struct Stream {
    spec: Spec,
    declared: usize,
}

impl Stream {
    pub(super) fn start(spec: Spec, out: &mut BytesMut) -> Self {
        put(Request::PeerProperties { properties: &[] }, PROPERTIES, out);
        Stream { spec, declared: 0 }
    }

    fn on_success(&self, correlation: u32, out: &mut BytesMut, progress: &mut Progress) {
        match (correlation, self.spec.role) {
            (PROPERTIES, _) => put(Request::SaslHandshake, HANDSHAKE, out),
            (HANDSHAKE, _) => {
                let response = &format!("\0{0}\0{0}", self.spec.tenant);
                put(Request::SaslAuthenticate { mechanism: "PLAIN", response }, OTHER, out);
            }
            (OPEN, Role::Subscriber(Subscription::AutoAck)) => {
                put(subscribe(0, DURABLE, LARGE_CREDIT), DECLARATION, out)
            }
            (OPEN, Role::Subscriber(_)) => put(subscribe(0, DURABLE, SMALL_CREDIT), DECLARATION, out),
            (OPEN, Role::Declarer) => progress.is_ready = true,
            (OPEN, _) => put(Request::DeclarePublisher { id: 0, name: "", stream: DURABLE }, DECLARATION, out),
            (DECLARATION, _) => progress.on_declared(),
            _ => {}
        }
    }
}

impl Client for Stream {
    fn receive(&mut self, input: &mut BytesMut, out: &mut BytesMut, progress: &mut Progress) -> Result<()> {
        while let Some(frame) = Frame::take(input)? {
            match frame {
                Frame::Response(Response { code: Code::Ok, correlation, .. }) => {
                    self.on_success(correlation, out, progress)
                }
                Frame::Response(Response { code, .. }) => bail!("{code:?}"),
                Frame::Tune { frame_max, .. } => {
                    put(Request::Tune { frame_max, heartbeat_s: self.spec.heartbeat_s.into() }, OTHER, out);
                    put(Request::Open { vhost: &self.spec.tenant }, OPEN, out);
                }
                Frame::Deliver(chunk) => progress.delivered += chunk.bodies.len(),
                Frame::Close { code, reason } => bail!("{code:?}: {reason}"),
                _ => {}
            }
        }
        Ok(())
    }

    fn publish(&mut self, number: usize, body: &[u8], out: &mut BytesMut) -> Result<()> {
        let entries = &[Entry::new(number.try_into()?, str::from_utf8(body)?)];
        put(Request::Publish { publisher: 0, entries }, OTHER, out);
        Ok(())
    }

    fn declare(&mut self, name: &str, out: &mut BytesMut) -> Result<()> {
        put(Request::Create { stream: name, arguments: &[] }, DECLARATION, out);
        if let Ok(id) = u8::try_from(self.declared) {
            put(subscribe(id, name, SMALL_CREDIT), OTHER, out);
        }
        self.declared += 1;
        Ok(())
    }

    fn heartbeat(&self, out: &mut BytesMut) {
        put(Request::Heartbeat, OTHER, out);
    }
}

fn subscribe(id: u8, stream: &str, credit: u16) -> Request<'_> {
    Request::Subscribe { id, stream, start: Start::First, credit, properties: &[] }
}

fn put(request: Request<'_>, correlation: u32, out: &mut BytesMut) {
    out.extend_from_slice(&request.encode(correlation));
}
