//! The roles in AMQP 0-9-1.

use std::collections::BTreeSet;

use amqp_codec::{
    Method,
    methods::{basic, channel, confirm, queue, tx},
    properties::{BasicProperties, PERSISTENT},
};
use amqp091_client::{Config, Event, Login, send};
use anyhow::Result;
use bytes::BytesMut;
use types::ShortStr;

use super::{Client, DURABLE, EXCHANGE, Progress, Role, Spec, Subscription};

pub(super) struct Amqp091 {
    spec: Spec,
    protocol: amqp091_client::Client,
    unconfirmed: BTreeSet<u64>,
}

impl Amqp091 {
    pub(super) fn start(spec: Spec, out: &mut BytesMut) -> Result<Self> {
        let config = Config {
            login: Login::Plain { user: spec.tenant.clone(), password: spec.tenant.clone() },
            vhost: ShortStr::copy_from(&spec.tenant)?,
            heartbeat_s: spec.heartbeat_s,
            ..Config::default()
        };
        Ok(Amqp091 { spec, protocol: amqp091_client::Client::new(config, out), unconfirmed: BTreeSet::new() })
    }

    fn on_method(&mut self, method: Method, out: &mut BytesMut, progress: &mut Progress) -> Result<()> {
        match method {
            Method::ChannelOpenOk(_) => match self.spec.role {
                Role::Subscriber(subscription) => subscribe(&self.spec.key(), subscription, out)?,
                Role::Transaction => send(out, &tx::Select),
                _ => send(out, &confirm::Select { no_wait: false }),
            },
            Method::TxSelectOk(_) | Method::ConfirmSelectOk(_) => progress.is_ready = true,
            Method::BasicConsumeOk(_) => progress.on_declared(),
            Method::BasicAck(ack) => progress.accepted += self.settle(ack.delivery_tag, ack.multiple),
            Method::BasicNack(nack) => progress.refused += self.settle(nack.delivery_tag, nack.multiple),
            Method::ConnectionBlocked(blocked) => progress.blocked = Some(blocked.reason.to_string()),
            Method::ConnectionUnblocked(_) => progress.blocked = None,
            _ => {}
        }
        Ok(())
    }

    /// Returns the number of messages that a confirm covers.
    fn settle(&mut self, tag: u64, multiple: bool) -> usize {
        if !multiple {
            return self.unconfirmed.remove(&tag).into();
        }
        let later = self.unconfirmed.split_off(&(tag + 1));
        std::mem::replace(&mut self.unconfirmed, later).len()
    }
}

impl Client for Amqp091 {
    fn receive(&mut self, input: &mut BytesMut, out: &mut BytesMut, progress: &mut Progress) -> Result<()> {
        while let Some(event) = self.protocol.poll_event(input, out)? {
            match event {
                Event::Opened(_) => send(out, &channel::Open),
                Event::Method(method) => self.on_method(method, out, progress)?,
                Event::Message(_) | Event::Oversized(_) => progress.delivered += 1,
                Event::ChannelClosed(reason) => return Err(reason.into()),
            }
        }
        Ok(())
    }

    fn publish(&mut self, number: usize, body: &[u8], out: &mut BytesMut) -> Result<()> {
        let (exchange, routing_key) = (ShortStr::from_static(EXCHANGE), ShortStr::copy_from(&self.spec.key())?);
        let method = basic::Publish { exchange, routing_key, mandatory: false, immediate: false };
        // MQTT delivers other messages at QoS 0.
        let properties = BasicProperties { delivery_mode: Some(PERSISTENT), ..BasicProperties::default() };
        self.protocol.publish(out, &method, &properties.to_bytes(), body);
        self.unconfirmed.insert(u64::try_from(number)? + 1);
        Ok(())
    }

    fn declare(&mut self, name: &str, out: &mut BytesMut) -> Result<()> {
        subscribe(name, Subscription::ManualAck, out)
    }

    fn heartbeat(&self, out: &mut BytesMut) {
        self.protocol.heartbeat(out);
    }
}

fn subscribe(key: &str, subscription: Subscription, out: &mut BytesMut) -> Result<()> {
    let is_durable = subscription == Subscription::Durable;
    let queue = ShortStr::copy_from(if is_durable { DURABLE } else { key })?;
    if !is_durable {
        let (exchange, routing_key) = (ShortStr::from_static(EXCHANGE), queue.clone());
        send(out, &queue::Declare { queue: queue.clone(), exclusive: true, ..Default::default() });
        send(out, &queue::Bind { queue: queue.clone(), exchange, routing_key, ..Default::default() });
    }
    send(out, &basic::Consume { queue, no_ack: subscription == Subscription::AutoAck, ..Default::default() });
    Ok(())
}
