//! The test broker's connections that speak MQTT 5. A topic is the queue of that name.

use std::io;

use bytes::{Bytes, BytesMut};
use mqtt_codec::{Ack, AckKind, Packet, Properties, Publish, Qos, Reason, Version};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
};
use types::ShortStr;

use super::State;

/// Serves a connection whose first bytes have been read. Deliveries are not taken back.
pub(super) async fn serve(stream: &mut TcpStream, state: &State, first: &[u8]) -> io::Result<()> {
    let (mut input, mut output, mut client_id) = (BytesMut::from(first), BytesMut::new(), Bytes::new());
    loop {
        while let Some(packet) = Packet::decode(&mut input, Version::V5, Packet::BYTES_MAX).unwrap() {
            let is_last = state.script.cuts_subscribers && matches!(packet, Packet::Subscribe { .. });
            answer(state, &mut client_id, packet)?.iter().for_each(|answer| answer.encode(Version::V5, &mut output));
            if is_last {
                return stream.write_all(&output).await;
            }
        }
        let arrived = state.arrived.notified();
        for topic in state.sessions.lock().get(&client_id).into_iter().flatten() {
            for message in state.queues.lock().remove(&queue(topic)).unwrap_or_default() {
                let (topic, payload) = (topic.clone(), message.body);
                let publish = Publish { qos: Qos::AtLeastOnce, topic, id: 1, payload, ..Publish::default() };
                Packet::Publish(publish).encode(Version::V5, &mut output);
            }
        }
        stream.write_all_buf(&mut output).await?;
        input.reserve(64 * 1024);
        tokio::select! {
            read = stream.read_buf(&mut input) => if read? == 0 { return Ok(()) },
            () = arrived => {}
        }
    }
}

fn answer(state: &State, client_id: &mut Bytes, packet: Packet) -> io::Result<Option<Packet>> {
    let (mut sessions, properties) = (state.sessions.lock(), Properties::default());
    Ok(Some(match packet {
        Packet::Connect(connect) => {
            *client_id = connect.client_id;
            if connect.clean_start || state.script.loses_sessions {
                sessions.remove(client_id);
            }
            Packet::ConnAck { session_present: sessions.contains_key(client_id), reason: Reason::SUCCESS, properties }
        }
        Packet::Subscribe { id, filters, .. } => {
            let (topics, reasons) = filters.into_iter().map(|(topic, _)| (topic, Reason(1))).unzip();
            sessions.insert(client_id.clone(), topics);
            Packet::SubAck { id, properties, reasons }
        }
        Packet::Publish(publish) => {
            let (number, is_taken) = state.publish(queue(&publish.topic), publish.payload);
            if number == state.script.cut_at {
                return Err(io::Error::other("cut"));
            }
            let reason = if is_taken { Reason::SUCCESS } else { Reason::QUOTA_EXCEEDED };
            Packet::Ack(Ack::new(AckKind::PubAck, publish.id, reason))
        }
        Packet::Disconnect { .. } => return Err(io::Error::other("closed")),
        _ => return Ok(None),
    }))
}

fn queue(topic: &[u8]) -> ShortStr {
    ShortStr::truncated(str::from_utf8(topic).unwrap())
}
