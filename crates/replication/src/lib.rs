//! Replicates queues and metadata between the nodes of a cluster, with one Raft group for the metadata and one for each
//! shard of queues.
//!
//! A chunk is what one AMQP channel sends to one Raft group at once: publishes, acks and other commands. It is answered
//! when a majority of the group's replicas have it on disk and the leader has applied it. The node that leads a group
//! may change at any time: this crate sends what is unanswered to the new leader, and callers need not know who leads.
//! Exclusive and non-durable queues are not replicated: they live in one node's memory, behind the same trait,
//! [`Groups`].
//!
//! Architecture invariant: no other crate names openraft, and this one knows no AMQP.
//!
//! The crate is divided into modules, each of which uses those before it and none after it (`cargo xtask tidy` checks
//! that):
//!
//! | Module | What it contains |
//! |---|---|
//! | files directly in `src/` | what all share: the API, settings, clocks, Raft's types, the layout of log entries, message bodies |
//! | `peers` | the streams to the other nodes, and what is known of those nodes |
//! | `raft` | the replica of one group |
//! | `meta` | this node's copy of the metadata, which every node follows |
//! | `queues` | the groups that have queues in them |
//! | `cluster` | founding and joining a cluster, moving replicas, recovery after a lost majority |
//! | `node` | [`Replication`], the handle that the broker calls, and how a node starts and stops |

pub mod api;
mod blocking;
mod bodies;
pub mod clock;
mod cluster;
mod config;
mod environment;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
#[cfg(test)]
mod golden;
pub mod injected_bugs;
mod log_codec;
mod machine;
mod meta;
pub mod metrics;
mod node;
mod peers;
mod queues;
mod raft;
mod raft_types;
mod rounds;
mod witness;

#[expect(deprecated, reason = "a released path")]
pub use api::PeerAnswer;
pub use api::{
    ASK_BYTES_MAX, AckOrder, AlarmKind, Answer, AppliedChange, AskError, BoxFuture, ChunkReplies, Counts,
    DeadLetterBatch, DeliveredRecord, Groups, Metadata, MetadataObserver, MetadataUnavailable, Pace, PeekedRecords,
    PeerAsk, RequestHandler, RequestHandlers, SessionDelivery, Sessions, StoredEntries, StreamBatches, StreamPage,
};
pub use clock::Clock;
#[expect(deprecated, reason = "a released path")]
pub use cluster::recover::members_up;
pub use cluster::{
    founding::{FoundingError, Identity},
    majority::LostMajority,
    rebuild::{Replaceable, is_replaceable, references_of},
    recover::{RecoverError, Recovered, members_up_in, recover_lost_majority, recover_with_survivors},
    restore::{self},
};
pub use config::{Checkpoints, Config, Founder, Hints, Hold, Scrub, Timers};
pub use environment::{Environment, GroupThreads, Listening, Network, PeerTls, Tcp};
#[doc(no_inline)]
pub use injected_bugs as mutation;
pub use meta::members::OwnState;
pub use node::{
    Amount, Backup, BackupError, ClusterError, ClusterStatus, CriticalGroup, DiskReport, Disks, GroupRecovery,
    GroupStatus, IncompleteReplicas, Joined, LimitBytes, LogFigures, LostMessages, MemberVersion, MoveTarget,
    NodeStatus, RecoveryPlan, ReplicaState, ReplicaView, Replication, ResourceLimits, Resources, ScrubProgress,
    ScrubStatus, StartError, StuckReplicas, UpgradeStatus,
};
pub use peers::history::Reverted;
pub use proto::requests;
pub use queues::settings::{create_command, queue_config};
pub use witness::{EntryId, MachineState, Witness};
