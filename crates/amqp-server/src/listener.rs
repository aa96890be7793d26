//! Accepts clients and starts a task for each.

use std::{
    io,
    net::SocketAddr,
    sync::Arc,
    time::{Duration, Instant},
};

use broker_core::Broker;
use socket2::{SockRef, TcpKeepalive};
use telemetry::{BoxFuture, Seldom, Shutdown, TaskKind};
use tokio::{
    net::{TcpListener, TcpSocket, TcpStream},
    sync::{OwnedSemaphorePermit, Semaphore},
};
use tracing::{debug, info, warn};

use crate::{
    Config, MqttClients, StompClients, StreamClients,
    doorbell::{Doorbell, Relay},
    driver::Driver,
    metrics,
    protocols::Protocol,
    proxy::{self, ProxyError},
    secure::SecureClients,
    socket::Socket,
    sockets::{Entrance, Sockets},
};

/// How many clients may wait to be accepted. Many connect at once after a failover.
const BACKLOG: u32 = 1024;
/// How long the loop rests when the system refuses to accept (it has no file descriptors left, as a rule).
const PAUSE: Duration = Duration::from_millis(100);
/// How long a peer may be silent before TCP asks whether it is still there, for clients without heartbeats.
const KEEPALIVE: Duration = Duration::from_secs(60);

/// The sockets that clients connect to.
#[derive(Debug)]
pub struct Listener {
    sockets: Sockets,
    config: Arc<Config>,
    broker: Arc<Broker>,
    /// How clients of the sockets with TLS are served, if there are such sockets.
    secure: Option<Arc<SecureClients>>,
    /// Present while clients are served by more than one worker.
    doorbell: Option<Arc<Doorbell>>,
}

impl Listener {
    /// Binds the address in the settings and listens on it. Clients are served once [`Listener::run`] is called.
    ///
    /// # Errors
    /// When the address cannot be bound.
    pub fn bind(config: Config, broker: Arc<Broker>) -> io::Result<Self> {
        let socket = if config.address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
        socket.set_reuseaddr(true)?;
        socket.bind(config.address)?;
        Ok(Listener::over(vec![socket.listen(BACKLOG)?], config, broker))
    }

    /// Makes a listener of sockets that listen already. [`Config::connections_max`] holds for all of them together, and
    /// [`Config::address`] is ignored.
    pub fn over(sockets: Vec<TcpListener>, config: Config, broker: Arc<Broker>) -> Self {
        let mut all = Sockets::default();
        all.add(sockets, &Entrance { is_secure: false, protocol: Protocol::Amqp(Arc::clone(&config.connection)) });
        Listener { sockets: all, config: Arc::new(config), broker, secure: None, doorbell: None }
    }

    /// Also listens on sockets whose clients connect with TLS. All settings but those of the protocol hold for both kinds
    /// of clients together.
    pub fn and_secure(mut self, sockets: Vec<TcpListener>, clients: SecureClients) -> Self {
        self.sockets
            .add(sockets, &Entrance { is_secure: true, protocol: Protocol::Amqp(Arc::clone(&clients.connection)) });
        self.secure = Some(Arc::new(clients));
        self
    }

    /// Also listens on sockets whose clients speak the stream protocol.
    ///
    /// # Panics
    /// When they are to have TLS, and [`Listener::and_secure`] was not called before.
    pub fn and_streams(self, sockets: Vec<TcpListener>, clients: StreamClients, is_secure: bool) -> Self {
        self.and(sockets, Protocol::Stream(Arc::new(clients)), is_secure)
    }

    /// Also listens on sockets whose clients speak MQTT.
    ///
    /// # Panics
    /// As [`Listener::and_streams`].
    pub fn and_mqtt(self, sockets: Vec<TcpListener>, clients: MqttClients, is_secure: bool) -> Self {
        self.and(sockets, Protocol::Mqtt(clients), is_secure)
    }

    /// Also listens on sockets whose clients speak STOMP.
    ///
    /// # Panics
    /// As [`Listener::and_streams`].
    pub fn and_stomp(self, sockets: Vec<TcpListener>, clients: StompClients, is_secure: bool) -> Self {
        self.and(sockets, Protocol::Stomp(clients), is_secure)
    }

    /// Also listens on sockets whose clients speak ZeroMQ's protocol, which has no TLS.
    pub fn and_zeromq(self, sockets: Vec<TcpListener>, settings: protocol_zeromq::Config) -> Self {
        self.and(sockets, Protocol::ZeroMq(Arc::new(settings)), false)
    }

    fn and(mut self, sockets: Vec<TcpListener>, protocol: Protocol, is_secure: bool) -> Self {
        assert!(!is_secure || self.secure.is_some(), "sockets with TLS need the node's certificates");
        self.sockets.add(sockets, &Entrance { is_secure, protocol });
        self
    }

    /// The address that the listener is bound to; of several sockets, that of the first.
    ///
    /// # Errors
    /// When there is no socket, or the operating system does not say its address.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        self.sockets.local_addr()
    }

    /// Serves clients until the shutdown. Then returns when all connections are closed, or one second after
    /// [`Config::shutdown_patience`] at the latest.
    pub fn run(self, shutdown: Shutdown) -> BoxFuture<'static, ()> {
        Box::pin(self.accept(shutdown))
    }

    async fn accept(mut self, shutdown: Shutdown) {
        match Doorbell::start() {
            Ok(doorbell) => self.doorbell = doorbell,
            Err(error) => {
                warn!(%error, "cannot create a socket pair, waking client connections will cost more CPU time")
            }
        }
        let places = Arc::new(Semaphore::new(self.config.connections_max));
        let (mut turned_away, mut not_accepted) = (Seldom::default(), Seldom::default());
        loop {
            let accepted = tokio::select! {
                () = shutdown.triggered() => break,
                // Cancel safety: a connection that is not accepted stays in the backlog.
                accepted = self.sockets.accept() => accepted,
            };
            match accepted {
                Ok((stream, peer, entrance)) => match Arc::clone(&places).try_acquire_owned() {
                    Ok(place) => self.serve(stream, peer, entrance, place, &shutdown),
                    Err(_) => self.turn_away(peer, &mut turned_away),
                },
                Err(error) => {
                    if let Some(times) = not_accepted.happened(Instant::now()) {
                        warn!(%error, times, "cannot accept client connections");
                    }
                    tokio::time::sleep(PAUSE).await;
                }
            }
        }
        drop(self.sockets);
        let all = u32::try_from(self.config.connections_max).unwrap_or(u32::MAX);
        // The connections have their own deadlines; a little more time lets those that use it up end in order.
        let deadline = self.config.shutdown_patience + Duration::from_secs(1);
        match tokio::time::timeout(deadline, places.acquire_many(all)).await {
            Ok(_) => info!("all connections are closed"),
            Err(_) => warn!("some connections were still open at shutdown"),
        }
    }

    /// Counts and logs a client that is one too many. The caller closes its socket.
    fn turn_away(&self, peer: SocketAddr, seldom: &mut Seldom) {
        metrics::turned_away();
        if let Some(clients) = seldom.happened(Instant::now()) {
            warn!(
                remote = %peer,
                most = self.config.connections_max,
                clients,
                advice = "raise listen.connections_max, and the limit of open files when the log says at the start that it allows fewer",
                "too many connections, new clients are rejected"
            );
        }
    }

    fn serve(
        &self,
        stream: TcpStream,
        peer: SocketAddr,
        entrance: &Entrance,
        place: OwnedSemaphorePermit,
        shutdown: &Shutdown,
    ) {
        if let Err(error) = set_options(&stream) {
            // The client is gone already.
            info!(remote = %peer, %error, "client connection closed before the handshake");
            return;
        }
        let (config, broker, shutdown) = (Arc::clone(&self.config), Arc::clone(&self.broker), shutdown.clone());
        let (secure, protocol) = (self.secure.clone().filter(|_| entrance.is_secure), entrance.protocol.clone());
        let relay = self.doorbell.clone().map(Relay::new);
        telemetry::spawn(TaskKind::Connection, "amqp-connection", async move {
            let mut stream = stream;
            if let Some(client) = client_behind(&mut stream, peer, &config, &shutdown).await {
                match secure {
                    Some(secure) => {
                        let driver = secure.open((stream, &protocol), client, &config, &broker, shutdown).await;
                        if let Some(driver) = driver {
                            driver.run(relay).await;
                        }
                    }
                    None => {
                        let mut socket = Socket::plain(stream);
                        let opening = protocol.open(&mut socket, &config, &shutdown).await;
                        let connection = protocol.connect(&broker, &socket, client, &opening, &config);
                        Driver::new(socket, opening, connection, &config, shutdown).run(relay).await;
                    }
                }
            }
            drop(place);
        });
    }
}

/// Returns the client's address: the peer's, unless the peer is a proxy that names another. `None` means that the
/// connection is to be dropped: the proxy has sent no valid header, or the node stops.
async fn client_behind(
    stream: &mut TcpStream,
    peer: SocketAddr,
    config: &Config,
    shutdown: &Shutdown,
) -> Option<SocketAddr> {
    if !config.is_proxy(peer.ip()) {
        return Some(peer);
    }
    let limit = Duration::from_millis(config.connection.handshake_timeout_ms);
    let header = tokio::select! {
        () = shutdown.triggered() => return None,
        // Cancel safety: the connection is dropped when the other branch is taken.
        header = proxy::read_header(stream, limit) => header,
    };
    match header {
        Ok(client) => Some(client.unwrap_or(peer)),
        Err(error @ ProxyError::Probe) => {
            debug!(remote = %peer, %error, "a proxy probed the port");
            None
        }
        Err(error) => {
            info!(remote = %peer, %error, "closed the connection of a proxy that sent no valid PROXY header");
            None
        }
    }
}

fn set_options(stream: &TcpStream) -> io::Result<()> {
    stream.set_nodelay(true)?;
    SockRef::from(stream).set_tcp_keepalive(&TcpKeepalive::new().with_time(KEEPALIVE).with_interval(KEEPALIVE / 4))
}
