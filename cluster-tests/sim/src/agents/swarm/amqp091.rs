//! A swarm's client of AMQP 0-9-1.

use std::{collections::BTreeMap, time::Duration};

use amqp_codec::{
    BasicProperties,
    methods::{Method, basic, tx},
};
use types::{FieldTable, FieldValue};

use super::{Agent, Incoming, Outgoing, Peer, Settlement, id_of};
use crate::{
    client::{Client, Gone, short},
    plan::swarm::Worker,
    swarm::{ledger::Id, queue_name},
};

pub(super) struct Channel {
    client: Client,
    published: u64,
    unconfirmed: BTreeMap<u64, Id>,
}

impl Peer for Channel {
    type Tag = u64;

    async fn open(agent: &Agent, is_transacted: bool) -> Result<Self, Gone> {
        let mut client = Client::connect(&agent.broker).await?;
        if is_transacted {
            client.select_transactions().await?;
        } else {
            client.select_confirms().await?;
        }
        Ok(Channel { client, published: 0, unconfirmed: BTreeMap::new() })
    }

    async fn consume(&mut self, worker: &Worker) -> Result<(), Gone> {
        let qos = basic::Qos { prefetch_count: worker.prefetch, ..basic::Qos::default() };
        self.client.call(qos, |method| matches!(method, Method::BasicQosOk(_))).await?;
        let queue = short(&queue_name(worker.queue));
        let consume = basic::Consume { queue, exclusive: worker.is_exclusive, ..basic::Consume::default() };
        self.client.call(consume, |method| matches!(method, Method::BasicConsumeOk(_))).await.map(drop)
    }

    async fn receive(&mut self, limit: Duration) -> Result<Option<Incoming<u64>>, Gone> {
        while let Some(heard) = self.client.hear(limit).await? {
            match heard.method {
                Method::BasicDeliver(basic::Deliver { delivery_tag, redelivered, .. }) => {
                    return Ok(Some(Incoming {
                        tag: delivery_tag,
                        id: id_of(&heard.body),
                        is_redelivered: redelivered,
                    }));
                }
                Method::BasicCancel(_) => return Err(Gone::Closed(0, "the consumer is cancelled".to_owned())),
                _ => {}
            }
        }
        Ok(None)
    }

    async fn begin(&mut self) -> Result<(), Gone> {
        Ok(())
    }

    async fn publish(&mut self, message: Outgoing) -> Result<(), Gone> {
        let mut headers = FieldTable::default();
        headers.push(short("x-deduplication-header"), FieldValue::LongStr(message.key.to_string().into()));
        if let Some(group) = message.lane.group {
            headers.push(short("JMSXGroupID"), FieldValue::LongStr(group.to_string().into()));
        }
        let properties = BasicProperties {
            headers: Some(headers),
            priority: message.lane.priority,
            expiration: message.ttl_ms.map(|ttl_ms| short(&ttl_ms.to_string())),
            message_id: Some(short(&message.key.to_string())),
            ..BasicProperties::default()
        };
        let routing_key = short(&queue_name(message.queue));
        let publish = basic::Publish { exchange: short(""), routing_key, mandatory: false, immediate: false };
        self.client.push_message(&publish, &properties, &message.id.to_string());
        self.published += 1;
        self.unconfirmed.insert(self.published, message.id);
        Ok(())
    }

    async fn outcomes(&mut self) -> Result<(Vec<Id>, bool), Gone> {
        let heard = self.client.wait_for(|method| matches!(method, Method::BasicAck(_) | Method::BasicNack(_))).await?;
        let (last, multiple, is_confirmed) = match heard.method {
            Method::BasicAck(ack) => (ack.delivery_tag, ack.multiple, true),
            Method::BasicNack(nack) => (nack.delivery_tag, nack.multiple, false),
            _ => return Err(Gone::Silence),
        };
        let first = if multiple { 0 } else { last };
        Ok(((first..=last).filter_map(|number| self.unconfirmed.remove(&number)).collect(), is_confirmed))
    }

    fn settle(&mut self, delivery_tag: u64, settlement: Settlement) {
        match settlement {
            Settlement::Ack => self.client.push(basic::Ack { delivery_tag, multiple: false }),
            Settlement::Requeue => self.client.push(basic::Nack { delivery_tag, multiple: false, requeue: true }),
            Settlement::Fail => self.client.push(basic::Reject { delivery_tag, requeue: true }),
            Settlement::Discard => self.client.push(basic::Reject { delivery_tag, requeue: false }),
        }
    }

    async fn end(&mut self, commits: bool) -> Result<bool, Gone> {
        if commits {
            self.client.call(tx::Commit {}, |method| matches!(method, Method::TxCommitOk(_))).await?;
        } else {
            self.client.call(tx::Rollback {}, |method| matches!(method, Method::TxRollbackOk(_))).await?;
        }
        Ok(commits)
    }
}
