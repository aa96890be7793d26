//! The routing table: finds the queues that a message goes to, from its exchange, its routing key and its headers.
//!
//! A [`Table`] holds exchanges, bindings and the names of queues. Its owner tells it of each change. [`Table::route`]
//! takes a [`Message`] and writes the queues into a [`Routes`]. For people, [`Table::trace`] tells the way there, and an
//! [`Explainer`] why a binding matches or what is missing.
//!
//! Architecture invariant: this crate knows nothing of AMQP's bytes, of metadata or of queue contents; the table is fed
//! from outside, one change at a time. Only what is declared and bound in the end decides where a message goes, not the
//! order in which that came about, so all nodes decide the same. Chance, and which queues live on the node, come in
//! with the message. A key takes time in its words plus the bindings that it meets, whatever these look like: nothing
//! backtracks. Where that adds up, over many keys or exchanges, [`Table::route_part`] pauses.

mod children;
mod consistent_hash;
mod direct;
mod exchange;
mod explain;
mod hash;
mod hash_on;
mod headers;
mod hops;
mod message;
mod route;
mod routes;
mod same;
mod sorted_list;
mod table;
mod targets;
mod topic;
mod trace;
mod walk;

pub use consistent_hash::{WeightError, check_weight};
pub use exchange::{ExchangeKind, NewExchange};
pub use explain::{Explainer, Rule};
pub use hops::{HopLimit, Site};
pub use message::{Message, Properties};
pub use route::{RouteOutcome, Routed};
pub use routes::Routes;
pub use table::{Binding, Destination, ExchangeInfo, Table};
pub use targets::QueueRef;
pub use topic::{PRIVATE_KEY_SUFFIX, is_private_key};
pub use trace::{Stop, Trace};
