//! The threads on which passwords are hashed. Each hashing takes tens of milliseconds and 19 MiB, and no such thread serves
//! clients. There is one for each processor, but half of them give way to other work. Waiting jobs take turns by [`Lane`], so
//! that thousands of logins in one lane do not keep the others waiting.

use std::{
    collections::{HashMap, VecDeque},
    net::IpAddr,
    sync::Arc,
    thread::{self, available_parallelism},
};

use parking_lot::Mutex;

use crate::services::attempts::LoginProtocol;

/// Most threads, on machines with many processors. Together they need 300 MiB.
const THREADS_MAX: usize = 16;
/// The nice value of a thread that gives way: it gets a tenth of a busy processor. With less, its login could time out.
#[cfg(target_os = "linux")]
const NICE: i32 = 10;
/// One in so many turns of a lane goes to its newest job, so that a client need not wait for a whole burst before it.
const NEWEST_EVERY: u64 = 4;

/// Something to be done where it keeps nobody waiting.
pub(super) type Job = Box<dyn FnOnce() -> Cost + Send>;

/// The work that a job turned out to need.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cost {
    /// It hashed a password, which ends its lane's turn.
    Hash,
    /// Its client had left, or its login was cached.
    Nothing,
}

/// Jobs that share a turn.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Lane {
    /// Logins from one address. Behind a load balancer, only the protocol separates devices from services.
    Logins(IpAddr, LoginProtocol),
    /// Logins from one address that are beyond a limit on guessing.
    Limited(IpAddr),
    /// Passwords that are being set.
    NewPasswords,
}

/// Jobs, and how many threads are at work on them.
#[derive(Default)]
pub(super) struct Pool {
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    queue: Queue<Job>,
    threads: Threads,
}

/// A number of threads for each [`Priority`].
#[derive(Clone, Copy, Debug, Default)]
struct Threads {
    normal: usize,
    low: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Priority {
    Normal,
    /// Clients that are logged in hardly notice the thread.
    Low,
}

/// Items that wait, each lane in its turn.
struct Queue<T> {
    lanes: HashMap<Lane, Backlog<T>>,
    /// Each key of `lanes`, once.
    turns: VecDeque<Lane>,
}

struct Backlog<T> {
    items: VecDeque<T>,
    turns_taken: u64,
}

/// One thread at work.
struct Thread {
    pool: Arc<Pool>,
    priority: Priority,
    /// Whether it is one of [`State::threads`].
    is_counted: bool,
}

impl Pool {
    /// Queues a job. The caller bounds how many wait.
    ///
    /// # Panics
    /// Outside a tokio runtime, whose pool of threads it borrows from.
    pub(super) fn run(self: &Arc<Self>, lane: Lane, job: Job) {
        let mut state = self.state.lock();
        state.queue.push(lane, job);
        let Some(priority) = state.threads.add(threads_max()) else { return };
        drop(state);
        let thread = Thread { pool: Arc::clone(self), priority, is_counted: true };
        // The thread ends when nothing is left to do, and nobody waits for that.
        drop(tokio::task::spawn_blocking(move || match priority {
            Priority::Normal => thread.work(),
            // The runtime's thread could not get its priority back.
            Priority::Low => thread::scope(|scope| drop(scope.spawn(|| thread.work_at_low_priority()))),
        }));
    }
}

impl Threads {
    /// Counts another thread, unless there are as many as `most`.
    fn add(&mut self, most: Threads) -> Option<Priority> {
        if self.normal < most.normal {
            self.normal += 1;
            Some(Priority::Normal)
        } else if self.low < most.low {
            self.low += 1;
            Some(Priority::Low)
        } else {
            None
        }
    }

    fn remove(&mut self, priority: Priority) {
        match priority {
            Priority::Normal => self.normal -= 1,
            Priority::Low => self.low -= 1,
        }
    }
}

impl Thread {
    fn work_at_low_priority(self) {
        // Anybody may raise the value.
        #[cfg(target_os = "linux")]
        rustix::process::nice(NICE).ok();
        self.work();
    }

    fn work(mut self) {
        let mut unused_turn = None;
        while let Some((lane, job)) = self.next(unused_turn) {
            let cost = job();
            unused_turn = (cost == Cost::Nothing).then_some(lane);
        }
    }

    fn next(&mut self, unused_turn: Option<Lane>) -> Option<(Lane, Job)> {
        let mut state = self.pool.state.lock();
        let job = state.queue.pop(unused_turn);
        if job.is_none() {
            // Under the same lock: whoever brings a job now starts another thread.
            state.threads.remove(self.priority);
            self.is_counted = false;
        }
        job
    }
}

impl Drop for Thread {
    /// After a panic the next job starts another thread.
    fn drop(&mut self) {
        if self.is_counted {
            self.pool.state.lock().threads.remove(self.priority);
        }
    }
}

fn threads_max() -> Threads {
    let processors = available_parallelism().map_or(1, usize::from);
    share_out(processors, can_give_way(processors))
}

fn share_out(processors: usize, can_give_way: bool) -> Threads {
    let all = processors.min(THREADS_MAX);
    let normal = (all / 2).max(1);
    Threads { normal, low: if can_give_way { all - normal } else { 0 } }
}

/// Only Linux has a nice value for each thread. It does not help where a CPU quota is less than the processors: the thread
/// would find an idle one, and use up the quota of the whole node.
fn can_give_way(processors: usize) -> bool {
    cfg_select! {
        target_os = "linux" => {
            rustix::thread::sched_getaffinity(None).is_ok_and(|allowed| usize::try_from(allowed.count()) == Ok(processors))
        }
        _ => {
            let _ = processors;
            false
        }
    }
}

impl<T> Default for Queue<T> {
    fn default() -> Self {
        Queue { lanes: HashMap::new(), turns: VecDeque::new() }
    }
}

impl<T> Queue<T> {
    fn push(&mut self, lane: Lane, item: T) {
        let backlog = self.lanes.entry(lane).or_insert_with(|| {
            self.turns.push_back(lane);
            Backlog { items: VecDeque::new(), turns_taken: 0 }
        });
        backlog.items.push_back(item);
    }

    /// Takes the next item of the lane that has not used its turn, or else of the next lane.
    fn pop(&mut self, unused_turn: Option<Lane>) -> Option<(Lane, T)> {
        if let Some(lane) = unused_turn
            && let Some(item) = self.lanes.get_mut(&lane).and_then(|backlog| backlog.items.pop_front())
        {
            return Some((lane, item));
        }
        loop {
            let lane = self.turns.pop_front()?;
            if let Some(item) = self.lanes.get_mut(&lane).and_then(Backlog::take_turn) {
                self.turns.push_back(lane);
                return Some((lane, item));
            }
            self.lanes.remove(&lane);
        }
    }
}

impl<T> Backlog<T> {
    fn take_turn(&mut self) -> Option<T> {
        self.turns_taken += 1;
        if self.turns_taken.is_multiple_of(NEWEST_EVERY) { self.items.pop_back() } else { self.items.pop_front() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lane(host: u8, protocol: LoginProtocol) -> Lane {
        Lane::Logins(IpAddr::from([10, 0, 0, host]), protocol)
    }

    #[test]
    fn a_burst_keeps_neither_other_addresses_nor_other_protocols_nor_a_latecomer_waiting() {
        let mut queue = Queue::default();
        for number in 0..1000 {
            queue.push(lane(1, LoginProtocol::Mqtt), number);
        }
        queue.push(lane(2, LoginProtocol::Mqtt), 5000);
        queue.push(lane(1, LoginProtocol::Amqp), 6000);
        queue.push(lane(1, LoginProtocol::Mqtt), 7000);
        let order: Vec<_> = std::iter::from_fn(|| queue.pop(None)).map(|(_, item)| item).collect();
        assert_eq!(order[..7], [0, 5000, 6000, 1, 2, 7000, 3]);
        assert_eq!(order.len(), 1003);
        assert!(queue.lanes.is_empty() && queue.turns.is_empty());
    }

    #[test]
    fn all_processors_hash_and_half_of_them_give_way() {
        let threads = |processors, can_give_way| {
            let mut threads = Threads::default();
            while threads.add(share_out(processors, can_give_way)).is_some() {}
            [threads.normal, threads.low]
        };
        assert_eq!([1, 2, 3, 8, 64].map(|count| threads(count, true)), [[1, 0], [1, 1], [1, 2], [4, 4], [8, 8]]);
        assert_eq!(threads(4, false), [2, 0]);
    }

    #[test]
    fn a_job_that_hashes_nothing_does_not_end_the_turn() {
        let pool = Arc::new(Pool::default());
        let order = Arc::new(Mutex::new(Vec::new()));
        for (host, cost) in [(1, Cost::Nothing), (1, Cost::Hash), (1, Cost::Nothing), (2, Cost::Hash), (2, Cost::Hash)]
        {
            let order = Arc::clone(&order);
            let job = move || {
                order.lock().push(host);
                cost
            };
            pool.state.lock().queue.push(lane(host, LoginProtocol::Mqtt), Box::new(job));
        }
        let priority = pool.state.lock().threads.add(threads_max()).unwrap();
        Thread { pool, priority, is_counted: true }.work();
        assert_eq!(*order.lock(), [1, 1, 2, 1, 2]);
    }
}
