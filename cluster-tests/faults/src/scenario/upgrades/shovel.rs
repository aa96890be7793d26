//! A shovel that the release starts, and that gets messages in every state of an upgrade. Each must arrive exactly once.

use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::json;
use types::FieldTable;

use crate::{
    amqp::Client,
    numbered::{self, Expected},
    stage::Stage,
};

const SOURCE: &str = "shovel-source";
const DESTINATION: &str = "shovel-destination";
/// The number of messages for each state of the cluster.
const BATCH: usize = 200;
/// How long the shovel may take to move them, after its node has been restarted.
const TIMEOUT: Duration = Duration::from_secs(45);

/// Counts the batches that were confirmed. Each has a publisher of its own.
#[derive(Debug)]
pub(super) struct Shovel {
    batches: usize,
}

impl Shovel {
    pub(super) fn declare(stage: &Stage) -> Result<Self> {
        let mut client = Client::open(stage.world.amqp(1), SOURCE)?;
        for queue in [SOURCE, DESTINATION] {
            client.declare(queue, FieldTable::default(), false)?;
        }
        client.close()?;
        let value = json!({
            "src-uri": "amqp://", "src-queue": SOURCE, "dest-uri": "amqp://", "dest-queue": DESTINATION,
            "reconnect-delay": 1,
        });
        stage.world.api(1).put("/api/parameters/shovel/%2F/kept", &json!({"value": value}))?;
        Ok(Shovel { batches: 0 })
    }

    /// Publishes a batch, and waits until the shovel has moved it.
    pub(super) fn step(&mut self, stage: &mut Stage) -> Result<()> {
        let mut client = Client::open(stage.world.amqp(1), SOURCE)?;
        client.confirm_select()?;
        numbered::publish(&mut client, SOURCE, self.batches, 0..BATCH)?;
        client.close()?;
        self.batches += 1;
        let expected = u64::try_from(self.batches * BATCH)?;
        let has_moved =
            |stage: &Stage| stage.world.api(1).depth(DESTINATION).is_ok_and(|depth| depth.ready >= expected);
        ensure!(stage.wait(TIMEOUT, has_moved), "the shovel has not moved {expected} messages");
        Ok(())
    }

    /// Consumes the destination, which must have each message once and in order.
    pub(super) fn check(&self, stage: &Stage) -> Result<()> {
        Expected::new(vec![BATCH; self.batches]).drain(stage.world.amqp(1), DESTINATION)?;
        println!("   the shovel has moved {} messages, each once", self.batches * BATCH);
        Ok(())
    }
}
