//! The threads on which passwords are hashed. Each hashing takes tens of milliseconds and 19 MiB, so there are few of
//! them, and none serves clients. Those who wait have their turns by address: one that sends thousands of logins does
//! not keep the others waiting.

use std::{
    collections::{HashMap, VecDeque},
    net::IpAddr,
    sync::Arc,
    thread::available_parallelism,
};

use parking_lot::Mutex;

/// Most threads, on machines with many processors. Together they need 150 MiB.
const THREADS_MAX: usize = 8;

/// Something to be done where it keeps nobody waiting.
pub(super) type Job = Box<dyn FnOnce() + Send>;

/// Jobs, and how many threads are at work on them.
#[derive(Default)]
pub(super) struct Pool {
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    queue: Queue<Job>,
    threads: usize,
}

/// Things that wait, each address in its turn.
struct Queue<T> {
    by_address: HashMap<IpAddr, VecDeque<T>>,
    turns: VecDeque<IpAddr>,
}

/// One thread at work.
struct Thread {
    pool: Arc<Pool>,
    /// Whether it is one of [`State::threads`].
    is_counted: bool,
}

impl Pool {
    /// Has the job done for somebody at that address. The caller bounds how many wait.
    ///
    /// # Panics
    /// Outside a tokio runtime, whose pool of threads it borrows from.
    pub(super) fn run(self: &Arc<Self>, address: IpAddr, job: Job) {
        let mut state = self.state.lock();
        state.queue.push(address, job);
        if state.threads >= threads_max() {
            return;
        }
        state.threads += 1;
        drop(state);
        let thread = Thread { pool: Arc::clone(self), is_counted: true };
        // The thread ends when nothing is left to do, and nobody waits for that.
        drop(tokio::task::spawn_blocking(move || thread.work()));
    }
}

impl Thread {
    fn work(mut self) {
        while let Some(job) = self.next() {
            job();
        }
    }

    fn next(&mut self) -> Option<Job> {
        let mut state = self.pool.state.lock();
        let job = state.queue.pop();
        if job.is_none() {
            // Under the same lock: whoever brings a job now starts another thread.
            state.threads -= 1;
            self.is_counted = false;
        }
        job
    }
}

impl Drop for Thread {
    /// After a panic the next job starts another thread.
    fn drop(&mut self) {
        if self.is_counted {
            self.pool.state.lock().threads -= 1;
        }
    }
}

/// Half of the processors, so that clients which are logged in notice nothing.
fn threads_max() -> usize {
    let processors = available_parallelism().map_or(1, usize::from);
    (processors / 2).clamp(1, THREADS_MAX)
}

impl<T> Default for Queue<T> {
    fn default() -> Self {
        Queue { by_address: HashMap::new(), turns: VecDeque::new() }
    }
}

impl<T> Queue<T> {
    fn push(&mut self, address: IpAddr, item: T) {
        let items = self.by_address.entry(address).or_default();
        if items.is_empty() {
            self.turns.push_back(address);
        }
        items.push_back(item);
    }

    fn pop(&mut self) -> Option<T> {
        let address = self.turns.pop_front()?;
        let items = self.by_address.get_mut(&address)?;
        let item = items.pop_front();
        if items.is_empty() {
            self.by_address.remove(&address);
        } else {
            self.turns.push_back(address);
        }
        item
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_address_does_not_keep_the_others_waiting() {
        let [flood, other] = [1, 2].map(|host| IpAddr::from([10, 0, 0, host]));
        let mut queue = Queue::default();
        for number in 0..1000 {
            queue.push(flood, number);
        }
        queue.push(other, 5000);
        queue.push(other, 5001);
        assert_eq!(std::iter::from_fn(|| queue.pop()).take(5).collect::<Vec<_>>(), [0, 5000, 1, 5001, 2]);
        assert_eq!(std::iter::from_fn(|| queue.pop()).count(), 997);
        assert!(queue.by_address.is_empty() && queue.turns.is_empty());
    }
}
