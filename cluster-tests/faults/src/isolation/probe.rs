//! A well-behaved publisher that measures the gaps between its confirms. An alarm on any node blocks it, so it also
//! detects alarms.

use std::{
    net::SocketAddr,
    sync::mpsc::{self, RecvTimeoutError, Sender},
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use amqp_codec::{Method, properties::BasicProperties};
use anyhow::{Context, Result, bail};

use super::{client::EXCHANGE, verdict::Verdict};
use crate::amqp::{Client, Incoming};

/// The longest time between two confirms that is promised.
const GAP_MAX: Duration = Duration::from_secs(1);
/// The pause between two publishes.
const PAUSE: Duration = Duration::from_millis(10);
/// The time after which a missing confirm is an error. It is longer than the 15 s after which a node gives a publish up.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(20);

/// A thread that publishes one message at a time.
pub(super) struct Probe {
    /// Dropped to stop the thread.
    running: Sender<()>,
    thread: JoinHandle<(Observed, Result<()>)>,
}

#[derive(Default)]
struct Observed {
    gap_max: Duration,
    /// The reason of the last `connection.blocked`.
    blocked: Option<String>,
}

impl Probe {
    /// Checks that each routing key reaches a queue, and starts to publish with them in turn.
    pub(super) fn start(address: SocketAddr, vhost: &str, keys: Vec<String>) -> Result<Self> {
        let mut client = Client::open_vhost(address, "probe", vhost)?;
        client.confirm_select()?;
        let mut observed = Observed::default();
        keys.iter().try_for_each(|key| publish(&mut client, key, true, &mut observed))?;
        let (running, stopped) = mpsc::channel();
        let thread = thread::spawn(move || {
            let mut result = Ok(());
            for key in keys.iter().cycle() {
                let began = Instant::now();
                let is_last = stopped.recv_timeout(PAUSE) != Err(RecvTimeoutError::Timeout);
                result = publish(&mut client, key, false, &mut observed);
                observed.gap_max = observed.gap_max.max(began.elapsed());
                if is_last || result.is_err() {
                    break;
                }
            }
            (observed, result)
        });
        Ok(Probe { running, thread })
    }

    /// Stops after one more publish, and adds the observations to the verdict.
    pub(super) fn finish(self, name: &str, verdict: &mut Verdict) {
        drop(self.running);
        let Ok((observed, result)) = self.thread.join() else { return verdict.fail(format!("the {name} panicked")) };
        verdict.note(format!("{name}'s gap {} ms", observed.gap_max.as_millis()));
        if let Some(reason) = observed.blocked {
            verdict.fail(format!("the {name} is blocked: {reason}"));
        }
        if verdict.is_timed && observed.gap_max > GAP_MAX {
            verdict.fail(format!("the {name}'s gap exceeds {GAP_MAX:?}"));
        }
        verdict.record(result.with_context(|| format!("the {name} fails")));
    }
}

fn publish(client: &mut Client, key: &str, mandatory: bool, observed: &mut Observed) -> Result<()> {
    client.publish_to((EXCHANGE, key), mandatory, &BasicProperties::default(), b"probe")?;
    let deadline = Instant::now() + CONFIRM_TIMEOUT;
    loop {
        match client.next(deadline)?.context("no confirm")? {
            Incoming::Method(Method::BasicAck(_)) => return Ok(()),
            Incoming::Method(Method::ConnectionBlocked(blocked)) => observed.blocked = Some(blocked.reason.to_string()),
            Incoming::Method(Method::ConnectionUnblocked(_)) => {}
            Incoming::Method(method) | Incoming::Content { method, .. } => bail!("it gets {}", method.name()),
        }
    }
}
