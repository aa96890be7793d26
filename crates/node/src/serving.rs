//! Clients are served while the cluster wants this node to: not while it is drained or about to leave, and not when it was removed.

use std::{
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use amqp_server::SecureClients;
use auth::Mechanism;
use broker_core::Broker;
use links::Links;
use replication::Replication;
use telemetry::{Cause, Shutdown, task::TaskKind};
use tokio::net::TcpListener;
use types::{FieldTable, FieldValue, ShortStr};

use crate::{
    addresses,
    certificates::Certificates,
    config::{Config, Port},
    supervisor,
};

/// How long leaderships may take to go to other nodes at shutdown.
const HAND_OVER: Duration = Duration::from_secs(3);
/// How long clients may take to answer `connection.close` at shutdown.
const GOODBYE: Duration = Duration::from_secs(3);
/// Replaces both after a failure. Closing connections wait for confirms from groups whose replica has failed, and the other
/// nodes elect new leaders for those at once only when this process has ended.
const AFTER_FAILURE: Duration = Duration::from_millis(200);

/// What clients are served with.
pub(crate) struct Clients<'a> {
    pub(crate) config: &'a Config,
    pub(crate) certificates: &'a Certificates,
    pub(crate) broker: &'a Arc<Broker>,
    /// They are clients too, and run while the others are served.
    pub(crate) links: &'a Arc<Links>,
}

/// Serves clients until `stop` comes; then hands over what it leads, and says goodbye.
pub(crate) async fn serve(
    clients: &Clients<'_>,
    replication: &Replication,
    is_serving: &AtomicBool,
    stop: impl Future<Output = ()>,
    root: &Shutdown,
) -> anyhow::Result<()> {
    let config = clients.config;
    tokio::pin!(stop);
    loop {
        tokio::select! {
            () = until(replication, true) => {}
            () = &mut stop => {
                replication.hand_over(stop_timeout(root, HAND_OVER)).await;
                return Ok(());
            }
        }
        let listener = clients.listen()?;
        is_serving.store(true, Ordering::Relaxed);
        tracing::info!(
            node = config.node.name,
            amqp = config.listen.amqp,
            amqps = config.listen.amqps,
            http = config.listen.http,
            "node started"
        );
        // Testcontainers and many scripts wait for RabbitMQ's words.
        tracing::info!(status = "Server startup complete", "serving clients");
        supervisor::status("serving clients");
        supervisor::started();
        let (links, clients) = (Arc::clone(clients.links), root.child());
        let links = telemetry::task::spawn(TaskKind::Critical(clients.clone()), "links", links.run(clients.clone()));
        let serving = listener.run(clients.clone());
        let serving = telemetry::task::spawn(TaskKind::Background, "amqp listener", serving);
        let is_stopping = tokio::select! {
            () = until(replication, false) => false,
            () = &mut stop => true,
        };
        if is_stopping {
            supervisor::stopping();
        }
        tracing::info!(is_stopping, "closing all client connections");
        is_serving.store(false, Ordering::Relaxed);
        if is_stopping {
            // Leaders first, so that others serve on while this node says goodbye to its clients.
            replication.hand_over(stop_timeout(root, HAND_OVER)).await;
        }
        clients.request("shutdown");
        if tokio::time::timeout(stop_timeout(root, GOODBYE), async { (serving.await, links.await) }).await.is_err() {
            tracing::warn!("some clients did not close their connections in time");
        }
        if is_stopping {
            return Ok(());
        }
    }
}

fn stop_timeout(root: &Shutdown, usual: Duration) -> Duration {
    if matches!(root.cause(), Some(Cause::Failed(_))) { AFTER_FAILURE } else { usual }
}

/// Waits until clients are to be served, or are not to be.
async fn until(replication: &Replication, serves: bool) {
    let by_state = async {
        let mut changes = replication.own_state_changes();
        while replication.own_state().serves_clients() != serves {
            // The sender lives as long as the node.
            changes.changed().await.ok();
        }
    };
    let claim = tokio::select! {
        biased;
        claim = replication.stopping_claim() => claim,
        () = by_state => return,
    };
    if serves {
        tracing::error!(%claim, "this node may have founded a second cluster, and serves no client: see `quorate ctl status`");
        supervisor::status(&claim.to_string());
        supervisor::started();
        std::future::pending::<()>().await;
    }
}

impl Clients<'_> {
    fn listen(&self) -> anyhow::Result<amqp_server::Listener> {
        let Clients { config, certificates, broker, links } = *self;
        let mut properties = FieldTable::default();
        let text = |text: &str| FieldValue::LongStr(bytes::Bytes::copy_from_slice(text.as_bytes()));
        properties
            .push(ShortStr::from_static("capabilities"), FieldValue::Table(amqp_connection::server_capabilities()));
        properties.push(ShortStr::from_static("cluster_name"), text(&config.cluster.name));
        properties.push(ShortStr::from_static("cluster_id"), text(links.cluster_id()));
        properties.push(ShortStr::from_static("product"), text(&config.product.name));
        properties.push(ShortStr::from_static("version"), text(config.product.announced_version()));
        properties.push(ShortStr::from_static("quorate_version"), text(env!("CARGO_PKG_VERSION")));
        properties.push(ShortStr::from_static("platform"), text("Rust"));
        properties.push(ShortStr::from_static("information"), text("Licensed under the Apache License 2.0"));
        let offered = config.auth.offered()?;
        let secure = amqp_connection::Config {
            frame_max: config.limits.frame_max,
            channel_max: config.limits.channel_max,
            heartbeat_s: config.limits.heartbeat_s,
            message_bytes_max: config.limits.message_bytes_max,
            server_properties: properties,
            mechanisms: offered.clone(),
            ..amqp_connection::Config::default()
        };
        let plain = amqp_connection::Config { mechanisms: Mechanism::without_external(&offered), ..secure.clone() };
        let sockets = addresses::listen("listen.amqp", &config.listen.amqp)?;
        let address = sockets.first().map_or_else(|| Ok(SocketAddr::from(([0; 4], 0))), TcpListener::local_addr)?;
        let amqp10 = config.amqp10_clients(&plain, &secure);
        let mut settings = amqp_server::Config::new(address, Arc::new(plain.clone()));
        settings.amqp10 = amqp10;
        settings.connections_max = config.listen.connections_max;
        settings.proxy_protocol_from = config.proxy_protocol.networks()?;
        let mut listener = amqp_server::Listener::over(sockets, settings, Arc::clone(broker));
        if let Some(identity) = certificates.clients.clone() {
            let clients =
                SecureClients { identity, connection: Arc::new(secure.clone()), login_from: config.login_from()? };
            listener = listener.and_secure(addresses::listen("listen.amqps", &config.listen.amqps)?, clients);
        }
        for port in config.stream_ports().into_iter().filter(Port::is_on) {
            let clients = config.stream_clients(if port.is_secure() { &secure } else { &plain }, port.is_secure());
            listener = listener.and_streams(listen_at(&port)?, clients, port.is_secure());
        }
        for port in config.mqtt_ports().into_iter().filter(Port::is_on) {
            listener = listener.and_mqtt(listen_at(&port)?, config.mqtt_clients(&plain), port.is_secure());
        }
        for port in config.stomp_ports().into_iter().filter(Port::is_on) {
            listener = listener.and_stomp(listen_at(&port)?, config.stomp_clients(&plain), port.is_secure());
        }
        let port = config.zeromq_port();
        if port.is_on() {
            listener = listener.and_zeromq(listen_at(&port)?, config.zeromq_settings()?);
        }
        Ok(listener)
    }
}

/// Only the stream protocol has addresses that the operator has not named.
fn listen_at(port: &Port) -> anyhow::Result<Vec<TcpListener>> {
    match addresses::listen(port.name, &port.addresses) {
        Err(error) if !port.is_named => {
            tracing::warn!(why = format!("{error:#}"), "clients of the stream protocol cannot connect to this node");
            Ok(Vec::new())
        }
        sockets => sockets,
    }
}
