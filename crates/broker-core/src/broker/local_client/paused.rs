//! Fetches messages from paused queues, which give none to a session.

use std::collections::{BTreeMap, btree_map::Entry};

use metadata::senders;
use origin::{Seal, Stamped, View};
use queue::Got;
use replication::clock;
use types::{QueueId, ShortStr};

use super::{
    super::messages::holder::{Held, Holder},
    ClientError, Settlement,
};
use crate::{client::Client, failure::Failure, services::Services};

/// The messages that a client holds of paused queues.
#[derive(Debug, Default)]
pub(super) struct PausedQueues(BTreeMap<QueueId, Holder>);

impl PausedQueues {
    /// Prepares to fetch from a queue that the client may read. Returns its id if it is paused.
    pub(super) fn open(&mut self, client: &Client, name: &ShortStr) -> Result<Option<QueueId>, ClientError> {
        let machine = client.services.metadata().read();
        let paused = machine.queue(client.vhost.as_bytes(), name.as_bytes()).filter(|queue| queue.is_paused);
        let Some(queue) = paused.map(|queue| queue.id) else { return Ok(None) };
        drop(machine);
        if let Entry::Vacant(entry) = self.0.entry(queue) {
            entry.insert(Holder::new(&client.services, queue)?);
        }
        Ok(Some(queue))
    }

    /// Takes the oldest ready message of an opened queue.
    pub(super) async fn take(
        &mut self,
        services: &Services,
        queue: QueueId,
    ) -> Result<Option<(Got, Stamped)>, ClientError> {
        let Some(holder) = self.0.get_mut(&queue) else { return Ok(None) };
        while let Some(mut taken) = holder.take_next(1).await? {
            if let Some(held) = taken.pop() {
                return with_sender(services, queue, held);
            }
        }
        Ok(None)
    }

    /// Settles messages by their queues and delivery numbers.
    pub(super) async fn settle(&mut self, taken: &[(QueueId, u64)], settlement: Settlement) -> Result<(), ClientError> {
        for (queue, holder) in &mut self.0 {
            let seqs = taken.iter().filter(|(of, _)| of == queue).map(|(_, seq)| *seq).collect();
            holder.settle(seqs, settlement).await?;
        }
        Ok(())
    }
}

/// Names the sender in a message as its queue's policy demands; `None` if the queue was deleted.
fn with_sender(services: &Services, queue: QueueId, held: Held) -> Result<Option<(Got, Stamped)>, ClientError> {
    let machine = services.metadata().read();
    let Some(queue) = machine.queue_by_id(queue) else { return Ok(None) };
    let policy = machine.applied_to_queue(queue).and_then(|policies| policies.value(senders::VIEW)?.as_str());
    let view = policy.and_then(View::parse).unwrap_or_default();
    let vhost = queue.vhost.clone();
    let name = queue.name.clone();
    drop(machine);
    let signer = services.senders().signer().filter(|_| view == View::Signed);
    let now_s = clock::now().0 / 1000;
    let seal = signer.as_deref().map(|signer| Seal { signer, vhost: vhost.as_bytes(), queue: name.as_bytes(), now_s });
    let mut message = held.stored.into_amqp091(&name);
    view.show(std::slice::from_mut(&mut message), seal).map_err(|_| ClientError::from(&Failure::unreadable()))?;
    Ok(Some((held.got, message)))
}
