//! Delays closing a channel until the broker has responded to the client's earlier requests on it.
//!
//! The broker may respond asynchronously. For example, it reports a missing exchange only after querying the cluster.
//! If the channel closed first, the client would never receive that error, a returned message or a reply. The channel
//! therefore drains before it closes: it accepts no more input, but stays open for the broker's output.

use amqp_codec::methods::{Method, channel, connection};

use super::Connection;
use crate::{Event, channel::Channel, fault::Fault};

/// The reason why a channel is draining.
#[derive(Debug)]
pub(super) enum Draining {
    /// The client has sent `channel.close`.
    ChannelClose,
    /// The client has sent `connection.close`.
    ConnectionClose,
    /// The client has caused a channel error.
    Fault(Fault),
}

impl Connection {
    /// Enables draining of channels before they are closed.
    ///
    /// When the client closes a channel or the connection, or causes a channel error, the broker gets an
    /// [`Event::Method`] with a `channel.close` for each affected channel. It sends its pending responses, and then
    /// calls [`Connection::channel_drained`] or reports an error as usual. Other channels keep working until a frame
    /// arrives for a draining channel; all input is then paused until that channel has drained.
    pub fn drain_before_closing(&mut self) {
        self.drains = true;
    }

    /// Closes a draining channel once the broker has sent all its responses. Does nothing for other channels.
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

    /// Handles the client's `channel.close`.
    pub(super) fn client_closes_channel(&mut self, number: u16, close: &channel::Close) {
        if self.drains {
            self.start_draining(number, Draining::ChannelClose, close.clone());
        } else {
            self.close_channel(number);
        }
    }

    /// Handles an error that the connection has detected in one of a channel's frames.
    pub(super) fn channel_fault(&mut self, number: u16, fault: Fault) {
        if self.drains && !fault.code.is_hard_error() && self.channel_if_open(number).is_some() {
            let close = fault.channel_close();
            self.start_draining(number, Draining::Fault(fault), close);
        } else {
            self.fail_channel(number, fault);
        }
    }

    /// Handles the client's `connection.close`.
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

    /// Stops draining a channel that the server has closed with an error. If the client had also sent `channel.close`,
    /// its `close-ok` is sent now, after the server's `channel.close`.
    pub(super) fn stop_draining(&mut self, number: u16) {
        if let Some(Draining::ChannelClose) = self.draining.remove(&number) {
            self.write(number, &channel::CloseOk {});
        }
        self.leave_if_drained();
    }

    /// Returns true if input is paused until a channel has drained: the next frame is for a draining channel, or the
    /// client has sent `connection.close`.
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
