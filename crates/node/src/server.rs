//! Starts a node in the order storage, cluster, broker, listeners, and shuts it down in reverse order.

use std::{
    fs,
    net::SocketAddr,
    path::Path,
    process::ExitCode,
    sync::{Arc, atomic::AtomicBool},
    time::{Duration, Instant},
};

use anyhow::Context;
use auth::{LoopbackUsers, Mechanism};
use broker_core::Broker;
use capabilities::Capability;
use links::Links;
use management::{Definitions, ImportProgress, Node, PeerRequestHandler, Process, ProductView, Server, Statistics};
use replication::{
    Checkpoints, Counts, Environment, Founder, GroupThreads, Groups, Hints, Joined, Metadata, OwnState, PeerTls,
    Replication, RequestHandler, RequestHandlers, Resources, Scrub, Tcp, Timers,
};
use storage::{LogStore, RocksStore, damage};
use telemetry::{Cause, Shutdown, task::TaskKind};
use tokio::{
    runtime::Handle,
    signal::unix::{Signal, SignalKind, signal},
};
use types::ShortStr;

use crate::{
    addresses, backup,
    belonging::Belonging,
    bootstrap,
    certificates::Certificates,
    cluster_secret::{ClusterSecret, negotiation},
    config::{self, Config},
    front,
    keys::Flags,
    last_contact, logging, memory, metrics,
    open_files::OpenFiles,
    predecessor::{self, Held},
    recovery, rejoin, release, scraping,
    senders::Keeper,
    serving::{self, Clients},
    stall, supervisor, threads, token, upgrade, version,
};

/// The deadline for shutdown after a storage failure. Each step of the shutdown has a shorter timeout.
const LAST_RESORT: Duration = Duration::from_secs(20);
/// The timeout for flushing queued writes at shutdown.
const FLUSH: Duration = Duration::from_secs(10);

/// Runs a node until it gets a stop signal or fails.
pub(crate) fn main(flags: &Flags) -> anyhow::Result<ExitCode> {
    let mut config = Config::load(flags)?;
    let has_data = crate::data_dir::has_store(&config.node.data_dir)?;
    config.check_first_start(has_data)?;
    config.seal_keys()?;
    backup::refuse_unfinished(&config.node.data_dir)?;
    logging::start_node(&config.log)?;
    tracing::info!(version = version::NUMBER, commit = version::COMMIT, "starting quorate");
    config.tell_notes();
    memory::return_freed_memory();
    // The HTTP runtime is dropped first, because its requests use the others.
    let messages = threads::MessageThreads::start(config.node.threads)?;
    let http = threads::for_http()?;
    let code = messages.clients.block_on(run(config, http.handle(), messages.for_groups()));
    drop(http);
    drop(messages);
    rejoin::restart_if_needed()?;
    code
}

async fn run(mut config: Config, http_threads: &Handle, group_threads: GroupThreads) -> anyhow::Result<ExitCode> {
    let definitions = config.definitions.to_import().map(Definitions::read).transpose()?;
    let lacks_guest = bootstrap::leave_out_guest(&mut config.defaults, definitions.as_ref());
    let security = config.security()?;
    // An invalid CURVE key must fail the startup before the node joins its cluster.
    config.zeromq_settings()?;
    let turn = Arc::new(ImportProgress::new(definitions.is_some()));
    let root = Shutdown::new();
    let files = OpenFiles::claim(config.listen.connections_max);
    config.listen.connections_max = files.clients;
    let admin_token = make_data_dir(&config.node.data_dir)?;
    let (belonging, certificates, hints) = recall(&mut config)?;
    let statistics = starting_statistics(&config);
    let on_http_threads = http_threads.enter();
    let (front, http) = front::serve(&config, &security.backends, &certificates, files.http, &statistics, &root)?;
    metrics::describe();
    metrics::connections_max(&config);
    let prometheus = scraping::serve(&front, &config, &root);
    drop(on_http_threads);
    certificates.clone().watch(&root)?;
    let peer = wait_for_predecessor(&config, &front)?;
    let mut stop_signal = StopSignal::listen()?;
    let why_new = tokio::select! {
        why_new = prepare_store(&config, &certificates, &front) => why_new?,
        () = stop_signal.come(&root) => return Ok(ExitCode::SUCCESS),
    };
    let store = open_store(&config, files.store, &root)?;
    close_if_switched(&store, &certificates)?;
    let waits_for = |missing: &[String]| report_waiting(&front, why_new, missing);
    front.waits_for("joining the cluster");
    let joined = tokio::select! {
        joined = Joined::join_hinted(hints, for_serving(&config, &certificates, group_threads, files), peer, store.clone(), root.clone(), &waits_for) => joined?,
        () = stop_signal.come(&root) => return Ok(ExitCode::SUCCESS),
    };
    front.waits_for("opening the queues");
    let broker = Broker::with_security(broker_config(&config, &joined)?, security);
    let cluster_id = joined.identity().cluster_id.clone();
    let replication = start_replication(joined, &broker, &root).await?;

    let process = process(&config, &http, &prometheus, peer)?;
    let resources = Arc::new(memory::resources(config.resource_limits()));
    watch(&config, &broker, &store, &replication, &resources, &root)?;
    release::watch(&config.kubernetes, &cluster_id, &replication, &root);
    let links = links(&config, &broker, &replication, &cluster_id)?;
    replication.serve_requests(request_handlers(&config, &broker, &links, &turn, &statistics, &certificates));
    keep_belonging(belonging, &certificates, &replication, &root);
    let is_serving = Arc::new(AtomicBool::new(false));
    let node = node_for_api(&config, (&store, &certificates, &replication), resources, process, &is_serving);
    let front = front.of_cluster(links.cluster_id()).with_links(&links).with_backups(&replication);
    front.open(Arc::new(node), Arc::clone(&broker), admin_token);
    let ready = async {
        catch_up(&replication, &broker, &statistics).await;
        become_ready(&config, &broker, &replication, definitions.map(|it| (it, &turn)), &root).await?;
        if lacks_guest { bootstrap::delete_placeholder(&broker, &config.defaults).await } else { Ok(()) }
    };
    tokio::select! {
        ready = ready => ready?,
        () = rejoin::is_removed(&replication), if config.cluster.rejoin => return rejoin::stop(&config.node.data_dir),
        () = stop_signal.come(&root) => return Ok(exit_code(&root)),
    }
    let clients = Clients { config: &config, certificates: &certificates, broker: &broker, links: &links };
    serving::serve(&clients, &replication, &is_serving, stop_signal.come(&root), &root).await?;
    prepare_rejoin(&config, &replication)?;
    stop(&config.node.data_dir, &store, &replication, &root).await;
    Ok(exit_code(&root))
}

/// Returns what the management API knows of this node.
fn node_for_api(
    config: &Config,
    (store, certificates, replication): (&Arc<RocksStore>, &Certificates, &Replication),
    resources: Arc<Resources>,
    process: Process,
    is_serving: &Arc<AtomicBool>,
) -> Node {
    let (gauged, formatted, files) = (Arc::clone(store), Arc::clone(store), certificates.clone());
    Node {
        replication: replication.clone(),
        resources,
        product: product(config),
        process,
        is_serving: Arc::clone(is_serving),
        refresh_store_metrics: Box::new(move || gauged.publish_metrics()),
        data_format: Box::new(move || formatted.data_format()),
        troubles: Box::new(move || files.troubles()),
    }
}

fn request_handlers(
    config: &Config,
    broker: &Arc<Broker>,
    links: &Arc<Links>,
    turn: &Arc<ImportProgress>,
    statistics: &Arc<Statistics>,
    certificates: &Certificates,
) -> RequestHandlers {
    let management = PeerRequestHandler {
        name: config.node.name.clone(),
        broker: Arc::clone(broker),
        turn: Arc::clone(turn),
        statistics: Some(Arc::clone(statistics)),
    };
    let secret = certificates.secret.clone().map(|secret| -> Arc<dyn RequestHandler<_>> { secret });
    RequestHandlers { links: Some(links.request_handler()), management: Some(Arc::new(management)), secret }
}

fn starting_statistics(config: &Config) -> Arc<Statistics> {
    let statistics = Statistics::announcing(config.product.rabbitmq_version.clone(), config.auth.mechanisms.clone());
    statistics.starting();
    statistics
}

/// Waits until the node has caught up with the cluster, and lets it report message counts from then on.
async fn catch_up(replication: &Replication, broker: &Broker, statistics: &Statistics) {
    replication.caught_up().await;
    statistics.caught_up(&broker.read_metadata());
}

/// Does what a node that has caught up must do before it serves clients.
async fn become_ready(
    config: &Config,
    broker: &Arc<Broker>,
    replication: &Replication,
    import: Option<(Definitions, &Arc<ImportProgress>)>,
    root: &Shutdown,
) -> anyhow::Result<()> {
    tokio::join!(upgrade::start(replication, root), Keeper::new(config, broker, replication).start(root));
    management::follow_login_caches(Arc::clone(broker), replication.clone(), root.clone()).await;
    backup::replicas::await_second(replication).await;
    upgrade::keep_sessions(config, broker, replication, root);
    let Some((definitions, turn)) = import else { return Ok(()) };
    Ok(definitions.import(broker, replication, turn).await?)
}

/// Replaces a store that is of no use any more. Returns the reason if the node joins as a new member.
async fn prepare_store(
    config: &Config,
    certificates: &Certificates,
    front: &Server,
) -> anyhow::Result<Option<&'static str>> {
    let dir = &config.node.data_dir;
    if rejoin::is_noted(dir)? || damage::refuse_known(dir).is_err() {
        // Without its key, the node would replace a sealed store with a plain one.
        damage::check_key(dir, config.seal_keys()?)?;
    }
    let outdated = rejoin::begin(&config.node.data_dir, config.cluster.rejoin)?;
    let waits_for = |what: String| {
        supervisor::status(&what);
        // A recovery may take longer than systemd waits for a start.
        supervisor::started();
        front.waits_for(what);
    };
    let damaged = recovery::recover(config, certificates, &waits_for).await?;
    front.waits_for("opening the store");
    Ok(outdated.or(damaged))
}

/// Lets a node that was removed from the cluster join it again at its next start, if it is configured to.
fn prepare_rejoin(config: &Config, replication: &Replication) -> anyhow::Result<()> {
    if config.cluster.rejoin && replication.own_state() == OwnState::Gone {
        rejoin::prepare(&config.node.data_dir)?;
    }
    Ok(())
}

fn links(config: &Config, broker: &Arc<Broker>, peers: &Replication, cluster_id: &[u8]) -> anyhow::Result<Arc<Links>> {
    Ok(Links::new(Arc::clone(broker), Arc::new(peers.clone()), config.for_links(release::hex(cluster_id))?))
}

async fn start_replication(joined: Joined, broker: &Arc<Broker>, root: &Shutdown) -> anyhow::Result<Replication> {
    let replication = Replication::start(joined, broker.clone(), broker.clone()).await?;
    attach(broker, &replication);
    replication.watch_cpu(root).await;
    Ok(replication)
}

/// Connects the broker to the Raft groups, the metadata and the cluster-wide counts.
fn attach(broker: &Broker, replication: &Replication) {
    let groups: Arc<dyn Groups> = Arc::new(replication.clone());
    let metadata: Arc<dyn Metadata> = Arc::new(replication.clone());
    let counts: Arc<dyn Counts> = Arc::new(replication.clone());
    broker.attach(groups, metadata, counts);
}

/// Waits until no other process holds the node's data directory or ports. Returns the peer listener's address.
fn wait_for_predecessor(config: &Config, front: &Server) -> anyhow::Result<SocketAddr> {
    let amqp = addresses::needed("listen.amqp", &config.listen.amqp)?;
    let amqps = addresses::needed("listen.amqps", &config.listen.amqps)?;
    let peer = config::resolve("listen.peer", &config.listen.peer)?;
    let address = |setting| move |address| Held::Address { setting, address };
    let mut held = vec![Held::Store(config.node.data_dir.clone()), address("listen.peer")(peer)];
    held.extend(amqp.into_iter().map(address("listen.amqp")));
    held.extend(amqps.into_iter().map(address("listen.amqps")));
    for port in config.other_ports().iter().filter(|port| port.is_named) {
        held.extend(addresses::needed(port.name, &port.addresses)?.into_iter().map(address(port.name)));
    }
    predecessor::wait(&held, |what| front.waits_for(what))?;
    Ok(peer)
}

/// Returns the settings of replication for a node whose groups run on these threads.
fn for_serving(
    config: &Config,
    certificates: &Certificates,
    threads: GroupThreads,
    files: OpenFiles,
) -> replication::Config {
    let mut settings = replication_config(config, certificates);
    settings.environment.network =
        Arc::new(network(config, certificates).accepting(files.peers).on_threads(threads.clone()));
    settings.environment.threads = threads;
    settings
}

/// Reads what the node knows of its cluster outside its store, and its certificates or its secret.
fn recall(config: &mut Config) -> anyhow::Result<(Belonging, Certificates, Hints)> {
    let has_data = crate::data_dir::has_store(&config.node.data_dir)?;
    let belonging = Belonging::recall(config, has_data)?;
    let certificates = Certificates::load(config, &belonging.state)?;
    let secret = certificates.secret.as_deref();
    let hints = Hints { may_be_missed: belonging.may_be_missed(secret), ..Hints::default() }
        .founded(&belonging.founded(config))
        .zone(config.node.zone.trim())
        .restored(&config.cluster.restored);
    // A node that is being upgraded agrees on one with the others.
    if let Some(secret) = secret.filter(|secret| !secret.secrets.is_negotiable()) {
        if has_data && secret.secrets.first().is_none() {
            let file = belonging.state.secret_file()?;
            tracing::warn!(
                file = %file.display(),
                "this node has data but no cluster secret, and generates one: if it has peers, put theirs into the file"
            );
        }
        secret.ensure()?;
    }
    Ok((belonging, certificates, hints))
}

/// Closes the peer port if the store's format shows that an upgrade is finished, although the data directory has no note of it.
fn close_if_switched(store: &RocksStore, certificates: &Certificates) -> anyhow::Result<()> {
    let secret = certificates.secret.as_deref().filter(|_| store.format().has(Capability::ClosedPeerPort));
    secret.map_or(Ok(()), ClusterSecret::close)
}

/// Starts the tasks that record the node's cluster, and agree on a secret with it.
fn keep_belonging(belonging: Belonging, certificates: &Certificates, replication: &Replication, root: &Shutdown) {
    let (secret, replication, root) = (certificates.secret.clone(), replication.clone(), root.clone());
    telemetry::spawn(TaskKind::Background, "record of the cluster", async move {
        let negotiating = async {
            if let Some(secret) = secret.clone() {
                negotiation::run(secret, replication.clone()).await;
            }
        };
        tokio::select! {
            _ = async { tokio::join!(belonging.keep(secret.clone(), replication.clone()), negotiating) } => {}
            () = root.triggered() => {}
        }
    });
}

/// Reports to probes and to systemd why the node has not joined yet.
fn report_waiting(front: &Server, why_new: Option<&str>, missing: &[String]) {
    let whom = front::whom_it_waits_for(why_new, missing);
    supervisor::status(&whom);
    if !missing.is_empty() {
        supervisor::started();
    }
    front.waits_for(whom);
}

/// Creates the data directory and returns its admin token. This happens early, because tools may read the token at once.
fn make_data_dir(dir: &Path) -> anyhow::Result<String> {
    fs::create_dir_all(dir).with_context(|| format!("cannot create the data directory {}", dir.display()))?;
    token::read_or_make(dir)
}

/// Starts the background tasks: one creates a new cluster's first user, and the others watch for resource alarms, a
/// stalled disk and an old copy of the data.
fn watch(
    config: &Config,
    broker: &Arc<Broker>,
    store: &Arc<RocksStore>,
    replication: &Replication,
    resources: &Arc<Resources>,
    root: &Shutdown,
) -> anyhow::Result<()> {
    let first_vhost = config.vhost_templates()?.of(&ShortStr::truncated(&config.defaults.vhost));
    let setup =
        bootstrap::run(Arc::clone(broker), replication.clone(), config.defaults.clone(), first_vhost, root.clone());
    telemetry::task::spawn(TaskKind::Background, "bootstrap", setup);
    let background = TaskKind::Critical(root.clone());
    let watch = replication.clone().watch_resources(Arc::clone(store), Arc::clone(resources), root.clone());
    telemetry::task::spawn(background.clone(), "alarms", watch);
    let resources = Arc::clone(resources);
    broker.watch_memory(move || {
        let (used, limit) = (resources.memory_used()?, resources.limits().memory?);
        Some(broker_core::MemoryUse { used: used.try_into().ok()?, limit: limit.try_into().ok()? })
    });
    let stalls = stall::watch(Arc::clone(store), replication.clone(), root.clone());
    telemetry::task::spawn(background, "disk", stalls);
    let reverted =
        rejoin::watch(config.node.data_dir.clone(), config.cluster.restored.clone(), replication.clone(), root.clone());
    telemetry::task::spawn(TaskKind::Background, "old copy of the data", reverted);
    let contact = last_contact::keep(config.node.data_dir.clone(), replication.clone(), root.clone());
    telemetry::task::spawn(TaskKind::Background, "last contact", contact);
    Ok(())
}

/// Describes the process and its listeners for the HTTP API.
fn process(
    config: &Config,
    http: &[SocketAddr],
    prometheus: &[SocketAddr],
    peer: SocketAddr,
) -> anyhow::Result<Process> {
    let amqp = addresses::all("listen.amqp", &config.listen.amqp)?;
    let mut listeners: Vec<_> = amqp.into_iter().map(|address| ("amqp", address)).collect();
    let amqps = addresses::all("listen.amqps", &config.listen.amqps)?;
    listeners.extend(amqps.into_iter().map(|address| ("amqp/ssl", address)));
    listeners.extend(http.iter().map(|address| ("http", *address)));
    let https = addresses::all("listen.https", &config.listen.https)?;
    listeners.extend(https.into_iter().map(|address| ("https", address)));
    listeners.extend(prometheus.iter().map(|address| ("http/prometheus", *address)));
    for port in config.other_ports() {
        listeners
            .extend(addresses::all(port.name, &port.addresses)?.into_iter().map(|address| (port.protocol, address)));
    }
    listeners.push(("clustering", peer));
    let data_dir = fs::canonicalize(&config.node.data_dir).unwrap_or_else(|_| config.node.data_dir.clone());
    Ok(Process {
        started: Instant::now(),
        data_dir: data_dir.display().to_string(),
        listeners,
        other_amqp_protocols: config.other_amqp_protocols(),
        has_websocket: config.websocket.enabled,
        requires_peer_tls: config.peer_tls.mode == "required",
        outdated: last_contact::doubt(&config.node.data_dir, replication::clock::now()),
    })
}

fn product(config: &Config) -> ProductView {
    ProductView {
        name: config.product.name.clone(),
        version: config.product.version.clone(),
        cluster: config.cluster.name.clone(),
        build_version: version::NUMBER,
        build_commit: version::COMMIT,
    }
}

fn broker_config(config: &Config, joined: &Joined) -> anyhow::Result<broker_core::Config> {
    let mut settings = broker_core::Config::new(joined.identity().node, joined.boot(), joined.first_session_serial());
    let defaults = &config.defaults;
    let users = defaults.loopback_users.iter().filter(|name| !defaults.remote_first_user || **name != defaults.user);
    let names = users.map(|name| ShortStr::truncated(name)).collect();
    settings.loopback_users = LoopbackUsers { names, has_default_password: !defaults.loopback_users.is_empty() };
    let anonymous = &config.auth.anonymous_user;
    settings.anonymous_user = (!anonymous.is_empty()).then(|| ShortStr::truncated(anonymous));
    settings.password_hashing = config.auth.hashing()?;
    settings.has_scram = config.auth.mechanisms.iter().any(|name| name == Mechanism::ScramSha256.as_str());
    let limit = |most: u64| (most > 0).then_some(most);
    settings.node_name = ShortStr::truncated(&config.node.name);
    settings.connections_max = limit(config.limits.connections_per_node_max);
    settings.channels_max = limit(config.limits.channels_per_node_max);
    settings.consumers_per_channel_max = config.limits.consumers_per_channel_max;
    settings.consumer_timeout_ms = (config.limits.consumer_timeout_ms > 0).then_some(config.limits.consumer_timeout_ms);
    settings.default_queue_type = config.defaults.queue_type()?;
    settings.default_replicas = config.defaults.replicas()?;
    settings.vhost_templates = config.vhost_templates()?;
    Ok(settings)
}

fn exit_code(root: &Shutdown) -> ExitCode {
    match root.cause() {
        Some(Cause::Failed(reason)) => {
            tracing::error!(reason, "the node stopped because of a failure");
            ExitCode::FAILURE
        }
        Some(Cause::Requested(_)) | None => ExitCode::SUCCESS,
    }
}

/// Opens the store. A later storage failure stops the node (ADR 0005).
fn open_store(config: &Config, open_files: usize, root: &Shutdown) -> anyhow::Result<Arc<RocksStore>> {
    let dir = &config.node.data_dir;
    let (root, data_dir, recovers) = (root.clone(), dir.clone(), config.storage.recover_from_damage);
    let mut options = storage::Options::new(Arc::new(move |error: &storage::Error| {
        if error.is_damage() {
            recovery::note_damage(&data_dir, error, recovers);
        } else {
            tracing::error!(%error, "storage failed, the node stops: check the disk, then start the node again; no confirmed message is lost");
        }
        root.fail(format!("storage failed: {error}"));
        end_soon();
    }));
    options.memory_bytes = store_memory_bytes(config);
    options.open_files = open_files;
    options.keys = config.seal_keys()?;
    let store = RocksStore::open(damage::store(dir), options);
    if let Err(error) = &store
        && error.is_damage()
    {
        recovery::note_damage(dir, error, recovers);
    }
    store.with_context(|| format!("cannot open the store in {}", dir.display()))
}

/// Returns the size of the store's write buffers: `storage.memory_mb`, but at most a quarter of the high watermark. With
/// more, steady publishing would leave no room for the caches and the clients.
pub(crate) fn store_memory_bytes(config: &Config) -> usize {
    let wanted_bytes = config.storage.memory_mb * 1024 * 1024;
    let limit = memory::resources(config.resource_limits()).limits().memory;
    let memory_bytes =
        limit.and_then(|limit| usize::try_from(limit / 4).ok()).map_or(wanted_bytes, |most| most.min(wanted_bytes));
    if memory_bytes < wanted_bytes {
        tracing::warn!(
            memory_bytes,
            wanted_bytes,
            "storage.memory_mb is more than a quarter of the memory high watermark, the store uses less"
        );
    }
    memory_bytes
}

/// Exits or restarts the process after [`LAST_RESORT`], even if tasks are still blocked on the failed disk.
fn end_soon() {
    let end = move || {
        std::thread::sleep(LAST_RESORT);
        tracing::error!("the node did not stop in time, the process exits now");
        if let Err(error) = rejoin::restart_if_needed() {
            tracing::error!("{error:#}");
        }
        std::process::exit(1);
    };
    if telemetry::spawn_thread("last-resort", end).is_err() {
        std::process::exit(1);
    }
}

fn network(config: &Config, certificates: &Certificates) -> Tcp {
    let is_optional = config.peer_tls.mode == "optional";
    let own = certificates.peers.clone().map(|identity| PeerTls::Certificates { identity, is_optional });
    let secret = certificates.secret.as_ref().map(|secret| PeerTls::Secret(Arc::clone(&secret.secrets)));
    own.or(secret).map(Tcp::secure).unwrap_or_default()
}

pub(crate) fn replication_config(config: &Config, certificates: &Certificates) -> replication::Config {
    let cluster = &config.cluster;
    let founders = cluster.nodes.iter().map(|node| Founder { name: node.name.clone(), address: node.peer.clone() });
    let environment = Environment { network: Arc::new(network(config, certificates)), ..Environment::default() };
    replication::Config {
        cluster_name: cluster.name.clone(),
        name: config.node.name.clone(),
        founders: founders.collect(),
        seeds: [&cluster.seeds[..], &cluster.remembered_peers].concat(),
        address: config.peer_address(),
        shards: cluster.shards,
        timers: Timers {
            heartbeat: Duration::from_millis(cluster.heartbeat_ms),
            election_min: Duration::from_millis(cluster.election_min_ms),
            election_max: Duration::from_millis(cluster.election_max_ms),
            peer_grace: Duration::from_millis(cluster.peer_grace_ms),
            replace_after: Duration::from_millis(cluster.replace_after_ms),
            heal_after: Duration::from_millis(cluster.heal_after_ms),
        },
        checkpoints: Checkpoints {
            entries: config.storage.checkpoint_entries,
            lag_entries_max: config.storage.lag_entries_max,
            ..Checkpoints::default()
        },
        scrub: Scrub {
            interval: Duration::from_secs(u64::from(config.storage.scrub_interval_hours) * 3600),
            bytes_per_second: u64::from(config.storage.scrub_mb_per_second) << 20,
        },
        environment,
    }
}

/// A listener for SIGTERM and SIGINT. A signal that arrives between two waits is not lost.
pub(crate) struct StopSignal {
    terminate: Signal,
    interrupt: Signal,
}

impl StopSignal {
    pub(crate) fn listen() -> anyhow::Result<Self> {
        let listen = |kind| signal(kind).context("cannot listen for signals");
        let this =
            StopSignal { terminate: listen(SignalKind::terminate())?, interrupt: listen(SignalKind::interrupt())? };
        crate::first_process::leave_signals_to_command();
        Ok(this)
    }

    /// Waits for either signal, or for a shutdown that a critical task has triggered.
    ///
    /// Cancel safety: may be dropped and called again.
    pub(crate) async fn come(&mut self, root: &Shutdown) {
        tokio::select! {
            _ = self.terminate.recv() => {}
            _ = self.interrupt.recv() => {}
            () = root.triggered() => {}
        }
    }
}

/// Flushes the queued writes, then stops the remaining tasks.
async fn stop(data_dir: &Path, store: &Arc<RocksStore>, replication: &Replication, root: &Shutdown) {
    tokio::select! {
        () = replication.finish_held_requests() => {}
        // After a failure the groups may never answer, and it is the end of the process that starts their elections.
        () = root.triggered() => {}
    }
    replication.cancel_silent_subscribers().await;
    let (sender, done) = tokio::sync::oneshot::channel();
    store.barrier(Box::new(move |result| drop(sender.send(result))));
    let flushed = async {
        if let Ok(Ok(())) = done.await {
            replication.save_peer_positions().await;
            last_contact::leave(data_dir, replication).await;
        }
    };
    if tokio::time::timeout(FLUSH, flushed).await.is_err() {
        tracing::warn!("the disk did not finish the last writes before the node stopped");
    }
    root.request("stopped");
}
