//! The machine's state, and the one place that dispatches commands.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound,
};

use capabilities::Level;
use types::{GroupId, QueueId, ShortStr, Timestamp};

use crate::{
    AppliedPolicies, Cluster, Command, ConnectionId, DeclareQueue, Event, Exchange, Home, Permissions, Queue, Refusal,
    Reply, TopicPermissions, User, Vhost, Zones, commands, policy::Policies,
};

mod bindings;
mod check;
mod digest;
mod limits;
mod parameters;
mod policies;
mod preview;
mod quotas;
mod read;
mod restore;
mod steps;
mod topic_permissions;
mod write;

pub use check::InvariantBroken;
pub use parameters::ParameterRef;
pub use preview::{ChangedPolicy, PolicyPreview, Previewed};
pub use quotas::{Created, Creator};
pub use read::Counts;
pub use restore::{Record, RestoreError};
pub use steps::Progress;
pub use topic_permissions::TopicPermissionsRef;

/// All metadata of a cluster, as one value.
///
/// [`Machine::apply`] is the only way to change it; readers borrow from it. A clone is a snapshot.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Machine {
    bootstrapped: bool,
    last_queue_id: u64,
    pub(crate) cluster: Cluster,
    pub(crate) zones: Zones,
    /// The level that a command has enabled; zero when none has.
    pub(crate) level: Level,
    pub(crate) is_upgrade_held: bool,
    pub(crate) moves: crate::Moves,
    vhosts: BTreeMap<ShortStr, VhostState>,
    users: BTreeMap<ShortStr, User>,
    /// user -> vhost -> permissions
    permissions: BTreeMap<ShortStr, BTreeMap<ShortStr, Permissions>>,
    /// Index of `permissions`: vhost and user.
    users_by_vhost: BTreeSet<(ShortStr, ShortStr)>,
    /// Index of the vhosts' topic permissions: user and vhost.
    topic_vhosts_by_user: BTreeSet<(ShortStr, ShortStr)>,
    /// Values (JSON) by name.
    global_parameters: BTreeMap<ShortStr, Box<str>>,
    queues: BTreeMap<QueueId, Queue>,
    /// Index of `queues`.
    by_group: BTreeMap<GroupId, BTreeSet<QueueId>>,
    /// Number of `queues` in the memory of each node incarnation.
    local_homes: BTreeMap<Home, usize>,
    /// Index of the exclusive queues among `queues`.
    by_owner: BTreeSet<(ConnectionId, QueueId)>,
    creators: quotas::Creators,
    /// The queues that a changed policy has not reached yet. `None` between commands.
    policy_walk: Option<policies::QueueWalk>,
}

/// A vhost and everything in it.
#[derive(Clone, Debug, Default, PartialEq)]
struct VhostState {
    vhost: Vhost,
    exchanges: BTreeMap<ShortStr, Exchange>,
    queues: BTreeMap<ShortStr, QueueId>,
    bindings: bindings::Bindings,
    /// user -> exchange -> permissions
    topic_permissions: BTreeMap<ShortStr, BTreeMap<ShortStr, TopicPermissions>>,
    /// component -> name -> JSON
    parameters: BTreeMap<ShortStr, BTreeMap<ShortStr, Box<str>>>,
    policies: Policies,
    /// The policies that apply to each exchange; exchanges without any are not in the map.
    exchange_policies: BTreeMap<ShortStr, AppliedPolicies>,
    /// The policies that apply to each queue; queues without any are not in the map.
    queue_policies: BTreeMap<QueueId, AppliedPolicies>,
}

impl Machine {
    /// Creates a machine without any metadata.
    pub fn new() -> Self {
        Machine::default()
    }

    /// Applies a command. Returns the answer for the proposer, and what changed, in order.
    ///
    /// A refused command changes nothing and has no events. `now` is the leader's time, the same on every replica.
    pub fn apply(&mut self, command: &Command, now: Timestamp) -> (Reply, Vec<Event>) {
        let (reply, mut events) = self.begin(command, now);
        self.finish_policy_change(&mut events);
        (reply, events)
    }

    /// Applies a command, but a policy only to the first queues.
    fn begin(&mut self, command: &Command, now: Timestamp) -> (Reply, Vec<Event>) {
        let mut events = Vec::new();
        let reply = match command {
            Command::Bootstrap(c) => Ok(commands::bootstrap::apply(self, c, now, &mut events)),
            Command::PutVhost(c) => commands::put_vhost::apply(self, c, now, &mut events),
            Command::DeleteVhost { vhost } => commands::delete_vhost::apply(self, vhost, &mut events),
            Command::PutUser(c) => Ok(commands::put_user::apply(self, c, &mut events)),
            Command::DeleteUser { user } => Ok(commands::delete_user::apply(self, user, &mut events)),
            Command::SetPassword(c) => commands::set_password::apply(self, c, &mut events),
            Command::SetQueueType(c) => commands::set_queue_type::apply(self, c, &mut events),
            Command::SetTags(c) => commands::set_tags::apply(self, c, &mut events),
            Command::SetPermissions(c) => commands::set_permissions::apply(self, c, &mut events),
            Command::ClearPermissions(c) => commands::clear_permissions::apply(self, c, &mut events),
            Command::DeclareExchange(c) => commands::declare_exchange::apply(self, c, &mut events),
            Command::DeleteExchange(c) => commands::delete_exchange::apply(self, c, &mut events),
            Command::DeclareQueue(c) => commands::declare_queue::apply(self, c, now, &mut events),
            Command::DeleteQueue { queue } => Ok(commands::delete_queue::apply(self, *queue, &mut events)),
            Command::DeleteExclusive { connection } => {
                Ok(commands::delete_exclusive::apply(self, *connection, &mut events))
            }
            Command::Bind(c) => commands::bind::apply(self, c, &mut events),
            Command::Unbind(c) => commands::unbind::apply(self, c, &mut events),
            Command::NodeGone(c) => Ok(commands::node_gone::apply(self, c, now, &mut events)),
            Command::PutPolicy(c) => commands::put_policy::apply(self, c, &mut events),
            Command::DeletePolicy(c) => commands::delete_policy::apply(self, c, &mut events),
            Command::SetVhostLimit(c) => commands::set_vhost_limit::apply(self, c, &mut events),
            Command::SetUserLimit(c) => commands::set_user_limit::apply(self, c, &mut events),
            Command::SetTopicPermissions(c) => commands::set_topic_permissions::apply(self, c, &mut events),
            Command::ClearTopicPermissions(c) => commands::clear_topic_permissions::apply(self, c, &mut events),
            Command::PutParameter(c) => commands::put_parameter::apply(self, c, &mut events),
            Command::DeleteParameter(c) => commands::delete_parameter::apply(self, c, &mut events),
            Command::PutGlobalParameter(c) => commands::put_global_parameter::apply(self, c, &mut events),
            Command::DeleteGlobalParameter { name } => {
                Ok(commands::delete_global_parameter::apply(self, name, &mut events))
            }
            Command::Rebind(changes) => return commands::rebind::apply(self, changes, now),
            Command::SetQueueArguments { queue, arguments } => {
                Ok(self.set_queue_arguments(*queue, arguments, &mut events))
            }
            Command::PauseQueue { queue, is_paused } => self.pause_queue(*queue, *is_paused, &mut events),
            Command::Cluster(c) => commands::cluster::apply(self, c, now, &mut events),
            Command::Attributed(creator, command) => return self.apply_attributed(creator, command, now),
        };
        self.creators.follow(&events);
        (reply.unwrap_or_else(Reply::Refused), events)
    }

    /// Returns the answer to a command that would change nothing and not be refused, so that clients that declare what
    /// exists already cost no log entry.
    ///
    /// Only declares, binds and deletions of queues are looked at. `None` means that the command has to be proposed,
    /// also when it would be refused now.
    pub fn answer_if_unchanged(&self, command: &Command) -> Option<Reply> {
        match command {
            Command::DeclareExchange(c) => commands::declare_exchange::known(self, c),
            Command::DeclareQueue(c) => commands::declare_queue::known(self, c),
            Command::Bind(c) => commands::bind::known(self, c),
            Command::DeleteQueue { queue } if self.queue_by_id(*queue).is_none() => {
                Some(Reply::Deleted { existed: false, queues: Vec::new() })
            }
            Command::Bootstrap(_)
            | Command::PutVhost(_)
            | Command::DeleteVhost { .. }
            | Command::PutUser(_)
            | Command::DeleteUser { .. }
            | Command::SetPassword(_)
            | Command::SetQueueType(_)
            | Command::SetTags(_)
            | Command::SetPermissions(_)
            | Command::ClearPermissions(_)
            | Command::DeleteExchange(_)
            | Command::DeleteQueue { .. }
            | Command::DeleteExclusive { .. }
            | Command::Unbind(_)
            | Command::NodeGone(_)
            | Command::PutPolicy(_)
            | Command::DeletePolicy(_)
            | Command::SetVhostLimit(_)
            | Command::SetUserLimit(_)
            | Command::SetTopicPermissions(_)
            | Command::ClearTopicPermissions(_)
            | Command::PutParameter(_)
            | Command::DeleteParameter(_)
            | Command::PutGlobalParameter(_)
            | Command::DeleteGlobalParameter { .. }
            | Command::Attributed(..)
            | Command::Rebind(_)
            | Command::PauseQueue { .. }
            | Command::SetQueueArguments { .. }
            | Command::Cluster(_) => None,
        }
    }

    /// Returns the refusal that the command would get now, so that a client need not wait for a majority to learn of a
    /// mistake.
    ///
    /// Only declares, binds, unbinds and policies are looked at; `None` means that the command can be proposed. Call
    /// this before a policy is proposed: [`Machine::apply`] does not check whether the policy's pattern is a regular
    /// expression.
    pub fn refusal_now(&self, command: &Command) -> Option<Refusal> {
        match command {
            Command::DeclareExchange(c) => commands::declare_exchange::check(self, c).err(),
            Command::DeclareQueue(c) => commands::declare_queue::check(self, c, self.takes_streams()).err(),
            Command::Bind(c) => commands::bind::check(self, c).err(),
            Command::Unbind(c) => commands::unbind::check(self, c).err(),
            Command::PutPolicy(c) => commands::put_policy::check(self, c).err(),
            Command::Bootstrap(_)
            | Command::PutVhost(_)
            | Command::DeleteVhost { .. }
            | Command::PutUser(_)
            | Command::DeleteUser { .. }
            | Command::SetPassword(_)
            | Command::SetQueueType(_)
            | Command::SetTags(_)
            | Command::SetPermissions(_)
            | Command::ClearPermissions(_)
            | Command::DeleteExchange(_)
            | Command::DeleteQueue { .. }
            | Command::DeleteExclusive { .. }
            | Command::NodeGone(_)
            | Command::DeletePolicy(_)
            | Command::SetVhostLimit(_)
            | Command::SetUserLimit(_)
            | Command::SetTopicPermissions(_)
            | Command::ClearTopicPermissions(_)
            | Command::PutParameter(_)
            | Command::DeleteParameter(_)
            | Command::PutGlobalParameter(_)
            | Command::DeleteGlobalParameter { .. }
            | Command::Attributed(..)
            | Command::Rebind(_)
            | Command::PauseQueue { .. }
            | Command::SetQueueArguments { .. }
            | Command::Cluster(_) => None,
        }
    }

    /// Returns the refusal that a declaration would get in a cluster that takes streams. A proposer asks this, since
    /// the cluster adopts the format of streams before its first stream is declared.
    pub fn refusal_with_streams(&self, command: &DeclareQueue) -> Option<Refusal> {
        commands::declare_queue::check(self, command, true).err()
    }
}

/// Returns the entries whose names begin with these bytes.
fn with_prefix<'a, V>(
    named: &'a BTreeMap<ShortStr, V>,
    prefix: &'a [u8],
) -> impl Iterator<Item = (&'a ShortStr, &'a V)> {
    let from_prefix = named.range::<[u8], _>((Bound::Included(prefix), Bound::Unbounded));
    from_prefix.take_while(move |(name, _)| name.as_bytes().starts_with(prefix))
}
