//! The main documents of the HTTP API. `management` writes them, and `ctl` reads them.
//!
//! Field names are RabbitMQ's. A reader accepts missing and unknown fields, because a request can choose its columns,
//! and a node may run another version. A count that the node does not know is `None`, and is left out of the JSON.

mod counts;
pub mod definitions;
mod messages;
mod mqtt;
mod node;
mod overview;
mod problems;
mod progress;
mod queue;
mod routing;
mod upgrade;

pub use counts::{Counters, MessageCounts};
pub use messages::{MessageReport, MessageResult, Published, SearchPage};
pub use mqtt::{MqttSession, MqttSubscription, MqttWill};
pub use node::{Listener, Node, NodeReport};
pub use overview::{ObjectTotals, Overview};
pub use problems::{Problem, ProblemObject, Problems, Severity};
pub use progress::{HeldGroup, HeldMessage, Holder, QueueProgress, WaitReason};
pub use queue::{DeliveryLimit, Discarded, Fates, Queue, QueueDetails, QueueStatistics, StreamOffsets, StreamStorage};
pub use routing::{Binding, Exchange};
pub use upgrade::{NodeVersion, Upgrade};
