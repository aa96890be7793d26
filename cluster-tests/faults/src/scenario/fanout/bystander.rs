//! A publisher on the node that takes a burst. The clients of the plan cannot show that this one node is stuck, since
//! their queues also get confirms through the other nodes.

use std::{
    net::SocketAddr,
    sync::mpsc::{self, RecvTimeoutError, Sender},
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use amqp_codec::Method;
use anyhow::{Context, Result, anyhow, bail};
use types::{FieldTable, FieldValue, ShortStr};

use crate::{
    amqp::{Client, Incoming},
    check::Finding,
    stage::RECOVERY_MAX,
};

/// The pause between two rounds of publishes.
const PAUSE: Duration = Duration::from_millis(20);

/// A thread that publishes to a queue of each node in turn, and must get a confirm for each message.
#[derive(Debug)]
pub(super) struct Bystander {
    /// Dropped to stop the thread.
    running: Sender<()>,
    thread: JoinHandle<Result<()>>,
}

impl Bystander {
    /// Declares a queue through each of the nodes, and starts to publish through `address`.
    pub(super) fn start(address: SocketAddr, nodes: &[SocketAddr]) -> Result<Self> {
        let queues: Vec<_> = (0..nodes.len()).map(|at| format!("bystander{at}")).collect();
        for (node, queue) in nodes.iter().zip(&queues) {
            let mut client = Client::open(*node, "bystander")?;
            client.declare(
                queue,
                FieldTable(vec![(ShortStr::from_static("x-max-length"), FieldValue::I64(10))]),
                false,
            )?;
            client.close()?;
        }
        let mut client = Client::open(address, "bystander")?;
        client.confirm_select()?;
        let (running, stopped) = mpsc::channel();
        let thread = thread::spawn(move || {
            loop {
                let is_last = stopped.recv_timeout(PAUSE) != Err(RecvTimeoutError::Timeout);
                queues.iter().try_for_each(|queue| publish(&mut client, queue))?;
                if is_last {
                    return client.close();
                }
            }
        });
        Ok(Bystander { running, thread })
    }

    /// Stops after one more round, and reports the first publish that was not confirmed.
    pub(super) fn finish(self) -> Option<Finding> {
        drop(self.running);
        let error = self.thread.join().unwrap_or_else(|_| Err(anyhow!("it panicked"))).err()?;
        Some(Finding { invariant: "I12", count: 1, text: format!("a bystander of the burst failed: {error:#}") })
    }
}

fn publish(client: &mut Client, queue: &str) -> Result<()> {
    client.publish(queue, true, None, b"bystander")?;
    let deadline = Instant::now() + RECOVERY_MAX;
    match client.next(deadline)?.with_context(|| format!("no confirm from {queue} within {RECOVERY_MAX:?}"))? {
        Incoming::Method(Method::BasicAck(_)) => Ok(()),
        other => bail!("a publish to {queue} was answered with {other:?}"),
    }
}
