//! A connection from the first byte until it carries load, and its end: the part where speed does not matter.

use std::{future::poll_fn, time::Duration};

use amqp_codec::{
    EncodeMethod, Method,
    frame::FrameKind,
    methods::{basic, channel},
};
pub(crate) use amqp091_client::CHANNEL;
use amqp091_client::{Config, Handshake, Login, scan::Frame};
use anyhow::{Context, Result, anyhow, bail};
use bytes::Bytes;
use mqtt_codec::Packet;
use tokio::time::timeout;
use types::{FieldTable, FieldValue, ShortStr};

use crate::{
    amqp10::Amqp10,
    args::Protocol,
    broker::Broker,
    link::Link,
    mqtt::{self, Mqtt, Session},
};

/// How long TCP, login and opening may take together.
pub(crate) const CONNECT_TIME_MAX: Duration = Duration::from_secs(10);

/// How long the broker may take to answer a method: a declare waits for Raft groups to be made.
pub(crate) const ANSWER_TIME_MAX: Duration = Duration::from_secs(60);

/// How long the broker may take to answer `connection.close`.
const CLOSE_TIME_MAX: Duration = Duration::from_secs(2);

/// The largest frame that the generator accepts. Unit: bytes.
const FRAME_MAX: u32 = 131_072;

/// How a connection is opened.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ConnectOptions {
    pub(crate) protocol: Protocol,
    /// Heartbeat interval in seconds; 0 has none.
    pub(crate) heartbeat_s: u16,
    /// How long TCP, login and opening may take together.
    pub(crate) time_max: Duration,
}

/// An open connection, with no channel at first.
#[derive(Debug)]
pub(crate) struct Client {
    pub(crate) link: Link,
    /// The agreed size of frames. Unit: bytes.
    pub(crate) frame_max: u32,
    /// The agreed heartbeat interval; zero is none.
    pub(crate) heartbeat_s: u16,
    /// The session of a connection that speaks AMQP 1.0. Such a connection has neither channels nor methods.
    pub(crate) amqp10: Option<Box<Amqp10>>,
    /// The same for MQTT.
    pub(crate) mqtt: Option<Box<Mqtt>>,
}

impl Client {
    /// Connects, logs in and opens the vhost. `name` is what the broker shows of the connection.
    ///
    /// # Errors
    /// When the broker cannot be reached, refuses, or takes too long. The message names the broker.
    pub(crate) async fn connect(broker: &Broker, name: &str, options: ConnectOptions) -> Result<Self> {
        Self::connect_with(broker, name, options, &Session::default()).await
    }

    /// As [`Client::connect`], with the session that an MQTT connection asks for.
    pub(crate) async fn connect_with(
        broker: &Broker,
        name: &str,
        options: ConnectOptions,
        session: &Session,
    ) -> Result<Self> {
        broker.check_scheme(options.protocol == Protocol::Mqtt)?;
        match timeout(options.time_max, Self::open(broker, name, options, session)).await {
            Ok(opened) => opened.with_context(|| format!("cannot connect to {broker}")),
            Err(_) => bail!("cannot connect to {broker}: no answer within {} s", options.time_max.as_secs_f32()),
        }
    }

    async fn open(broker: &Broker, name: &str, options: ConnectOptions, session: &Session) -> Result<Self> {
        let ConnectOptions { protocol, heartbeat_s, .. } = options;
        let link = Link::connect(broker, broker.uri.port).await?;
        let mut client = Client { link, frame_max: FRAME_MAX, heartbeat_s, amqp10: None, mqtt: None };
        if protocol == Protocol::Mqtt {
            let mqtt = Mqtt::open(&mut client.link, broker, session, heartbeat_s).await?;
            return Ok(Client {
                heartbeat_s: mqtt.keep_alive_s.unwrap_or(heartbeat_s),
                mqtt: Some(Box::new(mqtt)),
                ..client
            });
        }
        if protocol == Protocol::Amqp10 {
            client.amqp10 = Some(Box::new(Amqp10::open(&mut client.link, broker, name, heartbeat_s).await?));
            return Ok(client);
        }
        let mut handshake = Handshake::new(config(broker, name, heartbeat_s)?, client.link.output());
        loop {
            let method = client.receive().await?;
            if let Some(opened) = handshake.on_method(method, client.link.output())? {
                return Ok(Client { frame_max: opened.frame_max, ..client });
            }
        }
    }

    /// Returns the parts of a connection that was opened with MQTT.
    pub(crate) fn as_mqtt(&mut self) -> (&mut Mqtt, &mut Link) {
        (self.mqtt.as_mut().expect("the connection speaks MQTT"), &mut self.link)
    }

    /// Opens the connection's only channel.
    ///
    /// # Errors
    /// When the broker refuses or the connection is lost.
    pub(crate) async fn open_channel(&mut self) -> Result<()> {
        match self.call(CHANNEL, &channel::Open).await? {
            Method::ChannelOpenOk(_) => Ok(()),
            other => Err(unexpected(&other)),
        }
    }

    /// Sends a method and waits for the next method from the broker.
    ///
    /// # Errors
    /// When the broker closes channel or connection instead, or does not answer.
    pub(crate) async fn call(&mut self, channel: u16, method: &impl EncodeMethod) -> Result<Method> {
        self.link.push_method(channel, method);
        self.answer().await.with_context(|| format!("{} has failed", method.info().name))
    }

    /// Waits for the next method from the broker.
    ///
    /// # Errors
    /// When the broker closes channel or connection instead, or does not answer.
    pub(crate) async fn answer(&mut self) -> Result<Method> {
        match timeout(ANSWER_TIME_MAX, self.receive()).await {
            Ok(received) => received,
            Err(_) => bail!("no answer within {} s", ANSWER_TIME_MAX.as_secs()),
        }
    }

    /// Writes the output that waits, then reads the next method. Passes over heartbeats, content, and notices that
    /// publishers are blocked or not.
    async fn receive(&mut self) -> Result<Method> {
        poll_fn(|cx| self.link.poll_flush(cx)).await?;
        loop {
            while let Some(frame) = self.link.input.next_frame()? {
                if frame.kind == FrameKind::Method {
                    match notice(&frame)? {
                        Method::ConnectionBlocked(_) | Method::ConnectionUnblocked(_) => {}
                        method => return Ok(method),
                    }
                }
            }
            poll_fn(|cx| self.link.poll_fill(cx)).await?;
        }
    }

    /// Appends a heartbeat to the output.
    pub(crate) fn push_heartbeat(&mut self) {
        if self.mqtt.is_some() {
            return mqtt::push(&mut self.link, &Packet::PingReq);
        }
        let Some(amqp10) = &mut self.amqp10 else { return self.link.push_heartbeat() };
        amqp10.client.heartbeat();
        amqp10.transmit(&mut self.link);
    }

    /// Closes the connection in good order, as far as that goes quickly.
    pub(crate) async fn close(mut self) {
        if self.mqtt.is_some() {
            timeout(CLOSE_TIME_MAX, mqtt::close(&mut self.link)).await.ok();
            return;
        }
        if let Some(amqp10) = &mut self.amqp10 {
            timeout(CLOSE_TIME_MAX, amqp10.close(&mut self.link)).await.ok();
            return;
        }
        amqp091_client::close(self.link.output());
        let closing = async {
            // Whatever comes before the answer was under way already; an error is an end, too.
            while let Ok(method) = self.receive().await {
                if matches!(method, Method::ConnectionCloseOk(_)) {
                    break;
                }
            }
        };
        timeout(CLOSE_TIME_MAX, closing).await.ok();
    }
}

/// Decodes a method that comes rarely, with the codec.
///
/// # Errors
/// When the method ends the channel, the connection or a consumer, and when it cannot be decoded.
pub(crate) fn notice(frame: &Frame<'_>) -> Result<Method> {
    let method = Method::decode(Bytes::copy_from_slice(frame.payload))?;
    match &method {
        Method::ConnectionClose(close) => Err(closed("connection", close.reply_code, &close.reply_text)),
        Method::ChannelClose(close) => Err(closed("channel", close.reply_code, &close.reply_text)),
        Method::BasicCancel(basic::Cancel { consumer_tag, .. }) => {
            Err(anyhow!("the broker cancelled consumer '{consumer_tag}'"))
        }
        _ => Ok(method),
    }
}

/// The error for a method that is no answer to the request.
pub(crate) fn unexpected(method: &Method) -> anyhow::Error {
    anyhow!("the broker sent an unexpected {}", method.name())
}

fn closed(what: &str, code: u16, text: &ShortStr) -> anyhow::Error {
    anyhow!("the broker closed the {what}: {code} {text}")
}

fn config(broker: &Broker, name: &str, heartbeat_s: u16) -> Result<Config> {
    let text = |text: &str| FieldValue::LongStr(Bytes::copy_from_slice(text.as_bytes()));
    let mut properties = FieldTable::default();
    properties.push(ShortStr::from_static("product"), text("quorate perf"));
    properties.push(ShortStr::from_static("version"), text(env!("CARGO_PKG_VERSION")));
    properties.push(ShortStr::from_static("connection_name"), text(name));
    let Broker { uri, secure, .. } = broker;
    let login = match secure {
        Some(secure) if secure.is_external => Login::External,
        _ => Login::Plain { user: uri.user.clone(), password: uri.password.clone() },
    };
    let vhost = ShortStr::copy_from(&uri.vhost)?;
    Ok(Config { login, vhost, properties, heartbeat_s, frame_max: Some(FRAME_MAX), ..Config::default() })
}
