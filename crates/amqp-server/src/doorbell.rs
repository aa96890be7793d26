//! Wakes a connection on an idle pool through a socket, so that only one worker wakes (ADR 0074).
//!
//! A worker that tokio wakes for a task of another thread wakes a second one, to look for more. The worker that waits for
//! sockets does not. A pool with a running worker is woken as usual, since nobody may be waiting for its sockets.

use std::{
    future::poll_fn,
    io::{self, Write},
    os::unix::net::UnixStream,
    pin::pin,
    sync::{Arc, Weak},
    task::{Context, Wake, Waker},
};

use parking_lot::Mutex;
use telemetry::TaskKind;
use tokio::{
    io::AsyncReadExt,
    runtime::{Handle, RuntimeMetrics},
};

/// The socket through which other threads wake the tasks of a pool.
#[derive(Debug)]
pub(crate) struct Doorbell {
    pool: RuntimeMetrics,
    socket: UnixStream,
    /// The tasks to wake. A byte is written for the first.
    waiting: Mutex<Vec<Waker>>,
}

/// The waker of one task, behind a doorbell.
pub(crate) struct Relay {
    doorbell: Arc<Doorbell>,
    task: Mutex<Waker>,
}

impl Doorbell {
    /// Starts the doorbell of the current runtime; `None` if that has only one worker.
    pub(crate) fn start() -> io::Result<Option<Arc<Self>>> {
        let pool = Handle::current().metrics();
        if pool.num_workers() == 1 {
            return Ok(None);
        }
        let (socket, reader) = UnixStream::pair()?;
        socket.set_nonblocking(true)?;
        reader.set_nonblocking(true)?;
        let reader = tokio::net::UnixStream::from_std(reader)?;
        let doorbell = Arc::new(Doorbell { pool, socket, waiting: Mutex::default() });
        telemetry::spawn(TaskKind::Background, "doorbell", answer(Arc::downgrade(&doorbell), reader));
        Ok(Some(doorbell))
    }

    fn is_pool_idle(&self) -> bool {
        // The count is odd while a worker is parked.
        (0..self.pool.num_workers()).all(|worker| self.pool.worker_park_unpark_count(worker) % 2 == 1)
    }

    fn ring(&self, task: Waker) {
        let mut waiting = self.waiting.lock();
        waiting.push(task);
        let is_first = waiting.len() == 1;
        drop(waiting);
        if is_first && (&self.socket).write_all(&[0]).is_err() {
            self.wake_all();
        }
    }

    fn wake_all(&self) {
        let waiting = std::mem::take(&mut *self.waiting.lock());
        waiting.into_iter().for_each(Waker::wake);
    }
}

/// Wakes the tasks that were rung for, until the doorbell is dropped. After an error, writes fail and their callers do that.
async fn answer(doorbell: Weak<Doorbell>, mut reader: tokio::net::UnixStream) {
    while let Ok(1..) = reader.read(&mut [0; 64]).await
        && let Some(doorbell) = doorbell.upgrade()
    {
        doorbell.wake_all();
    }
    drop(reader);
    if let Some(doorbell) = doorbell.upgrade() {
        doorbell.wake_all();
    }
}

impl Relay {
    pub(crate) fn new(doorbell: Arc<Doorbell>) -> Arc<Self> {
        Arc::new(Relay { doorbell, task: Mutex::new(Waker::noop().clone()) })
    }
}

impl Wake for Relay {
    fn wake(self: Arc<Self>) {
        let task = self.task.lock().clone();
        if self.doorbell.is_pool_idle() {
            self.doorbell.ring(task);
        } else {
            task.wake();
        }
    }
}

/// Waits for a future that another thread wakes, through the relay if there is one.
pub(crate) async fn through<F: Future>(relay: Option<&Arc<Relay>>, future: F) -> F::Output {
    let mut future = pin!(future);
    poll_fn(|cx| {
        let Some(relay) = relay else { return future.as_mut().poll(cx) };
        relay.task.lock().clone_from(cx.waker());
        future.as_mut().poll(&mut Context::from_waker(&Waker::from(Arc::clone(relay))))
    })
    .await
}

#[cfg(test)]
mod tests {
    use std::{
        sync::mpsc,
        thread,
        time::{Duration, Instant},
    };

    use tokio::{runtime::Builder, sync::Notify};

    use super::*;

    const PATIENCE: Duration = Duration::from_secs(60);

    #[test]
    fn a_task_is_woken_whether_or_not_the_pool_is_idle_and_the_socket_works() {
        let pool = Builder::new_multi_thread().worker_threads(3).enable_all().build().unwrap();
        let doorbell = pool.block_on(async { Doorbell::start() }).unwrap().unwrap();
        let (mail, relay) = (Arc::new(Notify::new()), Relay::new(Arc::clone(&doorbell)));
        let (woken, wakes) = mpsc::channel();
        let mailbox = Arc::clone(&mail);
        pool.spawn(async move {
            while woken.send(()).is_ok() {
                through(Some(&relay), mailbox.notified()).await;
            }
        });
        wakes.recv_timeout(PATIENCE).unwrap();
        let wake = |when_idle: bool| {
            let start = Instant::now();
            while when_idle && !doorbell.is_pool_idle() {
                assert!(start.elapsed() < PATIENCE, "the pool never became idle");
                thread::yield_now();
            }
            mail.notify_one();
            wakes.recv_timeout(PATIENCE).unwrap();
        };
        (0..100).for_each(|round| wake(round % 2 == 0));

        let (blocked, is_blocked) = mpsc::channel();
        let (release, released) = mpsc::channel::<()>();
        pool.spawn(async move { blocked.send(()).map(|()| released.recv()) });
        is_blocked.recv_timeout(PATIENCE).unwrap();
        assert!(!doorbell.is_pool_idle());
        drop(release);

        doorbell.socket.shutdown(std::net::Shutdown::Write).unwrap();
        wake(true);
    }

    #[tokio::test]
    async fn one_worker_needs_none() {
        assert!(Doorbell::start().unwrap().is_none());
    }
}
