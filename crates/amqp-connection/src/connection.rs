//! The type [`Connection`]: its state, and the calls that pass in bytes and time and take out events and bytes.
//!
//! Frames are taken one by one when an event is polled, so that the broker has acted on one frame before the next is
//! looked at. From here the reader goes to [`input`] (frames), [`handshake`] (channel zero), [`channels`],
//! [`transaction`] (tx), [`answers`] (what the broker says), [`draining`] and [`close`] (how it ends).

mod answers;
mod channels;
mod close;
mod draining;
mod handshake;
mod input;
mod transaction;

use std::{collections::BTreeMap, fmt, sync::Arc};

use amqp_codec::methods::connection::Close;
use amqp_codec::segments::Segments;
use bytes::{Bytes, BytesMut};
use types::{
    ShortStr, Timestamp,
    timers::{Due, Timers},
};

use self::draining::Draining;
pub use self::{answers::Tuning, channels::ChannelStats, close::CloseReason};
use crate::{
    Config, Event,
    channel::{Channel, OpenChannel},
    events::Events,
    phase::Phase,
};

/// The server side of one AMQP 0-9-1 connection.
///
/// Every `now` must come from one clock that does not jump. It counts milliseconds from any start, since only
/// differences matter.
pub struct Connection {
    config: Arc<Config>,
    phase: Phase,
    /// The last moment that was known.
    now: Timestamp,
    timers: Timers,
    /// Whole frames that are not looked at yet; now and then the start of one behind them.
    input: BytesMut,
    /// No more bytes will come.
    eof: bool,
    /// Frames cannot be told from each other any more: bytes that come are dropped.
    deaf: bool,
    events: Events,
    output: Segments,
    /// Channels in use, by number.
    channels: BTreeMap<u16, Channel>,
    /// Channels whose confirms are not all in the output.
    unflushed: Vec<u16>,
    /// Over all channels: messages that are not complete, and how much of their bodies has come.
    unfinished: Unfinished,
    tuning: Tuning,
    capabilities: Capabilities,
    mechanism: ShortStr,
    blocked: Blocked,
    close_reason: Option<CloseReason>,
    /// What the client is told when the broker has released what belonged to the connection; none when it is the client
    /// that closes.
    farewell: Option<Box<Close>>,
    /// Set by [`Connection::drain_before_closing`].
    drains: bool,
    /// The channels that are draining, with the reason for each.
    draining: BTreeMap<u16, Draining>,
    /// The client's `connection.close`, kept until all channels have drained or the server has sent its own close.
    client_close: Option<Box<Close>>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Unfinished {
    messages: usize,
    bytes: usize,
}

/// What the client says that it understands.
#[derive(Clone, Copy, Debug, Default)]
struct Capabilities {
    /// In the order of the names that are known.
    known: [bool; 9],
}

/// `connection.blocked` is sent to publishers alone.
#[derive(Debug, Default)]
struct Blocked {
    reason: Option<ShortStr>,
    is_told: bool,
    has_published: bool,
}

impl Connection {
    /// Starts the connection of a client that has just connected. Its protocol header is awaited.
    pub fn new(config: Arc<Config>, now: Timestamp) -> Self {
        let timers = Timers::new(now, config.handshake_timeout_ms);
        Connection {
            config,
            phase: Phase::Header,
            now,
            timers,
            input: BytesMut::new(),
            eof: false,
            deaf: false,
            events: Events::default(),
            output: Segments::new(),
            channels: BTreeMap::new(),
            unflushed: Vec::new(),
            unfinished: Unfinished::default(),
            tuning: Tuning::INITIAL,
            capabilities: Capabilities::default(),
            mechanism: ShortStr::EMPTY,
            blocked: Blocked::default(),
            close_reason: None,
            farewell: None,
            drains: false,
            draining: BTreeMap::new(),
            client_close: None,
        }
    }

    /// The settings with which the connection was made.
    pub fn config(&self) -> &Arc<Config> {
        &self.config
    }

    /// Stops the timeout of the handshake, for a caller that has handed the socket to another protocol.
    pub fn stop_handshake_timeout(&mut self) {
        self.timers.hold_handshake();
    }

    /// Takes whole frames from the front of `buf`, to which the caller appends what it receives, and leaves a frame
    /// there that is not complete. A frame that is too large is taken at once, so that `buf` never has to hold more
    /// than one frame. The frames take effect as [`Connection::poll_event`] is called.
    pub fn handle_bytes(&mut self, now: Timestamp, buf: &mut BytesMut) {
        self.tick(now);
        self.timers.received(now);
        self.take_frames(buf);
    }

    /// Notes that no more bytes will come, because the client has closed its side or the socket is broken. The frames
    /// that came before still take effect.
    pub fn handle_eof(&mut self) {
        self.eof = true;
    }

    /// Does what is due: sends a heartbeat, or closes the connection when the client is silent or too slow. To be
    /// called at [`Connection::next_timeout`]; an earlier call does no harm. A call that comes much too late shows that
    /// the process stood still, and the client is given that time in addition.
    pub fn handle_timeout(&mut self, now: Timestamp) {
        self.tick(now);
        match self.timers.due(now) {
            None => {}
            Some(Due::Handshake) => self.close_at_once(CloseReason::HandshakeTimeout),
            Some(Due::PeerSilent) => self.close_at_once(CloseReason::HeartbeatTimeout),
            Some(Due::Close) => self.close_timed_out(),
            Some(Due::SendHeartbeat) => {
                if self.output.is_empty() {
                    self.write_heartbeat();
                }
                // Not only when it is handed out: a shell whose socket is full must not be sent round and round.
                self.timers.sent(now);
                self.shrink();
            }
        }
    }

    /// When [`Connection::handle_timeout`] should be called next. Any other call may change this moment, and it may lie
    /// in the past.
    pub fn next_timeout(&self) -> Option<Timestamp> {
        self.timers.next(self.now)
    }

    /// Returns the next event, if there is one. To be called until there is none after each of the `handle_` calls, and
    /// also after `login_ok`, `challenge`, `open_ok`, `update_secret_ok`, `channel_drained` and `release`, since frames
    /// may have waited for them. The caller may also put this off, to process no more input for a while; it should pass
    /// in no bytes then.
    pub fn poll_event(&mut self) -> Option<Event> {
        while !self.events.is_ready() || self.next_frame_settles_too() {
            if self.read_frame() {
                continue;
            }
            // Frames that are paused by a secret update or a draining channel must be processed before the EOF.
            if self.eof && !matches!(self.phase, Phase::Closed | Phase::SecretUpdating) && !self.waits_for_drain() {
                self.close_at_once(CloseReason::Lost);
                continue;
            }
            break;
        }
        let event = self.events.pop();
        if event.is_none() {
            self.rest();
        }
        event
    }

    /// Appends to `out` all bytes that are to be sent, in order. Small frames are joined into one piece.
    pub fn poll_transmit(&mut self, out: &mut Vec<Bytes>) {
        self.flush_confirms();
        if !self.output.is_empty() {
            // The whole is taken, so that a connection that falls idle keeps no buffer.
            std::mem::take(&mut self.output).drain_into(out);
            self.timers.sent(self.now);
        }
    }

    /// How much output waits for [`Connection::poll_transmit`], without the confirms that are still being gathered.
    /// Unit: bytes.
    pub fn pending_output_bytes(&self) -> usize {
        self.output.len()
    }

    /// How much input waits for [`Connection::poll_event`]. Unit: bytes.
    pub fn pending_input_bytes(&self) -> usize {
        self.input.len()
    }

    /// How much of incomplete message bodies all channels hold together. Unit: bytes.
    pub fn unfinished_bytes(&self) -> usize {
        self.unfinished.bytes
    }

    /// Whether the connection can use more bytes from the client. While it cannot, because the broker has to answer
    /// first or the connection is over, the caller may leave them in the socket.
    pub fn wants_input(&self) -> bool {
        !self.phase.holds_input() && self.phase != Phase::Closed && !self.eof && !self.waits_for_drain()
    }

    /// Whether the connection is closed or being closed. Whatever the client still sends is then ignored at once, but a
    /// caller that goes on reading it lets the client receive the reason.
    pub fn is_ending(&self) -> bool {
        self.phase.is_over()
    }

    /// Notes whether the caller reads from the socket; as back-pressure it may stop. While it does not read, a client
    /// that seems silent is not taken for dead.
    pub fn set_reading(&mut self, now: Timestamp, reading: bool) {
        self.tick(now);
        self.timers.set_reading(now, reading);
    }

    /// Whether the connection is over. When the remaining output is sent, the socket can be dropped.
    pub fn is_closed(&self) -> bool {
        self.phase == Phase::Closed
    }

    fn tick(&mut self, now: Timestamp) {
        self.timers.tick(std::mem::replace(&mut self.now, now), now);
    }

    /// Frees memory when all input is processed.
    fn rest(&mut self) {
        if self.input.is_empty() {
            // Even an empty slice would keep the receive buffer alive.
            self.input = BytesMut::new();
        }
        if self.unfinished.messages > 0 {
            for open in self.channels.values_mut().filter_map(Channel::as_open_mut) {
                open.compact();
            }
        }
    }

    /// Frees memory that was kept for the next burst, since the connection is idle.
    fn shrink(&mut self) {
        self.unflushed.shrink_to_fit();
        for open in self.channels.values_mut().filter_map(Channel::as_open_mut) {
            open.held.shrink();
            if let Some(confirms) = &mut open.confirms {
                confirms.shrink();
            }
        }
    }

    fn channel_if_open(&mut self, channel: u16) -> Option<&mut OpenChannel> {
        self.channels.get_mut(&channel).and_then(Channel::as_open_mut)
    }
}

impl fmt::Debug for Connection {
    /// Leaves out input and output, which hold secrets and bodies.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Connection")
            .field("phase", &self.phase)
            .field("now", &self.now)
            .field("timers", &self.timers)
            .field("channels", &self.channels.len())
            .field("unfinished", &self.unfinished)
            .field("tuning", &self.tuning)
            .field("capabilities", &self.capabilities)
            .field("blocked", &self.blocked)
            .field("close_reason", &self.close_reason)
            .finish_non_exhaustive()
    }
}
