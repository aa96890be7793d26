//! Closes a channel only after the broker has answered what the client sent on it before.
//!
//! The broker may answer an event later: it reports a missing exchange after it has asked the cluster. A close that
//! overtook such an error, a returned message or a reply would hide it. So the channel drains first: it stays open for
//! the broker's output, and takes no more input.

use amqp_codec::methods::{Method, channel, connection};

use super::Connection;
use crate::{Event, channel::Channel, fault::Fault};

/// Why a channel drains.
#[derive(Debug)]
pub(super) enum Draining {
    /// The client has sent `channel.close`.
    ChannelClose,
    /// The client has sent `connection.close`.
    ConnectionClose,
    /// The client has made an error that closes the channel.
    Fault(Fault),
}

impl Connection {
    /// Lets channels drain before they are closed, from now on.
    ///
    /// When the client closes a channel or the connection, or makes an error that closes a channel, the broker gets an
    /// [`Event::Method`] with a `channel.close` for each channel concerned. It sends what it still owes the client, and
    /// then calls [`Connection::channel_drained`] or reports an error as usual. Other channels go on meanwhile, but
    /// input is held from the next frame for a draining channel on.
    pub fn drain_before_closing(&mut self) {
        self.drains = true;
    }

    /// Closes a draining channel, on which the broker has nothing more to send. Does nothing for other channels.
    pub fn channel_drained(&mut self, channel: u16) {
        match self.draining.remove(&channel) {
            None => {}
            Some(Draining::ChannelClose) => self.close_channel(channel),
            Some(Draining::Fault(fault)) => self.fail_channel(channel, fault),
            Some(Draining::ConnectionClose) => {
                self.flush_confirms();
                if let Some(Channel::Open(open)) = self.channels.remove(&channel) {
                    self.end_channel(channel, &open);
                }
            }
        }
        self.leave_if_drained();
    }

    /// Acts on the client's `channel.close`.
    pub(super) fn client_closes_channel(&mut self, number: u16, close: &channel::Close) {
        if self.drains {
            self.start_draining(number, Draining::ChannelClose, close.clone());
        } else {
            self.close_channel(number);
        }
    }

    /// Acts on an error that the connection has found in a frame for a channel.
    pub(super) fn channel_fault(&mut self, number: u16, fault: Fault) {
        if self.drains && !fault.code.is_hard_error() && self.channel_if_open(number).is_some() {
            let close = fault.channel_close();
            self.start_draining(number, Draining::Fault(fault), close);
        } else {
            self.fail_channel(number, fault);
        }
    }

    /// Acts on the client's `connection.close`.
    pub(super) fn client_closes(&mut self, close: connection::Close) {
        let close = connection::Close { reply_text: close.reply_text.compact(), ..close };
        if self.drains {
            let connection::Close { reply_code, reply_text, class_id, method_id } = close.clone();
            let close = channel::Close { reply_code, reply_text, class_id, method_id };
            for number in self.channels.keys().copied().collect::<Vec<_>>() {
                if self.channel_if_open(number).is_some() && !self.draining.contains_key(&number) {
                    self.start_draining(number, Draining::ConnectionClose, close.clone());
                }
            }
        }
        self.client_close = Some(Box::new(close));
        self.leave_if_drained();
    }

    /// Notes that an error of the broker has closed a channel, which may have been draining. A `channel.close` of the
    /// client has then crossed the server's, and is answered after it.
    pub(super) fn stop_draining(&mut self, number: u16) {
        if let Some(Draining::ChannelClose) = self.draining.remove(&number) {
            self.write(number, &channel::CloseOk {});
        }
        self.leave_if_drained();
    }

    /// Whether the next frame, or the answer to the client's `connection.close`, waits for a channel to drain.
    pub(super) fn waits_for_drain(&self) -> bool {
        !self.draining.is_empty()
            && (self.client_close.is_some()
                || self.next_frame_channel().is_some_and(|number| self.draining.contains_key(&number)))
    }

    fn start_draining(&mut self, number: u16, reason: Draining, close: channel::Close) {
        self.draining.insert(number, reason);
        self.events.push(Event::Method { channel: number, method: Method::ChannelClose(close) });
    }

    fn leave_if_drained(&mut self) {
        if self.draining.is_empty()
            && !self.phase.is_over()
            && let Some(close) = self.client_close.take()
        {
            self.leave(&close);
        }
    }
}
