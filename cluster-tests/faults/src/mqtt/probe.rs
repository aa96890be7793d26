//! Checks that a will and the retained messages outlive a node.

use std::{collections::BTreeMap, net::SocketAddr, time::Instant};

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use mqtt_codec::{Connect, Packet, Publish, Qos, Version, Will};

use super::{
    Mqtt, TIMEOUT,
    client::{self, Client, unexpected},
    retry,
};

/// The topic whose retained message each probe replaces.
const LATEST: &str = "data/latest";

/// A client with a will on the node that is about to fail, and an offline session that subscribes to the will.
#[derive(Debug)]
pub(crate) struct Probe {
    _client: Client,
    /// The will's topic, the subscriber's client id, and the payload of the will and of [`LATEST`].
    name: String,
}

impl Probe {
    /// Connects to the node, and replaces a retained message through it.
    pub(crate) fn place(mqtt: &Mqtt, node: usize) -> Result<Self> {
        // Each attempt has its own name, since a failed one publishes its will.
        retry(|| Probe::open(mqtt.shared.nodes[node - 1], format!("will{}", mqtt.began.elapsed().as_millis())))
    }

    fn open(address: SocketAddr, name: String) -> Result<Self> {
        let (qos, payload) = (Qos::AtLeastOnce, Bytes::from(name.clone()));
        Client::open(address, client::persistent(&name, Version::V5))?.subscribe(&name, qos)?;
        let will = Will { qos, topic: payload.clone(), payload: payload.clone(), ..Will::default() };
        let mut client = Client::open(address, Connect { will: Some(will), ..client::clean() })?;
        let latest = Publish { qos, retain: true, topic: LATEST.into(), id: 1, payload, ..Publish::default() };
        match client.call(&Packet::Publish(latest))? {
            Packet::Ack(_) => Ok(Probe { _client: client, name }),
            other => Err(unexpected(&other)),
        }
    }

    /// Resumes the offline session on a node, and waits for the will.
    pub(crate) fn expect_will(&self, mqtt: &Mqtt, node: usize) -> Result<()> {
        let open = || Client::open(mqtt.shared.nodes[node - 1], client::persistent(&self.name, Version::V5));
        let will = retry(|| open()?.delivery(Instant::now() + TIMEOUT)).context("the will does not arrive")?;
        ensure!(will.payload == self.name, "the will has changed: {will:?}");
        Ok(())
    }

    /// Checks that the first wildcard subscription that a node grants brings all acknowledged retained messages.
    pub(crate) fn expect_retained(&self, mqtt: &Mqtt, node: usize) -> Result<()> {
        let mut missing = BTreeMap::from([(Bytes::from(LATEST), Bytes::from(self.name.clone()))]);
        for pair in &mqtt.pairs {
            let ledger = pair.ledger();
            let messages = ledger.acknowledged.iter().map(|number| pair.message(*number));
            missing.extend(messages.filter(|message| message.retain).map(|message| (message.topic, message.payload)));
        }
        let mut client = retry(|| {
            let mut client = Client::open(mqtt.shared.nodes[node - 1], client::clean())?;
            client.subscribe("data/#", Qos::AtLeastOnce).map(|()| client)
        })?;
        let deadline = Instant::now() + TIMEOUT;
        while let Some(topic) = missing.keys().next() {
            let lacks = || format!("node{node} lacks {} retained messages, such as {topic:?}", missing.len());
            let delivery = client.delivery(deadline).with_context(lacks)?;
            if delivery.retain {
                let is_published = match missing.remove(&delivery.topic) {
                    Some(payload) => payload == delivery.payload,
                    None => mqtt.pairs.iter().any(|pair| {
                        let number = pair.number_of(&delivery);
                        number.is_some_and(|number| number < pair.ledger().sent && pair.message(number).retain)
                    }),
                };
                ensure!(is_published, "node{node} has a stale or invented retained message: {delivery:?}");
            }
        }
        Ok(())
    }
}
