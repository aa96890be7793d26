//! The node's broker, as replication, the HTTP API and the node's own start and stop see it.

mod admin;
mod alarms;
pub(crate) mod client_ids;
mod connections;
mod dropped;
mod features;
mod keys;
mod labeller;
mod local_client;
mod local_queues;
mod logins;
mod messages;
mod queue_warnings;
mod quotas;
mod rights;
mod stored_sessions;
mod streams;
pub(crate) mod super_streams;
mod watches;
mod way;

use std::{net::SocketAddr, sync::Arc};

use metadata::{Event, Machine, senders};
use queue::{Cancelled, Command, DeathReason, QueueEnded};
use replication::{
    AlarmKind, ChunkReplies, Counts, DeadLetterBatch, Groups, Metadata, MetadataObserver, SessionDelivery, Sessions,
};
use tracing::{debug, info, warn};
use types::{GroupId, NodeId, QueueId, SessionId, ShortStr};

pub use self::{
    admin::{AdminError, NewQueue},
    features::Feature,
    local_client::{ClientError, Fetched, LocalClient, Settlement},
    logins::{LoginRefused, Principal},
    messages::{FoundMessage, FoundPage, Moved, Search, SearchCursor, Seen},
    super_streams::NewSuperStream,
};
use crate::{
    Security,
    changes::EndedQueues,
    client::{Client, ProtocolLabel},
    config::Config,
    dead_letter::{Inbox, Input},
    events::{self, Events},
    listing::NO_ADDRESS,
    metrics, reply_to,
    services::{
        Backend, Services,
        mailbox::{Affected, Mail},
    },
};

/// The node's broker. Made first, then [attached](Broker::attach) to replication, which needs it as [`Sessions`] and
/// [`MetadataObserver`].
pub struct Broker {
    services: Arc<Services>,
    /// Queues that are on their way out of metadata.
    ended: Arc<EndedQueues>,
    dead_letters: Arc<Inbox>,
    labellers: Arc<labeller::Labellers>,
    drop_log: dropped::DropLog,
    events: Events,
    watches: watches::Watches,
    queue_warnings: queue_warnings::QueueWarnings,
}

impl std::fmt::Debug for Broker {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Broker").field("config", self.config()).finish_non_exhaustive()
    }
}

impl Broker {
    /// Makes a broker that is not attached yet: metadata may change already, connections may not come yet.
    pub fn new(config: Config) -> Arc<Self> {
        Self::with_security(config, Security::default())
    }

    /// Does as [`Broker::new`], with other settings for logins and senders than the usual ones.
    pub fn with_security(config: Config, security: Security) -> Arc<Self> {
        Arc::new(Broker {
            services: Arc::new(Services::new(config, security)),
            ended: Arc::default(),
            dead_letters: Arc::default(),
            labellers: Arc::default(),
            drop_log: dropped::DropLog::default(),
            events: Events::default(),
            watches: watches::Watches::default(),
            queue_warnings: queue_warnings::QueueWarnings::default(),
        })
    }

    /// Gives the broker its groups, its metadata and what is counted over all nodes, before the first connection. A
    /// second call changes nothing.
    pub fn attach(&self, groups: Arc<dyn Groups>, metadata: Arc<dyn Metadata>, counts: Arc<dyn Counts>) {
        let (tables, registry) = (Arc::clone(self.services.tables()), Arc::clone(self.services.registry()));
        let senders = Arc::clone(self.services.senders());
        let quotas = Arc::clone(self.services.quotas());
        let barrier = Arc::clone(self.services.metadata_barrier());
        let deduplicating = Arc::clone(self.services.deduplicating());
        let is_first = self.services.attach(Backend {
            groups,
            metadata,
            barrier,
            counts,
            tables,
            deduplicating,
            senders,
            registry,
            quotas,
        });
        debug_assert!(is_first, "a broker is attached once");
        metrics::start();
        let machine = self.services.metadata().read();
        self.services.senders().follow_keys(&machine);
        self.services.senders().follow_policies(&machine);
        self.services.traced_vhosts().follow(&machine);
        self.events.rebuild(&machine);
        self.services.quotas().rebuild(&machine);
        self.start_meter();
        self.create_local_queues(&machine);
        drop(machine);
        if self.dead_letters.has_any() {
            self.dead_letters.start(self.services.backend());
        }
    }

    /// Returns whether [`Broker::attach`] was called.
    pub fn is_attached(&self) -> bool {
        self.services.attached().is_some()
    }

    /// Returns the settings.
    pub fn config(&self) -> &Config {
        self.services.config()
    }

    /// Returns the settings for logins and senders.
    pub fn security(&self) -> &Security {
        self.services.security()
    }

    /// Returns the groups, through which queues are reached.
    pub fn groups(&self) -> &dyn Groups {
        &*self.services.backend().groups
    }

    /// Raises (or, with `None`, clears) the node's alarm: while it stands, connections that publish are told
    /// this reason, and their messages wait.
    pub fn set_alarm(&self, reason: Option<&str>) {
        let reason = reason.map(ShortStr::truncated);
        if !self.services.set_alarm(reason.clone()) {
            return;
        }
        events::tell_alarm(&self.services, reason.as_ref());
        match reason {
            Some(reason) => warn!(%reason, "publishers are blocked"),
            None => info!("publishers are no longer blocked"),
        }
        self.services.registry().broadcast(|| Mail::AlarmChanged);
    }

    fn follow_senders(&self, machine: &Machine, events: &[Event]) {
        for event in events {
            match event {
                Event::PolicyChanged { vhost, name, operator } => {
                    self.services.senders().follow_policy(machine, vhost, name, *operator);
                }
                Event::VhostDeleted { vhost } => self.services.senders().forget_policies(vhost),
                Event::GlobalParameterChanged { name } if name.as_bytes() == senders::DOUBTS => {
                    self.services.follow_suspects(machine);
                }
                Event::GlobalParameterChanged { .. } => self.services.senders().follow_keys(machine),
                _ => {}
            }
        }
    }

    /// Closes the connections of deleted users, and those to deleted virtual hosts.
    fn close_orphans(&self, events: &[Event]) {
        for event in events {
            if let Event::UserDeleted { user } = event {
                self.close_connections_of_user(user, &format!("user '{user}' is deleted"));
            } else if let Event::VhostDeleted { vhost } = event {
                self.close_connections_of_vhost(vhost, &format!("vhost '{vhost}' is deleted"));
            }
        }
    }
}

impl Client {
    /// Registers a client whose socket has these ends: the client's, and this node's.
    ///
    /// # Panics
    /// When the broker is not attached yet.
    pub fn new(broker: &Arc<Broker>, protocol: ProtocolLabel, peer: SocketAddr, local: SocketAddr) -> Self {
        assert!(broker.is_attached(), "connections come after the broker is attached");
        let client = Self::register(&broker.services, protocol, peer, local);
        // Replication answers the client's sessions through the broker, which nobody else may hold.
        client.mailbox.keep_alive(Arc::<Broker>::clone(broker));
        client
    }

    /// Makes a client without a socket, such as the local end of a link.
    pub fn direct(broker: &Arc<Broker>, protocol: ProtocolLabel) -> Self {
        let client = Self::new(broker, protocol, NO_ADDRESS, NO_ADDRESS);
        client.listing.note_direct(&broker.config().node_name);
        client
    }
}

impl Sessions for Broker {
    fn replied(&self, session: SessionId, _group: GroupId, token: u64, replies: ChunkReplies) {
        self.services.registry().post_replies(session, token, replies);
    }

    fn connection_key(&self, session: SessionId) -> Option<usize> {
        self.services.registry().connection_key(session)
    }

    fn deliver(&self, delivery: SessionDelivery) {
        let session = delivery.consumer.session;
        self.services.registry().post(session, |to| Mail::Delivery { to, delivery });
    }

    fn cancelled(&self, cancelled: Cancelled) {
        let Cancelled { consumer, reason, .. } = cancelled;
        let (session, number) = (consumer.session, consumer.number);
        self.services.registry().post(session, |to| Mail::Cancelled { to, number, reason });
    }

    fn dead_letters(&self, group: GroupId, letters: DeadLetterBatch) {
        self.dead_letters.push(Input::Letters(group, letters));
        // Those that come earlier wait for the broker to be attached.
        if let Some(backend) = self.services.attached() {
            self.dead_letters.start(backend);
        }
    }

    fn labels_wanted(&self, group: GroupId, queue: QueueId) {
        self.labellers.wake(&self.services, group, queue);
    }

    fn has_metadata_lease(&self) -> bool {
        self.services.attached().is_some_and(|backend| backend.metadata.has_lease())
    }

    fn purged_late(&self, queue: QueueId, messages: u64) {
        let name_of = |queue: &metadata::Queue| (queue.vhost.clone(), queue.name.clone());
        let Some((vhost, name)) = self.read_metadata().queue_by_id(queue).map(name_of) else { return };
        warn!(%vhost, queue = %name, messages, "a purge that had timed out has taken effect");
        self.services.tell("queue.purged_late", |fields| {
            fields.text("name", &name);
            fields.text("vhost", &vhost);
            fields.number("messages", i64::try_from(messages).unwrap_or(i64::MAX));
        });
    }

    fn messages_dropped(&self, queue: QueueId, reason: DeathReason, count: u64) {
        let is_quorum = self.services.attached().is_some_and(|backend| backend.is_quorum(queue));
        metrics::messages_dropped(reason, is_quorum, count);
        if reason == DeathReason::DeliveryLimit
            && let Some(backend) = self.services.attached()
            && self.drop_log.is_due(queue)
            && let Some(queue) = backend.metadata.read().queue_by_id(queue)
        {
            tracing::warn!(
                vhost = %queue.vhost,
                queue = %queue.name,
                count,
                "dropped messages that reached the delivery limit, set a dead letter exchange to keep them"
            );
        }
    }

    fn queues_ended(&self, group: GroupId, queues: Vec<QueueEnded>) {
        debug!(%group, count = queues.len(), "queues were deleted");
        let (replies, others): (Vec<QueueId>, Vec<QueueId>) =
            queues.into_iter().map(|ended| ended.queue).partition(|queue| reply_to::is_reply_queue(*queue));
        // Before the broker is attached this can wait: replication tells of them again.
        if let Some(backend) = self.services.attached() {
            self.ended.forget(&backend.metadata, others.into_iter());
        }
        if !replies.is_empty() {
            // Metadata has never heard of them.
            self.submit_unanswered(group, vec![Command::Forget { queues: replies }]);
        }
    }

    fn alarms_changed(&self, alarms: Vec<(NodeId, AlarmKind)>) {
        self.set_alarm(alarms::reason(&alarms));
    }

    fn sessions_lost(&self, group: GroupId) {
        warn!(%group, "a group ended the sessions of this node, closing their connections");
        self.services.registry().broadcast(|| Mail::SessionsLost(group, Affected::All));
    }

    fn some_sessions_lost(&self, group: GroupId, sessions: &[SessionId]) {
        warn!(%group, "a group ended the sessions of this node, closing their connections");
        let affected = Affected::Only(sessions.into());
        self.services.registry().broadcast(|| Mail::SessionsLost(group, affected.clone()));
    }
}

impl MetadataObserver for Broker {
    fn changed(&self, machine: &Machine, events: &[Event]) {
        self.follow_senders(machine, events);
        // Before a message can be routed to a new queue.
        self.services.deduplicating().follow(machine, events);
        self.services.group_warnings().follow(events);
        self.services.tables().apply(events);
        self.services.deleted_queues().apply(events);
        if events.iter().any(concerns_access) {
            self.services.access().changed();
        }
        self.follow_local_queues(machine, events);
        self.queue_warnings.check(&self.services, machine, events);
        self.services.quotas().follow(machine, events);
        self.start_meter();
        events.iter().for_each(|event| self.services.recheck_readers(machine, event));
        events.iter().for_each(|event| self.services.activities().follow_type(machine, event));
        self.close_orphans(events);
        for vhost in events.iter().filter_map(changed_vhost) {
            self.services.traced_vhosts().follow_one(machine, vhost);
        }
        self.events.tell_changes(&self.services, machine, events);
        self.dead_letters.topology_changed();
        self.watches.changed(events);
    }

    fn replaced(&self, machine: &Machine) {
        self.services.senders().follow_keys(machine);
        self.services.senders().follow_policies(machine);
        self.services.deduplicating().rebuild(machine);
        self.services.tables().rebuild(machine);
        self.services.access().changed();
        self.create_local_queues(machine);
        self.services.traced_vhosts().follow(machine);
        self.events.rebuild(machine);
        self.services.quotas().rebuild(machine);
        self.start_meter();
        self.dead_letters.topology_changed();
        self.services.registry().broadcast(|| Mail::RightsChanged);
        self.watches.replaced();
    }
}

impl Drop for Broker {
    fn drop(&mut self) {
        self.dead_letters.push(Input::Closed);
    }
}

fn changed_vhost(event: &Event) -> Option<&ShortStr> {
    match event {
        Event::VhostCreated { vhost } | Event::VhostChanged { vhost } | Event::VhostDeleted { vhost } => Some(vhost),
        _ => None,
    }
}

fn concerns_access(event: &Event) -> bool {
    match event {
        Event::UserChanged { .. }
        | Event::UserDeleted { .. }
        | Event::PolicyChanged { .. }
        | Event::PermissionsChanged { .. }
        | Event::TopicPermissionsChanged { .. }
        | Event::VhostCreated { .. }
        | Event::VhostDeleted { .. } => true,
        Event::VhostChanged { .. }
        | Event::ExchangeDeclared { .. }
        | Event::ExchangeChanged { .. }
        | Event::ExchangeDeleted { .. }
        | Event::ParameterChanged { .. }
        | Event::GlobalParameterChanged { .. }
        | Event::MoveChanged { .. }
        | Event::ClusterChanged
        | Event::QueueSettingsChanged { .. }
        | Event::QueueDeclared { .. }
        | Event::QueueDeleted { .. }
        | Event::Bound(_)
        | Event::Unbound(_) => false,
    }
}
