//! The client's side: writes frames, and decodes the server's.

use std::{collections::VecDeque, sync::Arc};

use amqp10_codec::{
    Attach, Begin, Close, DeliveryState, DeliveryTag, Detach, Disposition, Encode, End, Error, Flow, Frame, FrameKind,
    Open, Output, Performative, ProtocolHeader, Role, Source, Symbol, Target, Transfer,
    sasl::{self, Sasl},
};
use amqp10_connection::{Config, Connection, Detached, Event, LinkId, LinkOptions, NotSent};
use bytes::{Bytes, BytesMut};
use types::{SeqRange, Timestamp};

/// Something that the server has sent.
#[derive(Debug, PartialEq)]
pub(crate) enum Got {
    Header(ProtocolHeader),
    Sasl(Sasl),
    Heartbeat,
    Frame(u16, Performative, Bytes),
}

pub(crate) struct Client {
    pub(crate) server: Connection,
    pub(crate) now: u64,
    /// The largest frame that the client accepts.
    pub(crate) frame_bytes_max: u32,
    /// The channel on which it sends.
    pub(crate) channel: u16,
    events: VecDeque<Event>,
}

pub(crate) fn begin(incoming_window: u32) -> Begin {
    Begin { incoming_window, ..Begin::default() }
}

pub(crate) fn attach(handle: u32, role: Role) -> Attach {
    let (source, target) = (Some(Source::default()), Some(Target::default().into()));
    Attach { name: format!("link-{handle}"), handle, role, source, target, ..Attach::default() }
}

pub(crate) fn transfer(handle: u32, id: u32) -> Transfer {
    Transfer { handle, delivery_id: Some(id), delivery_tag: DeliveryTag::new(b"t"), ..Transfer::default() }
}

/// A flow of a receiver that has seen `delivery_count` deliveries, with a wide window.
pub(crate) fn credit(handle: u32, delivery_count: u32, link_credit: u32) -> Flow {
    let (handle, delivery_count, link_credit) = (Some(handle), Some(delivery_count), Some(link_credit));
    Flow { incoming_window: 1 << 20, handle, delivery_count, link_credit, ..Flow::default() }
}

pub(crate) fn window(next_incoming_id: u32, incoming_window: u32) -> Flow {
    Flow { next_incoming_id: Some(next_incoming_id), incoming_window, ..Flow::default() }
}

pub(crate) fn disposition(first: u32, last: u32, state: impl Into<DeliveryState>) -> Disposition {
    let (last, state) = ((last != first).then_some(last), Some(state.into()));
    Disposition { role: Role::Receiver, first, last, settled: true, state, batchable: false }
}

pub(crate) fn seqs(first: u64, last: u64) -> SeqRange {
    SeqRange { first, last }
}

pub(crate) fn frame(kind: FrameKind, channel: u16, body: &impl Encode, payload: &[u8]) -> Vec<u8> {
    let (mut output, mut pieces) = (Output::default(), Vec::new());
    output.put_frame(kind, channel, body, usize::MAX).unwrap();
    output.drain_into(&mut pieces);
    let mut frame = [&pieces[0], payload].concat();
    let size = u32::try_from(frame.len()).unwrap();
    frame[..4].copy_from_slice(&size.to_be_bytes());
    frame
}

pub(crate) fn init(mechanism: &str) -> Vec<u8> {
    let init = sasl::Init { mechanism: mechanism.into(), initial_response: Some("secret".into()), hostname: None };
    frame(FrameKind::Sasl, 0, &init, b"")
}

impl Client {
    pub(crate) fn connected(config: Config) -> Self {
        let server = Connection::new(Arc::new(config), Timestamp(0));
        Client { server, now: 0, frame_bytes_max: u32::MAX, channel: 0, events: VecDeque::new() }
    }

    pub(crate) fn logged_in(config: Config) -> Self {
        let mut client = Client::connected(config);
        client.send_bytes(&[&ProtocolHeader::Sasl.bytes()[..], &init("PLAIN"), &ProtocolHeader::Amqp.bytes()].concat());
        client.server.accept_login(None);
        client.skip();
        client
    }

    pub(crate) fn opened(config: Config, open: Open) -> Self {
        let mut client = Client::logged_in(config);
        client.frame_bytes_max = open.max_frame_size;
        client.send(open);
        client.server.accept_open();
        client.skip();
        client
    }

    /// Has a session on channel 0.
    pub(crate) fn with(config: Config, open: Open) -> Self {
        let mut client = Client::opened(config, open);
        client.send(begin(1 << 20));
        client.skip();
        client
    }

    pub(crate) fn new() -> Self {
        Client::with(Config::default(), Open::default())
    }

    pub(crate) fn with_small_frames() -> Self {
        Client::with(Config::default(), Open { max_frame_size: 512, ..Open::default() })
    }

    /// Sends an `attach`, and leaves it unanswered.
    pub(crate) fn ask(&mut self, attach: Attach) -> LinkId {
        self.send(attach);
        let Event::Attach(link, _) = self.event() else { panic!("no attach") };
        link
    }

    pub(crate) fn link(&mut self, attach: Attach) -> LinkId {
        let options =
            LinkOptions { source: attach.source.clone(), target: attach.target.clone(), ..LinkOptions::default() };
        let link = self.ask(attach);
        self.server.accept_link(link, options);
        self.skip();
        link
    }

    /// Attaches a link on which the client receives, and gives it credit.
    pub(crate) fn consumer(&mut self, attach: Attach, link_credit: u32) -> LinkId {
        let handle = attach.handle;
        let link = self.link(attach);
        self.send(credit(handle, 0, link_credit));
        self.skip();
        link
    }

    pub(crate) fn deliver(&mut self, link: LinkId, seq: u64, len: usize) -> Result<(), NotSent> {
        self.server.deliver(link, seq, [Bytes::new(), vec![7; len].into()])
    }

    pub(crate) fn send_bytes(&mut self, bytes: &[u8]) {
        self.server.handle_bytes(Timestamp(self.now), &mut BytesMut::from(bytes));
        self.poll();
    }

    pub(crate) fn send(&mut self, performative: impl Encode) {
        self.publish(performative, b"");
    }

    pub(crate) fn publish(&mut self, transfer: impl Encode, payload: &[u8]) {
        self.send_bytes(&frame(FrameKind::Amqp, self.channel, &transfer, payload));
    }

    /// Lets time pass, and has the server act on each of its timers when it is due.
    pub(crate) fn wait_until(&mut self, now: u64) {
        while let Some(Timestamp(due)) = self.server.next_timeout().filter(|due| due.0 <= now) {
            self.now = due.max(self.now);
            self.server.handle_timeout(Timestamp(self.now));
        }
        self.now = now;
    }

    fn poll(&mut self) {
        self.events.extend(std::iter::from_fn(|| self.server.poll_event()));
    }

    pub(crate) fn events(&mut self) -> Vec<Event> {
        self.poll();
        self.events.drain(..).collect()
    }

    #[track_caller]
    pub(crate) fn event(&mut self) -> Event {
        let [event] = self.events().try_into().unwrap();
        event
    }

    #[track_caller]
    pub(crate) fn detached(&mut self) -> Detached {
        let Event::Detached(detached) = self.event() else { panic!("no detach") };
        detached
    }

    pub(crate) fn got(&mut self) -> Vec<Got> {
        self.poll();
        let (mut pieces, mut got) = (Vec::new(), Vec::new());
        self.server.poll_transmit(&mut pieces);
        let mut input = BytesMut::from(&pieces.concat()[..]);
        while !input.is_empty() {
            if let Some(header) = ProtocolHeader::parse(*input.first_chunk().unwrap()) {
                drop(input.split_to(8));
                got.push(Got::Header(header));
                continue;
            }
            got.push(match Frame::take(&mut input, self.frame_bytes_max).unwrap().unwrap() {
                Frame { kind: FrameKind::Sasl, body, .. } => Got::Sasl(Sasl::decode(&body).unwrap()),
                Frame { body, .. } if body.is_empty() => Got::Heartbeat,
                Frame { channel, mut body, .. } => Got::Frame(channel, Performative::decode(&mut body).unwrap(), body),
            });
        }
        got
    }

    #[track_caller]
    pub(crate) fn frames(&mut self) -> Vec<Performative> {
        let performative =
            |got| if let Got::Frame(_, performative, _) = got { performative } else { panic!("{got:?}") };
        self.got().into_iter().map(performative).collect()
    }

    #[track_caller]
    pub(crate) fn flow(&mut self) -> Flow {
        let [Performative::Flow(flow)] = &self.frames()[..] else { panic!("no flow") };
        flow.clone()
    }

    pub(crate) fn skip(&mut self) {
        self.got();
        self.events.clear();
    }

    /// Checks that the server has ended this scope with this condition. The broker releases a connection at once.
    #[track_caller]
    pub(crate) fn expect_error(&mut self, scope: &str, condition: Symbol) -> Error {
        self.poll();
        self.server.release();
        let (found, error) = match self.frames().pop() {
            Some(Performative::Detach(Detach { error: Some(error), closed: true, .. })) => ("link", error),
            Some(Performative::End(End { error: Some(error) })) => ("session", error),
            Some(Performative::Close(Close { error: Some(error) })) => ("connection", error),
            other => panic!("no error of the {scope}, but {other:?}"),
        };
        assert_eq!((found, &error.condition), (scope, &condition), "{error}");
        error
    }
}
