//! Which sessions of this node are whose: a session is one AMQP channel, its mail goes to its connection.

use std::{
    collections::{HashMap, HashSet},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use metadata::BindingCursor;
use parking_lot::{Mutex, RwLock};
use queue::CancelReason;
use replication::ChunkReplies;
use tokio::{sync::oneshot, time::Instant};
use types::{ConsumerKey, NodeId, QueueId, SessionId, ShortStr};

use super::{
    mailbox::{Address, Mail, Mailbox},
    watchers::Watchers,
};
use crate::listing::Client;

/// Locks are split so that connections do not meet at one.
const SHARDS: usize = 16;
const SHARD_COUNT: u64 = 16;

/// Who gets a session's mail.
#[derive(Debug)]
enum Recipient {
    /// An open channel: its connection and its number there.
    Channel(Arc<Mailbox>, u16),
    /// A part of the broker that submits chunks of its own.
    Listener(Arc<dyn Listener>),
    /// A task that waits for the answers to the session's only chunk.
    Waiter(Option<oneshot::Sender<ChunkReplies>>),
}

/// Hears the answers to the chunks of a session that is no channel.
pub(crate) trait Listener: std::fmt::Debug + Send + Sync {
    /// Takes the answers to the chunk with that token. Called by threads of replication: must not block.
    fn replied(&self, token: u64, replies: ChunkReplies);
}

/// A connection of this node.
#[derive(Debug)]
pub(crate) struct ConnectionEntry {
    /// Who has logged in, once a virtual host is open.
    pub(crate) user: Option<ShortStr>,
    /// The virtual host that is open.
    pub(crate) vhost: Option<ShortStr>,
    /// What operators see of it.
    pub(crate) client: Arc<Client>,
    /// How many channels are open.
    pub(crate) channels: AtomicU64,
    /// Set if it counts towards no limit of connections or channels.
    pub(crate) is_exempt: bool,
    mailbox: Arc<Mailbox>,
}

/// All sessions of this node.
#[derive(Debug)]
pub(crate) struct Registry {
    node: NodeId,
    next_serial: AtomicU64,
    shards: [Mutex<HashMap<u64, Recipient>>; SHARDS],
    connections: RwLock<HashMap<u64, ConnectionEntry>>,
    /// The sum of the open channels of `connections`.
    channels: AtomicU64,
    /// The number of exempt connections. Each has one channel.
    exempt: AtomicU64,
    /// When the rates of connections were last taken.
    measured_at: Mutex<Instant>,
    /// This node's consumers of each queue.
    watchers: Mutex<HashMap<QueueId, Watchers>>,
}

impl Registry {
    /// Makes a registry without sessions. `serial_base` must be above every serial of the node's earlier starts.
    pub(crate) fn new(node: NodeId, serial_base: u64) -> Self {
        Registry {
            node,
            next_serial: AtomicU64::new(serial_base),
            shards: Default::default(),
            connections: RwLock::default(),
            channels: AtomicU64::new(0),
            exempt: AtomicU64::new(0),
            measured_at: Mutex::new(Instant::now()),
            watchers: Mutex::default(),
        }
    }

    /// Opens a session for that channel of the connection with that mailbox.
    pub(crate) fn open(&self, mailbox: Arc<Mailbox>, channel: u16) -> SessionId {
        let session = self.unique_id();
        self.shard(session).lock().insert(session.serial, Recipient::Channel(mailbox, channel));
        session
    }

    /// Opens a session for a part of the broker itself.
    pub(crate) fn open_listener(&self, listener: Arc<dyn Listener>) -> SessionId {
        let session = self.unique_id();
        self.shard(session).lock().insert(session.serial, Recipient::Listener(listener));
        session
    }

    /// Opens a session for a task that waits for the answers to one chunk, whatever its token.
    pub(crate) fn open_waiter(&self) -> (SessionId, oneshot::Receiver<ChunkReplies>) {
        let session = self.unique_id();
        let (sender, receiver) = oneshot::channel();
        self.shard(session).lock().insert(session.serial, Recipient::Waiter(Some(sender)));
        (session, receiver)
    }

    /// Closes a session: what still comes for it is dropped.
    pub(crate) fn close(&self, session: SessionId) {
        self.shard(session).lock().remove(&session.serial);
    }

    /// Returns a new session id without opening the session, so answers to it are dropped. Transactions take their ids from it too.
    pub(crate) fn unique_id(&self) -> SessionId {
        SessionId { node: self.node, serial: self.next_serial() }
    }

    /// Gives a mail to the session's connection. Mail for a session that is over is dropped.
    pub(crate) fn post(&self, session: SessionId, mail: impl FnOnce(Address) -> Mail) {
        if let Some((mailbox, channel)) = self.channel_of(session) {
            mailbox.push(mail(Address { channel, session }));
        }
    }

    /// Returns the mailbox and the channel of an open session of this node.
    /// Returns the address of the mailbox that a session shares with the others of its connection.
    pub(crate) fn connection_key(&self, session: SessionId) -> Option<usize> {
        self.channel_of(session).map(|(mailbox, _)| Arc::as_ptr(&mailbox).addr())
    }

    fn channel_of(&self, session: SessionId) -> Option<(Arc<Mailbox>, u16)> {
        if session.node != self.node {
            return None;
        }
        match self.shard(session).lock().get(&session.serial)? {
            Recipient::Channel(mailbox, channel) => Some((Arc::clone(mailbox), *channel)),
            Recipient::Listener(_) | Recipient::Waiter(_) => None,
        }
    }

    /// Gives the answers to a chunk to whoever waits for them.
    pub(crate) fn post_replies(&self, session: SessionId, token: u64, replies: ChunkReplies) {
        if session.node != self.node {
            return;
        }
        let mut shard = self.shard(session).lock();
        match shard.get_mut(&session.serial) {
            Some(Recipient::Channel(mailbox, channel)) => {
                let (mailbox, to) = (Arc::clone(mailbox), Address { channel: *channel, session });
                drop(shard);
                mailbox.push(Mail::Replied { to, token, replies, at: Instant::now() });
            }
            Some(Recipient::Listener(listener)) => {
                let listener = Arc::clone(listener);
                drop(shard);
                listener.replied(token, replies);
            }
            Some(Recipient::Waiter(sender)) => {
                if let Some(sender) = sender.take() {
                    // The task may have given up.
                    sender.send(replies).ok();
                }
                shard.remove(&session.serial);
            }
            None => {}
        }
    }

    /// Has the consumer told when metadata loses its queue. The group tells it, too, but only once: a leader that dies,
    /// or a link that is down at that moment, loses that.
    pub(crate) fn watch(&self, queue: QueueId, consumer: ConsumerKey) {
        self.watchers.lock().entry(queue).or_default().add(consumer);
    }

    /// Forgets a consumer that is over.
    pub(crate) fn unwatch(&self, queue: QueueId, consumer: ConsumerKey) {
        let mut watchers = self.watchers.lock();
        if let Some(of_queue) = watchers.get_mut(&queue) {
            of_queue.consumers.remove(&consumer);
            if of_queue.consumers.is_empty() {
                watchers.remove(&queue);
            }
        }
    }

    /// Tells a queue's watchers that metadata has lost it.
    pub(crate) fn queue_gone(&self, queue: QueueId) {
        let watchers = self.watchers.lock().remove(&queue).unwrap_or_default();
        for ConsumerKey { session, number } in watchers.consumers {
            self.post(session, |to| Mail::Cancelled { to, number, reason: CancelReason::QueueGone });
        }
    }

    /// Notifies the connections that consume from a queue of its new binding.
    pub(crate) fn queue_bound(&self, queue: QueueId, binding: &BindingCursor) {
        let mut watchers = self.watchers.lock();
        let Some(of_queue) = watchers.get_mut(&queue) else { return };
        let Some(bindings) = of_queue.note_binding(binding.clone()) else { return };
        let mut sessions: Vec<SessionId> = of_queue.consumers.iter().map(|consumer| consumer.session).collect();
        drop(watchers);
        sessions.dedup();
        let mut notified = HashSet::new();
        for (mailbox, _) in sessions.into_iter().filter_map(|session| self.channel_of(session)) {
            if notified.insert(Arc::as_ptr(&mailbox)) {
                mailbox.push(Mail::Bound { queue, bindings: Arc::clone(&bindings) });
            }
        }
    }

    /// Adds a connection; `serial` is unique among this node's connections.
    pub(crate) fn connect(&self, client: &Arc<Client>, mailbox: Arc<Mailbox>) {
        let (serial, client) = (client.serial(), Arc::clone(client));
        let entry =
            ConnectionEntry { user: None, vhost: None, client, channels: AtomicU64::new(0), is_exempt: false, mailbox };
        self.connections.write().insert(serial, entry);
    }

    /// Returns what operators see of a connection.
    pub(crate) fn client(&self, serial: u64) -> Option<Arc<Client>> {
        self.connections.read().get(&serial).map(|entry| Arc::clone(&entry.client))
    }

    /// Returns what operators see of the first connection that is meant.
    pub(crate) fn find(&self, is_meant: impl Fn(&Client) -> bool) -> Option<Arc<Client>> {
        let connections = self.connections.read();
        connections.values().map(|entry| &entry.client).find(|client| is_meant(client)).cloned()
    }

    /// Notes that the rates of all connections are taken now, unless that was done a moment ago. Returns how long it is
    /// since the last time.
    pub(crate) fn begin_measurement(&self, least: Duration) -> Option<Duration> {
        let mut last = self.measured_at.lock();
        let elapsed = last.elapsed();
        if elapsed < least {
            return None;
        }
        *last = Instant::now();
        Some(elapsed)
    }

    /// Returns what operators see of all connections, in no order.
    pub(crate) fn clients(&self) -> Vec<Arc<Client>> {
        self.connections.read().values().map(|entry| Arc::clone(&entry.client)).collect()
    }

    /// Notes that a connection has opened a virtual host. Returns true if it counts towards limits.
    pub(crate) fn opened(&self, serial: u64, user: &ShortStr, vhost: &ShortStr) -> bool {
        let mut connections = self.connections.write();
        let Some(entry) = connections.get_mut(&serial) else { return false };
        entry.user = Some(user.clone());
        entry.vhost = Some(vhost.clone());
        !entry.is_exempt
    }

    /// Exempts a connection from all limits of connections and channels. It must not have opened a virtual host.
    pub(crate) fn exempt(&self, serial: u64) {
        if let Some(entry) = self.connections.write().get_mut(&serial)
            && !entry.is_exempt
        {
            entry.is_exempt = true;
            self.exempt.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Returns how many connections are exempt from limits.
    pub(crate) fn count_exempt(&self) -> u64 {
        self.exempt.load(Ordering::Relaxed)
    }

    /// Removes a connection, and returns what was known of it.
    pub(crate) fn disconnect(&self, serial: u64) -> Option<ConnectionEntry> {
        let entry = self.connections.write().remove(&serial)?;
        self.exempt.fetch_sub(entry.is_exempt.into(), Ordering::Relaxed);
        self.channels.fetch_sub(entry.channels.load(Ordering::Relaxed), Ordering::Relaxed);
        Some(entry)
    }

    /// Returns the connections that have opened a virtual host, with its name and that of their user.
    pub(crate) fn logged_in(&self) -> Vec<((ShortStr, ShortStr), Arc<Client>)> {
        let describe =
            |entry: &ConnectionEntry| Some(((entry.vhost.clone()?, entry.user.clone()?), Arc::clone(&entry.client)));
        self.connections.read().values().filter_map(describe).collect()
    }

    /// Gives a mail to one connection, unless it is over.
    pub(crate) fn post_to_connection(&self, serial: u64, mail: Mail) {
        if let Some(entry) = self.connections.read().get(&serial) {
            entry.mailbox.push(mail);
        }
    }

    /// Gives a mail to every connection.
    pub(crate) fn broadcast(&self, mail: impl Fn() -> Mail) {
        self.post_to(|_| true, mail);
    }

    /// Gives a mail to every connection that is meant; returns how many are.
    pub(crate) fn post_to(&self, is_meant: impl Fn(&ConnectionEntry) -> bool, mail: impl Fn() -> Mail) -> usize {
        let connections = self.connections.read();
        let meant = connections.values().filter(|entry| is_meant(entry));
        meant.map(|entry| entry.mailbox.push(mail())).count()
    }

    /// Counts a channel that a connection has opened.
    pub(crate) fn channel_opened(&self, serial: u64) {
        if let Some(entry) = self.connections.read().get(&serial) {
            entry.channels.fetch_add(1, Ordering::Relaxed);
            self.channels.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Counts a connection's channel no more.
    pub(crate) fn channel_closed(&self, serial: u64) {
        if let Some(entry) = self.connections.read().get(&serial) {
            entry.channels.fetch_sub(1, Ordering::Relaxed);
            self.channels.fetch_sub(1, Ordering::Relaxed);
        }
    }

    /// Returns how many connections there are.
    pub(crate) fn count(&self) -> u64 {
        u64::try_from(self.connection_count()).unwrap_or(u64::MAX)
    }

    /// Returns how many channels the connections have.
    pub(crate) fn count_channels(&self) -> u64 {
        self.channels.load(Ordering::Relaxed)
    }

    /// Returns how many connections there are.
    pub(crate) fn connection_count(&self) -> usize {
        self.connections.read().len()
    }

    /// Gives out a number that no session and no connection of this node had before.
    pub(crate) fn next_serial(&self) -> u64 {
        self.next_serial.fetch_add(1, Ordering::Relaxed)
    }

    fn shard(&self, session: SessionId) -> &Mutex<HashMap<u64, Recipient>> {
        let at = usize::try_from(session.serial % SHARD_COUNT).expect("there are few shards");
        &self.shards[at]
    }
}
