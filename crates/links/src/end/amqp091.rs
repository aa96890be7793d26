//! An AMQP 0-9-1 connection that one end has to itself.

mod calls;
mod channel;

use std::time::Duration;

use amqp_codec::Method;
use amqp091_client::{self as client, Client, Config};
use bytes::BytesMut;

pub(super) use self::channel::Channel;
use super::{
    Error, Event, Events, Requests, client_properties,
    remote::{EndWire, Wire, WireSettings},
};
use crate::uri::Login;

/// The largest frame that is read. Brokers send properties in one frame, whatever size was agreed. Unit: bytes.
const READ_FRAME_BYTES_MAX: u32 = 16 * 1024 * 1024;

pub(super) struct Amqp091 {
    client: Client,
    channel: Channel,
    /// Set once `connection.close` is sent.
    is_closing: bool,
}

/// Returns the settings of a client with one channel.
pub(super) fn config(settings: &WireSettings<'_>) -> Config {
    let login = match settings.uri.login.clone() {
        Login::Default => client::Login::guest(),
        Login::Plain { user, password } => client::Login::Plain { user, password },
        Login::External => client::Login::External,
    };
    Config {
        login,
        vhost: settings.uri.vhost.clone(),
        properties: client_properties(settings.name),
        heartbeat_s: settings.heartbeat_s,
        channel_max: 1,
        frame_max: None,
        read_frame_max: Some(READ_FRAME_BYTES_MAX),
        body_bytes_max: settings.message_bytes_max,
    }
}

impl Amqp091 {
    pub(super) fn new(settings: WireSettings<'_>) -> Self {
        let mut channel = Channel::new(client::CHANNEL, settings.spec, &settings.uri.vhost);
        let client = Client::new(config(&settings), &mut channel.output);
        Amqp091 { client, channel, is_closing: false }
    }
}

impl Wire for Amqp091 {
    fn receive(&mut self, input: &mut BytesMut, events: &mut Events) -> Result<(), Error> {
        while let Some(event) = self.client.poll_event(input, &mut self.channel.output)? {
            match event {
                // Only now has RabbitMQ acted on the last acknowledgements.
                client::Event::Method(Method::ChannelCloseOk(_)) if !self.is_closing => {
                    self.is_closing = true;
                    client::close(&mut self.channel.output);
                }
                event => events.extend(self.channel.on_event(event)?),
            }
            if matches!(events.back(), Some(Event::Delivery(delivery)) if delivery.is_too_large) {
                break;
            }
        }
        Ok(())
    }

    fn output(&mut self) -> &mut BytesMut {
        &mut self.channel.output
    }

    fn heartbeat(&mut self) -> Option<Duration> {
        if !self.is_closing {
            self.client.heartbeat(&mut self.channel.output);
        }
        None
    }
}

impl EndWire for Amqp091 {
    fn requests(&mut self) -> &mut dyn Requests {
        &mut self.channel
    }
}

impl From<client::Error> for Error {
    fn from(error: client::Error) -> Self {
        match error {
            client::Error::Closed(reason) => Error::of_code(reason.code, reason.text),
            other => Error::lost(other),
        }
    }
}
