//! Runs the HTTP server, from a bound listener to the end of the last connection.

use std::{convert::Infallible, future::IntoFuture, io, pin::Pin, sync::Arc, time::Duration};

use axum::Router;
use broker_core::Broker;
use metrics_exporter_prometheus::PrometheusHandle;
use telemetry::task::TaskKind;
use tls::Identity;
use tokio::{net::TcpListener, sync::Semaphore};
use tokio_util::sync::CancellationToken;

use crate::{
    app::{App, SecureListener},
    budgets::Budgets,
    listener::{BoundedListener, Peer},
    login_methods::LoginMethods,
    routes,
    starting::{self, Entrance},
    statistics::{SampledNode, Statistics},
    view::NodeAccess,
};

/// How often samples of histograms are folded into buckets. Between two scrapes they would otherwise pile up in memory,
/// one word each.
const UPKEEP_INTERVAL: Duration = Duration::from_secs(5);

/// The reason why the HTTP server could not go on.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The listener failed.
    #[error("http listener failed")]
    Listener(#[source] io::Error),
}

/// A path that cannot be a prefix of the paths that are served.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("it has to be a path of letters, digits, '-', '.', '_', '~' and slashes")]
pub struct PrefixError;

/// The HTTP server of a node, which runs from the first moment of the node's process. Clones are the same server.
///
/// Until it is [opened](Server::open) it answers health probes and metrics scrapes; to any other request it answers 503
/// and what the node waits for.
#[derive(Clone, Debug)]
pub struct Server {
    entrance: Arc<Entrance>,
    prometheus: PrometheusHandle,
    /// Permits for connections, shared by all listeners.
    places: Arc<Semaphore>,
    budgets: Arc<Budgets>,
    secure_listeners: Arc<[SecureListener]>,
    statistics: Arc<Statistics>,
    /// Where everything is served besides the root; empty: nowhere else.
    prefix: Arc<str>,
    login_methods: Arc<LoginMethods>,
    configuration: Arc<str>,
    cluster_id: Arc<str>,
    clients_max: Option<usize>,
    links: Option<Arc<links::Links>>,
    replication: Option<replication::Replication>,
}

impl Server {
    /// Most connections at the same time, unless configured otherwise. Probes and a scraper need a handful; further
    /// connections wait in the kernel's backlog.
    pub const CONNECTIONS_MAX: usize = 256;

    /// Creates the server of a node that is starting. It serves at most `connections_max` connections at a time, and at
    /// least one.
    pub fn new(prometheus: PrometheusHandle, connections_max: usize) -> Self {
        let entrance = Arc::new(Entrance::new(prometheus.clone()));
        Server {
            entrance,
            prometheus,
            places: Arc::new(Semaphore::new(connections_max.max(1))),
            budgets: Arc::new(Budgets::new(connections_max.max(1))),
            secure_listeners: Arc::new([]),
            statistics: Statistics::new(),
            prefix: Arc::default(),
            login_methods: Arc::default(),
            configuration: Arc::default(),
            cluster_id: Arc::default(),
            clients_max: None,
            links: None,
            replication: None,
        }
    }

    /// Sets what administrators see as the settings of the node: text without secrets.
    pub fn showing(self, configuration: &str) -> Self {
        Server { configuration: configuration.into(), ..self }
    }

    /// Sets by what the node's cluster is told from others. Returns the same server, which is to be opened then.
    pub fn of_cluster(&self, id: &str) -> Self {
        Server { cluster_id: id.into(), ..self.clone() }
    }

    /// Serves everything below this path too, besides the root.
    ///
    /// # Errors
    /// When the path has characters that stand for something else in a URL.
    pub fn below(self, path: &str) -> Result<Self, PrefixError> {
        let parts: Vec<&str> = path.split('/').filter(|part| !part.is_empty()).collect();
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte);
        if parts.iter().any(|part| matches!(*part, "." | "..") || !part.bytes().all(is_plain)) {
            return Err(PrefixError);
        }
        let prefix: String = parts.iter().flat_map(|part| ["/", part]).collect();
        Ok(Server { prefix: prefix.into(), ..self })
    }

    /// Sets how users log in to the management UI and the API.
    pub fn with_login_methods(self, methods: LoginMethods) -> Self {
        Server { login_methods: Arc::new(methods), ..self }
    }

    /// Names all listeners of the node that show certificates, so that the server can say when these expire.
    pub fn knowing(self, secure_listeners: Vec<SecureListener>) -> Self {
        Server { secure_listeners: secure_listeners.into(), ..self }
    }

    /// Sets how many AMQP connections the node's listeners accept, for the check whether there is room for more.
    pub fn with_clients_max(self, clients_max: usize) -> Self {
        Server { clients_max: Some(clients_max), ..self }
    }

    /// Sets the shovels and federation links that the server lists and restarts.
    pub fn with_links(self, links: &Arc<links::Links>) -> Self {
        Server { links: Some(Arc::clone(links)), ..self }
    }

    /// Sets the cluster of which the server takes backups.
    pub fn with_backups(self, replication: &replication::Replication) -> Self {
        Server { replication: Some(replication.clone()), ..self }
    }

    /// Sets where the server counts what clients do, so that others can be told of it.
    pub fn counting(self, statistics: &Arc<Statistics>) -> Self {
        Server { statistics: Arc::clone(statistics), ..self }
    }

    /// Sets what the server says that the starting node waits for: a sentence without its period.
    pub fn waits_for(&self, what: impl Into<String>) {
        self.entrance.waits_for(what.into());
    }

    /// Serves all routes from now on. A client that sends `token` as bearer token has administrator rights; the token
    /// is for those who can read the node's data directory. A second call changes nothing. The tasks of the
    /// caller's runtime are reported as the node's.
    pub fn open(&self, view: Arc<dyn NodeAccess>, broker: Arc<Broker>, token: String) {
        telemetry::task::spawn(TaskKind::Background, "end of a drain", view.end_drain());
        let app = self.app(view, broker, token);
        let sampled = SampledNode {
            view: Arc::clone(&app.view),
            broker: Arc::clone(&app.broker),
            prometheus: app.prometheus.clone(),
            connections_max: app.connections_max(),
        };
        telemetry::task::spawn(TaskKind::Background, "statistics", Arc::clone(&self.statistics).run(sampled));
        self.entrance.open(routes::router(app));
    }

    /// Returns what the handlers have access to.
    pub(crate) fn app(&self, view: Arc<dyn NodeAccess>, broker: Arc<Broker>, token: String) -> App {
        App {
            statistics: Arc::clone(&self.statistics),
            view,
            broker,
            token: token.into(),
            login_methods: Arc::clone(&self.login_methods),
            prometheus: self.prometheus.clone(),
            secure_listeners: Arc::clone(&self.secure_listeners),
            configuration: Arc::clone(&self.configuration),
            cluster_id: Arc::clone(&self.cluster_id),
            clients_max: self.clients_max,
            links: self.links.clone(),
            replication: self.replication.clone(),
            budgets: Arc::clone(&self.budgets),
        }
    }

    /// Serves the connections of a listener until `shutdown` is cancelled, then waits for the answers under way. Can
    /// run for several listeners at once. A connection lasts ten seconds at most, and ten minutes more when it imports
    /// definitions, so the wait is bounded.
    ///
    /// # Errors
    /// When the listener fails for good.
    pub async fn run(self, listener: TcpListener, shutdown: CancellationToken) -> Result<(), Error> {
        let routes = starting::router(Arc::clone(&self.entrance), Arc::clone(&self.prefix));
        self.serve(listener, None, routes, shutdown).await
    }

    /// As [`Server::run`], for clients that connect with TLS.
    ///
    /// # Errors
    /// When the listener fails for good.
    pub async fn run_secure(
        self,
        listener: TcpListener,
        identity: Arc<Identity>,
        shutdown: CancellationToken,
    ) -> Result<(), Error> {
        let routes = starting::router(Arc::clone(&self.entrance), Arc::clone(&self.prefix));
        self.serve(listener, Some(identity), routes, shutdown).await
    }

    /// As [`Server::run`], for a port that has the metrics and nothing else.
    ///
    /// # Errors
    /// When the listener fails for good.
    pub async fn run_metrics(self, listener: TcpListener, shutdown: CancellationToken) -> Result<(), Error> {
        let routes = starting::metrics_router(Arc::clone(&self.entrance));
        self.serve(listener, None, routes, shutdown).await
    }

    async fn serve(
        self,
        listener: TcpListener,
        identity: Option<Arc<Identity>>,
        routes: Router,
        shutdown: CancellationToken,
    ) -> Result<(), Error> {
        let app = routes.into_make_service_with_connect_info::<Peer>();
        let server = axum::serve(BoundedListener::new(listener, self.places, identity), app)
            .with_graceful_shutdown(shutdown.cancelled_owned());
        // As an object it is compiled here, and not once more in each crate that runs a server.
        let server: Pin<Box<dyn Future<Output = io::Result<()>> + Send>> = Box::pin(server.into_future());
        tokio::select! {
            served = server => served.map_err(Error::Listener),
            never = keep_up(self.prometheus) => match never {},
        }
    }
}

async fn keep_up(prometheus: PrometheusHandle) -> Infallible {
    let mut interval = tokio::time::interval(UPKEEP_INTERVAL);
    loop {
        interval.tick().await;
        let prometheus = prometheus.clone();
        // Its only failure is a panic, which the runtime has reported; the next round tries again.
        tokio::task::spawn_blocking(move || prometheus.run_upkeep()).await.ok();
    }
}
