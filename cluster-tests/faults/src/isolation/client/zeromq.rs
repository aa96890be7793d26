//! The roles in ZMTP 3.1. The broker takes a PONG as an acknowledgement, so the client answers no PING.

use anyhow::{Context, Result, bail};
use bytes::{Buf, BufMut, BytesMut};
use zmtp_codec::frame::{self, Kind};

use super::{Client, DURABLE, EXCHANGE, Progress, Role, Spec, Subscription};

/// The signature, the version and the mechanism. The rest of a greeting is zero.
const GREETING: &[u8] = b"\xff\0\0\0\0\0\0\0\0\x7f\x03\x01PLAIN";
const GREETING_BYTES: usize = 64;
/// The context of the PING that follows a subscription, which has no answer of its own.
const SUBSCRIBED: &[u8] = b"subscribed";

pub(super) struct ZeroMq {
    spec: Spec,
    is_greeted: bool,
}

impl ZeroMq {
    pub(super) fn start(spec: Spec, out: &mut BytesMut) -> Self {
        out.put_slice(GREETING);
        out.put_bytes(0, GREETING_BYTES - GREETING.len());
        ZeroMq { spec, is_greeted: false }
    }

    fn socket_type(&self) -> &'static str {
        match self.spec.role {
            Role::Subscriber(Subscription::AutoAck) | Role::Declarer => "SUB",
            Role::Subscriber(_) => "PULL",
            _ => "PUSH",
        }
    }

    fn log_in(&self, out: &mut BytesMut) -> Result<()> {
        let (tenant, key) = (&self.spec.tenant, self.spec.key());
        let login = match self.spec.role {
            Role::Subscriber(Subscription::Durable) => format!("{tenant}:{tenant}?queue={DURABLE}"),
            Role::Subscriber(Subscription::ManualAck) => format!("{tenant}:{tenant}?queue={key}"),
            _ => format!("{tenant}:{tenant}?exchange={EXCHANGE}&key={key}"),
        };
        let (login_size, password_size) = ([u8::try_from(login.len())?], [u8::try_from(tenant.len())?]);
        frame::put(
            out,
            Kind::Command,
            &[b"\x05HELLO", &login_size, login.as_bytes(), &password_size, tenant.as_bytes()],
        );
        Ok(())
    }

    fn on_command(&mut self, command: &[u8], out: &mut BytesMut, progress: &mut Progress) -> Result<()> {
        let parts = command.split_first().and_then(|(size, rest)| rest.split_at_checked(usize::from(*size)));
        match parts.context("a command is malformed")? {
            (b"WELCOME", _) => {
                let kind = self.socket_type().as_bytes();
                let size = u32::try_from(kind.len())?.to_be_bytes();
                frame::put(out, Kind::Command, &[b"\x08INITIATE\x0bSocket-Type", &size, kind]);
            }
            (b"READY", _) if self.socket_type() == "SUB" => self.declare(&self.spec.key(), out)?,
            (b"READY", _) => progress.is_ready = true,
            (b"PONG", SUBSCRIBED) => progress.on_declared(),
            (b"ERROR", [_, reason @ ..]) => bail!("{}", String::from_utf8_lossy(reason)),
            _ => {}
        }
        Ok(())
    }

    /// Sends a PING whose TTL is two heartbeat intervals.
    fn ping(&self, context: &[u8], out: &mut BytesMut) {
        let ttl_deciseconds = self.spec.heartbeat_s * 20;
        frame::put(out, Kind::Command, &[b"\x04PING", &ttl_deciseconds.to_be_bytes(), context]);
    }
}

impl Client for ZeroMq {
    fn receive(&mut self, input: &mut BytesMut, out: &mut BytesMut, progress: &mut Progress) -> Result<()> {
        if !self.is_greeted {
            if input.len() < GREETING_BYTES {
                return Ok(());
            }
            input.advance(GREETING_BYTES);
            self.is_greeted = true;
            self.log_in(out)?;
        }
        while let Some((kind, body)) = frame::take(input, usize::MAX)? {
            match kind {
                Kind::Command => self.on_command(&body, out, progress)?,
                Kind::Last => progress.delivered += 1,
                Kind::More => {}
            }
        }
        Ok(())
    }

    fn publish(&mut self, _: usize, body: &[u8], out: &mut BytesMut) -> Result<()> {
        frame::put(out, Kind::Last, &[body]);
        Ok(())
    }

    fn declare(&mut self, name: &str, out: &mut BytesMut) -> Result<()> {
        frame::put(out, Kind::Command, &[b"\x09SUBSCRIBE", name.as_bytes()]);
        self.ping(SUBSCRIBED, out);
        Ok(())
    }

    fn heartbeat(&self, out: &mut BytesMut) {
        self.ping(&[], out);
    }
}
