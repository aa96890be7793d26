//! Does what AMQP clients ask for: publishes and confirms, delivers to consumers, declares, checks permissions.
//!
//! Each node has one [`Broker`], each client connection one [`ConnectionHandler`]. The handler turns the events of an
//! [`amqp_connection::Connection`] into commands for the groups and the metadata of [`replication`], and sends the
//! replies. A session is one AMQP channel.
//!
//! Architecture invariant: a connection's task never awaits a commit. It submits what takes time, and the answer
//! arrives in its mailbox. This crate sees no delivery tags, which `amqp-connection` maps, and no Raft, which
//! `replication` hides.
//!
//! The modules, each of which uses those before it and none after it (`cargo xtask tidy` checks that):
//!
//! | Module | What it owns |
//! |---|---|
//! | files directly in `src/` | settings, metrics, names, password hashes, the replies that refuse something |
//! | `message` | options of a message (TTL, delay, CC) and its routing |
//! | `services` | what all sessions of a node work with: tables, who is connected, the way to the groups |
//! | `changes` | changes of metadata, such as declaring and deleting, and the work that follows them |
//! | `events` | messages that tell of changes, as RabbitMQ's event exchange has them |
//! | `dead_letter` | the way of dead letters to their exchange |
//! | `connection` | what a client asks for: each connection, each channel |
//! | `broker` | [`Broker`], which `replication` and the HTTP API call |
//! | `stream` | [`StreamSession`]: what a client of the stream protocol asks for |

mod broker;
mod changes;
mod config;
mod connection;
mod dead_letter;
mod events;
mod failure;
pub mod listing;
mod message;
pub mod metrics;
mod names;
pub mod passwords;
mod reply_to;
mod secured;
mod security;
mod services;
pub mod statistics;
mod stream;
mod turn;
mod vhost_templates;

pub use broker::{
    AdminError, Broker, ClientError, Feature, Fetched, LocalClient, LoginRefused, Moved, NewQueue, Principal, Seen,
    Settlement,
};
pub use config::Config;
pub use connection::ConnectionHandler;
#[doc(no_inline)]
pub use connection::ConnectionHandler as ConnectionSession;
pub use message::way::{Fate, Fullness, Inquiry, Leg, LegKind, NearBinding, Note, Place, PlaceKind, Way, Weight};
pub use secured::{ClientCertificate, Secured};
pub use security::Security;
pub use services::{
    attempts::{LoginCounts, LoginProtocol, LoginSource},
    mailbox::Mailbox,
    scram_salts::SCRAM_SECRET,
};
pub use stream::StreamSession;
pub use vhost_templates::VhostTemplates;
