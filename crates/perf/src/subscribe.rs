//! `quorate perf subscribe`: what services do when they start, or have lost their node. Each connects, declares its queue, binds it
//! and consumes from it.

use amqp_codec::{Method, methods::queue};
use anyhow::Result;
use types::{FieldTable, ShortStr};

use crate::{
    args::{ConnectArgs, QueueType, queue_name},
    client::{CHANNEL, Client, unexpected},
    topology,
};

/// `quorate perf subscribe`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct SubscribeArgs {
    #[command(flatten)]
    pub(crate) connect: ConnectArgs,
    #[command(flatten)]
    pub(crate) queues: Queues,
}

/// The queues of the subscribers, one for each.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Queues {
    /// Names of the queues, which are kept; %d is replaced by a number from 0. `perf declare` with the same names deletes them.
    #[arg(long, default_value = "perf-declare-%d", value_name = "NAME")]
    queue_pattern: String,
    /// Type of the queues, which are durable.
    #[arg(long, value_enum, default_value_t = QueueType::Quorum)]
    queue_type: QueueType,
}

impl Queues {
    /// Declares the queue of that number, binds it to `amq.topic` by its name, and consumes from it. Waits for each answer.
    ///
    /// # Errors
    /// When the broker refuses.
    pub(crate) async fn subscribe(&self, client: &mut Client, number: u64) -> Result<()> {
        let name = queue_name(&self.queue_pattern, number);
        topology::declare(client, &name, self.queue_type).await?;
        let queue = ShortStr::truncated(&name);
        let bind = queue::Bind {
            queue: queue.clone(),
            exchange: ShortStr::from_static("amq.topic"),
            routing_key: queue.clone(),
            no_wait: false,
            arguments: FieldTable::default(),
        };
        match client.call(CHANNEL, &bind).await? {
            Method::QueueBindOk(_) => {}
            other => return Err(unexpected(&other)),
        }
        match client.call(CHANNEL, &topology::consume(queue, FieldTable::default())).await? {
            Method::BasicConsumeOk(_) => Ok(()),
            other => Err(unexpected(&other)),
        }
    }
}
