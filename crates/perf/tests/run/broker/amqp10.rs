//! The test broker's connections that speak AMQP 1.0, on the same queues and with the same script.

use std::{collections::BTreeMap, io, sync::Arc};

use amqp10_client::{
    Header, Payload,
    codec::{Attach, Outcome, ProtocolHeader, Role, TargetKind, address::Address},
};
use amqp10_connection::{Config, Connection, Event, LinkId, LinkOptions};
use bytes::{Bytes, BytesMut};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
};
use types::{SeqRange, ShortStr, Timestamp};

use super::State;

/// No timer is ever due.
const NOW: Timestamp = Timestamp(0);

struct Session<'a> {
    state: &'a State,
    connection: Connection,
    /// The queue of each link.
    queues: BTreeMap<LinkId, ShortStr>,
    delivered: u64,
}

/// Serves a connection whose protocol header has been read. Deliveries are not taken back.
pub(super) async fn serve(stream: &mut TcpStream, state: &State) -> io::Result<()> {
    let connection = Connection::new(Arc::new(Config::default()), NOW);
    let mut session = Session { state, connection, queues: BTreeMap::new(), delivered: 0 };
    let mut input = BytesMut::from(&ProtocolHeader::Sasl.bytes()[..]);
    loop {
        session.connection.handle_bytes(NOW, &mut input);
        while let Some(event) = session.connection.poll_event() {
            session.take(event)?;
        }
        let arrived = state.arrived.notified();
        session.deliver();
        let mut pieces = Vec::new();
        session.connection.poll_transmit(&mut pieces);
        stream.write_all(&pieces.concat()).await?;
        input.reserve(64 * 1024);
        tokio::select! {
            read = stream.read_buf(&mut input) => if read? == 0 { return Ok(()) },
            () = arrived => {}
        }
    }
}

impl Session<'_> {
    fn take(&mut self, event: Event) -> io::Result<()> {
        match event {
            Event::Login { .. } => self.connection.accept_login(None),
            Event::Open(_) => self.connection.accept_open(),
            Event::Attach(link, attach) => self.attach(link, *attach),
            Event::Message(message) => {
                let body = Bytes::copy_from_slice(Payload::parse(&message.payload).unwrap().body);
                let (number, is_taken) = self.state.publish(self.queues[&message.link].clone(), body);
                if number == self.state.script.cut_at {
                    return Err(io::Error::other("cut"));
                }
                self.connection.withhold_credit(self.state.script.blocks);
                if let Some(seq) = message.seq {
                    let outcome = if is_taken { Outcome::ACCEPTED } else { Outcome::RELEASED };
                    self.connection.confirm(message.link, SeqRange { first: seq, last: seq }, outcome.into());
                }
            }
            Event::Detached(detached) => self.connection.release_link(detached.link),
            Event::Closed => self.connection.release(),
            _ => {}
        }
        Ok(())
    }

    fn attach(&mut self, link: LinkId, Attach { role, source, target, .. }: Attach) {
        let address = match (role, &target) {
            (Role::Sender, Some(TargetKind::Node(target))) => target.address.as_ref(),
            _ => source.as_ref().unwrap().address.as_ref(),
        };
        let Ok(Address::Queue(queue)) = Address::parse(address.unwrap()) else { panic!("{address:?} is no queue") };
        self.queues.insert(link, queue);
        self.connection.accept_link(link, LinkOptions { source, target, ..LinkOptions::default() });
    }

    fn deliver(&mut self) {
        let mut queues = self.state.queues.lock();
        for (link, queue) in &self.queues {
            while self.connection.sendable(*link) > 0
                && let Some(message) = queues.get_mut(queue).and_then(|messages| messages.pop_front())
            {
                // A header with `first-acquirer` takes the place of the publisher's.
                let head = Bytes::from_static(b"\x00\x53\x70\xc0\x05\x04\x40\x40\x40\x41");
                let whole = Header::default().with_body(&message.body).freeze();
                let data = whole.windows(3).position(|bytes| bytes == b"\x00\x53\x75").unwrap();
                self.delivered += 1;
                self.connection.deliver(*link, self.delivered, [head, whole.slice(data..)]).unwrap();
            }
        }
    }
}
