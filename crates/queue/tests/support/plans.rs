//! Random work for a machine: plans of entries that do not depend on its state, and the entries that are made of them.

use std::collections::BTreeMap;

use proptest::{collection::vec, prelude::*};
use queue::{
    Chunk, Command, ConsumerOptions, DeadLetterSource, DeadLetterStrategy, Deduplication, DeduplicationKey, Delay,
    DelayedRetry, Enqueue, EnqueueOptions, EnqueueRun, Offline, Overflow, Producer, QueueConfig, RetryKind,
};
use types::{NodeId, QueueId, SeqRange, SessionId, Timestamp};

const ALL: SeqRange = SeqRange { first: 0, last: u64::MAX };

/// What a chunk will be.
#[derive(Clone, Debug)]
pub struct ChunkPlan {
    node: u64,
    serial: u64,
    numbering: Numbering,
    steps: Vec<Step>,
}

/// How a chunk is numbered.
#[derive(Clone, Copy, Debug)]
enum Numbering {
    /// By the group's leader: not at all.
    System,
    /// The next of its node.
    Next,
    /// The last of its node once more.
    Again,
    /// With one before it missing.
    Gap,
    /// As by an incarnation before.
    Old,
    /// The first of a new incarnation.
    Reborn,
}

#[derive(Clone, Debug)]
enum Step {
    Command(Command),
    /// Commands that rarely meet by chance.
    Several(Vec<Command>),
    /// Queue, consumer and delivery, and whether the chunk has the new record.
    Replace(QueueId, u32, u64, bool),
    /// Releases the withheld messages of the entries whose indexes are multiples of this number.
    Release(QueueId, usize),
    /// Queue, how far into the message batch, how many: with the sizes of the batch.
    Publish(Vec<u32>, Vec<(u64, u32, u32, EnqueueOptions)>, Option<DeadLetterSource>),
}

/// What a plan may use.
#[derive(Clone, Copy, Debug)]
struct Means {
    /// Set for the commands and settings that data format 1 lacks.
    is_latest: bool,
    /// Set for deduplication. A key belongs to a record, so these plans give no record to a queue twice.
    has_keys: bool,
}

/// Numbers chunks as nodes would.
#[derive(Clone, Debug, Default)]
pub struct Numberer {
    nodes: BTreeMap<u64, (u64, u64)>,
}

impl Numberer {
    /// The entry of a plan.
    pub fn entry(&mut self, plan: &[ChunkPlan]) -> Vec<Chunk> {
        plan.iter().map(|chunk| self.chunk(chunk)).collect()
    }

    fn chunk(&mut self, plan: &ChunkPlan) -> Chunk {
        let (boot, last) = self.nodes.entry(plan.node).or_insert((10, 0));
        let (node, boot, seq) = match plan.numbering {
            Numbering::System => (0, 0, 0),
            Numbering::Next => {
                *last += 1;
                (plan.node, *boot, *last)
            }
            Numbering::Again => (plan.node, *boot, *last),
            Numbering::Gap => (plan.node, *boot, *last + 2),
            Numbering::Old => (plan.node, *boot - 1, 1),
            Numbering::Reborn => {
                (*boot, *last) = (*boot + 1, 1);
                (plan.node, *boot, 1)
            }
        };
        let mut slots = 0;
        let commands = plan.steps.iter().flat_map(|step| step.commands(&mut slots)).collect();
        let session = SessionId { node: NodeId(plan.node), serial: plan.serial };
        Chunk { producer: Producer { node: NodeId(node), boot }, seq, session, commands, slots, epoch: 0 }
    }
}

impl Step {
    fn commands(&self, slots: &mut u32) -> Vec<Command> {
        let command = match self {
            Step::Command(command) => command.clone(),
            Step::Several(commands) => return commands.clone(),
            &Step::Replace(queue, number, seq, has_record) => {
                let slot = if has_record { std::mem::replace(slots, *slots + 1) } else { 1000 };
                Command::Replace { queue, number, seq, slot, added_bytes: 0, retry_at: None }
            }
            &Step::Release(queue, step) => {
                Command::ReleaseWithheld { queue, entries: (0..400).step_by(step).collect() }
            }
            Step::Publish(sizes, runs, source) => {
                let first_slot = *slots;
                *slots += sizes.len() as u32;
                let run = |(queue, offset, count, options): &(u64, u32, u32, EnqueueOptions)| EnqueueRun {
                    queue: QueueId(*queue),
                    first_slot: first_slot.saturating_add(*offset),
                    count: *count,
                    options: *options,
                };
                Command::Enqueue(Enqueue {
                    first_slot,
                    sizes: sizes.clone(),
                    runs: runs.iter().map(run).collect(),
                    source: source.clone(),
                })
            }
        };
        vec![command]
    }
}

/// Entries that make the queues 1 to 3 and then do anything. Queue 4 is never there at first.
pub fn plans(entries_max: usize) -> impl Strategy<Value = Vec<Vec<ChunkPlan>>> {
    let of = |has_keys| plans_with(Means { is_latest: true, has_keys }, entries_max);
    prop_oneof![2 => of(false), 1 => of(true)]
}

/// The same without the settings and most commands that data format 1 lacks.
pub fn plans_of_format_1(entries_max: usize) -> impl Strategy<Value = Vec<Vec<ChunkPlan>>> {
    plans_with(Means { is_latest: false, has_keys: false }, entries_max)
}

fn plans_with(means: Means, entries_max: usize) -> impl Strategy<Value = Vec<Vec<ChunkPlan>>> {
    let plain = Just([QueueConfig::default(), QueueConfig::default(), QueueConfig::default()]);
    // Boxed, since the unoptimised code copies the value trees often enough to overflow the stack of a test.
    let configs = prop_oneof![1 => plain, 3 => [(); 3].map(|()| config(means).boxed())];
    (configs, vec(vec(chunk(means).boxed(), 1..4), 1..entries_max)).prop_map(move |(configs, mut entries)| {
        let create = (1..).zip(configs).map(|(queue, config)| Step::Command(create_queue(queue, config))).collect();
        let first = ChunkPlan { node: 1, serial: 1, numbering: Numbering::System, steps: create };
        entries.insert(0, vec![first]);
        entries
    })
}

fn create_queue(queue: u64, config: QueueConfig) -> Command {
    Command::CreateQueue { queue: QueueId(queue), config }
}

/// Settings, each of them rarely there.
fn config(means: Means) -> BoxedStrategy<QueueConfig> {
    if !means.is_latest {
        return config_of_format_1().boxed();
    }
    let window = (prop::option::weighted(0.7, 1..5_u64), prop::option::of(50..1500_u64));
    let deduplication = prop::option::weighted(0.8, window.prop_map(|(keys, ttl_ms)| Deduplication::new(keys, ttl_ms)));
    let offline = prop_oneof![10 => Just(Offline::Keep), 1 => Just(Offline::DropQos0), 1 => Just(Offline::DropAll)];
    let flags = (prop::bool::weighted(0.4), prop::bool::weighted(0.4), prop::bool::weighted(0.1));
    (config_of_format_1().boxed(), deduplication, offline, flags, any::<(bool, bool)>())
        .prop_map(move |(mut config, deduplication, offline, flags, (parks_letters, parks_at_limit))| {
            let (is_quorum, is_priority_by_policy, is_paused) = flags;
            if parks_letters && config.dead_letter.is_some() {
                config.dead_letter = Some(DeadLetterStrategy::Park);
            }
            let deduplication = deduplication.filter(|_| means.has_keys);
            QueueConfig {
                is_quorum,
                is_priority_by_policy,
                is_paused,
                deduplication,
                offline,
                parks_at_limit,
                ..config
            }
        })
        .boxed()
}

fn config_of_format_1() -> impl Strategy<Value = QueueConfig> {
    let expires_ms = prop::option::weighted(0.1, 100..600_u64);
    let message_ttl_ms = prop::option::weighted(0.2, prop_oneof![1 => Just(0), 6 => 50..500_u64]);
    let max_priority = prop::option::weighted(0.2, 0..5_u8);
    let lengths = (prop::option::weighted(0.3, 0..12_u64), prop::option::weighted(0.1, 0..1500_u64));
    let overflow = prop_oneof![2 => Just(Overflow::DropHead), 1 => Just(Overflow::RejectPublish), 1 => Just(Overflow::RejectPublishDlx)];
    let strategy = prop_oneof![Just(DeadLetterStrategy::AtMostOnce), Just(DeadLetterStrategy::AtLeastOnce)];
    let kind = prop_oneof![Just(RetryKind::All), Just(RetryKind::Failed), Just(RetryKind::Returned)];
    let retry = (kind, 0..300_u64, prop::option::of(100..400_u64)).prop_map(|(kind, min_ms, max_ms)| DelayedRetry {
        kind,
        min_ms,
        max_ms,
    });
    let retry = prop::option::weighted(0.2, retry);
    let deaths = (prop::option::weighted(0.5, strategy), prop::option::weighted(0.2, 0..3_u32), retry);
    let flags = (prop::bool::weighted(0.1), prop::bool::weighted(0.2));
    let lives = (expires_ms, flags, message_ttl_ms, max_priority);
    (lives, lengths, overflow, deaths).prop_map(|(lives, lengths, overflow, deaths)| {
        let (expires_ms, (auto_delete, single_active_consumer), message_ttl_ms, max_priority) = lives;
        let (max_length, max_length_bytes) = lengths;
        let (dead_letter, delivery_limit, delayed_retry) = deaths;
        QueueConfig {
            expires_ms,
            auto_delete,
            single_active_consumer,
            message_ttl_ms,
            max_priority,
            max_length,
            max_length_bytes,
            overflow,
            dead_letter,
            delivery_limit,
            delayed_retry,
            ..QueueConfig::default()
        }
    })
}

fn chunk(means: Means) -> impl Strategy<Value = ChunkPlan> {
    let numbering = prop_oneof![
        12 => Just(Numbering::Next),
        2 => Just(Numbering::System),
        2 => Just(Numbering::Again),
        1 => Just(Numbering::Gap),
        1 => Just(Numbering::Old),
        1 => Just(Numbering::Reborn),
    ];
    (1..3_u64, 1..4_u64, numbering, vec(step(means), 0..5)).prop_map(|(node, serial, numbering, steps)| ChunkPlan {
        node,
        serial,
        numbering,
        steps,
    })
}

fn step(means: Means) -> impl Strategy<Value = Step> {
    let replace = (queue(), number(), 0..6_u64, prop::bool::weighted(0.8))
        .prop_map(|(queue, number, seq, has_record)| Step::Replace(QueueId(queue), number, seq, has_record));
    prop_oneof![
        10 => publish(means),
        27 => command(means).prop_map(Step::Command),
        1 => replace,
        1 => returns(),
        10 * u32::from(means.is_latest) => later_step(),
    ]
}

/// A consumer gives all its messages back several times. Each look at the queue has them delivered again.
fn returns() -> impl Strategy<Value = Step> {
    (queue().prop_map(QueueId), options(), any::<bool>(), 1..6_usize).prop_map(|(queue, options, failed, times)| {
        let once = [Command::Inspect { queue }, Command::Return { queue, number: 1, ranges: vec![ALL], failed }];
        let attach = Command::Attach { queue, number: 1, options };
        Step::Several([attach].into_iter().chain(std::iter::repeat_n(once, times).flatten()).collect())
    })
}

/// What only later formats than the first have.
fn later_step() -> impl Strategy<Value = Step> {
    let queue = || queue().prop_map(QueueId);
    let ranges = prop_oneof![ranges(), Just(vec![ALL])];
    let command = prop_oneof![
        1 => Just(Command::NodeLoss),
        2 => Just(Command::Resume),
        2 => (1_000_000..1_008_000_u64).prop_map(|latest| Command::DoubtClock { latest: Timestamp(latest) }),
        1 => queue().prop_map(|queue| Command::ForgetKeys { queue }),
        1 => queue().prop_map(|queue| Command::Evict { queue }),
        3 => (queue(), number(), ranges).prop_map(|(queue, number, ranges)| Command::Withhold { queue, number, ranges }),
    ];
    let end = prop_oneof![Just(Command::CloseSession), node_down()];
    let parked = (queue(), prop_oneof![self::ranges(), Just(vec![ALL])], prop::sample::select(&queue::ParkCause::ALL));
    prop_oneof![
        3 => parked.prop_map(|(queue, ranges, cause)| Step::Command(Command::ParkDead { queue, ranges, cause })),
        2 => queue().prop_map(|queue| Step::Command(Command::TryParked { queue })),
        5 => command.prop_map(Step::Command),
        1 => end.prop_map(|end| Step::Several(vec![Command::NodeLoss, end])),
        1 => (queue(), 1..3_usize).prop_map(|(queue, step)| Step::Release(queue, step)),
    ]
}

fn node_down() -> impl Strategy<Value = Command> {
    (1..3_u64, 5..14_u64, 0..4_u64).prop_map(|(node, boot, sessions_up_to)| Command::NodeDown {
        node: NodeId(node),
        boot,
        sessions_up_to,
    })
}

fn publish(means: Means) -> impl Strategy<Value = Step> {
    let sizes = prop_oneof![vec(100..103_u32, 0..12), (0..12_usize).prop_map(|count| vec![100; count])];
    let run = prop_oneof![
        12 => (queue(), 0..6_u32, 1..7_u32, wishes(means)),
        1 => (queue(), Just(u32::MAX), 1..3_u32, wishes(means)),
        1 => (queue(), 0..3_u32, Just(u32::MAX), wishes(means)),
        1 => (queue(), 0..3_u32, Just(0), wishes(means)),
    ];
    let all_to_one = (queue(), sizes.clone(), wishes(means)).prop_map(|(queue, sizes, wishes)| {
        let runs = vec![(queue, 0, sizes.len() as u32, wishes)];
        (sizes, runs)
    });
    let steps = prop_oneof![2 => all_to_one, u32::from(!means.has_keys) => (sizes, vec(run, 0..4))];
    let numbers = vec(0..40_u64, 0..12);
    let source = (queue(), numbers).prop_map(|(queue, mut numbers)| {
        numbers.sort_unstable();
        numbers.dedup();
        DeadLetterSource { queue: QueueId(queue), numbers, in_flight: Vec::new() }
    });
    (steps, prop::option::weighted(0.1, source)).prop_map(|((sizes, runs), source)| Step::Publish(sizes, runs, source))
}

/// What messages ask of their queue.
fn wishes(means: Means) -> impl Strategy<Value = EnqueueOptions> {
    let ttl_ms = prop::option::weighted(0.2, prop_oneof![1 => Just(0), 4 => 50..500_u64]);
    let priority = prop::option::weighted(0.3, prop_oneof![1 => Just(0), 2 => 0..40_u8]);
    let delay = prop_oneof![
        4 => Just(Delay::None),
        1 => (0..500_u64).prop_map(Delay::For),
        1 => (1_000_000..1_004_000_u64).prop_map(|at| Delay::Until(Timestamp(at))),
    ];
    let options = prop_oneof![
        3 => Just(EnqueueOptions::default()),
        2 => (ttl_ms, priority, delay).prop_map(|(ttl_ms, priority, delay)| EnqueueOptions { ttl_ms, priority, delay, ..EnqueueOptions::default() }),
    ];
    (options, 0..6_u64, any::<bool>()).prop_map(move |(options, key, is_qos0)| EnqueueOptions {
        key: DeduplicationKey::from_halves([key, 1]).filter(|_| means.has_keys),
        is_qos0: is_qos0 && means.is_latest,
        ..options
    })
}

fn command(means: Means) -> impl Strategy<Value = Command> {
    let consumer = || (queue().prop_map(QueueId), number());
    prop_oneof![
        4 => (consumer(), options()).prop_map(|((queue, number), options)| Command::Attach { queue, number, options }),
        2 => consumer().prop_map(|(queue, number)| Command::Detach { queue, number }),
        2 => (consumer(), 0..30_u64).prop_map(|((queue, number), up_to)| Command::Credit { queue, number, up_to }),
        2 => (consumer(), prop_oneof![5 => 0..10_u64, 1 => Just(u64::MAX)])
            .prop_map(|((queue, number), keep_up_to)| Command::StopDeliveries { queue, number, keep_up_to }),
        2 => (consumer(), 0..30_u64).prop_map(|((queue, number), up_to)| Command::Reserve { queue, number, up_to }),
        2 => (consumer(), 0..10_u64)
            .prop_map(|((queue, number), keep_up_to)| Command::Recall { queue, number, keep_up_to }),
        1 => (consumer(), 0..10_u64).prop_map(|((queue, number), seq)| Command::PeekHeld { queue, number, seq }),
        5 => (consumer(), ranges()).prop_map(|((queue, number), ranges)| Command::Settle { queue, number, ranges }),
        4 => (consumer(), ranges(), any::<bool>())
            .prop_map(|((queue, number), ranges, failed)| Command::Return { queue, number, ranges, failed }),
        2 => (consumer(), ranges()).prop_map(|((queue, number), ranges)| Command::Discard { queue, number, ranges }),
        4 => (queue(), any::<bool>()).prop_map(|(queue, no_ack)| Command::Get { queue: QueueId(queue), no_ack }),
        1 => queue().prop_map(|queue| Command::Purge { queue: QueueId(queue) }),
        1 => queue().prop_map(|queue| Command::Inspect { queue: QueueId(queue) }),
        1 => (queue(), 0_u64..40, 0_u64..200)
            .prop_map(|(queue, from, bytes_max)| Command::Peek { queue: QueueId(queue), from, bytes_max }),
        1 => (queue(), config(means)).prop_map(|(queue, config)| create_queue(queue, config)),
        1 => (queue(), config(means))
            .prop_map(|(queue, config)| Command::ConfigureQueue { queue: QueueId(queue), config }),
        1 => queue().prop_map(|queue| Command::Touch { queue: QueueId(queue) }),
        1 => vec(queue().prop_map(QueueId), 0..3).prop_map(|queues| Command::Forget { queues }),
        1 => (queue(), any::<bool>(), any::<bool>()).prop_map(|(queue, if_unused, if_empty)| Command::DeleteQueue {
            queue: QueueId(queue),
            if_unused,
            if_empty,
        }),
        2 => (queue(), ranges()).prop_map(|(queue, ranges)| Command::SettleDead { queue: QueueId(queue), ranges }),
        2 => (queue(), ranges()).prop_map(|(queue, ranges)| Command::RetryDead { queue: QueueId(queue), ranges }),
        1 => Just(Command::CloseSession),
        1 => node_down(),
        6 => Just(Command::Tick),
    ]
}

fn queue() -> impl Strategy<Value = u64> {
    prop_oneof![12 => Just(1_u64), 6 => Just(2), 2 => Just(3), 1 => Just(4)]
}

fn number() -> impl Strategy<Value = u32> {
    prop_oneof![2 => Just(0_u32), 6 => Just(1), 3 => Just(2)]
}

fn options() -> impl Strategy<Value = ConsumerOptions> {
    let priority = prop_oneof![3 => Just(0), 1 => -2..4_i64];
    let timeout_ms = prop::option::weighted(0.15, 50..500_u64);
    let limits = (0..5_u32, 0..20_u64);
    (prop::bool::weighted(0.2), prop::bool::weighted(0.1), limits, priority, timeout_ms).prop_map(
        |(no_ack, exclusive, (prefetch, initial_credit), priority, timeout_ms)| ConsumerOptions {
            no_ack,
            exclusive,
            prefetch,
            initial_credit,
            priority,
            timeout_ms,
        },
    )
}

fn ranges() -> impl Strategy<Value = Vec<SeqRange>> {
    let range = prop_oneof![
        8 => (0..25_u64, 0..4_u64).prop_map(|(first, more)| SeqRange { first, last: first + more }),
        2 => (0..15_u64).prop_map(|first| SeqRange { first, last: u64::MAX }),
        1 => (0..5_u64, 0..5_u64).prop_map(|(first, last)| SeqRange { first, last }),
    ];
    vec(range, 0..4)
}
