//! Serves a client of RabbitMQ's stream protocol (ADR 0051).
//!
//! A [`StreamSession`] stands before a connection of AMQP without channels, which logs the client in, keeps its rights
//! and timers, and shows it to operators. Requests are served in order: while one waits, the next is not read. Publishes
//! do not wait, and confirms and deliveries go on meanwhile.

mod access;
mod deliver;
mod dispatch;
mod handshake;
mod line;
mod publish;
mod subscribe;
mod topology;
mod tracking;
mod turns;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use amqp_codec::ReplyCode;
use amqp_connection::{CloseReason, Connection};
use bytes::{Bytes, BytesMut};
use queue::Mark;
use stream_codec::{Advertised, Code, Output};
use types::{ConsumerKey, Timestamp};

use self::{
    access::Stream, dispatch::Wait, handshake::Handshake, line::Line, publish::Publisher, subscribe::Subscription,
};
use crate::{
    Broker, ConnectionHandler,
    connection::Context,
    services::mailbox::{Address, Mail},
    turn::Turn,
};

/// The stream protocol's side of one connection.
#[derive(Debug)]
pub struct StreamSession {
    broker: Arc<Broker>,
    advertised: Advertised,
    line: Arc<Line>,
    /// The address at which it hears of deleted streams, back ends and the metadata.
    address: Address,
    input: BytesMut,
    is_input_over: bool,
    /// The client has made a fault, after which nothing that it sends counts.
    has_failed: bool,
    output: Output,
    handshake: Handshake,
    /// The reason why the next request is not read.
    wait: Option<Wait>,
    publishers: BTreeMap<u8, Publisher>,
    subscriptions: BTreeMap<u8, Subscription>,
    /// The subscription that was sent a chunk last.
    served: u8,
    /// Numbers publishers and subscriptions, whose ids the client uses again.
    last_number: u32,
    /// Marks that their streams are known to have room for.
    marks: BTreeSet<Mark>,
    /// The version of the rights at which publishers and subscriptions were checked.
    access_version: u64,
}

impl StreamSession {
    /// Begins a session before a new connection and its handler. From now on the session alone passes bytes and mail to them.
    pub fn new(broker: &Arc<Broker>, handler: &ConnectionHandler, advertised: Advertised) -> Self {
        let shared = &handler.shared;
        shared.client.note_protocol("stream");
        StreamSession {
            broker: Arc::clone(broker),
            advertised,
            line: Line::open(shared),
            address: Address { channel: 0, session: shared.services.registry().open(handler.mailbox(), 0) },
            input: BytesMut::new(),
            is_input_over: false,
            has_failed: false,
            output: Output::default(),
            handshake: Handshake::new(),
            wait: None,
            publishers: BTreeMap::new(),
            subscriptions: BTreeMap::new(),
            served: 0,
            last_number: 0,
            marks: BTreeSet::new(),
            access_version: 0,
        }
    }

    /// Takes bytes of the client. `is_end`: it has closed its side, and these are the last.
    pub fn receive(&mut self, conn: &mut Connection, now: Timestamp, bytes: &mut BytesMut, is_end: bool) {
        conn.handle_bytes(now, &mut BytesMut::new());
        // A frame that is not whole stays with the caller, who reads on behind it.
        let whole = stream_codec::Request::whole_bytes(bytes, self.handshake.frame_max);
        self.input.unsplit(bytes.split_to(whole));
        self.is_input_over = is_end;
    }

    /// Acts on all mail that has come.
    pub fn on_mail(&mut self, conn: &mut Connection, handler: &mut ConnectionHandler) {
        let mut mails = Vec::new();
        handler.shared.mailbox.take(&mut mails);
        for mail in mails {
            let cx = &mut Context::new(&mut handler.shared, conn);
            match mail {
                Mail::Stream => self.line.take().into_iter().for_each(|step| step(self, cx)),
                Mail::Resume { .. } => self.retry(None),
                Mail::Completed { completion, .. } => self.retry(Some(completion.is_ok())),
                Mail::Cancelled { number, .. } => self.end_where(cx, |there, _| there == number),
                Mail::SessionsLost(group) => self.end_where(cx, |_, stream| stream.group == group),
                other => handler.on_one_mail(conn, other),
            }
        }
    }

    /// Serves the requests that have come, submits what was published, and delivers. To be called after bytes, mail or a
    /// timer, and when output was written.
    pub fn act(&mut self, conn: &mut Connection, handler: &mut ConnectionHandler, now: Timestamp) {
        let mut turn = Turn::default();
        loop {
            self.converse(conn, handler, now);
            let cx = &mut Context::new(&mut handler.shared, conn);
            self.recheck(cx);
            if !self.serve_next(cx, &mut turn) {
                break;
            }
        }
        let cx = &mut Context::new(&mut handler.shared, conn);
        self.submit_drafts(cx);
        self.deliver(cx);
        if self.input.is_empty() {
            // Even an empty slice would keep the receive buffer alive.
            self.input = BytesMut::new();
        }
        cx.shared.client.note_state(cx.shared.has_published, cx.shared.has_too_much_under_way());
        self.converse(conn, handler, now);
    }

    /// Takes the bytes that are to be sent.
    pub fn transmit(&mut self) -> Bytes {
        self.output.take()
    }

    /// Returns whether the client's bytes may be read: not while requests wait.
    pub fn wants_input(&self) -> bool {
        self.input.is_empty()
    }

    /// Returns whether offsets of the client may still come or wait to be stored, though its connection is over. Until
    /// then the caller goes on passing bytes and mail, for as long as its patience lasts.
    pub fn awaits_last_offsets(&self, conn: &Connection, handler: &ConnectionHandler) -> bool {
        let is_busy = !self.input.is_empty() || self.wait.is_some() || handler.shared.in_flight_bytes > 0;
        self.takes_last_offsets(conn) && (!self.is_input_over || is_busy)
    }

    /// The protocol does not answer an offset, so a client cannot know that it has to send one again. Offsets therefore
    /// count even when the socket has broken, or an operator or a shutdown has ended the connection.
    fn takes_last_offsets(&self, conn: &Connection) -> bool {
        let is_cut_off = matches!(
            conn.close_reason(),
            Some(CloseReason::Lost | CloseReason::Server { code: ReplyCode::ConnectionForced, .. })
        );
        is_cut_off && self.handshake.has_opened && !self.has_failed
    }

    /// Closes the connection for a fault of the client.
    fn fail(&mut self, cx: &mut Context<'_>, code: Code, text: &str) {
        self.has_failed = true;
        crate::metrics::client_error();
        self.handshake.farewell.get_or_insert_with(|| (code, text.to_owned()));
        cx.conn.close(ReplyCode::CommandInvalid, text);
    }

    /// Returns the number of a new publisher or subscription, which ends when its stream is deleted.
    fn watch(&mut self, stream: &Stream) -> u32 {
        self.last_number = self.last_number.wrapping_add(1).max(1);
        let key = ConsumerKey { session: self.address.session, number: self.last_number };
        self.line.services.registry().watch(stream.id, key);
        self.last_number
    }

    fn unwatch(&self, number: u32, stream: &Stream) {
        self.line.services.registry().unwatch(stream.id, ConsumerKey { session: self.address.session, number });
    }

    /// Ends the publishers and subscriptions of each stream that has one that is meant, and tells the client, who then
    /// takes all of them for ended.
    fn end_where(&mut self, cx: &mut Context<'_>, is_meant: impl Fn(u32, &Stream) -> bool) {
        let publishers = self.publishers.values().map(|one| (one.number, &one.stream));
        let all = publishers.chain(self.subscriptions.values().map(|one| (one.number, &one.stream)));
        let meant = all.filter(|(number, stream)| is_meant(*number, stream));
        for name in meant.map(|(_, stream)| stream.name.clone()).collect::<BTreeSet<_>>() {
            for id in 0..=u8::MAX {
                if self.publishers.get(&id).is_some_and(|one| one.stream.name == name) {
                    self.remove_publisher(id);
                }
                if self.subscriptions.get(&id).is_some_and(|one| one.stream.name == name) {
                    self.remove_subscription(id);
                }
            }
            if !cx.conn.is_ending() {
                self.output.metadata_update(name.as_bytes());
            }
        }
    }
}

impl Drop for StreamSession {
    fn drop(&mut self) {
        self.line.close();
        for id in 0..=u8::MAX {
            self.remove_publisher(id);
            self.remove_subscription(id);
        }
        self.line.services.registry().close(self.address.session);
    }
}
