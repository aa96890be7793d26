//! A connection of the stream protocol, as far as one publisher or one reader needs it.

use std::future::poll_fn;

use anyhow::{Context, Result, bail, ensure};
use bytes::{Buf, BufMut};
use tokio::time::timeout;

use crate::{
    broker::Broker,
    client::{ANSWER_TIME_MAX, CONNECT_TIME_MAX},
    link::Link,
};

const PEER_PROPERTIES: u16 = 0x11;
const SASL_HANDSHAKE: u16 = 0x12;
const SASL_AUTHENTICATE: u16 = 0x13;
const TUNE: u16 = 0x14;
const OPEN: u16 = 0x15;
const HEARTBEAT: u16 = 0x17;
/// The bit of a key that marks an answer, and the code of success.
const ANSWER: u16 = 0x8000;
const OK: u16 = 1;
/// The largest frame that RabbitMQ's clients send. Unit: bytes.
const FRAME_MAX: u32 = 1024 * 1024;

/// A connection that is logged in.
#[derive(Debug)]
pub(super) struct Connection {
    link: Link,
    /// The largest frame that the broker takes. Unit: bytes.
    pub(super) frame_max: u32,
}

impl Connection {
    /// Connects to that port of the broker.
    pub(super) async fn connect(broker: &Broker, port: u16) -> Result<Self> {
        let opened = timeout(CONNECT_TIME_MAX, Self::open(broker, port)).await.context("no answer").flatten();
        opened.with_context(|| format!("cannot use the stream protocol at port {port} of {}", broker.uri.host))
    }

    async fn open(broker: &Broker, port: u16) -> Result<Self> {
        let (uri, link) = (&broker.uri, Link::connect(broker, port).await?);
        let mut this = Connection { link, frame_max: FRAME_MAX };
        this.call(PEER_PROPERTIES, "the handshake", &[0; 4]).await?;
        this.call(SASL_HANDSHAKE, "the handshake", &[]).await?;
        let login = format!("\0{}\0{}", uri.user, uri.password);
        let login = [&string("PLAIN")?[..], &u32::try_from(login.len())?.to_be_bytes(), login.as_bytes()].concat();
        this.call(SASL_AUTHENTICATE, "the login", &login).await?;
        let offered = this.receive(TUNE, |mut tune| Ok(tune.try_get_u32()?)).await?;
        this.frame_max = if offered == 0 { FRAME_MAX } else { offered.min(FRAME_MAX) };
        this.push(TUNE, &[this.frame_max.to_be_bytes(), [0; 4]].concat())?;
        this.call(OPEN, "the vhost", &string(&uri.vhost)?).await?;
        Ok(this)
    }

    /// Appends a frame to the output, which [`Connection::receive`] writes.
    pub(super) fn push(&mut self, key: u16, content: &[u8]) -> Result<()> {
        let mut head = [0; 8];
        let mut room = &mut head[..];
        room.put_u32(u32::try_from(4 + content.len())?);
        room.put_u16(key);
        room.put_u16(1);
        self.link.push_bytes(&head);
        self.link.push_bytes(content);
        Ok(())
    }

    /// Sends a request, and waits for its success. Only one is under way, so all have the correlation id 0.
    pub(super) async fn call(&mut self, key: u16, what: &str, content: &[u8]) -> Result<()> {
        self.push(key, &[&[0; 4], content].concat())?;
        let code = self.receive(key | ANSWER, |answer| Ok(answer.get(4..).unwrap_or_default().try_get_u16()?)).await?;
        ensure!(code == OK, "the broker refused {what} with code {code:#04x}");
        Ok(())
    }

    /// Gives the content of the next frame to `read`; it must have that key. Writes the output before it waits.
    pub(super) async fn receive<T>(&mut self, key: u16, read: impl FnOnce(&[u8]) -> Result<T>) -> Result<T> {
        loop {
            while let Some(mut frame) = self.link.input.next_sized() {
                match (frame.try_get_u16()?, frame.try_get_u16()?) {
                    (HEARTBEAT, _) => {}
                    (found, 1) if found == key => return read(frame),
                    (found, _) => bail!("the broker sent a frame with key {found:#04x} instead of {key:#04x}"),
                }
            }
            let exchange = async {
                poll_fn(|cx| self.link.poll_flush(cx)).await?;
                poll_fn(|cx| self.link.poll_fill(cx)).await
            };
            let silent = || format!("no answer within {} s", ANSWER_TIME_MAX.as_secs());
            timeout(ANSWER_TIME_MAX, exchange).await.ok().with_context(silent)??;
        }
    }
}

/// Encodes a string.
pub(super) fn string(text: &str) -> Result<Vec<u8>> {
    Ok([&u16::try_from(text.len())?.to_be_bytes(), text.as_bytes()].concat())
}
