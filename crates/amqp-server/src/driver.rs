//! Drives one connection. Its task reads and writes the socket, and passes everything between the connection and its
//! handler.
//!
//! ```text
//!   socket ── bytes ──> Connection ── events ──> ConnectionHandler ── chunks ──> groups
//!   socket <─ pieces ── Connection <─ answers ── ConnectionHandler <── mail ──── groups
//! ```
//! Reading and writing never wait for each other: the task sleeps until the socket can do either, mail has come, or a
//! timer is due. Reading stops while the handler has too much under way or an alarm blocks the client; deliveries stop
//! while the client does not read.

mod parting;

use std::{io, net::SocketAddr, sync::Arc, time::Duration};

use amqp_codec::ReplyCode;
use amqp_connection::Connection;
use broker::{Broker, ConnectionHandler, Mailbox, StreamSession};
use bytes::Bytes;
use telemetry::Shutdown;
use tokio::{
    io::Interest,
    task::yield_now,
    time::{Instant, Sleep},
};

use crate::{
    Config, StreamClients, clock,
    input::Input,
    lingering_close, metrics,
    output::{Output, Wrote},
    socket::{Read, Socket},
};

/// How long a connection must be silent before it frees its buffers.
const IDLE: Duration = Duration::from_secs(1);
/// How long it may take to write the remaining output when the connection is over.
const LAST_WORDS: Duration = Duration::from_secs(5);
/// How long a client may take to close its side of the socket after it has been sent everything.
const LINGER: Duration = Duration::from_secs(5);
/// How long the broker may take, when the socket is gone, to finish what the client has asked for before.
const AFTERMATH: Duration = Duration::from_secs(60);
/// How many bytes of replies a client may leave unread before its socket is not read any more, so that it cannot ask
/// for more. Deliveries are held back long before. Unit: bytes.
const UNREAD_MAX: usize = 16 * 1024 * 1024;
/// How long a client may keep its worker thread before others have a turn. What it sends at once may take long: a
/// publish whose key is compared with many wildcards takes milliseconds.
const TURN: Duration = Duration::from_millis(10);
/// How many events are acted on between two looks at the clock, which are not free. After a client has used up a turn,
/// the clock is looked at after each event.
const EVENTS_PER_LOOK: u32 = 8;
/// A timer that is never due.
const NEVER: Duration = Duration::from_secs(365 * 24 * 3600);

/// One client's socket, with all that its task needs.
pub(crate) struct Driver {
    socket: Socket,
    shutdown: Shutdown,
    shutdown_patience: Duration,
    wire: Wire,
}

/// The connection, its handler and the buffers: all but the socket.
struct Wire {
    connection: Connection,
    handler: ConnectionHandler,
    /// Stands before these two if the client speaks the stream protocol.
    stream: Option<Box<StreamSession>>,
    mailbox: Arc<Mailbox>,
    input: Input,
    output: Output,
    /// Takes what the connection wants written, on its way to `output`.
    pieces: Vec<Bytes>,
    /// Whether the socket is being read.
    is_reading: bool,
    /// Whether the connection has events that were put off, so that others have a turn. Nothing is read meanwhile.
    is_behind: bool,
    /// Whether the client has closed its side.
    is_ended: bool,
    /// The last time that something happened.
    active_at: Instant,
    is_trimmed: bool,
}

/// What has woken the task.
enum Wake {
    Socket(io::Result<tokio::io::Ready>),
    Mail,
    Timer,
    /// Other tasks have had their turn.
    Turn,
    Shutdown,
}

impl Driver {
    /// Serves a client of AMQP with these settings, or one of the stream protocol if there are settings for that.
    pub(crate) fn new(
        socket: Socket,
        peer: SocketAddr,
        (amqp, stream): (&Arc<amqp_connection::Config>, Option<&StreamClients>),
        config: &Config,
        broker: &Arc<Broker>,
        shutdown: Shutdown,
    ) -> Self {
        let protocol = Arc::clone(stream.map_or(amqp, |stream| &stream.connection));
        // A socket that has no address any more is found to be lost as soon as it is read.
        let local = socket.tcp().local_addr().unwrap_or(peer);
        let handler = ConnectionHandler::accepted(broker, peer, local);
        let mut connection = Connection::new(protocol, clock::now());
        if broker.has_login_backends() {
            connection.allow_long_login();
        }
        let wire = Wire {
            connection,
            stream: stream
                .map(|stream| Box::new(StreamSession::new(broker, &handler, stream.advertised(&socket, local)))),
            mailbox: handler.mailbox(),
            handler,
            input: Input::new(),
            output: Output::default(),
            pieces: Vec::new(),
            is_reading: true,
            is_behind: false,
            is_ended: false,
            active_at: Instant::now(),
            is_trimmed: true,
        };
        Driver { socket, shutdown, shutdown_patience: config.shutdown_patience, wire }
    }

    /// Notes what TLS knows of the client.
    pub(crate) fn secured(&mut self, secured: broker::Secured) {
        self.wire.handler.secured(secured);
    }

    /// Tells the broker of the certificate that the client has shown.
    pub(crate) fn certified(&mut self, shown: &tls::Certificate) {
        self.wire.handler.certified(shown.digest(), shown.hosts());
    }

    /// Serves the client until its connection is over.
    pub(crate) async fn run(self) {
        let Driver { mut socket, shutdown, shutdown_patience, mut wire } = self;
        let outcome = wire.converse(&mut socket, &shutdown, shutdown_patience).await;
        wire.handler.log_end(&wire.connection, outcome.as_ref().err());
        wire.take_last_offsets(&mut socket, shutdown_patience).await;
        let is_heard = outcome.is_ok() && !wire.is_ended;
        let closing = async {
            if is_heard {
                lingering_close::close(socket.finish(), LINGER, &shutdown).await;
            } else {
                drop(socket);
            }
        };
        let finishing = async move { wire.aftermath().await };
        tokio::join!(finishing, closing);
    }
}

impl Wire {
    /// Moves bytes until the connection is closed and all output written, the socket breaks, or a deadline passes.
    async fn converse(&mut self, socket: &mut Socket, shutdown: &Shutdown, patience: Duration) -> io::Result<()> {
        let timer = tokio::time::sleep(NEVER);
        // Made once: all connections wait in one list, under one lock.
        let stopping = shutdown.triggered();
        tokio::pin!(timer, stopping);
        let mut deadline: Option<Instant> = None;
        // With the last bytes of a TLS handshake the first of AMQP may have come.
        self.read(socket)?;
        loop {
            self.write(socket)?;
            if self.connection.is_closed() {
                if self.output.is_empty() && !socket.wants_write() {
                    return Ok(());
                }
                deadline.get_or_insert_with(|| Instant::now() + LAST_WORDS);
            }
            self.arm(timer.as_mut(), deadline);
            let is_stopping = deadline.is_some();
            let interest = self.interest(socket);
            let wake = tokio::select! {
                // All branches are cancel-safe: nothing is taken before a branch is chosen.
                ready = ready(socket, interest) => Wake::Socket(ready),
                () = self.mailbox.arrived() => Wake::Mail,
                () = timer.as_mut() => Wake::Timer,
                () = yield_now(), if self.is_behind => Wake::Turn,
                () = stopping.as_mut(), if !is_stopping => Wake::Shutdown,
            };
            match wake {
                Wake::Socket(ready) => {
                    if ready?.is_readable() && self.is_reading {
                        self.read(socket)?;
                    }
                }
                Wake::Mail => self.take_mail(),
                Wake::Timer => {
                    if deadline.is_some_and(|at| at <= Instant::now()) {
                        return Err(io::ErrorKind::TimedOut.into());
                    }
                    self.tick();
                }
                Wake::Turn => {
                    self.touch();
                    self.act();
                }
                Wake::Shutdown => {
                    let text = "broker forced connection closure with reason 'shutdown'";
                    self.connection.close(ReplyCode::ConnectionForced, text);
                    self.act();
                    deadline = Some(Instant::now() + patience);
                }
            }
        }
    }

    /// Finishes what the client sent before its socket was closed, and waits for the answers that this takes.
    async fn aftermath(&mut self) {
        if !self.connection.is_closed() {
            self.connection.handle_eof();
        }
        self.act();
        self.act_on_rest().await;
        self.handler.flush(&mut self.connection);
        let deadline = Instant::now() + AFTERMATH;
        while !self.handler.is_finished() {
            if tokio::time::timeout_at(deadline, self.mailbox.arrived()).await.is_err() {
                return;
            }
            self.take_mail();
            self.act_on_rest().await;
            self.handler.flush(&mut self.connection);
        }
    }

    fn read(&mut self, socket: &mut Socket) -> io::Result<()> {
        self.touch();
        let outcome = self.input.read(socket)?;
        let now = clock::now();
        match outcome {
            // Nothing came, which is no sign of life.
            Read::Bytes(0) => return Ok(()),
            Read::Bytes(count) => {
                self.handler.note_traffic(count, 0);
                metrics::read(count);
            }
            Read::End => self.is_ended = true,
        }
        if let Some(stream) = &mut self.stream {
            stream.receive(&mut self.connection, now, &mut self.input.buffer, self.is_ended);
            return Ok(());
        }
        self.connection.handle_bytes(now, &mut self.input.buffer);
        if self.is_ended {
            self.connection.handle_eof();
        }
        self.act();
        Ok(())
    }

    fn take_mail(&mut self) {
        self.touch();
        match &mut self.stream {
            Some(stream) => stream.on_mail(&mut self.connection, &mut self.handler),
            None => self.handler.on_mail(&mut self.connection),
        }
        self.act();
    }

    /// Acts on a timer that is due: the connection's, or the one that frees an idle connection's memory.
    fn tick(&mut self) {
        self.connection.handle_timeout(clock::now());
        self.act();
        if !self.is_trimmed && self.active_at.elapsed() >= IDLE {
            self.is_trimmed = true;
            self.input.trim();
            self.output.trim();
            self.pieces = Vec::new();
            self.handler.trim();
        }
    }

    /// Has the handler act on the connection's events, until none is left or the turn is over.
    fn act(&mut self) {
        let begin = Instant::now();
        let events_per_look = if self.is_behind { 1 } else { EVENTS_PER_LOOK };
        let mut acted = 0_u32;
        while let Some(event) = self.connection.poll_event() {
            self.handler.on_event(&mut self.connection, event);
            acted += 1;
            if acted.is_multiple_of(events_per_look) && begin.elapsed() >= TURN {
                self.is_behind = true;
                return;
            }
        }
        self.is_behind = false;
    }

    /// Has the handler act on the events that were put off.
    async fn act_on_rest(&mut self) {
        while self.is_behind {
            yield_now().await;
            self.act();
        }
    }

    /// Submits what was gathered, and writes as much as the socket takes.
    fn write(&mut self, socket: &mut Socket) -> io::Result<()> {
        let mut written = 0;
        let result = loop {
            if let Some(stream) = &mut self.stream {
                stream.act(&mut self.connection, &mut self.handler, clock::now());
            }
            self.handler.flush(&mut self.connection);
            if self.output.is_empty() {
                // Only now: what the connection holds is what keeps deliveries back.
                match &mut self.stream {
                    Some(stream) => self.pieces.push(stream.transmit()),
                    None => self.connection.poll_transmit(&mut self.pieces),
                }
                self.output.push(&mut self.pieces);
            }
            if self.output.is_empty() {
                break Ok(());
            }
            match self.output.write(socket, &mut written) {
                Ok(Wrote::All) => {}
                Ok(Wrote::Some) => break Ok(()),
                Err(error) => break Err(error),
            }
        };
        let result = result.and_then(|()| socket.flush());
        if written > 0 {
            self.handler.note_traffic(0, written);
            metrics::written(written);
        }
        self.handler.note_unsent(self.output.bytes() + self.connection.pending_output_bytes());
        self.follow_back_pressure();
        result
    }

    /// Decides whether the socket is read from now on, and tells the connection.
    fn follow_back_pressure(&mut self) {
        let has_room = || {
            self.connection.wants_input()
                && self.handler.wants_input()
                && self.connection.pending_output_bytes() < UNREAD_MAX
        };
        // What comes at the end is passed over: a client that is stopped from writing may never read why.
        let reading = !self.is_ended
            && !self.is_behind
            && self.stream.as_deref().is_none_or(StreamSession::wants_input)
            && (self.connection.is_ending() || has_room());
        if reading != self.is_reading {
            self.is_reading = reading;
            self.connection.set_reading(clock::now(), reading);
        }
    }

    fn interest(&self, socket: &Socket) -> Option<Interest> {
        match (self.is_reading, !self.output.is_empty() || socket.wants_write()) {
            (true, true) => Some(Interest::READABLE | Interest::WRITABLE),
            (true, false) => Some(Interest::READABLE),
            (false, true) => Some(Interest::WRITABLE),
            (false, false) => None,
        }
    }

    /// Sets the timer to what is due first. A timer that is due earlier than that is left as it is: it costs one
    /// wake-up, which is less than setting it anew for each batch.
    fn arm(&self, timer: std::pin::Pin<&mut Sleep>, deadline: Option<Instant>) {
        let protocol = self.connection.next_timeout().map(clock::instant);
        let idle = (!self.is_trimmed).then(|| self.active_at + IDLE);
        let due = [protocol, idle, deadline].into_iter().flatten().min();
        match due {
            Some(due) if due < timer.deadline() || timer.is_elapsed() => timer.reset(due),
            None if timer.is_elapsed() => timer.reset(Instant::now() + NEVER),
            _ => {}
        }
    }

    fn touch(&mut self) {
        self.active_at = Instant::now();
        self.is_trimmed = false;
    }
}

/// Waits until the socket is ready for what `interest` names; waits for ever when that is nothing.
async fn ready(socket: &Socket, interest: Option<Interest>) -> io::Result<tokio::io::Ready> {
    match interest {
        Some(interest) => socket.ready(interest).await,
        None => std::future::pending().await,
    }
}
