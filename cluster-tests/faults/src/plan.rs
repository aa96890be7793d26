//! The plan of a scenario's clients: which queues there are, who publishes to them, and who consumes.

use std::num::NonZeroU64;

use bytes::Bytes;
use types::{FieldTable, FieldValue, ShortStr};

const DELIVERY_LIMIT: &str = "x-delivery-limit";

/// The queues of a scenario and all its clients.
#[derive(Clone, Debug, Default)]
pub struct Plan {
    /// The queues; events name them by their place here.
    pub queues: Vec<QueuePlan>,
    /// The number of clients on each node that declare, look for and delete queues.
    pub declarers: usize,
    /// The number of clients that take turns with a lock that is a message.
    pub lockers: usize,
    /// The number of clients that fill, empty, delete and declare queues of their own.
    pub racers: usize,
    /// The number of clients that publish mandatory messages, of which every other one has no queue.
    pub strayers: usize,
    /// Set if every third publisher and consumer of the queues speaks AMQP 1.0, and each strayer has a twin that does.
    pub has_amqp10: bool,
}

/// A queue and its clients.
#[derive(Clone, Debug, Default)]
pub struct QueuePlan {
    /// The queue's name.
    pub name: String,
    /// The arguments with which the queue is declared.
    pub arguments: Vec<(&'static str, FieldValue)>,
    /// The publishers; each is on the node after that of the one before.
    pub publishers: Vec<PublisherPlan>,
    /// The consumers; each is on the node after that of the one before.
    pub consumers: Vec<ConsumerPlan>,
    /// Consumers that start only when the scenario says so.
    pub late_consumers: Vec<ConsumerPlan>,
    /// The place in the plan of the queue that gets the messages that are refused or expire here.
    pub letters_to: Option<u16>,
    /// Whether only one consumer at a time gets messages.
    pub is_single: bool,
    /// The number of ordered groups, to which each publisher sends in turn. Such a plan has no clients of AMQP 1.0.
    pub groups: Option<NonZeroU64>,
}

/// How a publisher works.
#[derive(Clone, Copy, Debug)]
pub struct PublisherPlan {
    /// Messages per second.
    pub rate: u32,
    /// Size of bodies. Unit: bytes.
    pub size: usize,
    /// The messages' priority.
    pub priority: Option<u8>,
}

/// How a consumer works.
#[derive(Clone, Copy, Debug)]
pub struct ConsumerPlan {
    /// The most messages that the consumer holds at a time.
    pub prefetch: u16,
    /// How many of a hundred messages the consumer gives back to the queue.
    pub requeue_percent: u32,
    /// How many of a hundred messages the consumer refuses for good.
    pub reject_percent: u32,
    /// At how many of ten thousand messages the client dies before it settles them.
    pub crash_per_10_000: u32,
    /// Whether the consumer commits its acknowledgements in transactions, each of which ends with a fence. Over
    /// AMQP 1.0 it uses the settle mode `second` instead.
    pub is_fenced: bool,
    /// The consumer's priority (`x-priority`). A consumer that has one speaks AMQP 0-9-1.
    pub priority: i32,
}

impl Default for PublisherPlan {
    fn default() -> Self {
        PublisherPlan { rate: 60, size: 200, priority: None }
    }
}

impl Default for ConsumerPlan {
    fn default() -> Self {
        ConsumerPlan {
            prefetch: 50,
            requeue_percent: 0,
            reject_percent: 0,
            crash_per_10_000: 0,
            is_fenced: false,
            priority: 0,
        }
    }
}

impl QueuePlan {
    /// Makes a queue with three publishers and no consumers.
    pub fn new(name: &str) -> Self {
        QueuePlan { name: name.to_owned(), publishers: vec![PublisherPlan::default(); 3], ..QueuePlan::default() }
    }

    /// Adds an argument.
    #[must_use]
    pub fn argument(mut self, name: &'static str, value: FieldValue) -> Self {
        self.arguments.push((name, value));
        self
    }

    /// Lets messages that expire or are refused go to the queue at `place` in the plan, which is called `name`, so that
    /// all of them arrive there. When this queue is full, it refuses publishes rather than send messages that way.
    #[must_use]
    pub fn letters_to(mut self, place: u16, name: &'static str) -> Self {
        self.letters_to = Some(place);
        let text = |text: &'static str| FieldValue::LongStr(Bytes::from_static(text.as_bytes()));
        self.argument("x-dead-letter-exchange", text(""))
            .argument("x-dead-letter-routing-key", text(name))
            .argument("x-dead-letter-strategy", text("at-least-once"))
            .argument("x-overflow", text("reject-publish"))
    }

    /// Adds a consumer.
    #[must_use]
    pub fn consumer(mut self, consumer: ConsumerPlan) -> Self {
        self.consumers.push(consumer);
        self
    }

    /// Whether consumers take all messages before the run ends.
    pub fn is_drained(&self) -> bool {
        !self.consumers.is_empty() || !self.late_consumers.is_empty()
    }

    /// Whether the queue has a delivery limit, and so tells all consumers the count of failed deliveries.
    pub fn has_delivery_limit(&self) -> bool {
        self.arguments.iter().any(|(name, _)| *name == DELIVERY_LIMIT)
    }

    /// Returns the arguments as a field table.
    pub fn table(&self) -> FieldTable {
        let mut table = FieldTable::default();
        for (name, value) in &self.arguments {
            table.push(ShortStr::from_static(name), value.clone());
        }
        table
    }
}

impl Plan {
    /// Makes the plan that most scenarios use: three queues, so that each node is likely to lead one. One has consumers
    /// whose acknowledgements are fenced, one has consumers that give messages back, and one has consumers that die.
    pub fn standard() -> Self {
        let fenced = ConsumerPlan { is_fenced: true, ..ConsumerPlan::default() };
        let requeuing = ConsumerPlan { requeue_percent: 10, prefetch: 20, ..ConsumerPlan::default() };
        let dying = ConsumerPlan { crash_per_10_000: 15, prefetch: 10, ..ConsumerPlan::default() };
        let queue =
            |name: &str, consumer| QueuePlan::new(name).consumer(consumer).consumer(consumer).consumer(consumer);
        // No message reaches this limit.
        let counting = |name, consumer| queue(name, consumer).argument(DELIVERY_LIMIT, FieldValue::I32(1_000_000));
        let queues = vec![queue("fenced", fenced), counting("requeued", requeuing), counting("dying", dying)];
        Plan { queues, strayers: 1, has_amqp10: true, ..Plan::default() }
    }

    /// Makes the standard plan for a larger cluster: each queue has a slower publisher and a consumer on every node.
    pub fn on_nodes(nodes: usize) -> Self {
        let mut plan = Plan::standard();
        for queue in &mut plan.queues {
            queue.publishers = vec![PublisherPlan { rate: 25, ..PublisherPlan::default() }; nodes];
            queue.consumers.resize(nodes, queue.consumers[0]);
        }
        plan
    }
}
