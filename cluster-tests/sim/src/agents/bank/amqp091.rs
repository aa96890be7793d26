//! A worker's session over AMQP 0-9-1.

use std::time::Duration;

use amqp_codec::methods::{Method, basic, tx};
use test_streams::bank::{Delivery, Message, Outcome, Queue, Session};
use types::FieldTable;

use crate::{
    agents::Agent,
    client::{ANSWER_TIMEOUT, Client, Gone},
};

/// The reply code of a commit that is rolled back.
const PRECONDITION_FAILED: u16 = 406;

pub(super) struct Amqp091Session<'a> {
    agent: &'a mut Agent,
    client: Client,
}

impl<'a> Amqp091Session<'a> {
    pub(super) async fn open(agent: &'a mut Agent) -> Result<Self, Gone> {
        let mut client = Client::connect(&agent.broker).await?;
        client.select_transactions().await?;
        Ok(Amqp091Session { agent, client })
    }
}

impl Session for Amqp091Session<'_> {
    type Error = Gone;
    type Tag = u64;
    const TIMEOUT: Duration = ANSWER_TIMEOUT;
    const HOLDS_AFTER_ROLLBACK: bool = true;

    async fn consume(&mut self, queue: Queue, prefetch: u16) -> Result<(), Gone> {
        self.client.consume(queue.name, prefetch, FieldTable::default()).await
    }

    async fn pause(&mut self) {
        super::pause(self.agent).await;
    }

    async fn receive(&mut self, timeout: Duration) -> Result<Option<Delivery<u64>>, Gone> {
        while let Some(heard) = self.client.hear(timeout).await? {
            if let Method::BasicDeliver(deliver) = heard.method {
                self.agent.event(format_args!("gets {}", heard.body.escape_ascii()));
                return Ok(Some(Delivery { tag: deliver.delivery_tag, body: heard.body }));
            }
            self.agent.event(format_args!("hears {:?}", heard.method));
        }
        Ok(None)
    }

    async fn begin(&mut self, acks: &[u64], outputs: &[Message]) -> Result<(), Gone> {
        for &delivery_tag in acks {
            self.client.send(basic::Ack { delivery_tag, multiple: false });
        }
        for output in outputs {
            self.agent.event(format_args!("publishes {output}"));
            self.client.publish(output.queue.name, &output.to_string());
        }
        Ok(())
    }

    async fn commit(&mut self, timeout: Duration) -> Result<Option<Outcome>, Gone> {
        self.agent.event(format_args!("commits"));
        self.client.send(tx::Commit {});
        match self.client.wait_at_most(timeout, |method| matches!(method, Method::TxCommitOk(_))).await {
            Ok(_) => {
                self.agent.event(format_args!("has committed"));
                Ok(Some(Outcome::Committed))
            }
            Err(refusal @ Gone::Closed(PRECONDITION_FAILED, _)) => {
                self.agent.lost(&refusal);
                Ok(Some(Outcome::RolledBack))
            }
            Err(Gone::Silence) => Ok(None),
            Err(gone) => Err(gone),
        }
    }

    async fn roll_back(&mut self) -> Result<(), Gone> {
        self.agent.event(format_args!("rolls back"));
        self.client.call(tx::Rollback {}, |method| matches!(method, Method::TxRollbackOk(_))).await.map(drop)
    }
}
