//! The states of a delivery (part 3, section 3.4, and part 4, section 4.5).

use bytes::Bytes;

use crate::{
    Error, Map,
    composite::{choice, composite},
};

choice! {
    /// The state of a delivery at one end of its link.
    DeliveryState {
        /// A terminal state.
        Outcome(Outcome),
        /// The delivery belongs to a transaction.
        Transactional(TransactionalState),
        /// A part of the message has arrived.
        Received(Received),
    }
}

choice! {
    /// A terminal state of a delivery.
    Outcome {
        /// `accepted`
        Accepted(Accepted),
        /// `rejected`
        Rejected(Rejected),
        /// `released`
        Released(Released),
        /// `modified`
        Modified(Modified),
        /// `declared`
        Declared(Declared),
    }
}

impl Outcome {
    /// The outcome `accepted`.
    pub const ACCEPTED: Outcome = Outcome::Accepted(Accepted {});
    /// The outcome `released`.
    pub const RELEASED: Outcome = Outcome::Released(Released {});

    /// Returns the outcome `rejected` with its cause.
    pub fn rejected(error: Error) -> Self {
        Outcome::Rejected(Rejected { error: Some(error) })
    }
}

composite! {
    /// The position up to which a message has arrived.
    #[derive(Debug)]
    Received = 0x23, "amqp:received:list" {
        /// The section, counted from zero.
        section_number: u32,
        /// The position in that section. Unit: bytes.
        section_offset: u64,
    }

    /// The receiver has processed the message.
    #[derive(Debug)]
    Accepted = 0x24, "amqp:accepted:list" {}

    /// The receiver cannot process the message.
    #[derive(Debug)]
    Rejected = 0x25, "amqp:rejected:list" {
        /// The cause.
        error: Option<Error> = None,
    }

    /// The receiver has not acted on the message.
    #[derive(Debug)]
    Released = 0x26, "amqp:released:list" {}

    /// The receiver gives the message back with changes.
    #[derive(Debug)]
    Modified = 0x27, "amqp:modified:list" {
        /// Set if the delivery counts as a failed attempt.
        delivery_failed: bool = false,
        /// Set if this link must not get the message again.
        undeliverable_here: bool = false,
        /// Annotations that are merged into those of the message.
        message_annotations: Map = Map::default(),
    }

    /// The coordinator has begun a transaction.
    #[derive(Debug)]
    Declared = 0x33, "amqp:declared:list" {
        /// The transaction.
        txn_id: Bytes,
    }

    /// The state of a delivery that takes effect when its transaction is committed.
    #[derive(Debug)]
    TransactionalState = 0x34, "amqp:transactional-state:list" {
        /// The transaction.
        txn_id: Bytes,
        /// The outcome that the commit will have.
        outcome: Option<Outcome> = None,
    }
}
