//! I2: nothing is made up. What is delivered was sent, and a consumer that comes after its queue was deleted gets
//! nothing of it. One that was there before may hear what was on its way when another node's client heard
//! `queue.delete-ok`.

use std::collections::BTreeMap;

use crate::invariants::Invariant;

use crate::oracle::{ConsumerId, Message, MessageId, QueueKey};

pub(crate) fn check<'a>(
    messages: &'a mut BTreeMap<MessageId, Message>,
    deleted: &BTreeMap<QueueKey, u64>,
    id: &MessageId,
    to: ConsumerId,
) -> Result<&'a mut Message, String> {
    if deleted.get(&id.queue).is_some_and(|last| to.number > *last) {
        return Err(Invariant::NoPhantom.broken(format_args!("{id} was delivered after its queue was deleted")));
    }
    let message = messages.get_mut(id).ok_or_else(|| format!("{id} was delivered and never sent"))?;
    if message.returned {
        return Err(Invariant::NoPhantom
            .broken(format_args!("{id} was delivered though its publisher was told that it is in no queue")));
    }
    Ok(message)
}
