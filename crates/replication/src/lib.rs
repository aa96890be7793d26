//! Replicates queues and metadata between the nodes of a cluster, with one Raft group for the metadata and one for each
//! shard of queues.
//!
//! A chunk is what one AMQP channel sends to one Raft group at once: publishes, acks and other commands. It is answered
//! when a majority of the group's replicas have it on disk and the leader has applied it. The node that leads a group
//! may change at any time: this crate sends what is unanswered to the new leader, and callers need not know who leads.
//! Exclusive and non-durable queues are not replicated: they live in one node's memory, behind the same trait,
//! [`Groups`].
//!
//! Architecture invariant: only this crate and `replication-core` name openraft, and neither knows AMQP.
//!
//! `replication-core` has what a message passes. This crate has the operations that are rare, and is not optimised for the
//! local cluster:
//!
//! | Module | What it contains |
//! |---|---|
//! | `cluster` | founding and joining a cluster, moving replicas, recovery after a lost majority |
//! | `node` | [`Replication`], the handle that the broker calls; how a node starts and stops; backups, scrubs and moves of queues |

mod cluster;
mod node;

pub use api::{
    ASK_BYTES_MAX, AckOrder, AlarmKind, Answer, AppliedChange, AskError, BoxFuture, ChunkReplies, Counts,
    DeadLetterBatch, DeliveredRecord, Groups, Metadata, MetadataObserver, MetadataUnavailable, Pace, PeekedRecords,
    PeerAsk, QueueSize, RequestHandler, RequestHandlers, SessionDelivery, Sessions, StoredEntries, StreamBatches,
    StreamPage,
};
pub use clock::Clock;
pub use cluster::{
    founding::{Claim, FoundingError, Identity},
    majority::LostMajority,
    rebuild::{Replaceable, is_replaceable, references_of},
    recover::{RecoverError, Recovered, members_up_in, recover_lost_majority, recover_with_survivors},
    restore, salvage,
};
pub use node::{
    Amount, Backup, BackupError, ClusterError, ClusterStatus, CriticalGroup, DiskReport, Disks, GroupRecovery,
    GroupStatus, IncompleteReplicas, Joined, LimitBytes, LogFigures, LostMessages, MemberVersion, MoveTarget,
    NodeStatus, RecoveryPlan, ReplicaState, ReplicaView, Replication, ResourceLimits, Resources, ScrubProgress,
    ScrubStatus, SecretStep, StartError, StuckReplicas, UpgradeStatus,
};
pub use proto::requests;
pub use replication_core::config::{Checkpoints, Config, Founder, Hints, Scrub, Timers};
pub use replication_core::environment::{
    Environment, GroupThreads, Listening, Network, PeerTls, Secrets, Strangers, Tcp,
};
#[cfg(feature = "fuzzing")]
pub use replication_core::fuzzing;
pub use replication_core::meta::members::OwnState;
pub use replication_core::peers::history::Reverted;
pub use replication_core::queues::settings::{create_command, queue_config};
pub use replication_core::witness::{EntryId, MachineState, Witness};
pub use replication_core::{api, clock, injected_bugs, metrics};
