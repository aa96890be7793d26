//! A shovel that copies a stream from or to RabbitMQ by the stream protocol (ADR 0072).
//!
//! Messages keep their bytes. A message's publishing id is the offset behind it in the source, so the destination stores
//! it once, however often it is sent. The checkpoint only saves reading the source again.

mod chunk;
mod connection;
mod echoes;
mod entry;
mod local;
mod offsets;
mod pull;
mod push;
mod remote;
mod writer;

use std::{convert::Infallible, time::Duration};

use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};
use types::ShortStr;

use self::{echoes::Echoes, entry::Entry};
use super::{Control, Link};
use crate::{
    State,
    end::Error,
    spec::{Limit, Protocol, Source, Spec, Target},
    store::{Progress, stable_hash},
};

/// The time without messages after which a source is asked whether it has any left.
const IDLE_TIME: Duration = Duration::from_secs(1);
/// The interval at which a busy copy translates stored offsets and saves its checkpoint.
const CHECKPOINT_INTERVAL: Duration = Duration::from_secs(5);
/// The longest wait for an answer or a confirm.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(30);

/// The two streams of a copy.
#[derive(Clone, Debug)]
pub(crate) struct Pair {
    vhost: ShortStr,
    local: ShortStr,
    remote: ShortStr,
    /// The name under which both directions publish.
    publisher: String,
}

/// The state from which a copy continues.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Checkpoint {
    /// The source's offset up to which messages are copied or skipped.
    next: u64,
    /// The last publishing id that the destination has confirmed.
    confirmed: u64,
    /// The last chunk of a remote source, by which that stream is recognised.
    last_chunk: Option<chunk::Identity>,
    /// The id of a source in this cluster.
    local_stream: Option<u64>,
    /// The source's last message that is itself a copy.
    last_copy: Option<offsets::Anchor>,
    echoes: Echoes,
}

/// One attempt to copy, which ends with its first error.
struct Run<'a> {
    link: &'a Link,
    control: &'a Control,
    pair: &'a Pair,
    checkpoint: Checkpoint,
    /// The first checkpoint is due at once, so that a short stream has its stored offsets when the copy reports `running`.
    checkpoint_at: Instant,
}

impl Pair {
    /// Returns the streams of a shovel that uses the stream protocol; `None` for any other link.
    pub(crate) fn of(spec: &Spec) -> Result<Option<Self>, &'static str> {
        const USAGE: &str = "the protocol stream needs src-queue, dest-queue and dest-mark, a host in its own URI, and \
                             the other end in this cluster";
        if spec.from.protocol != Protocol::Stream && spec.to.protocol != Protocol::Stream {
            return Ok(None);
        }
        let (Source::Queue(source), Target::Queue { queue: target, .. }) = (&spec.source, &spec.target) else {
            return Err(USAGE);
        };
        let (vhost, local, remote) = match (spec.from.local_vhost(), spec.to.local_vhost()) {
            (None, Some(vhost)) if spec.from.protocol == Protocol::Stream => (vhost, target, source),
            (Some(vhost), None) if spec.to.protocol == Protocol::Stream => (vhost, source, target),
            _ => return Err(USAGE),
        };
        if spec.limit != Limit::Never {
            return Err("src-delete-after is not possible with the protocol stream");
        }
        let publisher =
            format!("quorate-migrate.{:x}", stable_hash(&spec.edits.mark.as_ref().ok_or(USAGE)?.to_string()));
        Ok(Some(Pair { vhost: vhost.clone(), local: local.name.clone(), remote: remote.name.clone(), publisher }))
    }

    /// Copies until the link is ordered to end.
    pub(super) async fn run(&self, link: &Link, control: &Control) {
        let copying = async {
            loop {
                let Err(error) = Box::pin(self.attempt(link, control)).await;
                control.activity.lock().is_drained = false;
                control.report(State::Failed, Some(error.to_string()));
                let Some(delay) = link.spec.reconnect_delay else { return };
                sleep(delay).await;
            }
        };
        // Since publishes are deduplicated, the copy may be dropped at any point.
        tokio::select! {
            () = copying => {}
            () = control.ended() => {}
        }
    }

    async fn attempt(&self, link: &Link, control: &Control) -> Result<Infallible, Error> {
        let checkpoint = link.stored_progress().stream_copy.unwrap_or_default();
        let mut run = Run { link, control, pair: self, checkpoint, checkpoint_at: Instant::now() };
        if link.spec.to.local_vhost().is_some() { run.pull().await } else { run.push().await }
    }

    /// Returns the number that marks the copies in the local stream.
    fn id(&self) -> u64 {
        stable_hash(&self.publisher)
    }
}

impl Run<'_> {
    /// Takes the destination's last publishing id. If it has lost messages, the source is read from its beginning.
    fn resume(&mut self, confirmed: u64) {
        if confirmed < self.checkpoint.confirmed {
            self.checkpoint = Checkpoint::default();
        }
        self.checkpoint.confirmed = confirmed;
    }

    /// Removes the entries that came from the destination, or that it has confirmed.
    fn select(&mut self, entries: &mut Vec<Entry>) {
        if let Some(anchor) = entries.iter().rev().find_map(offsets::Anchor::of) {
            self.checkpoint.last_copy = Some(anchor);
        }
        entries.retain(|entry| entry.origin.is_none() && entry.end() > self.checkpoint.confirmed);
    }

    fn note_confirmed(&mut self, entries: &[Entry]) {
        let Some(last) = entries.last() else { return };
        self.checkpoint.confirmed = last.end();
        let count = entries.iter().map(|entry| u64::from(entry.count)).sum();
        crate::metrics::forwarded(self.link.id.kind).increment(count);
        self.control.activity.lock().forwarded += count;
    }

    fn is_checkpoint_due(&self) -> bool {
        self.checkpoint_at <= Instant::now()
    }

    async fn save(&mut self) -> Result<(), Error> {
        self.checkpoint_at = Instant::now() + CHECKPOINT_INTERVAL;
        let stored = self.link.stored_progress();
        if stored.stream_copy == Some(self.checkpoint) {
            return Ok(());
        }
        let progress = Progress { stream_copy: Some(self.checkpoint), ..stored };
        self.link.definition.save(&self.link.node.broker, &progress).await.map_err(Error::lost)
    }

    fn report(&self, is_drained: bool) -> Result<(), Error> {
        if is_drained && self.checkpoint.next < self.checkpoint.confirmed {
            return Err(replaced());
        }
        self.control.report(State::Running, None);
        let mut activity = self.control.activity.lock();
        activity.next_offset = Some(self.checkpoint.next);
        activity.is_drained = is_drained;
        Ok(())
    }
}

fn replaced() -> Error {
    Error::lost("the source stream was deleted and declared again: delete its copy, and start the migration again")
}
