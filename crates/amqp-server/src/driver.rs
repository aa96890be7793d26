//! Drives one connection. Its task reads and writes the socket, and passes bytes, mail and time to the protocol.
//!
//! ```text
//!   socket ── bytes ──> protocol ── requests ──> core ── chunks ──> groups
//!   socket <─ pieces ── protocol <── results ─── core <─── mail ─── groups
//! ```
//! Reading and writing never wait for each other: the task sleeps until the socket can do either, mail has come, or a
//! timer is due. Reading stops while too much of the client is in flight or held back, but the socket is still watched for
//! its end. Deliveries stop while the client does not read.

mod parting;

use std::{io, sync::Arc, time::Duration};

use broker_core::{Mailbox, ProtocolConnection};
use bytes::Bytes;
use telemetry::Shutdown;
use tokio::{
    io::Interest,
    task::yield_now,
    time::{Instant, Sleep},
};

use crate::{
    Config, clock,
    doorbell::{self, Relay},
    input::Input,
    lingering_close, metrics,
    opening::Opening,
    output::{Output, Wrote},
    socket::{Read, Socket},
};

/// How long a connection must be silent before it frees its buffers.
const IDLE: Duration = Duration::from_secs(1);
/// How long it may take to write the remaining output when the connection is over.
const LAST_WORDS: Duration = Duration::from_secs(5);
/// How long a client may take to close its side of the socket after it has been sent everything.
const LINGER: Duration = Duration::from_secs(5);
/// How long the socket stays open for a client that is to close it first. RabbitMQ waits as long.
const CLIENT_CLOSE: Duration = Duration::from_secs(3);
/// How long the broker may take, when the socket is gone, to finish what the client has asked for before.
const AFTERMATH: Duration = Duration::from_secs(60);

/// A timer that is never due.
const NEVER: Duration = Duration::from_secs(365 * 24 * 3600);

/// One client's socket, with all that its task needs.
pub(crate) struct Driver {
    socket: Socket,
    /// The result of the last read before the connection had a protocol.
    last_read: io::Result<Read>,
    shutdown: Shutdown,
    shutdown_timeout: Duration,
    wire: Wire,
}

/// The connection and the buffers: all but the socket.
struct Wire {
    connection: Box<dyn ProtocolConnection>,
    mailbox: Arc<Mailbox>,
    relay: Option<Arc<Relay>>,
    input: Input,
    output: Output,
    /// Takes what the connection wants written, on its way to `output`.
    pieces: Vec<Bytes>,
    /// Whether the socket is being read.
    is_reading: bool,

    /// Whether the client has closed its side.
    is_ended: bool,
    /// When that was noticed, which may be before its input is read.
    gone_at: Option<Instant>,
    /// The last time that something happened.
    active_at: Instant,
    is_trimmed: bool,
    /// The number of bytes read since the task last yielded.
    turn_bytes: usize,
}

/// What has woken the task.
enum Wake {
    Socket(io::Result<tokio::io::Ready>),

    /// The client has closed a socket that is not being read.
    Gone,
    Mail,
    Timer,
    /// Other tasks have run, and the connection may continue.
    Resume,
    Shutdown,
}

impl Driver {
    /// Joins a socket and the connection of its client.
    pub(crate) fn new(
        socket: Socket,
        opening: Opening,
        connection: Box<dyn ProtocolConnection>,
        config: &Config,
        shutdown: Shutdown,
    ) -> Self {
        let wire = Wire {
            mailbox: Arc::clone(connection.client().mailbox()),
            relay: None,
            connection,
            input: opening.input,
            output: Output::default(),
            pieces: Vec::new(),
            is_reading: true,
            is_ended: false,
            gone_at: None,
            active_at: Instant::now(),
            is_trimmed: true,
            turn_bytes: 0,
        };
        Driver { socket, last_read: opening.last_read, shutdown, shutdown_timeout: config.shutdown_patience, wire }
    }

    /// Serves the client until its connection is over. Mail wakes it through the relay.
    pub(crate) async fn run(self, relay: Option<Arc<Relay>>) {
        let Driver { mut socket, last_read, shutdown, shutdown_timeout, mut wire } = self;
        wire.relay = relay;
        let outcome = match last_read.and_then(|read| wire.begin(&mut socket, read)) {
            Ok(()) => wire.converse(&mut socket, &shutdown, shutdown_timeout).await,
            Err(error) => Err(error),
        };
        if outcome.is_err() {
            wire.salvage_input(&mut socket).await;
        }
        wire.connection.log_end(outcome.as_ref().err());
        wire.connection.client_mut().note_gone();
        wire.connection.disconnect();
        wire.take_last_input(&mut socket, shutdown_timeout).await;
        let is_heard = outcome.is_ok() && !wire.is_ended;
        let is_left_to_client = is_heard && wire.connection.leaves_socket_to_client();
        let closing = async {
            if is_left_to_client {
                lingering_close::await_client(socket.stream(), CLIENT_CLOSE, &shutdown).await;
            }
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
    /// Passes on the input that has come before the connection had a protocol.
    fn begin(&mut self, socket: &mut Socket, last_read: Read) -> io::Result<()> {
        match (self.input.buffer.len(), last_read == Read::End) {
            // With the last bytes of a TLS handshake the first of the protocol may have come.
            (0, false) => self.read(socket)?,
            (count, is_ended) => {
                self.touch();
                self.is_ended = is_ended;
                self.receive(count);
            }
        }
        Ok(())
    }

    /// Moves bytes until the connection is closed and all output written, the socket breaks, or a deadline passes.
    async fn converse(&mut self, socket: &mut Socket, shutdown: &Shutdown, timeout: Duration) -> io::Result<()> {
        let timer = tokio::time::sleep(NEVER);
        // Made once: all connections wait in one list, under one lock.
        let stopping = shutdown.triggered();
        tokio::pin!(timer, stopping);
        let mut deadline: Option<Instant> = None;
        loop {
            self.write(socket)?;
            if self.connection.awaits_socket_drain() && socket.is_drained() {
                self.connection.socket_drained();
                continue;
            }
            if self.connection.is_closed() {
                if self.output.is_empty() && !socket.wants_write() {
                    return Ok(());
                }
                deadline.get_or_insert_with(|| Instant::now() + LAST_WORDS);
            }
            // A socket that always has more never makes the task wait.
            if self.turn_bytes >= self.input.turn_bytes() {
                self.turn_bytes = 0;
                yield_now().await;
            }
            let limit = deadline.or_else(|| self.gone_at.map(|at| at + AFTERMATH));
            self.arm(timer.as_mut(), limit);
            let is_stopping = deadline.is_some();
            let interest = self.interest(socket);
            let wake = tokio::select! {
                // All branches are cancel-safe: nothing is taken before a branch is chosen.
                ready = ready(socket, interest) => Wake::Socket(ready),
                () = socket.ended(), if !self.is_reading && self.gone_at.is_none() => Wake::Gone,
                () = mail_arrived(&self.mailbox, self.relay.as_ref(), !self.is_trimmed) => Wake::Mail,
                () = timer.as_mut() => Wake::Timer,
                () = yield_now(), if self.connection.is_behind() => Wake::Resume,
                () = stopping.as_mut(), if !is_stopping => Wake::Shutdown,
            };
            match wake {
                Wake::Socket(ready) => {
                    if ready?.is_readable() && self.is_reading {
                        self.read(socket)?;
                    }
                }
                Wake::Gone => {
                    self.gone_at = Some(Instant::now());
                    self.connection.client_mut().note_gone();
                }
                Wake::Mail => self.take_mail(),
                Wake::Timer => {
                    if limit.is_some_and(|at| at <= Instant::now()) {
                        return Err(io::ErrorKind::TimedOut.into());
                    }
                    self.tick();
                }
                Wake::Resume => {
                    self.touch();
                    self.connection.resume();
                }
                Wake::Shutdown => {
                    self.connection.client_mut().note_forced_close();
                    self.connection.shut_down("broker forced connection closure with reason 'shutdown'");
                    deadline = Some(Instant::now() + timeout);
                }
            }
        }
    }

    /// Finishes what the client sent before its socket was closed, and waits for the answers that this takes.
    async fn aftermath(&mut self) {
        self.input = Input::new();
        self.output = Output::default();
        self.connection.client().note_unsent(self.connection.unsent_bytes());
        let deadline = Instant::now() + AFTERMATH;
        loop {
            while self.connection.is_behind() {
                yield_now().await;
                self.connection.resume();
            }
            self.connection.flush(clock::now());
            if self.connection.is_finished() || tokio::time::timeout_at(deadline, self.mailbox.arrived()).await.is_err()
            {
                return;
            }
            self.take_mail();
        }
    }

    fn read(&mut self, socket: &mut Socket) -> io::Result<()> {
        self.touch();
        self.input.is_cautious = !self.connection.client().may_read_in_bulk();
        self.input.has_dense_keys = self.connection.client().has_dense_keys();
        match self.input.read(socket)? {
            // Nothing came, which is no sign of life.
            Read::Bytes(0) => {}
            Read::Bytes(count) => self.receive(count),
            Read::End => {
                self.is_ended = true;
                self.receive(0);
            }
        }
        Ok(())
    }

    /// Counts the bytes that were read, and passes the buffer to the connection.
    fn receive(&mut self, count: usize) {
        self.connection.client_mut().note_traffic(count, 0);
        metrics::read(count);
        self.turn_bytes += count;
        self.connection.receive(clock::now(), &mut self.input.buffer, self.is_ended);
    }

    fn take_mail(&mut self) {
        self.touch();
        self.connection.on_mail();
    }

    /// Acts on a timer that is due: the connection's, or the one that frees an idle connection's memory.
    fn tick(&mut self) {
        self.connection.on_timeout(clock::now());
        if !self.is_trimmed && self.active_at.elapsed() >= IDLE {
            self.is_trimmed = true;
            // Mail that has waited for this timer is no activity.
            if self.mailbox.has_quiet_mail() {
                self.connection.on_mail();
            }
            self.input.trim();
            self.output.trim();
            self.pieces = Vec::new();
            self.connection.trim();
        }
    }

    /// Submits what was gathered, and writes as much as the socket takes.
    fn write(&mut self, socket: &mut Socket) -> io::Result<()> {
        let mut written = 0;
        let result = loop {
            self.connection.flush(clock::now());
            if self.output.is_empty() {
                // Only now: what the connection holds is what keeps deliveries back.
                self.connection.transmit(&mut self.pieces);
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
            self.connection.client_mut().note_traffic(0, written);
            metrics::written(written);
        }
        self.connection.client().note_unsent(self.output.bytes() + self.connection.unsent_bytes());
        let unfinished = self.input.buffer.len() + self.connection.unfinished_bytes();
        self.connection.client_mut().note_unfinished_input(unfinished);
        self.follow_back_pressure();
        result
    }

    /// Decides whether the socket is read from now on, and tells the connection.
    fn follow_back_pressure(&mut self) {
        let reading = !self.is_ended && self.connection.wants_input();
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
        // One wake-up serves all connections that have fallen silent.
        let idle = (!self.is_trimmed).then(|| clock::whole_second_after(self.active_at + IDLE));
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

async fn mail_arrived(mailbox: &Mailbox, relay: Option<&Arc<Relay>>, has_timer: bool) {
    doorbell::through(relay, mailbox.arrived_with_timer(has_timer)).await;
}

/// Waits until the socket is ready for what `interest` names; waits for ever when that is nothing.
async fn ready(socket: &Socket, interest: Option<Interest>) -> io::Result<tokio::io::Ready> {
    match interest {
        Some(interest) => socket.ready(interest).await,
        None => std::future::pending().await,
    }
}
