//! Serves MQTT on simulated sockets. It takes the place of `amqp-server`, which needs real ones.

use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use broker_core::{Broker, ProtocolConnection, driver::SingleSession};
use parking_lot::Mutex;
use protocol_mqtt::{Config, MqttConnection};
use telemetry::TaskKind;
use tokio::{
    sync::mpsc,
    time::{Instant, sleep, sleep_until},
};

use super::socket::Socket;
use crate::{client::now, injected_bug::InjectedBug, world::World};

const ADDRESS: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 1883);
/// The most sockets that wait to be accepted; more than there are devices.
const BACKLOG: usize = 16;

/// The MQTT port of each node.
#[derive(Debug, Default)]
pub(crate) struct Ports(Mutex<BTreeMap<usize, mpsc::Sender<Accepted>>>);

impl Ports {
    /// Returns `None` if the node does not listen.
    pub(super) fn connect(&self, node: usize, read_delay: Duration) -> Option<Arc<Socket>> {
        let socket = Arc::new(Socket { read_delay, ..Socket::default() });
        self.0.lock().get(&node)?.try_send(Accepted(Arc::clone(&socket))).ok()?;
        Some(socket)
    }
}

/// The node's end of a socket, which closes when the node is killed.
#[derive(Debug)]
struct Accepted(Arc<Socket>);

impl Drop for Accepted {
    fn drop(&mut self) {
        let mut state = self.0.state.lock();
        state.is_closed_by_node = true;
        state.is_finished = true;
    }
}

/// Accepts devices until the node's process ends.
pub(crate) async fn run(world: Arc<World>, at: usize, broker: Arc<Broker>) {
    let Some(running) = world.running(at) else { return };
    crate::node::adopt_format(running.replication).await;
    let config = Arc::new(Config::default());
    let (port, mut backlog) = mpsc::channel(BACKLOG);
    world.mqtt_ports.0.lock().insert(at, port);
    while let Some(accepted) = backlog.recv().await {
        let connection = MqttConnection::new(&broker, Arc::clone(&config), ADDRESS, ADDRESS, now());
        // A dropped connection may start a task, and a kill drops local tasks outside their runtime.
        telemetry::spawn(TaskKind::Connection, "mqtt", serve(connection, accepted, world.bug));
    }
}

async fn serve(mut connection: MqttConnection, accepted: Accepted, bug: Option<InjectedBug>) {
    let socket = &accepted.0;
    let mailbox = Arc::clone(connection.client().mailbox());
    let mut read_at = None;
    while !(connection.is_closed() && connection.is_finished()) {
        let timeout_ms = connection.next_timeout().map(|at| at.0.saturating_sub(now().0).max(1));
        tokio::select! {
            () = socket.readable.notified(), if read_at.is_none() => read_at = Some(Instant::now() + socket.read_delay),
            () = sleep_until(read_at.unwrap_or_else(Instant::now)), if read_at.is_some() && connection.wants_input() => {
                read_at = None;
                read(&mut connection, socket);
            }
            () = mailbox.arrived() => connection.on_mail(),
            () = sleep(Duration::from_millis(timeout_ms.unwrap_or(0))), if timeout_ms.is_some() => {
                connection.on_timeout(now());
            }
        }
        write(&mut connection, socket);
        if connection.awaits_socket_drain() {
            if bug != Some(InjectedBug::SocketNotDrained) {
                read(&mut connection, socket);
            }
            connection.socket_drained();
            write(&mut connection, socket);
        }
        if connection.is_closed() {
            close(&mut connection, socket);
        }
    }
}

fn read(connection: &mut MqttConnection, socket: &Socket) {
    let state = &mut *socket.state.lock();
    if !state.is_closed_by_node {
        connection.receive(now(), &mut state.to_node, state.is_closed_by_device);
    }
}

/// Writes until the connection has no output. Each write may make room for more deliveries.
fn write(connection: &mut MqttConnection, socket: &Socket) {
    loop {
        connection.flush(now());
        let mut pieces = Vec::new();
        connection.transmit(&mut pieces);
        socket.state.lock().to_device.extend_from_slice(&pieces.concat());
        if connection.is_behind() {
            connection.resume();
        } else if pieces.is_empty() {
            return;
        }
    }
}

fn close(connection: &mut MqttConnection, socket: &Socket) {
    let mut state = socket.state.lock();
    if !state.is_closed_by_node {
        state.is_closed_by_node = true;
        state.ending = connection.ending().map(|(reason, _)| reason.to_owned()).unwrap_or_default();
        connection.disconnect();
        connection.flush(now());
    }
}
