//! One session: its windows, and the frames that concern all its links (part 2, section 2.5).
//!
//! The server's incoming window never closes. Link credit limits what a client sends, since that can be withheld from
//! publishers while the links that manage queues or commit transactions go on.

mod credit;
mod incoming;
mod link;
mod links;
mod outgoing;
mod settling;

use std::collections::{BTreeMap, VecDeque};

use amqp10_codec::{Begin, End, Error, Flow, Performative, condition};
use bytes::Bytes;

use self::{
    link::{Link, LinkState, Side},
    outgoing::Queued,
};
use crate::{
    DetachCause, Event, LinkId, LinkStatus, SessionState,
    numbers::{Numbers, window_left},
    runs::Runs,
    shared::Shared,
};

/// The incoming and outgoing window that the server announces. Some clients compute with signed numbers. Unit: frames.
const WINDOW: u32 = 1 << 24;

/// An error in a client's frame, with the scope that it ends.
#[derive(Debug)]
pub(crate) enum Fault {
    Session(Error),
    Connection(Error),
}

#[derive(Debug)]
pub(crate) struct Session {
    id: u64,
    /// The channel on which the server sends.
    pub(crate) channel: u16,
    state: State,
    next_incoming_id: u32,
    /// The transfer frames that have come since the window was last announced.
    received_frames: u32,
    next_outgoing_id: u32,
    /// The transfer frames that the client accepts.
    remote_window: u32,
    /// The number of the next delivery. Its lower half is the delivery id.
    next_delivery: u64,
    /// The deliveries that the client has not settled: the link's serial and the broker's number, by delivery number.
    unsettled: Runs<u64>,
    /// The ids of deliveries whose links have ended before their outcomes.
    taken_back: Vec<types::SeqRange>,
    /// Deliveries that wait for the client's window.
    backlog: VecDeque<Queued>,
    links: BTreeMap<u64, Link>,
    next_link: u64,
    /// The serials of the links, by the client's handles.
    by_handle: BTreeMap<u32, u64>,
    handles: Numbers,
    remote_handle_max: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Mapped,
    /// The client has sent `end`. The answer waits until the broker has released all links.
    EndReceived,
    /// The server has sent `end`, and ignores all frames but the client's `end`.
    Discarding,
    Unmapped,
}

impl Session {
    /// Answers a `begin`, which has come on `remote_channel`.
    pub(crate) fn begin(shared: &mut Shared, id: u64, channel: u16, remote_channel: u16, begin: &Begin) -> Self {
        let answer = Begin {
            remote_channel: Some(remote_channel),
            incoming_window: WINDOW,
            outgoing_window: WINDOW,
            handle_max: shared.config.handle_max,
            ..Begin::default()
        };
        shared.send(channel, &answer);
        Session {
            id,
            channel,
            state: State::Mapped,
            next_incoming_id: begin.next_outgoing_id,
            received_frames: 0,
            next_outgoing_id: 0,
            remote_window: begin.incoming_window,
            next_delivery: 0,
            unsettled: Runs::default(),
            taken_back: Vec::new(),
            backlog: VecDeque::new(),
            links: BTreeMap::new(),
            next_link: 0,
            by_handle: BTreeMap::new(),
            handles: Numbers::default(),
            remote_handle_max: begin.handle_max,
        }
    }

    /// Returns whether both ends have sent `end`.
    pub(crate) fn is_over(&self) -> bool {
        self.state == State::Unmapped
    }

    pub(crate) fn state(&self, shared: &Shared) -> SessionState {
        let attached = self.links.iter().filter(|(_, link)| link.state == LinkState::Attached);
        let links = attached.map(|(serial, link)| {
            let (is_incoming, (delivery_count, credit), message_bytes_max) = match &link.side {
                Side::Incoming(incoming) => (true, incoming.count_and_credit(), shared.config.message_bytes_max),
                Side::Outgoing(outgoing) => (false, outgoing.count_and_credit(), outgoing.message_bytes_max),
            };
            let (id, handle, settle_mode) = (self.link_id(*serial), link.handle, link.snd_settle_mode);
            LinkStatus { id, handle, is_incoming, settle_mode, message_bytes_max, delivery_count, credit }
        });
        SessionState {
            channel: self.channel,
            next_incoming_id: self.next_incoming_id,
            incoming_window: WINDOW - self.received_frames,
            next_outgoing_id: self.next_outgoing_id,
            remote_incoming_window: self.remote_window,
            links: links.collect(),
        }
    }

    /// Acts on a frame of the session.
    ///
    /// # Errors
    /// When the connection has to close.
    #[inline]
    pub(crate) fn handle(&mut self, shared: &mut Shared, frame: Performative, payload: Bytes) -> Result<(), Error> {
        let handled = match frame {
            Performative::End(_) => {
                self.on_end(shared);
                Ok(())
            }
            _ if self.state != State::Mapped => Ok(()),
            Performative::Transfer(transfer) => self.on_transfer(shared, &transfer, payload),
            Performative::Disposition(disposition) => self.on_disposition(shared, disposition),
            Performative::Flow(flow) => self.on_flow(shared, &flow),
            Performative::Attach(attach) => self.on_attach(shared, attach),
            Performative::Detach(detach) => self.on_detach(shared, &detach),
            Performative::Open(_) | Performative::Begin(_) | Performative::Close(_) => Ok(()),
        };
        match handled {
            Ok(()) => {}
            Err(Fault::Session(error)) => self.fail(shared, error),
            Err(Fault::Connection(error)) => return Err(error),
        }
        Ok(())
    }

    fn on_flow(&mut self, shared: &mut Shared, flow: &Flow) -> Result<(), Fault> {
        let was_closed = self.remote_window == 0;
        self.remote_window =
            window_left(self.next_outgoing_id, flow.next_incoming_id.unwrap_or_default(), flow.incoming_window);
        match flow.handle {
            Some(handle) => {
                let serial = self.serial_of(handle)?;
                match self.links.get(&serial).filter(|link| link.takes_frames()).map(|link| &link.side) {
                    Some(Side::Incoming(_)) => self.on_sender_flow(shared, serial, flow),
                    Some(Side::Outgoing(_)) => self.on_receiver_flow(shared, serial, flow),
                    None => {}
                }
            }
            None if flow.link_credit.is_some() || flow.delivery_count.is_some() || flow.available.is_some() => {
                let description = "a flow without a handle has the fields of a link";
                return Err(Fault::Session(Error::new(condition::INVALID_FIELD, description)));
            }
            None if flow.echo => self.send_flow(shared, Flow::default()),
            None => {}
        }
        self.send_backlog(shared);
        if was_closed && self.remote_window > 0 {
            shared.emit(Event::WindowOpened);
        }
        Ok(())
    }

    pub(crate) fn ask_for_flow(&mut self, shared: &mut Shared) {
        if self.state == State::Mapped {
            self.send_flow(shared, Flow { echo: true, ..Flow::default() });
        }
    }

    /// Sends the state of a link, or none, with that of the session.
    fn send_flow(&mut self, shared: &mut Shared, link: Flow) {
        self.received_frames = 0;
        let flow = Flow {
            next_incoming_id: Some(self.next_incoming_id),
            incoming_window: WINDOW,
            next_outgoing_id: self.next_outgoing_id,
            outgoing_window: WINDOW,
            ..link
        };
        shared.send(self.channel, &flow);
    }

    #[inline]
    fn count_received_frame(&mut self, shared: &mut Shared) {
        self.next_incoming_id = self.next_incoming_id.wrapping_add(1);
        self.received_frames += 1;
        if self.received_frames >= WINDOW / 2 {
            self.send_flow(shared, Flow::default());
        }
    }

    fn on_end(&mut self, shared: &mut Shared) {
        if self.state == State::Discarding {
            self.state = State::Unmapped;
            return;
        }
        self.state = State::EndReceived;
        self.end_links(shared, &DetachCause::Ended);
        self.answer_end(shared);
    }

    /// Answers the client's `end` if the broker has released all links.
    fn answer_end(&mut self, shared: &mut Shared) {
        if self.state == State::EndReceived && self.links.is_empty() {
            shared.send(self.channel, &End::default());
            self.state = State::Unmapped;
        }
    }

    fn fail(&mut self, shared: &mut Shared, error: Error) {
        self.abandon(shared, &DetachCause::Failed);
        shared.send(self.channel, &End { error: Some(shared.fitted(error)) });
        self.state = State::Discarding;
    }

    /// Ends all links, and forgets them without waiting for the broker.
    pub(crate) fn abandon(&mut self, shared: &mut Shared, cause: &DetachCause) {
        self.end_links(shared, cause);
        shared.links -= std::mem::take(&mut self.links).len();
    }

    #[inline]
    fn serial_of(&self, handle: u32) -> Result<u64, Fault> {
        let unknown = || Error::new(condition::UNATTACHED_HANDLE, format!("no link is attached with handle {handle}"));
        self.by_handle.get(&handle).copied().ok_or_else(|| Fault::Session(unknown()))
    }

    #[inline]
    fn link_id(&self, serial: u64) -> LinkId {
        LinkId { session: self.id, serial }
    }
}
