//! The ends of a link: sources and targets (part 3, section 3.5), and the coordinator of transactions.

use crate::{
    Map, Outcome, Symbol,
    composite::{choice, composite, restricted},
    field::text,
};

choice! {
    /// The receiving end of a link.
    TargetKind {
        /// A node that takes messages.
        Node(Target),
        /// The coordinator of transactions.
        Coordinator(Coordinator),
    }
}

restricted! {
    /// The state of a terminus that is retained durably.
    Durability as Uint, |value| value.as_integer::<u32>(), {
        /// Nothing.
        #[default]
        None = 0,
        /// Its existence and configuration.
        Configuration = 1,
        /// Those, and the states of its unsettled deliveries.
        UnsettledState = 2,
    }
}

restricted! {
    /// The event with which the timeout of a terminus starts.
    ExpiryPolicy as Symbol, |value| text(value), {
        /// Its link is detached.
        LinkDetach = b"link-detach",
        /// Its session ends.
        #[default]
        SessionEnd = b"session-end",
        /// Its connection is closed.
        ConnectionClose = b"connection-close",
        /// None does.
        Never = b"never",
    }
}

composite! {
    /// The sending end of a link.
    #[derive(Debug)]
    Source = 0x28, "amqp:source:list" {
        /// The [address](crate::address) of its node.
        address: Option<String> = None,
        /// The state that is retained durably.
        durable: Durability = Durability::None,
        /// The event with which its timeout starts.
        expiry_policy: ExpiryPolicy = ExpiryPolicy::SessionEnd,
        /// The time for which it is retained after that event. Unit: seconds.
        timeout: u32 = 0,
        /// Set if the sender creates the node, and chooses its address.
        dynamic: bool = false,
        /// The properties of a node that is created.
        dynamic_node_properties: Map = Map::default(),
        /// `move` if messages leave the node, `copy` if they stay.
        distribution_mode: Option<Symbol> = None,
        /// Named filters, each a described value. The sender's answer has those that it applies.
        filter: Map = Map::default(),
        /// The outcome of deliveries that are settled without one.
        default_outcome: Option<Outcome> = None,
        /// The descriptors of the outcomes that the link allows.
        outcomes: Vec<Symbol> = Vec::new(),
        /// The extensions that it supports or wants, such as `topic`.
        capabilities: Vec<Symbol> = Vec::new(),
    }

    /// The receiving end of a link to a node.
    #[derive(Debug)]
    Target = 0x29, "amqp:target:list" {
        /// The [address](crate::address) of its node; `None` if each message names its own.
        address: Option<String> = None,
        /// The state that is retained durably.
        durable: Durability = Durability::None,
        /// The event with which its timeout starts.
        expiry_policy: ExpiryPolicy = ExpiryPolicy::SessionEnd,
        /// The time for which it is retained after that event. Unit: seconds.
        timeout: u32 = 0,
        /// Set if the receiver creates the node, and chooses its address.
        dynamic: bool = false,
        /// The properties of a node that is created.
        dynamic_node_properties: Map = Map::default(),
        /// The extensions that it supports or wants, such as `temporary-queue`.
        capabilities: Vec<Symbol> = Vec::new(),
    }

    /// The receiving end of a link whose messages [control transactions](crate::Control).
    #[derive(Debug)]
    Coordinator = 0x30, "amqp:coordinator:list" {
        /// The kinds of transaction that it supports or wants, such as `amqp:local-transactions`.
        capabilities: Vec<Symbol> = Vec::new(),
    }
}
