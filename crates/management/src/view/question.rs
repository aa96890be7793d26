//! What one node asks another of its clients: first which there are, in order, then those that are shown.

use serde::{Deserialize, Serialize};

use super::ClientsOf;

/// A question for some of a node's connections, channels or consumers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ClientsQuestion {
    /// What is listed.
    pub what: ClientsOf,
    /// Only those of this user.
    pub user: Option<String>,
    /// Only those of this virtual host.
    pub vhost: Option<String>,
    /// Only this connection, by its name.
    pub connection: Option<String>,
    /// Only the channel with this number.
    pub channel: Option<u16>,
    /// Only the consumers, or stream publishers, of the queue with this id.
    #[serde(default)]
    pub queue: Option<u64>,
    /// The query of the HTTP request, which says in which order, and which fields.
    pub query: String,
    /// Whether the query also says which names.
    pub is_cut: bool,
    /// Whether only names are wanted: each with its user, vhost and node.
    pub is_brief: bool,
    /// Whether all is wanted that is known of one.
    pub is_detailed: bool,
    /// Set if a connection is to have the field `sessions`. Nodes without AMQP 1.0 ignore it.
    #[serde(default)]
    pub has_sessions: bool,
    /// What is to be told of them.
    pub wanted: ClientSelection,
}

/// What is to be told of a node's clients.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ClientSelection {
    /// How many there are, and the places of the first so many in the order.
    Places(usize),
    /// All about these.
    Items(Vec<Id>),
}

/// What a thing is known by on its node: the numbers of its connection, its channel and itself.
pub(crate) type Id = (u64, u16, u32);

impl ClientsQuestion {
    /// Asks for all of a kind, as the query of a request wants them.
    pub(crate) fn all(what: ClientsOf, query: Option<String>) -> Self {
        ClientsQuestion {
            what,
            user: None,
            vhost: None,
            connection: None,
            channel: None,
            queue: None,
            query: query.unwrap_or_default(),
            is_cut: false,
            is_brief: false,
            is_detailed: false,
            has_sessions: false,
            wanted: ClientSelection::Places(usize::MAX),
        }
    }
}
