//! One device. It subscribes only once, so that a message after a reconnection proves that its session was kept.

use std::{convert::Infallible, sync::Arc, time::Duration};

use anyhow::{Context as _, Result, ensure};
use mqtt_codec::Packet;
use tokio::time::{Instant, sleep, timeout};

use super::Fleet;
use crate::{
    args::Protocol,
    broker::Broker,
    client::{CONNECT_TIME_MAX, Client, ConnectOptions},
    heartbeat::Heartbeat,
    mqtt::{self, Session},
    topology,
};

/// The pause after a failed attempt to reconnect.
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// Returns a device's client id, which is also its topic and the payload of its message.
pub(super) fn name(number: usize) -> String {
    format!("perf-device-{number}")
}

/// Runs a device until its task is aborted.
pub(super) async fn run(fleet: Arc<Fleet>, number: usize) {
    // A session that is being created at the time limit may finish, so that the broker has none that is not counted.
    let opened = timeout(fleet.time_max() + CONNECT_TIME_MAX, open(&fleet, number)).await;
    let mut client = match opened.context("a device got no answer within --timeout").and_then(|opened| opened) {
        Ok(client) => client,
        Err(error) => {
            fleet.fail(&error);
            return fleet.tally.send_modify(|tally| tally.not_opened += 1);
        }
    };
    fleet.tally.send_if_modified(|tally| tally.opened.insert(number));
    let mut broker = number;
    loop {
        listen(&fleet, number, client).await.ok();
        fleet.tally.send_modify(|tally| {
            tally.disconnected.insert(number);
            tally.reconnected.remove(&number);
            tally.outage.get_or_insert_with(|| (Instant::now(), Instant::now()));
        });
        client = loop {
            broker += 1;
            match connect(&fleet, fleet.failover_uris().broker(broker), number, !fleet.args.clean).await {
                Ok(client) => break client,
                Err(_) => sleep(RETRY_PAUSE).await,
            }
        };
        let is_session_lost = !fleet.args.clean && !client.as_mqtt().0.is_session_present;
        fleet.tally.send_modify(|tally| {
            tally.reconnected.insert(number);
            tally.sessions_lost.extend(is_session_lost.then_some(number));
            tally.outage = tally.outage.map(|(from, _)| (from, Instant::now()));
        });
    }
}

/// Discards a device's session.
pub(super) async fn discard(fleet: Arc<Fleet>, number: usize) -> Result<()> {
    let _permit = fleet.permits.acquire().await?;
    topology::discard_session(fleet.failover_uris(), name(number)).await
}

async fn open(fleet: &Fleet, number: usize) -> Result<Client> {
    let _permit = fleet.permits.acquire().await?;
    ensure!(fleet.began.elapsed() < fleet.time_max(), "not all devices connected within --timeout");
    let mut client = connect(fleet, fleet.args.uri.broker(number), number, false).await?;
    if !fleet.args.clean {
        let (mqtt, link) = client.as_mqtt();
        mqtt::push(link, &mqtt::subscribe(&[name(number)]));
        while !matches!(mqtt.receive(link).await?, Packet::SubAck { .. }) {}
    }
    Ok(client)
}

async fn connect(fleet: &Fleet, broker: &Broker, number: usize, resumes: bool) -> Result<Client> {
    let session = Session { client_id: name(number), is_persistent: !fleet.args.clean, resumes, prefetch: 0 };
    let options =
        ConnectOptions { protocol: Protocol::Mqtt, heartbeat_s: fleet.args.heartbeat, time_max: fleet.time_max() };
    let mut broker = broker.clone();
    if fleet.args.user_per_device {
        broker.uri.user = format!("{}-{number}", broker.uri.user);
        broker.uri.password = format!("{}-{number}", broker.uri.password);
    }
    Client::connect_with(&broker, &session.client_id, options, &session).await
}

/// Takes deliveries until the connection is lost.
async fn listen(fleet: &Fleet, number: usize, mut client: Client) -> Result<Infallible> {
    let mut heartbeat = Heartbeat::new(&client);
    loop {
        let (mqtt, link) = client.as_mqtt();
        tokio::select! {
            packet = mqtt.receive(link) => {
                if matches!(packet?, Packet::Publish(publish) if publish.payload == name(number)) {
                    fleet.tally.send_if_modified(|tally| tally.received.insert(number));
                }
            }
            () = heartbeat.due() => heartbeat.beat(&mut client)?,
        }
    }
}
