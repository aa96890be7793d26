//! Migrates the MQTT sessions that releases up to 0.5.0 have stored with their default expiry of a day.
//!
//! A session takes its expiry when its client connects, so one that is offline during the upgrade would still end. The expiry is
//! in three places: the client id's record, the lease of each queue, and the queue's `x-expires`, which is removed last.

use capabilities::Capability;
use metadata::{Queue, subscriptions::SESSION_PREFIX};
use queue::{Command, ConsumerOptions, KeyedCommand};
use types::{FieldValue, QueueId, ShortStr};

use super::{AdminError, Broker};

const EXPIRES: &str = "x-expires";
const DAY_MS: u32 = 86_400_000;

impl Broker {
    /// Returns the queues of sessions that may have the old default expiry.
    pub fn sessions_of_a_day(&self) -> Vec<QueueId> {
        let machine = self.read_metadata();
        machine.queues().filter(has_a_day).filter(|queue| client_id(queue).is_some()).map(|queue| queue.id).collect()
    }

    /// Lets the session of such a queue last for ever, unless its client has asked for less than a day. It can be repeated,
    /// and has to be if it returns false: the session still counts as connected to a node that has restarted.
    ///
    /// # Errors
    /// Before data format 6, or when no majority answers.
    pub async fn keep_session(&self, queue: QueueId) -> Result<bool, AdminError> {
        self.require(Capability::LastingSessions)?;
        let Some(listed) = self.read_metadata().queue_by_id(queue).filter(has_a_day).cloned() else { return Ok(true) };
        let Some(id) = client_id(&listed) else { return Ok(true) };
        match self.client_session(&listed.vhost, &id).await? {
            Some(session) if session.node.is_some() => return Ok(false),
            Some(session) if session.expiry_ms >= DAY_MS.into() => {}
            _ => return Ok(true),
        }
        self.ask_state(&listed.vhost, KeyedCommand::Keep { id }).await?;
        // A consumer without credit, which is refused if the client has come back.
        let (number, options) = (1, ConsumerOptions { exclusive: true, ..ConsumerOptions::default() });
        let lease = Command::Lease { queue, number, ms: u64::MAX, evicts: false, holder: None };
        self.ask(listed.address(), vec![Command::Attach { queue, number, options }, lease, Command::CloseSession])
            .await?;
        let mut arguments = listed.arguments;
        arguments.0.retain(|(name, _)| *name != EXPIRES);
        self.change(metadata::Command::SetQueueArguments { queue, arguments }).await.map(|_| true)
    }
}

fn has_a_day(queue: &&Queue) -> bool {
    queue.arguments.get(EXPIRES).and_then(FieldValue::as_i64) == Some(DAY_MS.into())
}

fn client_id(queue: &Queue) -> Option<ShortStr> {
    let rest = queue.name.as_bytes().strip_prefix(SESSION_PREFIX.as_bytes())?;
    let id = rest.strip_suffix(b"qos0").or_else(|| rest.strip_suffix(b"qos1"))?;
    ShortStr::from_bytes(id.to_vec().into()).ok()
}
