//! A client that sends single frames, and keeps those that it gets.

use std::{
    collections::BTreeMap,
    net::{Ipv4Addr, SocketAddr},
    sync::Arc,
};

use amqp10_codec::{
    Attach, Begin, Close, DeliveryState, DeliveryTag, Detach, Disposition, Encode, Error, Flow, Frame, FrameKind, Map,
    Open, Outcome, Output, Performative, ProtocolHeader, Role, Source, TargetKind, Transfer, Value, sasl,
};
use broker_core::{Broker, ProtocolConnection};
use bytes::{Buf, Bytes, BytesMut};
use message::amqp10::{Section, SectionKind, Sections, put, put_list, put_section};
use protocol_amqp10::Amqp10Connection;
use types::Timestamp;

const WINDOW: u32 = 1 << 20;

pub(crate) struct Peer {
    pub(crate) server: Amqp10Connection,
    pub(crate) now: Timestamp,
    input: BytesMut,
    /// The links, by the client's handles.
    links: Vec<Link>,
    /// The client's handles, by the server's.
    handles: BTreeMap<u32, usize>,
    next_delivery: u32,
    /// The states that the server has given to the client's messages, and to its own.
    pub(crate) outcomes: BTreeMap<u32, DeliveryState>,
    pub(crate) settled: Vec<u32>,
    pub(crate) is_open: bool,
    pub(crate) answers_echo: bool,
    /// The error with which the server has ended the session or the connection.
    pub(crate) error: Option<Error>,
}

/// All that the server has said on a link.
#[derive(Debug, Default)]
pub(crate) struct Link {
    name: String,
    role: Role,
    pub(crate) answer: Option<Box<Attach>>,
    pub(crate) detach: Option<Detach>,
    pub(crate) flow: Option<Flow>,
    messages: Vec<Received>,
    delivery_count: u32,
}

#[derive(Clone, Debug)]
pub(crate) struct Received {
    pub(crate) id: u32,
    pub(crate) bytes: Bytes,
}

impl Received {
    pub(crate) fn sections(&self) -> Sections<'_> {
        Sections::scan(&[&self.bytes]).unwrap()
    }

    pub(crate) fn value(&self) -> Value<'_> {
        Section::read(&mut self.sections().body).unwrap().value
    }

    pub(crate) fn body(&self) -> String {
        String::from_utf8(self.value().as_bytes().unwrap().to_vec()).unwrap()
    }

    /// Returns `first-acquirer` and `delivery-count`.
    pub(crate) fn acquisition(&self) -> (bool, u32) {
        let [.., is_first, count] = Section::items(self.sections().header).fields::<5>().unwrap();
        (is_first == Value::Bool(true), count.as_integer().unwrap())
    }

    pub(crate) fn annotation(&self, name: &str) -> Option<Value<'_>> {
        Section::items(self.sections().annotations).lookup([name]).unwrap()[0]
    }
}

impl Peer {
    pub(crate) async fn connect(broker: &Arc<Broker>) -> Peer {
        Peer::log_in(broker, "guest", "guest", "container").await
    }

    pub(crate) async fn log_in(broker: &Arc<Broker>, user: &str, password: &str, container_id: &str) -> Peer {
        Peer::log_in_with(broker, Arc::default(), user, password, container_id).await
    }

    pub(crate) async fn log_in_with(
        broker: &Arc<Broker>,
        config: Arc<protocol_amqp10::Config>,
        user: &str,
        password: &str,
        container_id: &str,
    ) -> Peer {
        let address = SocketAddr::new(Ipv4Addr::LOCALHOST.into(), 5672);
        let mut peer = Peer {
            server: Amqp10Connection::new(broker, config, address, address, Timestamp(0)),
            now: Timestamp(0),
            input: BytesMut::new(),
            links: Vec::new(),
            handles: BTreeMap::new(),
            next_delivery: 0,
            outcomes: BTreeMap::new(),
            settled: Vec::new(),
            is_open: false,
            answers_echo: true,
            error: None,
        };
        let initial_response = Some(format!("\0{user}\0{password}").into());
        peer.write(|out| {
            out.put_header(ProtocolHeader::Sasl);
            let init = sasl::Init { mechanism: "PLAIN".into(), initial_response, hostname: None };
            out.put_frame(FrameKind::Sasl, 0, &init, usize::MAX).unwrap();
            out.put_header(ProtocolHeader::Amqp);
        });
        peer.send(&Open { container_id: container_id.to_owned(), ..Open::default() });
        peer.send(&Begin { incoming_window: WINDOW, outgoing_window: WINDOW, ..Begin::default() });
        while !peer.is_open && !peer.server.is_closed() {
            Arc::clone(peer.server.client().mailbox()).arrived().await;
            peer.sync().await;
        }
        peer
    }

    pub(crate) fn send(&mut self, performative: &impl Encode) {
        self.write(|out| out.put_frame(FrameKind::Amqp, 0, performative, usize::MAX).unwrap());
    }

    /// Takes all that the server says, until nothing more is on its way.
    pub(crate) async fn sync(&mut self) {
        // Proposals run as tasks of this thread's runtime and need nothing but their turns.
        for _ in 0..60 {
            tokio::task::yield_now().await;
            self.server.on_mail();
            self.read();
        }
    }

    pub(crate) fn link(&self, handle: u32) -> &Link {
        &self.links[usize::try_from(handle).unwrap()]
    }

    /// Returns the condition with which the server has detached a link.
    pub(crate) fn condition(&self, handle: u32) -> Option<String> {
        Some(self.link(handle).detach.as_ref()?.error.as_ref()?.condition.to_string())
    }

    /// Attaches a link, which gets a name unless it has one. Returns its handle.
    pub(crate) async fn attach(&mut self, mut attach: Attach) -> u32 {
        let handle = u32::try_from(self.links.len()).unwrap();
        if attach.name.is_empty() {
            attach.name = format!("link-{handle}");
        }
        self.links.push(Link { name: attach.name.clone(), role: attach.role, ..Link::default() });
        self.send(&Attach { handle, initial_delivery_count: Some(0), ..attach });
        self.sync().await;
        handle
    }

    pub(crate) async fn sender(&mut self, target: impl Into<TargetKind>) -> u32 {
        self.attach(Attach { role: Role::Sender, target: Some(target.into()), ..Attach::default() }).await
    }

    pub(crate) async fn receiver(&mut self, source: Source) -> u32 {
        self.named_receiver("", source).await
    }

    pub(crate) async fn named_receiver(&mut self, name: &str, source: Source) -> u32 {
        self.attach(Attach { name: name.to_owned(), role: Role::Receiver, source: Some(source), ..Attach::default() })
            .await
    }

    pub(crate) async fn detach(&mut self, handle: u32, closed: bool) {
        self.send(&Detach { handle, closed, error: None });
        self.sync().await;
    }

    /// Sends a flow without waiting for anything.
    pub(crate) fn flow(&mut self, handle: u32, credit: u32, drain: bool, echo: bool) {
        let (delivery_count, link_credit) = (Some(self.link(handle).delivery_count), Some(credit));
        let flow = Flow { incoming_window: WINDOW, outgoing_window: WINDOW, drain, echo, ..Flow::default() };
        self.links[usize::try_from(handle).unwrap()].flow = None;
        self.send(&Flow { handle: Some(handle), delivery_count, link_credit, ..flow });
    }

    /// Returns the messages that have come on a link since the last call.
    pub(crate) async fn take(&mut self, handle: u32) -> Vec<Received> {
        self.sync().await;
        std::mem::take(&mut self.links[usize::try_from(handle).unwrap()].messages)
    }

    /// Sets a link's credit, and returns the messages that come.
    pub(crate) async fn receive(&mut self, handle: u32, credit: u32) -> Vec<Received> {
        self.flow(handle, credit, false, false);
        self.take(handle).await
    }

    pub(crate) async fn bodies(&mut self, handle: u32, credit: u32) -> Vec<String> {
        self.receive(handle, credit).await.iter().map(Received::body).collect()
    }

    /// Sends an unsettled message without waiting for anything. Returns its delivery id.
    pub(crate) fn transfer(&mut self, handle: u32, message: Bytes, state: Option<DeliveryState>) -> u32 {
        let delivery_tag = DeliveryTag::new(&self.next_delivery.to_be_bytes());
        self.transfer_as(Transfer { handle, delivery_tag, state, ..Transfer::default() }, message)
    }

    pub(crate) fn transfer_as(&mut self, mut transfer: Transfer, mut message: Bytes) -> u32 {
        let id = self.next_delivery;
        self.next_delivery += 1;
        transfer.delivery_id = Some(id);
        self.write(|out| out.put_transfer(0, &mut transfer, &mut message, usize::MAX).unwrap());
        id
    }

    /// Sends a settled message on each link and closes the connection, all in one write.
    pub(crate) fn transfer_and_close(&mut self, handles: &[u32], message: &Bytes) {
        let first_id = self.next_delivery;
        self.write(|out| {
            for (id, &handle) in (first_id..).zip(handles) {
                let (delivery_id, delivery_tag) = (Some(id), DeliveryTag::new(&id.to_be_bytes()));
                let mut transfer =
                    Transfer { handle, delivery_id, delivery_tag, settled: Some(true), ..Transfer::default() };
                out.put_transfer(0, &mut transfer, &mut message.clone(), usize::MAX).unwrap();
            }
            out.put_frame(FrameKind::Amqp, 0, &Close::default(), usize::MAX).unwrap();
        });
    }

    /// Sends a message, and returns the name of its outcome, or the condition with which it is rejected.
    pub(crate) async fn publish(&mut self, handle: u32, message: Bytes) -> String {
        let id = self.transfer(handle, message, None);
        self.sync().await;
        self.outcome(id)
    }

    pub(crate) fn outcome(&self, id: u32) -> String {
        let outcome = match self.outcomes.get(&id) {
            Some(DeliveryState::Outcome(outcome)) => Some(outcome),
            Some(DeliveryState::Transactional(state)) => state.outcome.as_ref(),
            Some(DeliveryState::Received(_)) | None => None,
        };
        match outcome {
            Some(Outcome::Accepted(_)) => "accepted".to_owned(),
            Some(Outcome::Released(_)) => "released".to_owned(),
            Some(Outcome::Rejected(rejected)) => rejected.error.as_ref().unwrap().condition.to_string(),
            other => format!("{other:?}"),
        }
    }

    pub(crate) fn settle(&mut self, message: &Received, state: impl Into<DeliveryState>, settled: bool) {
        let state = Some(state.into());
        self.send(&Disposition { role: Role::Receiver, first: message.id, settled, state, ..Disposition::default() });
    }

    /// Attaches the link pair of `/management`. Returns the handle for requests; the next is that for replies.
    pub(crate) async fn management(&mut self) -> u32 {
        let (source, target) = (Some(super::source("/management")), Some(super::target("/management").into()));
        let properties = Map::of_symbols([("paired", Value::Bool(true))]);
        let attach = Attach { name: "pair".to_owned(), source, target, properties, ..Attach::default() };
        let requests = self.attach(attach.clone()).await;
        self.attach(Attach { role: Role::Receiver, ..attach }).await;
        requests
    }

    /// Returns the status and the reply. `body` has the entries of a map.
    pub(crate) async fn ask(&mut self, pair: u32, request: &str, body: &[(&str, Value<'_>)]) -> (u16, Received) {
        let (verb, path) = request.split_once(' ').unwrap();
        let text = |text: &'static str| Value::String(text.as_bytes());
        let fields =
            [Value::Ulong(7), Value::Null, Value::String(path.as_bytes()), Value::String(verb.as_bytes()), text("$me")];
        let mut out = BytesMut::new();
        put_list(put_section(&mut out, SectionKind::Properties), fields.len(), |out| {
            fields.iter().for_each(|field| put(out, *field));
        });
        Map::of_symbols(body.iter().copied()).encode(put_section(&mut out, SectionKind::Value));
        self.transfer(pair, out.freeze(), None);
        let reply = self.receive(pair + 1, 1).await.remove(0);
        let [_, _, _, status, _, correlation_id] = Section::items(reply.sections().properties).fields().unwrap();
        assert_eq!(correlation_id, Value::Ulong(7));
        (str::from_utf8(status.as_bytes().unwrap()).unwrap().parse().unwrap(), reply.clone())
    }

    fn write(&mut self, write: impl FnOnce(&mut Output)) {
        let (mut out, mut pieces) = (Output::default(), Vec::new());
        write(&mut out);
        out.drain_into(&mut pieces);
        self.server.receive(self.now, &mut BytesMut::from(&pieces.concat()[..]), false);
        self.read();
    }

    fn read(&mut self) {
        while self.server.is_behind() {
            self.server.resume();
        }
        let mut pieces = Vec::new();
        self.server.flush(self.now);
        self.server.transmit(&mut pieces);
        self.input.extend_from_slice(&pieces.concat());
        loop {
            if self.input.starts_with(b"AMQP") {
                self.input.advance(ProtocolHeader::BYTES);
            }
            let Some(Frame { kind, mut body, .. }) = Frame::take(&mut self.input, u32::MAX).unwrap() else { return };
            if kind == FrameKind::Amqp {
                let performative = Performative::decode(&mut body).unwrap();
                self.note(performative, body);
            }
        }
    }

    fn note(&mut self, performative: Performative, bytes: Bytes) {
        match performative {
            Performative::Open(_) => {}
            Performative::Begin(_) => self.is_open = true,
            Performative::Attach(attach) => {
                let is_it = |link: &Link| link.answer.is_none() && link.name == attach.name && link.role != attach.role;
                let at = self.links.iter().position(is_it).unwrap();
                self.handles.insert(attach.handle, at);
                self.links[at].answer = Some(attach);
            }
            Performative::Flow(flow) if flow.handle.is_none() => {
                if flow.echo && self.answers_echo {
                    self.send(&Flow { incoming_window: WINDOW, outgoing_window: WINDOW, ..Flow::default() });
                }
            }
            Performative::Flow(flow) => {
                let link = &mut self.links[self.handles[&flow.handle.unwrap()]];
                link.delivery_count = flow.delivery_count.unwrap();
                link.flow = Some(flow);
            }
            Performative::Transfer(transfer) => {
                let link = &mut self.links[self.handles[&transfer.handle]];
                link.delivery_count += 1;
                link.messages.push(Received { id: transfer.delivery_id.unwrap(), bytes });
            }
            Performative::Disposition(Disposition { role, first, last, state, .. }) => {
                let ids = first..=last.unwrap_or(first);
                match role {
                    Role::Receiver => self.outcomes.extend(ids.map(|id| (id, state.clone().unwrap()))),
                    Role::Sender => self.settled.extend(ids),
                }
            }
            Performative::Detach(detach) => {
                let at = self.handles[&detach.handle];
                self.links[at].detach = Some(detach);
            }
            Performative::End(end) => self.error = end.error,
            Performative::Close(close) => (self.is_open, self.error) = (false, close.error),
        }
    }
}
