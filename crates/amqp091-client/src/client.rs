//! Turns the server's frames into events.

use amqp_codec::{
    EncodeMethod, Method,
    content::{Content, encode_message},
    frame::{self, FrameKind, RawFrame},
    methods::channel,
};
use bytes::{Bytes, BytesMut};

use crate::{CHANNEL, CloseReason, Config, Error, Event, Handshake, content::Assembly, handshake::FRAME_MAX_DEFAULT};

/// The state of one connection.
#[derive(Debug)]
pub struct Client {
    /// `None` once the virtual host is open.
    handshake: Option<Handshake>,
    /// The arriving message of each channel, by its number.
    assemblies: Vec<Assembly>,
    channel_max: u16,
    frame_max: u32,
    read_frame_max: Option<u32>,
    body_bytes_max: usize,
}

impl Client {
    /// Begins the handshake by appending the protocol header to the output.
    pub fn new(config: Config, output: &mut BytesMut) -> Self {
        Client {
            assemblies: Vec::new(),
            channel_max: config.channel_max,
            frame_max: FRAME_MAX_DEFAULT,
            read_frame_max: config.read_frame_max,
            body_bytes_max: config.body_bytes_max,
            handshake: Some(Handshake::new(config, output)),
        }
    }

    /// Takes frames from the input until they make an event, and appends the replies that they need to the output.
    /// Returns `None` if more input is needed.
    ///
    /// # Errors
    /// When the server closes the connection or violates the protocol.
    pub fn poll_event(&mut self, input: &mut BytesMut, output: &mut BytesMut) -> Result<Option<Event>, Error> {
        Ok(self.poll_channel_event(input, output)?.map(|(_, event)| event))
    }

    /// As [`Client::poll_event`], with the number of the event's channel. The connection itself has the number zero.
    ///
    /// # Errors
    /// When the server closes the connection or violates the protocol.
    pub fn poll_channel_event(
        &mut self,
        input: &mut BytesMut,
        output: &mut BytesMut,
    ) -> Result<Option<(u16, Event)>, Error> {
        let awaits_start = self.handshake.as_ref().is_some_and(Handshake::awaits_start);
        if awaits_start && input.first().is_some_and(|kind| *kind != FrameKind::Method.octet()) {
            return Err(Error::WrongProtocol);
        }
        let frame_max = self.read_frame_max.unwrap_or(self.frame_max);
        while let Some(frame) = frame::decode_frame(input, frame_max).map_err(Error::violation)? {
            let number = frame.channel;
            if let Some(event) = self.on_frame(frame, output)? {
                return Ok(Some((number, event)));
            }
        }
        Ok(None)
    }

    /// Appends a `basic.publish` with its encoded properties and its body, in frames of the agreed size.
    pub fn publish(&self, output: &mut BytesMut, method: &impl EncodeMethod, properties: &[u8], body: &[u8]) {
        encode_message(output, CHANNEL, self.frame_max, method, &Content { properties, body: &[body] });
    }

    /// Appends a heartbeat, unless the handshake is incomplete or other output is waiting.
    pub fn heartbeat(&self, output: &mut BytesMut) {
        if self.handshake.is_none() && output.is_empty() {
            frame::encode_heartbeat(output);
        }
    }

    fn on_frame(&mut self, frame: RawFrame, output: &mut BytesMut) -> Result<Option<Event>, Error> {
        // A message that one channel holds must not keep the input of all others in memory.
        let payload = if self.channel_max > 1 { Bytes::copy_from_slice(&frame.payload) } else { frame.payload };
        let body_bytes_max = self.body_bytes_max;
        match frame.kind {
            FrameKind::Method => {
                let method = Method::decode(payload).map_err(Error::violation)?;
                self.on_method(frame.channel, method, output)
            }
            FrameKind::Header => self.assembly(frame.channel)?.on_header(payload, body_bytes_max),
            FrameKind::Body => self.assembly(frame.channel)?.on_body(payload),
            FrameKind::Heartbeat => Ok(None),
        }
    }

    fn assembly(&mut self, number: u16) -> Result<&mut Assembly, Error> {
        if number == 0 || number > self.channel_max {
            return Err(Error::Violation(format!("unexpected frame on channel {number}")));
        }
        let index = usize::from(number);
        if index >= self.assemblies.len() {
            self.assemblies.resize_with(index + 1, Assembly::default);
        }
        Ok(&mut self.assemblies[index])
    }

    fn on_method(&mut self, number: u16, method: Method, output: &mut BytesMut) -> Result<Option<Event>, Error> {
        if let Some(handshake) = &mut self.handshake {
            let Some(opened) = handshake.on_method(method, output)? else { return Ok(None) };
            self.handshake = None;
            self.frame_max = opened.frame_max;
            return Ok(Some(Event::Opened(opened)));
        }
        match method {
            Method::ConnectionClose(close) => Err(Error::closed(&close)),
            Method::ChannelClose(close) => {
                *self.assembly(number)? = Assembly::Idle;
                frame::encode_method(output, number, &channel::CloseOk);
                let reason = CloseReason { code: close.reply_code, text: close.reply_text.to_string() };
                Ok(Some(Event::ChannelClosed(reason)))
            }
            method if method.has_content() => {
                self.assembly(number)?.on_method(method)?;
                Ok(None)
            }
            method => Ok(Some(Event::Method(method))),
        }
    }
}

#[cfg(test)]
mod tests;
