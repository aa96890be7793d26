//! The remote end of a shovel with its window, without a socket or a node, for fuzz targets.

use std::sync::Arc;

use bytes::BytesMut;
use message::{Format, Stored};
use serde_json::json;
use types::{FieldTable, MessageRecord, ShortStr};

use crate::{
    definition::shovel,
    end::{
        Delivery, Event, Events, Outcome,
        remote::{EndWire, WireSettings},
    },
    spec::Protocol,
    window::Window,
};

const MESSAGE_BYTES_MAX: usize = 1024;
/// The prefetch of a source, and the number of messages for a destination.
const MESSAGES: u16 = 3;
const QUEUE: ShortStr = ShortStr::from_static("q");

/// Which end of the shovel is remote, and its protocol.
#[derive(Clone, Copy, Debug)]
pub struct Scene {
    /// AMQP 1.0, or else 0-9-1.
    pub is_amqp10: bool,
    /// The source, or else the destination.
    pub is_source: bool,
}

/// The link's output and message count in one run.
#[derive(Debug, Default)]
pub struct Transcript {
    /// The bytes that it has sent.
    pub output: BytesMut,
    /// The messages that it has received or published.
    pub handled: u64,
    /// The messages that it counts as forwarded.
    pub forwarded: u64,
}

struct Shovel {
    scene: Scene,
    wire: Box<dyn EndWire>,
    window: Window,
    is_open: bool,
    is_publishing: bool,
    transcript: Transcript,
}

/// Runs a shovel on these reads from the remote broker, up to the first error, and closes it.
pub fn converse(scene: Scene, reads: &[Vec<u8>]) -> Transcript {
    let (mut shovel, mut input) = (Shovel::new(scene), BytesMut::new());
    for read in reads {
        let mut events = Events::new();
        input.extend_from_slice(read);
        let received = shovel.wire.receive(&mut input, &mut events);
        for event in events {
            shovel.on_event(event);
        }
        if received.is_err() {
            break;
        }
        shovel.forward();
        shovel.transcript.output.extend_from_slice(&shovel.wire.output().split());
        shovel.wire.heartbeat();
    }
    if shovel.is_open {
        shovel.wire.requests().close();
    }
    shovel.transcript.output.extend_from_slice(shovel.wire.output());
    shovel.transcript
}

impl Shovel {
    fn new(scene: Scene) -> Self {
        // The client of AMQP 0-9-1 reads neither the protocols nor the addresses of a definition.
        let definition = json!({
            "src-uri": "amqp://localhost", "src-protocol": "amqp10", "src-address": "in",
            "dest-uri": "amqp://localhost", "dest-protocol": "amqp10", "dest-address": "out",
        });
        let spec = &Arc::new(shovel::read("fuzz", &definition).expect("the definition is valid").0);
        let uri = &spec.from.uris[0];
        let settings = WireSettings { name: "fuzz", spec, uri, heartbeat_s: 10, message_bytes_max: MESSAGE_BYTES_MAX };
        let wire = settings.open(if scene.is_amqp10 { Protocol::Amqp10 } else { Protocol::Amqp091 });
        Shovel {
            scene,
            wire,
            window: Window::new(),
            is_open: false,
            is_publishing: false,
            transcript: Transcript::default(),
        }
    }

    fn on_event(&mut self, event: Event) {
        match event {
            Event::Opened(_) => {
                assert!(!self.is_open, "the connection is opened twice");
                self.is_open = true;
                if self.scene.is_source {
                    self.wire.requests().subscribe(&QUEUE, FieldTable::default(), MESSAGES);
                } else {
                    self.wire.requests().begin_publishing();
                }
            }
            Event::Delivery(delivery) if self.scene.is_source => {
                delivery.fingerprint();
                let other = if self.scene.is_amqp10 { Format::Amqp091 } else { Format::Amqp10 };
                // A message that cannot be converted is forwarded as it is.
                delivery.stored.clone().into_format(other, &QUEUE).ok();
                self.window.push(delivery, None, false);
            }
            _ if self.scene.is_source => {}
            // That client would keep the numbers of these deliveries for ever.
            Event::Delivery(_) => assert!(!self.scene.is_amqp10, "a sending link has received a message"),
            Event::Done if !self.is_publishing => {
                self.is_publishing = true;
                for tag in 1..=MESSAGES {
                    self.window.push(delivery(tag.into()), None, false);
                }
            }
            Event::Confirm(numbers, outcome) => self.window.confirmed(&numbers, &outcome),
            Event::Returned { exchange, routing_key } => self.window.returned(&exchange, &routing_key),
            _ => {}
        }
    }

    fn forward(&mut self) {
        if self.window.awaits_retry() {
            self.window.retry();
        }
        while self.scene.is_source || self.wire.requests().can_publish() {
            let Some(delivery) = self.window.next_to_send() else { break };
            self.transcript.handled += 1;
            if self.scene.is_source {
                self.window.confirmed(&(1..=u64::MAX), &Outcome::Accepted);
            } else {
                self.wire.requests().publish(&delivery.stored, None);
            }
        }
        let done = self.window.take_done();
        self.transcript.forwarded += done.forwarded;
        if let Some(tag) = done.tag.filter(|_| self.scene.is_source) {
            self.wire.requests().ack(tag);
        }
    }
}

/// Returns a message that does not fit into the smallest frame of AMQP 1.0.
fn delivery(tag: u64) -> Delivery {
    let (properties, body) = (vec![0; 2].into(), vec![0; 600].into());
    let message = MessageRecord { exchange: ShortStr::EMPTY, routing_key: QUEUE, properties, body };
    Delivery {
        tag,
        stored: Stored::new(Format::Amqp091, message),
        is_redelivered: false,
        id: None,
        is_too_large: false,
    }
}
