//! Reads a message that a consumer holds, for an operator.

use bytes::Bytes;
use message::Stored;
use metadata::GroupKey;
use types::{MessageRecord, MessageRef, QueueId};

use crate::{Broker, message::labels::group_name};

impl Broker {
    /// Returns a message of this node's replica in AMQP 0-9-1, and the name of its message group. `None` if it has been
    /// consumed or cannot be read.
    pub async fn read_held(&self, queue: QueueId, message: MessageRef) -> Option<(MessageRecord, Option<Bytes>)> {
        let (group, name, groups) = {
            let machine = self.read_metadata();
            let queue = machine.queue_by_id(queue)?;
            (queue.group, queue.name.clone(), machine.effective_queue(queue).groups)
        };
        let stored = Stored::decode(self.services.groups().read_message(group, message).await?).ok()?;
        let key = groups.as_ref().and_then(|groups| GroupKey::parse(groups.key.as_bytes()));
        let message_group = key.and_then(|key| group_name(key, &stored));
        Some((stored.into_amqp091(&name).message, message_group))
    }
}
