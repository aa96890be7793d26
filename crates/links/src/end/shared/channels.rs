//! The channels of a shared connection: which are open, and the events that wait for each link. No IO and no clock.
//!
//! A frame on a closed channel makes a broker close the whole connection, so all output passes through here.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
};

use amqp_codec::{Method, frame::encode_method, methods::channel};
use amqp091_client::{self as client, Opened};
use bytes::BytesMut;
use tokio::sync::Notify;
use types::ShortStr;

use crate::end::{Error, Event, Events, amqp091::Channel};

/// The size of the events that a link takes before it checks its memory again. Unit: bytes.
const BATCH_BYTES: usize = 32 * 1024;

pub(super) struct Channels {
    /// Set while the socket is not read, because too many events wait.
    pub(super) is_paused: bool,
    opened: Option<Opened>,
    /// The reason why the connection has ended.
    error: Option<Error>,
    /// The reason why the broker blocks publishers.
    alarm: Option<ShortStr>,
    /// The channels that links have.
    attached: BTreeMap<u16, Slot>,
    /// The channels without a link that wait for their `close-ok`.
    abandoned: BTreeSet<u16>,
    free: VecDeque<u16>,
    waiting_bytes: usize,
    output: BytesMut,
    /// Wakes the connection's task.
    wake: Arc<Notify>,
}

struct Slot {
    state: State,
    waiting: VecDeque<client::Event>,
    /// The alarm that the link knows of.
    alarm: Option<ShortStr>,
    wake: Arc<Notify>,
}

/// The state of a channel at the broker, once that has read the output.
#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Closed,
    Open,
    Closing,
}

impl Channels {
    pub(super) fn new(wake: &Arc<Notify>) -> Self {
        Channels {
            is_paused: false,
            opened: None,
            error: None,
            alarm: None,
            attached: BTreeMap::new(),
            abandoned: BTreeSet::new(),
            free: VecDeque::new(),
            waiting_bytes: 0,
            output: BytesMut::new(),
            wake: Arc::clone(wake),
        }
    }

    /// Takes the result of the handshake.
    pub(super) fn open(&mut self, opened: Opened) {
        self.free = (1..=opened.channel_max).collect();
        self.opened = Some(opened);
    }

    /// Fails all channels. The first reason is kept.
    pub(super) fn end(&mut self, error: Error) {
        self.error.get_or_insert(error);
        self.output = BytesMut::new();
        self.wake_links();
    }

    pub(super) fn set_alarm(&mut self, alarm: Option<ShortStr>) {
        self.alarm = alarm;
        self.wake_links();
    }

    pub(super) fn may_have_room(&self) -> bool {
        self.error.is_none() && (self.opened.is_none() || !self.free.is_empty())
    }

    pub(super) fn links(&self) -> usize {
        self.attached.len()
    }

    pub(super) fn waiting_bytes(&self) -> usize {
        self.waiting_bytes
    }

    pub(super) fn is_held_up_by(&self, number: u16) -> bool {
        self.is_paused && self.links() > 1 && self.attached[&number].waiting.iter().any(is_message)
    }

    /// Gives a link a channel, if one is free. Its first event is [`client::Event::Opened`].
    pub(super) fn attach(&mut self, wake: &Arc<Notify>) -> Result<Option<u16>, Error> {
        self.check()?;
        let Some(opened) = self.opened.clone() else { return Ok(None) };
        let Some(number) = self.free.pop_front() else { return Ok(None) };
        self.attached.insert(
            number,
            Slot { state: State::Closed, waiting: VecDeque::new(), alarm: None, wake: Arc::clone(wake) },
        );
        self.receive(number, client::Event::Opened(opened));
        Ok(Some(number))
    }

    /// Takes a channel back, and closes it if its link has not.
    pub(super) fn detach(&mut self, number: u16) {
        let Some(slot) = self.attached.remove(&number) else { return };
        self.waiting_bytes -= slot.waiting.iter().map(bytes_of).sum::<usize>();
        if slot.state == State::Open {
            encode_method(&mut self.output, number, &channel::Close { reply_code: 200, ..channel::Close::default() });
        }
        if slot.state == State::Closed {
            self.free.push_back(number);
        } else {
            self.abandoned.insert(number);
        }
        self.wake.notify_one();
    }

    /// Keeps an event from the broker for the link that has this channel.
    pub(super) fn receive(&mut self, number: u16, event: client::Event) {
        let is_close_ok = matches!(event, client::Event::Method(Method::ChannelCloseOk(_)));
        let Some(slot) = self.attached.get_mut(&number) else {
            if is_close_ok && self.abandoned.remove(&number) {
                self.free.push_back(number);
            }
            return;
        };
        // If both sides close at once, the broker's `close-ok` still follows its `close`.
        if slot.state == State::Closing && !is_close_ok {
            return;
        }
        if is_close_ok || matches!(event, client::Event::ChannelClosed(_)) {
            slot.state = State::Closed;
        }
        self.waiting_bytes += bytes_of(&event);
        slot.waiting.push_back(event);
        slot.wake.notify_one();
    }

    /// Takes a link's output, and gives it a batch of its events. Without `has_room`, it gets no message.
    pub(super) fn exchange(&mut self, channel: &mut Channel, events: &mut Events, has_room: bool) -> Result<(), Error> {
        let slot = self.attached.get_mut(&channel.number).expect("a channel is attached until its end is dropped");
        if slot.alarm != self.alarm {
            slot.alarm.clone_from(&self.alarm);
            events.push_back(Event::Blocked(self.alarm.as_ref().map(ShortStr::to_string)));
        }
        slot.send(channel, &mut self.output);
        let mut taken_bytes = 0;
        let mut result = Ok(());
        while result.is_ok()
            && (taken_bytes < BATCH_BYTES || events.is_empty())
            && let Some(event) = slot.next_event(has_room)
        {
            taken_bytes += bytes_of(&event);
            // The channel answers these with `channel.open`.
            if matches!(event, client::Event::Opened(_) | client::Event::ChannelClosed(_)) && !channel.is_closing {
                slot.state = State::Open;
            }
            result = channel.on_event(event).map(|event| events.extend(event));
            slot.send(channel, &mut self.output);
        }
        self.waiting_bytes -= taken_bytes;
        if !self.output.is_empty() || (self.is_paused && taken_bytes > 0) {
            self.wake.notify_one();
        }
        result?;
        // The confirms that came before the connection ended still count.
        if events.is_empty() { self.check() } else { Ok(()) }
    }

    pub(super) fn move_output(&mut self, output: &mut BytesMut) {
        output.unsplit(std::mem::take(&mut self.output));
    }

    fn check(&self) -> Result<(), Error> {
        self.error.clone().map_or(Ok(()), Err)
    }

    fn wake_links(&self) {
        for slot in self.attached.values() {
            slot.wake.notify_one();
        }
    }
}

impl Slot {
    /// Moves the channel's output to the connection's, or drops it if the channel is not open.
    fn send(&mut self, channel: &mut Channel, output: &mut BytesMut) {
        let frames = std::mem::take(&mut channel.output);
        if self.state != State::Open {
            return;
        }
        output.unsplit(frames);
        if channel.is_closing {
            self.state = State::Closing;
        }
    }

    fn next_event(&mut self, has_room: bool) -> Option<client::Event> {
        match self.waiting.front() {
            Some(event) if is_message(event) && !has_room => None,
            Some(_) => self.waiting.pop_front(),
            None => {
                self.waiting.shrink_to_fit();
                None
            }
        }
    }
}

fn is_message(event: &client::Event) -> bool {
    matches!(event, client::Event::Message(_) | client::Event::Oversized(_))
}

/// Returns about how much memory an event takes. Unit: bytes.
fn bytes_of(event: &client::Event) -> usize {
    let content = match event {
        client::Event::Message(message) | client::Event::Oversized(message) => {
            message.properties.len() + message.body.len()
        }
        _ => 0,
    };
    size_of::<client::Event>() + content
}

#[cfg(test)]
mod tests;
