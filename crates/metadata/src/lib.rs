//! The deterministic state machine behind a cluster's metadata: virtual hosts (vhosts), users, permissions, policies,
//! limits, parameters, exchanges, queues and bindings; and which nodes are members of the cluster and have which
//! replicas.
//!
//! Architecture invariant: no IO, no clock, no randomness, and no knowledge of AMQP's bytes, of routing or of queue
//! contents. Two machines that were given the same commands at the same times are equal, and so are their replies and
//! events. Whatever is random (a generated name, a password's salt, a queue's group) is chosen before a command
//! is proposed, and is part of the command.
//!
//! Start at [`Command`] (what may change), [`Machine::apply`] (which applies a command; one file per command in
//! `commands/`), [`Event`] (what did change) and [`Refusal::reply_code`] (what a client is told).

mod arguments;
mod binding;
mod canonical;
mod cluster;
mod command;
mod commands;
mod compact;
mod effective;
mod equivalence;
mod event;
mod exchange;
mod exchange_arguments;
mod format;
mod history;
mod holding;
mod limits;
mod machine;
mod moves;
mod no_effect;
mod pattern;
mod policy;
mod queue;
mod quota;
mod refusal;
mod reply;
mod reply_text;
pub mod senders;
mod stream;
pub mod subscriptions;
mod user;
mod vhost;

pub use arguments::{
    QueueArgument, check_queue_arguments, declared_queue_type, queue_arguments, remove_tolerated_arguments,
};
pub use binding::{Binding, BindingCursor, BindingRef, Destination};
pub use cluster::{
    Admission, Cluster, ClusterCommand, ClusterRefusal, GROUPS_MAX, GroupRestart, Member, MemberState, Observed,
    Placement, Plan, Recovery, Replicas, Restart, Step, Zones, term_of_round,
};
pub use command::{
    Bind, Bootstrap, ClearPermissions, ClearTopicPermissions, Command, DeclareExchange, DeclareQueue, DeleteExchange,
    DeleteParameter, DeletePolicy, NodeGone, PutGlobalParameter, PutParameter, PutPolicy, PutUser, PutVhost,
    SetPassword, SetPermissions, SetQueueType, SetTags, SetTopicPermissions, SetUserLimit, SetVhostLimit, Target,
    Unbind, VhostDefaults,
};
pub use effective::{
    DeadLetterStrategy, Deduplication, DelayedRetry, DelayedRetryKind, ExchangeSettings, GroupKey, KeySource,
    LeaderLocator, MessageGroups, Overflow, QueueSettings, RABBITMQ_CLASSIC,
};
pub use event::Event;
pub use exchange::{Exchange, ExchangeKind};
pub use limits::{ClusterLimit, UserLimit, UserLimits, VhostLimit, VhostLimits};
pub use machine::{
    ChangedPolicy, Counts, Created, Creator, InvariantBroken, Machine, ParameterRef, PolicyPreview, Previewed,
    Progress, Record, RestoreError, TopicPermissionsRef,
};
pub use moves::{Attempt, MoveCommand, Moves, Phase, WantedMove};
pub use no_effect::POLICY_KEYS_WITHOUT_EFFECT;
pub use pattern::{Pattern, PatternError};
pub use policy::{AppliedPolicies, ApplyTo, Policy, policy_keys};
pub use queue::{ConnectionId, Home, Queue, QueueType, STATE_QUEUE};
pub use quota::{Measure, Quota, Quotas, Tenant};
pub use refusal::{BindingInvalid, ExchangeInvalid, Inequivalence, InvalidArg, LimitReached, Refusal, Resource, Shown};
pub use reply::{Change, Reply};
pub use stream::{ARGUMENTS as STREAM_ARGUMENTS, StreamSettings, interval_ms};
pub use user::{HashAlgorithm, PasswordHash, Permissions, TopicPermissions, User};
pub use vhost::Vhost;
