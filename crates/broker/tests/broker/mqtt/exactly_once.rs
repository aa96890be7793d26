//! A client publishes at QoS 2 to its own subscription, and both exchanges are interrupted after each step.

use std::collections::BTreeSet;

use bytes::Bytes;
use mqtt_codec::{Ack, AckKind, Packet, Publish, Qos, Version};
use protocol_mqtt::Config;

use super::{Peer, VERSIONS, ack, commit, message, persistent, subscribed};

/// More steps than both exchanges need.
const STEPS_MAX: usize = 60;

#[derive(Clone, Copy, Debug)]
enum Interruption {
    /// The connection does nothing more, and its uncommitted chunks are lost.
    NodeDies,
    /// The connection continues only after the client has finished on another one.
    NodeStalls,
    SocketCloses,
}

/// The state that MQTT 5 §4.3.3 has a client keep across connections.
#[derive(Debug, Default)]
struct Device {
    /// The PUBLISH or PUBREL to repeat after a reconnection.
    unanswered: Option<Packet>,
    unreleased: BTreeSet<u16>,
    received: Vec<Bytes>,
}

impl Device {
    fn publish(&mut self, peer: &mut Peer, payload: &'static str) {
        let publish = message(Qos::ExactlyOnce, payload);
        self.unanswered = Some(Packet::Publish(Publish { dup: true, ..publish.clone() }));
        peer.send(&Packet::Publish(publish));
    }

    fn answer(&mut self, peer: &mut Peer, packets: Vec<Packet>) {
        for packet in packets {
            match packet {
                Packet::ConnAck { session_present: true, .. } => self.unanswered.iter().for_each(|one| peer.send(one)),
                Packet::Publish(Publish { qos: Qos::ExactlyOnce, id, payload, .. }) => {
                    self.received.extend(self.unreleased.insert(id).then_some(payload));
                    peer.send(&ack(AckKind::PubRec, id));
                }
                Packet::Ack(Ack { kind: AckKind::PubRel, id, .. }) => {
                    self.unreleased.remove(&id);
                    peer.send(&ack(AckKind::PubComp, id));
                }
                Packet::Ack(Ack { kind: AckKind::PubRec, id, reason, .. }) if !reason.is_failure() => {
                    peer.send(self.unanswered.insert(ack(AckKind::PubRel, id)));
                }
                Packet::Ack(Ack { kind: AckKind::PubComp, .. }) => self.unanswered = None,
                other => panic!("{other:?}"),
            }
        }
    }

    /// Answers until the server sends nothing more.
    async fn finish(&mut self, peer: &mut Peer) {
        while let packets @ [_, ..] = &peer.take().await[..] {
            self.answer(peer, packets.to_vec());
        }
    }

    fn has_finished(&self, payloads: &[&str]) -> bool {
        self.unanswered.is_none() && self.unreleased.is_empty() && self.received == payloads
    }
}

/// Returns whether the exchanges had finished before the interruption.
async fn interrupt_after(steps: usize, interruption: Interruption, version: Version) -> bool {
    let (fake, broker, mut old) = subscribed(version).await;
    let (mut device, mut in_flight) = (Device::default(), Vec::new());
    fake.hold();
    device.publish(&mut old, "first");
    for step in 0..steps {
        match step % 3 {
            0 => commit(&fake),
            1 => in_flight = old.take().await,
            _ => device.answer(&mut old, std::mem::take(&mut in_flight)),
        }
    }
    let had_finished = device.has_finished(&["first"]);
    match interruption {
        Interruption::NodeDies => fake.forget_held(),
        Interruption::NodeStalls => fake.release(),
        Interruption::SocketCloses => {
            old.hang_up().await;
            fake.release();
            old.take().await;
        }
    }
    let mut new = Peer::open(&broker, Config::default(), persistent(version));
    let mut packets = new.take().await;
    if packets.is_empty() {
        // It waits for the old connection, which does not answer.
        fake.pass_ms(60_000);
        packets = new.next_answers().await;
    }
    device.answer(&mut new, packets);
    device.finish(&mut new).await;
    assert!(device.has_finished(&["first"]), "{version:?}, after {steps} steps: {device:?}");
    if matches!(interruption, Interruption::NodeStalls) {
        old.take().await;
    }
    device.publish(&mut new, "same id");
    device.finish(&mut new).await;
    assert!(device.has_finished(&["first", "same id"]), "{version:?}, after {steps} steps: {device:?}");
    had_finished
}

async fn interrupt_after_each_step(interruption: Interruption) {
    for version in VERSIONS {
        let mut steps = 0;
        while !interrupt_after(steps, interruption, version).await {
            steps += 1;
            assert!(steps < STEPS_MAX, "the exchanges do not finish");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_message_arrives_once_whenever_the_node_dies() {
    interrupt_after_each_step(Interruption::NodeDies).await;
}

#[tokio::test(start_paused = true)]
async fn a_message_arrives_once_whenever_the_node_stalls() {
    interrupt_after_each_step(Interruption::NodeStalls).await;
}

#[tokio::test(start_paused = true)]
async fn a_message_arrives_once_whenever_the_socket_closes() {
    interrupt_after_each_step(Interruption::SocketCloses).await;
}
