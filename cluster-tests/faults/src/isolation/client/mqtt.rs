//! The roles in MQTT 3.1.1. Only a durable subscriber has a persistent session.

use anyhow::{Result, ensure};
use bytes::{Bytes, BytesMut};
use mqtt_codec::{Connect, Options, Packet, Properties, Publish, Qos, Version};

use super::{Client, Progress, Role, Spec, Subscription};

const VERSION: Version = Version::V311;

pub(super) struct Mqtt {
    spec: Spec,
    packet_id: u16,
}

impl Mqtt {
    pub(super) fn start(spec: Spec, out: &mut BytesMut) -> Self {
        let connect = Connect {
            version: VERSION,
            clean_start: spec.role != Role::Subscriber(Subscription::Durable),
            keep_alive_s: spec.heartbeat_s,
            client_id: spec.key().into(),
            user_name: Some(format!("{0}:{0}", spec.tenant).into()),
            password: Some(spec.tenant.clone().into()),
            ..Connect::default()
        };
        Packet::Connect(Box::new(connect)).encode(VERSION, out);
        Mqtt { spec, packet_id: 0 }
    }

    fn subscribe(&mut self, filter: String, qos: Qos, out: &mut BytesMut) {
        self.packet_id = self.packet_id % u16::MAX + 1;
        let filters = vec![(filter.into(), Options { qos, ..Options::default() })];
        Packet::Subscribe { id: self.packet_id, properties: Properties::default(), filters }.encode(VERSION, out);
    }
}

impl Client for Mqtt {
    fn receive(&mut self, input: &mut BytesMut, out: &mut BytesMut, progress: &mut Progress) -> Result<()> {
        while let Some(packet) = Packet::decode(input, VERSION, Packet::BYTES_MAX)? {
            match packet {
                Packet::ConnAck { reason, .. } => {
                    ensure!(!reason.is_failure(), "the connection is refused with {reason:x?}");
                    match self.spec.role {
                        Role::Subscriber(Subscription::AutoAck) => {
                            self.subscribe(self.spec.key(), Qos::AtMostOnce, out)
                        }
                        Role::Subscriber(_) => self.subscribe(self.spec.key(), Qos::AtLeastOnce, out),
                        _ => progress.is_ready = true,
                    }
                }
                Packet::SubAck { reasons, .. } if reasons.iter().any(|one| one.is_failure()) => progress.refused += 1,
                Packet::SubAck { .. } => progress.on_declared(),
                Packet::Publish(_) => progress.delivered += 1,
                _ => {}
            }
        }
        Ok(())
    }

    fn publish(&mut self, _: usize, body: &[u8], out: &mut BytesMut) -> Result<()> {
        let (topic, payload) = (self.spec.key().into(), Bytes::copy_from_slice(body));
        Packet::Publish(Publish { topic, payload, ..Publish::default() }).encode(VERSION, out);
        Ok(())
    }

    fn declare(&mut self, name: &str, out: &mut BytesMut) -> Result<()> {
        self.subscribe(format!("+/{name}/#"), Qos::AtLeastOnce, out);
        Ok(())
    }

    fn heartbeat(&self, out: &mut BytesMut) {
        Packet::PingReq.encode(VERSION, out);
    }
}
