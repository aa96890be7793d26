//! One publisher for each queue, which notes when each of its numbered messages was sent and confirmed.

use std::{
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use amqp_codec::methods::basic;
use anyhow::{Result, anyhow, bail};
use types::FieldTable;

use crate::amqp::{ANSWER_TIME_MAX, Client, Incoming};

/// Paces the load and reconnections, so that the publishers leave CPU time for seven nodes. No check depends on it.
const INTERVAL: Duration = Duration::from_millis(10);

pub(super) struct Publishers {
    is_over: Arc<AtomicBool>,
    threads: Vec<JoinHandle<Publisher>>,
}

pub(super) struct Publisher {
    node: SocketAddr,
    queue: String,
    sent: u64,
    pub(super) confirmed: Vec<Confirm>,
    /// The reasons for which it had to connect again.
    pub(super) errors: Vec<String>,
}

pub(super) struct Confirm {
    pub(super) number: u64,
    pub(super) sent: Instant,
    pub(super) at: Instant,
}

impl Publishers {
    pub(super) fn start(queues: impl Iterator<Item = (SocketAddr, String)>) -> Self {
        let is_over = Arc::new(AtomicBool::new(false));
        let spawn = |(node, queue)| {
            let is_over = Arc::clone(&is_over);
            thread::spawn(move || {
                Publisher { node, queue, sent: 0, confirmed: Vec::new(), errors: Vec::new() }.run(&is_over)
            })
        };
        Publishers { threads: queues.map(spawn).collect(), is_over }
    }

    pub(super) fn finish(self) -> Result<Vec<Publisher>> {
        self.is_over.store(true, Ordering::Relaxed);
        self.threads.into_iter().map(|thread| thread.join().map_err(|_| anyhow!("a publisher panicked"))).collect()
    }
}

impl Publisher {
    /// Consumes the queue, and returns the numbers of its messages.
    pub(super) fn drain(&self) -> Result<Vec<u64>> {
        let mut client = Client::open(self.node, &self.queue)?;
        let count = client.declare(&self.queue, FieldTable::default(), true)?.message_count;
        client.consume(&self.queue, 1000, FieldTable::default())?;
        let mut numbers = Vec::new();
        for delivery_tag in 1..=u64::from(count) {
            match client.next(Instant::now() + ANSWER_TIME_MAX)? {
                Some(Incoming::Content { body, .. }) => numbers.push(u64::from_be_bytes(body[..].try_into()?)),
                other => bail!("instead of a delivery: {other:?}"),
            }
            client.push(&basic::Ack { delivery_tag, multiple: false });
        }
        client.close().map(|()| numbers)
    }

    fn run(mut self, is_over: &AtomicBool) -> Self {
        while !is_over.load(Ordering::Relaxed) {
            if let Err(error) = self.publish(is_over) {
                self.errors.push(format!("{error:#}"));
                thread::sleep(INTERVAL);
            }
        }
        self
    }

    fn publish(&mut self, is_over: &AtomicBool) -> Result<()> {
        let mut client = Client::open(self.node, &self.queue)?;
        client.confirm_select()?;
        while !is_over.load(Ordering::Relaxed) {
            self.sent += 1;
            let (number, sent) = (self.sent, Instant::now());
            client.publish(&self.queue, true, None, &number.to_be_bytes())?;
            client.wait_for_confirm()?;
            self.confirmed.push(Confirm { number, sent, at: Instant::now() });
            thread::sleep(INTERVAL);
        }
        client.close()
    }
}
