//! Serves the stream protocol for callers that drive it through an AMQP connection and its handler.
#![expect(deprecated, reason = "it serves programs of earlier releases")]

use std::{sync::Arc, time::Duration};

use amqp_connection::{CloseReason, Connection};
use amqp_server::StreamClients;
use broker_core::Broker;
use bytes::{Bytes, BytesMut};
use protocol_amqp091::ConnectionHandler;
use protocol_stream::{PROTOCOL, Session};
use stream_codec::Advertised;
use telemetry::TaskKind;
use tokio::task::JoinHandle;
use types::Timestamp;

/// The stream protocol's side of one connection. It takes its settings from an AMQP connection, which it closes when it
/// ends, and its client from that connection's handler.
#[derive(Debug)]
#[deprecated(note = "use `protocol_stream::StreamConnection`")]
pub struct StreamSession {
    broker: Arc<Broker>,
    advertised: Advertised,
    /// Made by the first call that has the connection and its handler.
    session: Option<Session>,
    /// The bytes that came before that, and whether they are the last.
    early: (BytesMut, bool),
    /// The task that wakes the caller for the session's next timeout, and its time.
    timer: Option<(JoinHandle<()>, Timestamp)>,
}

impl StreamSession {
    /// Begins a session before a new connection and its handler. From now on the session alone passes bytes and mail to
    /// them.
    pub fn new(broker: &Arc<Broker>, _handler: &ConnectionHandler, advertised: Advertised) -> Self {
        StreamSession { broker: Arc::clone(broker), advertised, session: None, early: Default::default(), timer: None }
    }

    /// Takes bytes of the client. `is_end`: it has closed its side, and these are the last.
    pub fn receive(&mut self, _conn: &mut Connection, now: Timestamp, bytes: &mut BytesMut, is_end: bool) {
        self.early.0.unsplit(bytes.split());
        self.early.1 = is_end;
        if let Some(session) = &mut self.session {
            session.receive(now, &mut self.early.0, is_end);
        }
    }

    /// Acts on all mail that has come.
    pub fn on_mail(&mut self, conn: &mut Connection, handler: &mut ConnectionHandler) {
        match &mut self.session {
            Some(session) => session.on_mail(handler.client_mut()),
            None => handler.on_mail(conn),
        }
    }

    /// Serves the requests that have come, submits what was published, and delivers. To be called after bytes, mail or a
    /// timer, and when output was written.
    pub fn act(&mut self, conn: &mut Connection, handler: &mut ConnectionHandler, now: Timestamp) {
        let session = self.session.get_or_insert_with(|| {
            let connection = Arc::clone(conn.config());
            let clients = StreamClients { connection, advertised_host: None, advertised_port: None };
            conn.stop_handshake_timeout();
            handler.client_mut().set_protocol(PROTOCOL);
            let mut session =
                Session::new(&self.broker, handler.client(), clients.config(self.advertised.clone()), now);
            session.receive(now, &mut self.early.0, self.early.1);
            session
        });
        while let Some(event) = conn.poll_event() {
            handler.on_event(conn, event);
        }
        let client = handler.client_mut();
        match conn.close_reason() {
            Some(CloseReason::Server { text, .. }) => session.shut_down(client, &text.to_string()),
            Some(_) => session.disconnect(client),
            None => {}
        }
        session.resume();
        session.on_timeout(client, now);
        session.flush(client, now);
        session.set_reading(now, session.wants_input(client));
        let due = if session.is_behind() { Some(now) } else { session.next_timeout() };
        if session.is_closed() {
            conn.handle_eof();
            while let Some(event) = conn.poll_event() {
                handler.on_event(conn, event);
            }
        }
        if let Some(due) = due {
            self.wake_at(handler, now, due);
        }
    }

    /// Takes the bytes that are to be sent.
    pub fn transmit(&mut self) -> Bytes {
        self.session.as_mut().map(Session::transmit).unwrap_or_default()
    }

    /// Returns whether the client's bytes may be read: not while requests wait.
    pub fn wants_input(&self) -> bool {
        self.session.as_ref().is_none_or(Session::has_taken_input)
    }

    /// Returns whether offsets of the client may still come or wait to be stored, though its connection is over. Until
    /// then the caller goes on passing bytes and mail, up to a timeout.
    pub fn awaits_last_offsets(&self, _conn: &Connection, handler: &ConnectionHandler) -> bool {
        self.session.as_ref().is_some_and(|session| session.wants_last_input(handler.client()))
    }

    /// The caller only knows the timers of the AMQP connection, so the session's reach it as mail.
    fn wake_at(&mut self, handler: &ConnectionHandler, now: Timestamp, due: Timestamp) {
        if self.timer.as_ref().is_some_and(|(_, at)| now < *at && *at <= due) {
            return;
        }
        let (mailbox, wait) = (handler.mailbox(), Duration::from_millis(due.0.saturating_sub(now.0) + 1));
        let task = telemetry::spawn(TaskKind::Connection, "stream-timer", async move {
            tokio::time::sleep(wait).await;
            mailbox.wake();
        });
        self.timer.replace((task, due)).into_iter().for_each(|(old, _)| old.abort());
    }
}

impl Drop for StreamSession {
    fn drop(&mut self) {
        self.timer.iter().for_each(|(task, _)| task.abort());
    }
}
