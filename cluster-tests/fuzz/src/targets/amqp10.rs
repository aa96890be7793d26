//! The frames of AMQP 1.0, alone and as the input of a connection.

use std::{collections::BTreeSet, sync::Arc};

use amqp10_codec::{
    Control, Encode, Frame, Outcome, Performative, ProtocolHeader,
    address::{self, Address},
    sasl::Sasl,
};
use amqp10_connection::{Config, Connection, Event, LinkId, LinkOptions};
use bytes::{Bytes, BytesMut};
use types::{SeqRange, Timestamp};

use crate::{input::Input, memory};

/// The most messages that the broker sends for one `flow`.
const DELIVERIES_MAX: u32 = 3;

/// Decodes the input as each kind of body, and as an address. All that is decoded has to survive being encoded.
pub fn amqp10_frames(data: &[u8]) {
    memory::bounded(data.len(), 0, || {
        if let Ok(performative) = Performative::decode(&mut Bytes::copy_from_slice(data)) {
            assert_eq!(Performative::decode(&mut encoded(&performative)), Ok(performative));
        }
        if let Ok(sasl) = Sasl::decode(data) {
            assert_eq!(Sasl::decode(&encoded(&sasl)), Ok(sasl));
        }
        if let Ok(control) = Control::from_message(data) {
            assert_eq!(Control::from_message(&control.to_message()), Ok(control));
        }
        if let Ok(Ok(Address::Queue(queue))) = str::from_utf8(data).map(Address::parse) {
            assert_eq!(Address::parse(&address::of_queue(&queue)), Ok(Address::Queue(queue)));
        }
    });
}

/// Takes the size of the reads from the first byte, and a frame from each piece behind it: a channel, then the body.
/// The output has to be valid and independent of that size, and each link has to end once.
pub fn amqp10_connection(data: &[u8]) {
    let mut input = Input(data);
    let read_bytes = 1 + usize::from(input.byte());
    let mut bytes = ProtocolHeader::Amqp.bytes().to_vec();
    for (channel, body) in input.pieces().filter_map(<[u8]>::split_first) {
        bytes.extend(u32::try_from(Frame::HEADER_BYTES + body.len()).expect("a piece is short").to_be_bytes());
        bytes.extend([2, 0, 0, *channel].iter().chain(body));
    }
    let whole = memory::bounded(bytes.len(), 0, || serve(&bytes, bytes.len()));
    assert!(whole == serve(&bytes, read_bytes), "the output depends on where the input is cut");
    let mut output = BytesMut::from(&whole[ProtocolHeader::BYTES..]);
    while !output.is_empty() {
        let mut frame = Frame::take(&mut output, u32::MAX).ok().flatten().expect("the output is whole frames");
        Performative::decode(&mut frame.body).expect("the output is performatives");
    }
}

/// Runs a connection whose broker agrees to everything, and returns its output.
fn serve(bytes: &[u8], read_bytes: usize) -> Vec<u8> {
    let config =
        Config { mechanisms: vec!["ANONYMOUS".into()], links_max: 4, message_bytes_max: 256, ..Config::default() };
    let mut broker = Broker { server: Connection::new(Arc::new(config), Timestamp(0)), links: BTreeSet::new(), seq: 0 };
    for read in bytes.chunks(read_bytes) {
        broker.server.handle_bytes(Timestamp(0), &mut read.into());
        broker.answer_all();
    }
    broker.server.handle_eof();
    broker.answer_all();
    assert!(broker.server.is_closed() && broker.links.is_empty());
    let mut output = Vec::new();
    broker.server.poll_transmit(&mut output);
    output.concat()
}

struct Broker {
    server: Connection,
    links: BTreeSet<LinkId>,
    seq: u64,
}

impl Broker {
    fn answer_all(&mut self) {
        while let Some(event) = self.server.poll_event() {
            self.answer(event);
        }
    }

    fn answer(&mut self, event: Event) {
        let server = &mut self.server;
        match event {
            Event::Login { .. } | Event::LoginResponse(_) => server.accept_login(None),
            Event::Open(_) => server.accept_open(),
            Event::Attach(link, attach) => {
                assert!(self.links.insert(link), "a link is attached twice");
                server.accept_link(
                    link,
                    LinkOptions { source: attach.source, target: attach.target, ..LinkOptions::default() },
                );
            }
            Event::Message(message) => {
                assert!(self.links.contains(&message.link), "a message of a link that has ended");
                server.confirm(message.link, SeqRange::one(message.seq.unwrap_or_default()), Outcome::ACCEPTED.into());
            }
            Event::Credit { link, .. } => {
                for _ in 0..server.sendable(link).min(DELIVERIES_MAX) {
                    self.seq += 1;
                    server.deliver(link, self.seq, [Bytes::new(), Bytes::from_static(&[0; 600])]).ok();
                }
                server.drained(link);
            }
            Event::TransactionBroken(_) | Event::WindowOpened => {}
            Event::Settled(settlement) => settlement.receipt.into_iter().for_each(|receipt| server.settle(receipt)),
            Event::Detached(detached) => {
                assert!(self.links.remove(&detached.link), "a link ends twice");
                server.release_link(detached.link);
            }
            Event::Closed => server.release(),
        }
    }
}

pub(crate) fn encoded(value: &impl Encode) -> Bytes {
    let mut out = BytesMut::new();
    value.encode(&mut out);
    out.freeze()
}
