//! A small AMQP 1.0 client, over TCP or over tungstenite's WebSocket client. It blocks, so the server needs threads of
//! its own.

use std::{
    io::{Read, Write},
    net::{SocketAddr, TcpStream},
};

use amqp10_codec::{
    Attach, Begin, Encode, Flow, Frame, FrameKind, Open, Output, Performative, Role, SenderSettleMode, Source, Symbol,
    Target, TargetKind, Transfer,
    sasl::{self, Code, Sasl},
};
use bytes::{Bytes, BytesMut};
use tungstenite::{ClientRequestBuilder, Message, WebSocket};

use crate::TIMEOUT;

pub(crate) const SASL_HEADER: &[u8] = b"AMQP\x03\x01\0\0";
const AMQP_HEADER: &[u8] = b"AMQP\0\x01\0\0";
const FRAME_BYTES: usize = 131_072;
const WINDOW: u32 = 100_000;

pub(crate) enum Transport {
    Tcp(TcpStream),
    Web(Box<WebSocket<TcpStream>>),
}

pub(crate) struct Client10 {
    pub(crate) transport: Transport,
    input: BytesMut,
}

/// Connects, and sends the bytes that come before the protocol, such as a PROXY header.
pub(crate) fn socket(address: SocketAddr, first: &[u8]) -> TcpStream {
    let mut socket = TcpStream::connect(address).unwrap();
    socket.set_read_timeout(Some(TIMEOUT)).unwrap();
    socket.set_nodelay(true).unwrap();
    socket.write_all(first).unwrap();
    socket
}

/// Opens a WebSocket for AMQP, or returns the status with which it is refused.
pub(crate) fn websocket(socket: TcpStream, origin: Option<&str>) -> Result<Box<WebSocket<TcpStream>>, u16> {
    websocket_for("amqp", socket, origin)
}

pub(crate) fn websocket_for(
    subprotocol: &str,
    socket: TcpStream,
    origin: Option<&str>,
) -> Result<Box<WebSocket<TcpStream>>, u16> {
    let mut request =
        ClientRequestBuilder::new("ws://localhost/any/path".parse().unwrap()).with_sub_protocol(subprotocol);
    if let Some(origin) = origin {
        request = request.with_header("Origin", origin);
    }
    match tungstenite::client(request, socket) {
        Ok((socket, _)) => Ok(Box::new(socket)),
        Err(tungstenite::HandshakeError::Failure(tungstenite::Error::Http(answer))) => Err(answer.status().as_u16()),
        Err(error) => panic!("{error}"),
    }
}

impl Client10 {
    pub(crate) fn over_tcp(socket: TcpStream) -> Self {
        Client10 { transport: Transport::Tcp(socket), input: BytesMut::new() }
    }

    pub(crate) fn over_websocket(socket: TcpStream) -> Self {
        Client10 { transport: Transport::Web(websocket(socket, None).unwrap()), input: BytesMut::new() }
    }

    /// Begins the SASL exchange, and returns the server's mechanisms.
    pub(crate) fn mechanisms(&mut self) -> Vec<Symbol> {
        self.exchange_header(SASL_HEADER);
        let Sasl::Mechanisms(offer) = Sasl::decode(&self.frame().body).unwrap() else { panic!("no mechanisms") };
        offer.sasl_server_mechanisms
    }

    /// Logs in as guest, and returns the outcome.
    pub(crate) fn log_in(&mut self) -> Code {
        self.mechanisms();
        let initial_response = Some(Bytes::from_static(b"\0guest\0guest"));
        self.put(FrameKind::Sasl, &sasl::Init { mechanism: "PLAIN".into(), initial_response, hostname: None });
        let Sasl::Outcome(outcome) = Sasl::decode(&self.frame().body).unwrap() else { panic!("no outcome") };
        outcome.code
    }

    /// Logs in as guest, and opens the connection.
    pub(crate) fn open(mut self) -> Self {
        assert_eq!(self.log_in(), Code::Ok);
        self.exchange_header(AMQP_HEADER);
        self.send(&Open { container_id: "test".into(), ..Open::default() });
        assert!(matches!(self.hear().0, Performative::Open(_)));
        self
    }

    /// Publishes a message to the queue `q`, and returns the bytes of its delivery.
    pub(crate) fn round_trip(&mut self, mut message: &[u8]) -> Vec<u8> {
        self.send(&Begin { incoming_window: WINDOW, outgoing_window: WINDOW, ..Begin::default() });
        let address = || Some("/queues/q".to_owned());
        let settled = Attach { snd_settle_mode: SenderSettleMode::Settled, ..Attach::default() };
        let target = Some(TargetKind::Node(Target { address: address(), ..Target::default() }));
        self.send(&Attach { name: "in".into(), target, initial_delivery_count: Some(0), ..settled.clone() });
        while !matches!(self.hear().0, Performative::Flow(Flow { link_credit: Some(1..), .. })) {}
        let source = Some(Source { address: address(), ..Source::default() });
        self.send(&Attach { name: "out".into(), handle: 1, role: Role::Receiver, source, ..settled });
        while !matches!(self.hear().0, Performative::Attach(_)) {}
        let session = Flow { incoming_window: WINDOW, outgoing_window: WINDOW, ..Flow::default() };
        self.send(&Flow { handle: Some(1), link_credit: Some(1), ..session });
        let (delivery_id, delivery_tag) = (Some(0), Some(Default::default()));
        let mut transfer =
            Transfer { delivery_id, delivery_tag, message_format: Some(0), settled: Some(true), ..Transfer::default() };
        let mut output = Output::default();
        while !message.is_empty() {
            transfer.more = false;
            output.put_transfer(0, &mut transfer, &mut message, FRAME_BYTES).unwrap();
        }
        self.write_output(output);
        let mut delivered = Vec::new();
        loop {
            if let (Performative::Transfer(transfer), payload) = self.hear() {
                delivered.extend_from_slice(&payload);
                if !transfer.more {
                    return delivered;
                }
            }
        }
    }

    pub(crate) fn send(&mut self, performative: &impl Encode) {
        self.put(FrameKind::Amqp, performative);
    }

    /// Returns the server's next performative, with its payload. No test expects a link or session to end.
    pub(crate) fn hear(&mut self) -> (Performative, Bytes) {
        let mut body = self.frame().body;
        let performative = Performative::decode(&mut body).unwrap();
        assert!(!matches!(performative, Performative::Detach(_) | Performative::End(_)), "{performative:?}");
        (performative, body)
    }

    fn exchange_header(&mut self, header: &[u8]) {
        self.write(header);
        while self.input.len() < header.len() {
            self.read();
        }
        assert_eq!(self.input.split_to(header.len()), header);
    }

    fn frame(&mut self) -> Frame {
        loop {
            match Frame::take(&mut self.input, u32::MAX).unwrap() {
                Some(frame) => return frame,
                None => self.read(),
            }
        }
    }

    fn put(&mut self, kind: FrameKind, body: &impl Encode) {
        let mut output = Output::default();
        output.put_frame(kind, 0, body, FRAME_BYTES).unwrap();
        self.write_output(output);
    }

    fn write_output(&mut self, mut output: Output) {
        let mut pieces = Vec::new();
        output.drain_into(&mut pieces);
        self.write(&pieces.concat());
    }

    fn write(&mut self, bytes: &[u8]) {
        match &mut self.transport {
            Transport::Tcp(socket) => socket.write_all(bytes).unwrap(),
            Transport::Web(socket) => socket.send(Message::binary(bytes.to_vec())).unwrap(),
        }
    }

    fn read(&mut self) {
        match &mut self.transport {
            Transport::Tcp(socket) => {
                let mut buffer = [0; 8192];
                let count = socket.read(&mut buffer).unwrap();
                assert_ne!(count, 0, "the server has closed the socket");
                self.input.extend_from_slice(&buffer[..count]);
            }
            Transport::Web(socket) => match socket.read().unwrap() {
                Message::Binary(bytes) => self.input.extend_from_slice(&bytes),
                other => panic!("{other:?}"),
            },
        }
    }
}
