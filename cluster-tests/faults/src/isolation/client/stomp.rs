//! The roles in STOMP 1.2.

use anyhow::{Result, bail};
use bytes::{BufMut, BytesMut};
use stomp_codec::{Command, Decoder, HeadWriter, Version};

use super::{Client, DURABLE, EXCHANGE, Progress, Role, Spec, Subscription};

const TRANSACTION: (&str, &str) = ("transaction", "open");

pub(super) struct Stomp {
    spec: Spec,
    decoder: Decoder,
}

impl Stomp {
    pub(super) fn start(spec: Spec, out: &mut BytesMut) -> Self {
        let (tenant, heartbeat) = (&*spec.tenant, format!("{},0", u32::from(spec.heartbeat_s) * 1000));
        let headers = [
            ("accept-version", "1.2"),
            ("host", tenant),
            ("login", tenant),
            ("passcode", tenant),
            ("heart-beat", &heartbeat),
        ];
        put(Command::Connect, &headers, &[], out);
        Stomp { spec, decoder: Decoder::default() }
    }
}

impl Client for Stomp {
    fn receive(&mut self, input: &mut BytesMut, out: &mut BytesMut, progress: &mut Progress) -> Result<()> {
        while let Some(frame) = self.decoder.decode(input, Version::V12, usize::MAX)? {
            match frame.command {
                Command::Connected => match self.spec.role {
                    Role::Subscriber(subscription) => subscribe(&self.spec.key(), subscription, out),
                    Role::Transaction => put(Command::Begin, &[TRANSACTION, ("receipt", "begin")], &[], out),
                    _ => progress.is_ready = true,
                },
                Command::Receipt => progress.on_declared(),
                Command::Message => progress.delivered += 1,
                _ => bail!("{}", String::from_utf8_lossy(&frame.body).trim()),
            }
        }
        Ok(())
    }

    fn publish(&mut self, _: usize, body: &[u8], out: &mut BytesMut) -> Result<()> {
        let (destination, length) = (format!("/topic/{}", self.spec.key()), body.len().to_string());
        let mut headers = vec![("destination", &*destination), ("content-length", &length)];
        headers.extend((self.spec.role == Role::Transaction).then_some(TRANSACTION));
        put(Command::Send, &headers, body, out);
        Ok(())
    }

    fn declare(&mut self, name: &str, out: &mut BytesMut) -> Result<()> {
        subscribe(name, Subscription::ManualAck, out);
        Ok(())
    }

    fn heartbeat(&self, out: &mut BytesMut) {
        out.put_u8(b'\n');
    }
}

fn subscribe(key: &str, subscription: Subscription, out: &mut BytesMut) {
    let (destination, ack) = match subscription {
        Subscription::AutoAck => (format!("/exchange/{EXCHANGE}/{key}"), "auto"),
        Subscription::ManualAck => (format!("/exchange/{EXCHANGE}/{key}"), "client"),
        Subscription::Durable => (format!("/amq/queue/{DURABLE}"), "client"),
    };
    put(Command::Subscribe, &[("id", key), ("destination", &destination), ("ack", ack), ("receipt", key)], &[], out);
}

fn put(command: Command, headers: &[(&str, &str)], body: &[u8], out: &mut BytesMut) {
    let mut head = HeadWriter::new(command, Version::V12, out);
    headers.iter().for_each(|(name, value)| head.header(name, value));
    head.finish();
    out.put_slice(body);
    out.put_u8(0);
}
