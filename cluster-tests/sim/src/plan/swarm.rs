//! Draws the queues, clients, operators' actions, outages and wrong clocks of a [swarm](crate::swarm) seed.

use std::time::Duration;

use metadata::Quota;
use rand::{RngExt, SeedableRng, rngs::SmallRng};

use super::{Fault, Plan};
use crate::swarm::{
    queue_name,
    settings::{DEAD_LETTER_KEYS, Palette, Settings, Source},
};

/// Makes these random numbers differ from the others of the same seed.
const SWARM: u64 = 0x7377_6172_6d73_2121;
/// The time for which clients work after an outage.
const AFTER_OUTAGE: Duration = Duration::from_secs(7);

/// The users of one seed.
#[derive(Clone, Debug)]
pub(crate) struct SwarmPlan {
    pub(crate) queues: Vec<SwarmQueue>,
    pub(crate) publishers: Vec<Publisher>,
    pub(crate) workers: Vec<Worker>,
    /// Each with its time and its node, in the order of time.
    pub(crate) actions: Vec<(Duration, usize, Action)>,
    pub(crate) has_wrong_clock: bool,
}

/// A queue, with all settings that it ever gets.
#[derive(Clone, Debug, Default)]
pub(crate) struct SwarmQueue {
    pub(crate) arguments: Settings,
    /// The first is in force from the start, unless it is empty. The others are set by actions.
    pub(crate) policies: Vec<(Source, Settings)>,
    /// The queue that gets its dead letters.
    pub(crate) target: Option<usize>,
    /// Set if its dead letters can come back to it.
    pub(crate) is_on_cycle: bool,
    /// Set if it does not exist at the start.
    pub(crate) is_late: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Protocol {
    Amqp091,
    Amqp10,
    Stomp,
}

/// The habits of a client that publishes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Publisher {
    pub(crate) node: usize,
    pub(crate) protocol: Protocol,
    pub(crate) queue: usize,
    pub(crate) is_transacted: bool,
    /// Set if it declares its queue before each burst. Otherwise it waits until somebody has.
    pub(crate) declares: bool,
    pub(crate) burst: usize,
    pub(crate) bursts: usize,
    pub(crate) pause_max: Duration,
    pub(crate) ttl_ms: Option<u64>,
    pub(crate) has_priorities: bool,
}

/// The habits of a client that consumes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Worker {
    pub(crate) node: usize,
    pub(crate) protocol: Protocol,
    pub(crate) queue: usize,
    pub(crate) prefetch: u16,
    pub(crate) is_exclusive: bool,
    pub(crate) is_transacted: bool,
    /// The queue to which a transaction publishes a message for each one that it acknowledges.
    pub(crate) output: Option<usize>,
    pub(crate) starts_at: Duration,
    pub(crate) pause_max: Duration,
    /// The share of its batches that it gives back.
    pub(crate) requeues: f64,
    /// The share of its batches that it fails, discards, rolls back or takes with it.
    pub(crate) mishaps: f64,
    /// Set if some messages make it fail or hang up each time that it gets them.
    pub(crate) meets_poison: bool,
}

/// Something that an operator does.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Action {
    Declare(usize),
    Purge(usize),
    Delete(usize),
    /// With the number of one of the queue's policies.
    SetPolicy(usize, usize),
    Pause(usize, bool),
    CloseConnections,
    SetRights {
        reads: bool,
        writes: bool,
    },
    SetQuota(Quota, Option<i64>),
}

impl Plan {
    pub(super) fn draw_swarm(&mut self) {
        let random = &mut SmallRng::seed_from_u64(self.seed ^ SWARM);
        self.replace_usual_clients();
        self.has_moves = random.random_bool(0.3);
        self.repair.scrub_interval = Duration::ZERO;
        self.nodes = self.founders;
        // Other seeds have lost disks and changes of members. Without them, even a queue of one replica loses nothing.
        self.faults.retain(|(_, fault)| match fault {
            Fault::Cut { pairs, .. } | Fault::CutOneWay { pairs } => pairs.iter().all(|(a, b)| a.max(b) < &self.nodes),
            Fault::Kill { node, .. } | Fault::Start { node } | Fault::Stall { node, .. } | Fault::FailSync { node } => {
                *node < self.nodes
            }
            Fault::Mend | Fault::Slow { .. } | Fault::KillAll => true,
            _ => false,
        });
        self.work = self.work.min(Duration::from_secs(11));
        let outage_at = random.random_bool(0.4).then(|| self.draw_long_outage(random));
        let has_wrong_clock = random.random_bool(if outage_at.is_some() { 0.6 } else { 0.2 });
        if has_wrong_clock {
            let at = outage_at.filter(|_| random.random()).unwrap_or_else(|| self.draw_time(random));
            let offset_ms = pick(random, &[-86_400_000, -86_400_000, -10_000, 10_000, 86_400_000]);
            self.faults.push((at, Fault::SetClock { node: random.random_range(0..self.nodes), offset_ms }));
        }
        self.faults.sort_by_key(|(at, _)| *at);

        let palette = Palette::draw(random);
        let mut swarm = SwarmPlan {
            queues: draw_queues(&palette, random),
            publishers: Vec::new(),
            workers: Vec::new(),
            actions: Vec::new(),
            has_wrong_clock,
        };
        let queues = swarm.queues.len();
        swarm.publishers = (0..random.random_range(2..=6)).map(|_| self.draw_publisher(queues, random)).collect();
        swarm.workers = (0..random.random_range(0..=6)).map(|_| self.draw_worker(&swarm, random)).collect();
        self.draw_actions(&mut swarm, random);
        // A new queue is used at once and through any node, also one that has not heard of it.
        for queue in (0..queues).filter(|queue| swarm.queues[*queue].is_late) {
            for node in 0..self.nodes {
                let habits = self.draw_publisher(queues, random);
                swarm.publishers.push(Publisher { node, queue, declares: false, burst: 1, bursts: 3, ..habits });
            }
        }
        self.swarm = Some(swarm);
    }

    /// Stops all nodes for long, and starts them one by one. Returns when it begins.
    fn draw_long_outage(&mut self, random: &mut SmallRng) -> Duration {
        let begin = self.draw_time(random).max(Duration::from_secs(3));
        let lasts = Duration::from_secs(pick(random, &[5, 20, 45, 45]));
        self.faults.retain(|(at, fault)| *at < begin || matches!(fault, Fault::Mend));
        self.faults.push((begin, Fault::KillAll));
        let last = random.random_range(0..self.nodes);
        for node in 0..self.nodes {
            let wait_ms = if node == last { pick(random, &[0, 5_000, 5_000]) } else { random.random_range(0..500) };
            self.faults.push((begin + lasts + Duration::from_millis(wait_ms), Fault::Start { node }));
        }
        self.work = begin + lasts + AFTER_OUTAGE;
        begin
    }

    fn draw_time(&self, random: &mut SmallRng) -> Duration {
        random.random_range(Duration::from_secs(1)..self.work.min(Duration::from_secs(11)))
    }

    /// Draws a time that is mostly just after a fault has begun.
    fn draw_time_near_fault(&self, random: &mut SmallRng) -> Duration {
        let begins = |fault: &Fault| matches!(fault, Fault::Cut { .. } | Fault::CutOneWay { .. } | Fault::Stall { .. });
        let times: Vec<Duration> = self.faults.iter().filter(|(_, fault)| begins(fault)).map(|(at, _)| *at).collect();
        if times.is_empty() || random.random_bool(0.3) {
            return self.draw_time(random);
        }
        pick(random, &times) + Duration::from_millis(random.random_range(0..300))
    }

    fn draw_publisher(&self, queues: usize, random: &mut SmallRng) -> Publisher {
        let burst = pick(random, &[1, 1, 4, 20, 400]);
        let protocol = draw_protocol(random);
        Publisher {
            node: random.random_range(0..self.nodes),
            protocol,
            queue: random.random_range(0..queues),
            is_transacted: random.random_bool(0.5),
            declares: random.random_bool(0.3),
            burst,
            bursts: (200 / burst).clamp(1, 30),
            pause_max: Duration::from_millis(pick(random, &[300, 1_000, 2_000])),
            ttl_ms: pick(random, &[None, None, None, None, Some(1_000), Some(25_000)])
                .filter(|_| protocol != Protocol::Amqp10),
            has_priorities: random.random_bool(0.2),
        }
    }

    fn draw_worker(&self, swarm: &SwarmPlan, random: &mut SmallRng) -> Worker {
        let fed = swarm.publishers[random.random_range(0..swarm.publishers.len())].queue;
        let queue = if random.random_bool(0.7) { fed } else { random.random_range(0..swarm.queues.len()) };
        let is_transacted = random.random_bool(0.6);
        let output = random.random_range(queue..swarm.queues.len()) + 1;
        let protocol = draw_protocol(random);
        Worker {
            node: random.random_range(0..self.nodes),
            protocol,
            queue,
            prefetch: pick(random, &[1, 5, 64, 64]),
            is_exclusive: protocol == Protocol::Amqp091 && random.random_bool(0.4),
            is_transacted,
            output: (is_transacted && output < swarm.queues.len()).then_some(output),
            starts_at: if random.random_bool(0.7) { Duration::ZERO } else { self.draw_time(random) },
            pause_max: Duration::from_millis(pick(random, &[40, 40, 200, 600])),
            requeues: pick(random, &[0.0, 0.1, 0.3]),
            mishaps: pick(random, &[0.0, 0.0, 0.05, 0.2]),
            meets_poison: self.seed % 8 == 1,
        }
    }

    fn draw_actions(&self, swarm: &mut SwarmPlan, random: &mut SmallRng) {
        let mut actions = Vec::new();
        for (at, queue) in swarm.queues.iter().enumerate() {
            if queue.is_late {
                actions.push((self.draw_time_near_fault(random), Action::Declare(at)));
            }
            actions.extend(
                (1..queue.policies.len()).map(|policy| (self.draw_time(random), Action::SetPolicy(at, policy))),
            );
        }
        for _ in 0..pick(random, &[0, 2, 5, 10]) {
            let (at, queue) = (self.draw_time(random), random.random_range(0..swarm.queues.len()));
            let later = at + Duration::from_millis(pick(random, &[100, 1_000, 3_000]));
            let quota = pick(random, &Vec::from_iter(Quota::all()));
            match random.random_range(0..12) {
                0 => actions.push((at, Action::Purge(queue))),
                1 => actions.extend([(at, Action::Delete(queue)), (later, Action::Declare(queue))]),
                2 => actions.extend([(at, Action::Pause(queue, true)), (later, Action::Pause(queue, false))]),
                3 => {
                    let reads = random.random();
                    actions.push((at, Action::SetRights { reads, writes: !reads }));
                    actions.push((later, Action::SetRights { reads: true, writes: true }));
                }
                4 | 5 => {
                    actions.push((at, Action::SetQuota(quota, Some(pick(random, &[5, 2_000])))));
                    actions.push((later, Action::SetQuota(quota, None)));
                }
                _ => actions.push((at, Action::CloseConnections)),
            }
        }
        actions.sort_by_key(|(at, _)| *at);
        swarm.actions =
            actions.into_iter().map(|(at, action)| (at, random.random_range(0..self.nodes), action)).collect();
    }
}

fn draw_queues(palette: &Palette, random: &mut SmallRng) -> Vec<SwarmQueue> {
    let count = random.random_range(2..=5);
    let share = pick(random, &[0.0, 0.5, 0.9]);
    let has_cycles = random.random_bool(0.2);
    let draw_target = |at: usize| {
        let target = if has_cycles { random.random_range(0..count) } else { random.random_range(at..count) + 1 };
        (target < count && random.random_bool(share)).then_some(target)
    };
    let targets: Vec<Option<usize>> = (0..count).map(draw_target).collect();
    (0..count).map(|at| draw_queue(at, &targets, palette, random)).collect()
}

fn draw_queue(at: usize, targets: &[Option<usize>], palette: &Palette, random: &mut SmallRng) -> SwarmQueue {
    let way = std::iter::successors(targets[at], |queue| targets[*queue]);
    let mut queue = SwarmQueue {
        arguments: palette.settings(Source::Arguments, random),
        policies: vec![(Source::Policy, Settings::new())],
        target: targets[at],
        is_on_cycle: way.take(targets.len()).any(|queue| queue == at),
        is_late: random.random_bool(0.3),
    };
    if random.random_bool(0.2) {
        queue.policies[0].1 = palette.settings(Source::Policy, random);
    }
    if random.random_bool(0.15) {
        let source = pick(random, &[Source::Policy, Source::OperatorPolicy]);
        queue.policies.push((source, palette.settings(source, random)));
    }
    if let Some(target) = queue.target {
        let keys = DEAD_LETTER_KEYS.into_iter().zip([String::new(), queue_name(target)]);
        if random.random_bool(0.7) {
            queue.arguments.extend(keys);
        } else {
            let policies = queue.policies.iter_mut().filter(|(source, _)| *source == Source::Policy);
            policies.for_each(|(_, policy)| policy.extend(keys.clone()));
        }
    }
    // At least once, a letter that its cycle excludes from its only target would be retried for ever.
    if queue.is_on_cycle {
        for settings in queue.policies.iter_mut().map(|(_, policy)| policy).chain([&mut queue.arguments]) {
            settings.retain(|key, value| *key != "dead-letter-strategy" || value != "at-least-once");
        }
    }
    queue
}

impl SwarmPlan {
    /// Returns whether a queue's dead letters can be without a route for good. `require-origin` admits none here.
    pub(crate) fn may_lack_way_on(&self, queue: &SwarmQueue) -> bool {
        let is_closed = |target: usize| self.queues[target].values("require-origin").next().is_some();
        queue.is_on_cycle || queue.target.is_none_or(is_closed)
    }

    /// Returns the number of a queue's dead letters that have yet to leave it. Parked ones stay only if they have no way on.
    pub(crate) fn letters_to_forward(&self, name: &types::ShortStr, stats: &queue::QueueStats) -> u64 {
        let queue = self.queues.iter().enumerate().find(|(at, _)| queue_name(*at).as_bytes() == name.as_bytes());
        let may_stay = queue.is_some_and(|(_, queue)| self.may_lack_way_on(queue));
        stats.dead_letters.waiting - if may_stay { stats.dead_letters.parked } else { 0 }
    }
}

impl SwarmQueue {
    /// Returns every value that a key has at some time or in some place.
    pub(crate) fn values(&self, key: &'static str) -> impl Iterator<Item = &str> {
        let all = self.policies.iter().map(|(_, policy)| policy).chain([&self.arguments]);
        all.filter_map(move |settings| settings.get(key)).map(String::as_str)
    }

    /// Returns the least of these values, without the negative ones, which set no limit.
    pub(crate) fn least(&self, key: &'static str) -> Option<u64> {
        self.values(key).filter_map(|value| value.parse().ok()).min()
    }

    /// Returns whether a key always has a value that `is_it` accepts.
    pub(crate) fn always(&self, key: &'static str, is_it: impl Fn(&str) -> bool) -> bool {
        self.arguments.contains_key(key) && self.values(key).all(is_it)
    }
}

fn draw_protocol(random: &mut SmallRng) -> Protocol {
    pick(random, &[Protocol::Amqp091, Protocol::Amqp091, Protocol::Amqp10, Protocol::Stomp])
}

fn pick<T: Copy>(random: &mut SmallRng, values: &[T]) -> T {
    values[random.random_range(0..values.len())]
}
