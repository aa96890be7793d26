//! The settings that replication is started with.

use std::time::Duration;

use openraft::{SnapshotPolicy, StepDownPolicy};
use types::ShortStr;

use crate::{clock::millis, environment::Environment};

/// A node that takes part in founding the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Founder {
    /// The node's name, unique in the cluster.
    pub name: String,
    /// The address where the node listens for other nodes, `host:port`.
    pub address: String,
}

/// The settings that replication is started with.
#[derive(Clone, Debug)]
pub struct Config {
    /// Name of the cluster. Nodes that are configured with another name are not let in.
    pub cluster_name: String,
    /// This node's name.
    pub name: String,
    /// All nodes that found the cluster. A node that is not among them joins the cluster that it finds at these
    /// addresses or at `seeds`.
    pub founders: Vec<Founder>,
    /// More addresses (`host:port`) at which members of the cluster may be found.
    pub seeds: Vec<String>,
    /// The address at which other nodes reach this one, `host:port`. A node that is not among the founders must have
    /// it.
    pub address: Option<String>,
    /// Number of shard groups that a new cluster gets; 0 for a number that fits the founders' cores. Only with 0
    /// are groups added when nodes join.
    pub shards: u32,
    /// Raft's timers, and how long a silent node is waited for.
    pub timers: Timers,
    /// When checkpoints are taken, and how much log is kept.
    pub checkpoints: Checkpoints,
    /// How often and how fast the node reads all its data to find damage.
    pub scrub: Scrub,
    /// The network and the clock that the node uses.
    pub environment: Environment,
}

impl Config {
    /// Returns the address at which other nodes reach this one, as far as it is configured.
    pub fn own_address(&self) -> Option<String> {
        let named = || self.founders.iter().find(|founder| founder.name == self.name);
        self.address.clone().or_else(|| named().map(|founder| founder.address.clone()))
    }

    /// Returns the address of a founder: the one in the configuration, else `known`. Founders keep their names, but may
    /// have moved.
    pub fn founder_address(&self, name: &str, known: &str) -> String {
        let configured = self.founders.iter().find(|founder| founder.name == name);
        configured.map_or(known, |founder| founder.address.as_str()).to_owned()
    }

    /// Returns the number of groups for each node to which a cluster grows; zero if their number is configured.
    pub fn groups_per_node(&self) -> usize {
        if self.shards == 0 { usize::try_from(shards_for_cores()).unwrap_or(0) } else { 0 }
    }

    /// Returns the address of a member. For a founder with its original disk the configuration decides; any other
    /// member is where it said that it is.
    pub fn address_of(&self, member: &metadata::Member, founded: &metadata::Cluster) -> String {
        match founded.members.get(&member.node) {
            Some(founder) if founder.uuid == member.uuid => {
                self.founder_address(&member.name.to_string(), &member.address)
            }
            Some(_) | None => member.address.clone(),
        }
    }
}

/// Returns how many shard groups this machine adds to a new cluster: one for each core, but at least 2 and at most 32.
pub fn shards_for_cores() -> u32 {
    let cores = std::thread::available_parallelism().map_or(2, std::num::NonZero::get).clamp(2, 32);
    u32::try_from(cores).unwrap_or(2)
}

/// What a node can be told beside its [`Config`] when it starts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Hints {
    /// See [`Hints::founded()`].
    pub founded: String,
    /// The node's zone; empty if it has none.
    pub zone: ShortStr,
    /// See [`Hints::restored()`].
    pub restored: String,
    /// Set if the node may have lost the record of its cluster together with its data. Before it founds a cluster, it then gives
    /// the members of an earlier one the time to dial it.
    pub may_be_missed: bool,
}

impl Hints {
    /// Names the cluster that was founded before, for messages. A node without data then waits until it finds a member, and
    /// never founds a cluster. An empty text says nothing.
    #[must_use]
    pub fn founded(self, cluster_id: &str) -> Self {
        Hints { founded: cluster_id.to_owned(), ..self }
    }

    /// Says where the node stands: in which availability zone, or in which rack. The voters of a group are placed in
    /// different zones. An empty text says nothing; longer ones are cut after 255 bytes.
    #[must_use]
    pub fn zone(self, zone: &str) -> Self {
        Hints { zone: ShortStr::truncated(zone), ..self }
    }

    /// Says that all nodes' volumes were restored from snapshots. Each label takes effect once, and an empty one says nothing.
    #[must_use]
    pub fn restored(self, label: &str) -> Self {
        Hints { restored: label.to_owned(), ..self }
    }
}

/// When a replica writes a checkpoint of its state, and how much of its log it keeps.
///
/// A checkpoint is due when one of the first three limits is reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Checkpoints {
    /// Number of log entries since the last checkpoint.
    pub entries: u64,
    /// Bytes of log entries since the last checkpoint, message bodies included. A large state waits for more, in
    /// proportion to its size. A restart applies these entries again.
    pub bytes: u64,
    /// Age of the last checkpoint, if anything was applied since. When the last purge of the log is older than this,
    /// the next one takes place however little there is to purge.
    pub age: Duration,
    /// Most entries that a leader keeps for a follower that is behind. One that needs older entries gets a snapshot
    /// instead.
    pub lag_entries_max: u64,
    /// Most bytes of commands, without message bodies, that a leader keeps for such a follower.
    pub lag_bytes_max: u64,
}

impl Default for Checkpoints {
    fn default() -> Self {
        Checkpoints {
            entries: 50_000,
            bytes: 64 << 20,
            age: Duration::from_secs(300),
            lag_entries_max: 500_000,
            lag_bytes_max: 256 << 20,
        }
    }
}

/// How often and how fast a node reads all its data to find damage. It always does so after a start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Scrub {
    /// The time from the start of one scrub to that of the next. Zero: only on request.
    pub interval: Duration,
    /// The rate while no damage is found. Unit: bytes per second.
    pub bytes_per_second: u64,
}

impl Default for Scrub {
    fn default() -> Self {
        Scrub { interval: Duration::from_secs(7 * 24 * 3600), bytes_per_second: 4 << 20 }
    }
}

/// Raft's timers, and how long a silent node is waited for.
///
/// A leader whose process has ended is replaced at once. One that only falls silent is replaced after its lease
/// (`election_max`) and a random time between `election_min` and `election_max`. Measured round-trip times extend these
/// timeouts, and measured sync times extend those of an election.
#[derive(Clone, Copy, Debug)]
pub struct Timers {
    /// How often a leader sends heartbeats; half as often while its group has no traffic.
    pub heartbeat: Duration,
    /// Shortest time that a follower waits before it stands for election.
    pub election_min: Duration,
    /// Longest time that a follower waits before it stands for election; also the length of a leader's lease.
    pub election_max: Duration,
    /// Time after which a node that cannot be reached is taken for dead, though its process may live: its sessions end.
    pub peer_grace: Duration,
    /// Time for which nothing must have been heard of a node before another disk may take over its name, or an operator
    /// may have the cluster forget it.
    pub replace_after: Duration,
    /// Time for which nothing must have been heard of a node before its replicas are created on other nodes, if there
    /// are any without one. Zero: never.
    pub heal_after: Duration,
}

impl Default for Timers {
    fn default() -> Self {
        Timers {
            heartbeat: Duration::from_millis(100),
            election_min: Duration::from_millis(300),
            election_max: Duration::from_millis(500),
            peer_grace: Duration::from_secs(10),
            replace_after: Duration::from_secs(30),
            heal_after: Duration::from_secs(600),
        }
    }
}

/// The longest time that openraft waits for the answer to a heartbeat.
const HEARTBEAT_TIMEOUT_MAX: Duration = Duration::from_secs(2);
/// The longest time that openraft waits for a vote.
const VOTE_TIMEOUT_MAX: Duration = Duration::from_secs(60);

impl Timers {
    /// openraft's settings of one group. Names and reasons: `docs/adr/0001-openraft.md`.
    ///
    /// The group runs its own timers (`raft/group/pulse.rs`). openraft's only limit how long it waits for answers.
    pub(crate) fn raft(&self, cluster_name: &str) -> Result<openraft::Config, openraft::ConfigError> {
        let configured = self.configured(cluster_name).validate()?;
        let vote_timeout = millis(VOTE_TIMEOUT_MAX) + configured.election_timeout_min;
        let config = openraft::Config {
            heartbeat_interval: millis(HEARTBEAT_TIMEOUT_MAX),
            election_timeout_min: vote_timeout,
            election_timeout_max: vote_timeout + 1,
            ..configured
        };
        config.validate()
    }

    /// Returns openraft's settings with these timers, so that it can check that they fit together.
    ///
    /// Every field is named, so that one which a later openraft adds fails to compile instead of taking its default.
    fn configured(&self, cluster_name: &str) -> openraft::Config {
        openraft::Config {
            cluster_name: cluster_name.to_owned(),
            heartbeat_interval: millis(self.heartbeat),
            heartbeat_min_interval: Some(millis(self.heartbeat)),
            election_timeout_min: millis(self.election_min),
            election_timeout_max: millis(self.election_max),
            // Its own elections would skip the checks of `may_stand` and the pre-vote.
            enable_elect: false,
            enable_pre_vote: Some(false),
            enable_tick: false,
            enable_heartbeat: false,
            quorum_loss_probe_interval: None,
            // The state machine is in memory and the committed log id is not synced: a restored leader would be unsafe.
            enable_leader_restore: Some(false),
            // Only after a race: a leader transfers its leadership before it removes itself.
            removed_leader_step_down: StepDownPolicy::After(150),
            reset_backoff_on_transfer_leader: Some(true),
            // The network has its own.
            backoff: None,
            allow_log_reversion: Some(false),
            enable_local_lease_read: Some(false),
            enable_relaxed_read: Some(false),
            max_payload_entries: 64,
            max_append_entries: Some(512),
            replication_lag_threshold: 5000,
            api_batch_capacity: Some(256),
            api_batch_linger_ms: Some(0),
            // Entries are batches already: send each at once.
            broadcast_submitted_on_append: Some(true),
            // Checkpoints and purges are asked for by the group's supervisor.
            snapshot_policy: SnapshotPolicy::Never,
            max_in_snapshot_log_to_keep: u64::MAX,
            purge_batch_size: 1,
            install_snapshot_timeout: 60_000,
            // Unused: the network cuts snapshots into parts itself.
            snapshot_max_chunk_size: 3 << 20,
            api_channel_size: Some(4096),
            notification_channel_size: Some(4096),
            state_machine_channel_size: Some(1024),
            enable_unbounded_state_machine_buffer: Some(false),
            log_stage_capacity: Some(64),
        }
    }
}
