//! A worker's session over AMQP 0-9-1. Its futures block their thread, since each client has its own.

use std::{
    collections::VecDeque,
    net::SocketAddr,
    thread,
    time::{Duration, Instant},
};

use amqp_codec::{
    Method,
    methods::{basic, tx},
};
use anyhow::{Error, Result};
use rand::{RngExt, rngs::StdRng};
use test_streams::bank::{Delivery, Message, Outcome, Queue, Session, Worker};
use types::ShortStr;

use super::Shared;
use crate::amqp::{ANSWER_TIME_MAX, Client, Incoming, Refused};

/// The reply code of a commit that is rolled back.
const PRECONDITION_FAILED: u16 = 406;
/// The pause between two transactions. It is about as long as a commit, so that faults often interrupt one.
const PAUSE: Duration = Duration::from_millis(5);

struct BlockingSession {
    client: Client,
    /// The deliveries that the worker has not taken yet.
    deliveries: VecDeque<Delivery<u64>>,
}

/// Works on one connection, and cuts it.
pub(super) fn run(shared: &Shared, node: SocketAddr, rng: &mut StdRng) -> Result<()> {
    let mut session = BlockingSession { client: Client::open(node, "bank worker")?, deliveries: VecDeque::new() };
    session.client.tx_select()?;
    let mut worker = Worker {
        ledger: &shared.ledger,
        random: &mut |count| rng.random_range(0..count),
        goes_on: &|| shared.goes_on(),
    };
    tokio::runtime::Builder::new_current_thread().build()?.block_on(worker.run(&mut session))
}

impl BlockingSession {
    /// Returns the next method, and keeps its message if it is a delivery.
    fn next(&mut self, until: Instant) -> Result<Option<Method>> {
        let Some(incoming) = self.client.next(until)? else { return Ok(None) };
        if let Incoming::Content { method: Method::BasicDeliver(deliver), body, .. } = &incoming {
            self.deliveries.push_back(Delivery { tag: deliver.delivery_tag, body: body.clone() });
        }
        let (Incoming::Method(method) | Incoming::Content { method, .. }) = incoming;
        Ok(Some(method))
    }
}

impl Session for BlockingSession {
    type Error = Error;
    type Tag = u64;
    const TIMEOUT: Duration = ANSWER_TIME_MAX;
    const HOLDS_AFTER_ROLLBACK: bool = true;

    async fn consume(&mut self, queue: Queue, prefetch: u16) -> Result<()> {
        self.client.call(&basic::Qos { prefetch_count: prefetch, ..basic::Qos::default() })?;
        let consume = basic::Consume { queue: ShortStr::from_static(queue.name), ..basic::Consume::default() };
        self.client.call(&consume).map(drop)
    }

    async fn pause(&mut self) {
        thread::sleep(PAUSE);
    }

    async fn receive(&mut self, timeout: Duration) -> Result<Option<Delivery<u64>>> {
        let until = Instant::now() + timeout;
        while self.deliveries.is_empty() && self.next(until)?.is_some() {}
        Ok(self.deliveries.pop_front())
    }

    async fn begin(&mut self, acks: &[u64], outputs: &[Message]) -> Result<()> {
        for &delivery_tag in acks {
            self.client.push(&basic::Ack { delivery_tag, multiple: false });
        }
        for output in outputs {
            self.client.publish(output.queue.name, false, None, output.to_string().as_bytes())?;
        }
        self.client.flush()
    }

    async fn commit(&mut self, timeout: Duration) -> Result<Option<Outcome>> {
        self.client.push(&tx::Commit);
        let until = Instant::now() + timeout;
        loop {
            match self.next(until) {
                Ok(Some(Method::TxCommitOk(_))) => return Ok(Some(Outcome::Committed)),
                Ok(Some(_)) => {}
                Ok(None) => return Ok(None),
                Err(error) if is_rollback(&error) => return Ok(Some(Outcome::RolledBack)),
                Err(error) => return Err(error),
            }
        }
    }

    async fn roll_back(&mut self) -> Result<()> {
        self.client.call(&tx::Rollback).map(drop)
    }
}

fn is_rollback(error: &Error) -> bool {
    error.downcast_ref::<Refused>().is_some_and(|refused| refused.code == PRECONDITION_FAILED)
}
