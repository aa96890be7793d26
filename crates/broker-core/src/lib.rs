//! The broker's core, which knows no wire protocol: it logs clients in, checks permissions, publishes and confirms,
//! delivers to consumers, and declares.
//!
//! Each node has one [`Broker`], and each connection one [`Client`]. A protocol crate translates its frames into the
//! requests of [sessions](Connection) or of [streams](streams::Streams), and implements [`ProtocolConnection`] for the
//! listener. The core turns requests into commands for the groups and the metadata of [`replication`].
//!
//! Architecture invariant: a connection's task never awaits a commit. It submits what takes time, and the answer
//! arrives in its mailbox. This crate sees no frames or delivery tags, which the protocols have, and no Raft, which
//! `replication` hides.
//!
//! The modules, each of which uses those before it and none after it (`cargo xtask tidy` checks that):
//!
//! | Module | What it owns |
//! |---|---|
//! | files directly in `src/` | settings, metrics, names, password hashes, errors |
//! | `message` | options of a message (TTL, delay, CC) and its routing |
//! | `services` | what all sessions of a node work with: tables, who is connected, the way to the groups |
//! | `changes` | changes of metadata, such as declaring and deleting, and the work that follows them |
//! | `events` | messages that report changes, as RabbitMQ's event exchange has them |
//! | `dead_letter` | the way of dead letters to their exchange |
//! | `client` | one client's login, virtual host, rights, limits and alarms |
//! | `session` | its sessions: publish, subscribe, credit, settle, declare, commit |
//! | `broker` | [`Broker`], which `replication` and the HTTP API call |
//! | `streams` | its publishers, subscriptions and offsets on streams |
//! | `driver` | the connection of a protocol that has one session |

mod broker;
mod changes;
mod client;
mod config;
mod dead_letter;
pub mod driver;
mod events;
mod failure;
mod holdings;
pub mod listing;
mod message;
pub mod metrics;
mod names;
mod output;
pub mod passwords;
mod queue_use;
mod reply_to;
mod secured;
mod security;
mod services;
mod session;
pub mod statistics;
pub mod stream_admin;
mod stream_error;
pub mod streams;
mod time_slice;
mod vhost_templates;

pub use self::message::way::{Fate, Fullness, Inquiry, Leg, LegKind, NearBinding, Note, Place, PlaceKind, Way, Weight};
pub use broker::{
    AdminError, Broker, ClientError, Feature, Fetched, FoundMessage, FoundPage, LocalClient, LoginRefused, Moved,
    NewQueue, NewSuperStream, Principal, Search, SearchCursor, Seen, Settlement,
    client_ids::{RetainedPage, hash_client_id},
};
pub use changes::Placements;
pub use client::{Client, ClientEvent, Demand, Gate, ProtocolConnection, ProtocolLabel, TopicRight, UNREAD_MAX};
pub use config::Config;
pub use failure::{Failure, FailureKind};
pub use holdings::{Charge, Holding};
pub use metadata::subscriptions;
pub use names::{events_refusal, subscription_refusal};
pub use output::Output;
pub use queue_use::{ALL_TOPICS, QueueUse, QueueUser};
pub use replication::clock::now as wall_clock;
pub use secured::{ClientCertificate, Secured};
pub use security::Security;
pub use services::{
    attempts::{LoginCounts, LoginProtocol, LoginSource},
    logins::envelope::OneTimeKey,
    logins::sharing::{LoginCursor, LoginSharingError},
    mailbox::Mailbox,
    pressure::MemoryUse,
    scram_salts::SCRAM_SECRET,
};
pub use session::{
    Connection, Delivery, FlowResponse, OUTPUT_HIGH, Protocol, QueueDescription, Response, SessionStats, request,
};
pub use stream_error::StreamError;
pub use time_slice::TimeSlice;
pub use vhost_templates::VhostTemplates;
