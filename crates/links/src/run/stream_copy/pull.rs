//! Copies a stream from RabbitMQ into this cluster.

use std::{convert::Infallible, time::Duration};

use stream::Name;

use super::{
    IDLE_TIME, Run,
    chunk::Chunk,
    local::Local,
    offsets::{Consumers, translate},
    remote::Remote,
    replaced,
    writer::Writer,
};
use crate::end::Error;

/// Chunks that are waiting are appended together, up to about this size or this number.
const BATCH_BYTES: usize = 1024 * 1024;
const BATCH_CHUNKS: usize = 2048;

impl Run<'_> {
    pub(super) async fn pull(&mut self) -> Result<Infallible, Error> {
        let mut local = Local::find(&self.link.node.broker, self.pair)?;
        let mut writer = Writer::open(self.link, self.control, self.pair).await?;
        self.resume(writer.publishing_id().await?);
        let mut remote = Remote::open(self.link, &self.link.spec.from, self.pair).await?;
        self.subscribe(&mut remote).await?;
        let mut consumers = Consumers::default();
        loop {
            let mut entries = Vec::new();
            let chunks = read_batch(&mut remote).await?;
            let is_drained = chunks.is_empty();
            if !is_drained {
                self.control.activity.lock().is_drained = false;
            }
            for mut chunk in chunks {
                if chunk.identity.offset < self.checkpoint.next {
                    return Err(Error::lost("the broker has delivered a chunk out of order"));
                }
                self.checkpoint.echoes.mark(&mut chunk, &mut local).await?;
                self.checkpoint.last_chunk = Some(chunk.identity);
                self.checkpoint.next = chunk.end;
                entries.append(&mut chunk.entries);
                for (name, offset) in chunk.stored_offsets {
                    consumers.note(Name::new(&name).map_err(Error::lost)?, offset)?;
                }
            }
            self.select(&mut entries);
            writer.append(&entries).await?;
            self.note_confirmed(&entries);
            if is_drained || self.is_checkpoint_due() {
                // The chunks before a checkpoint are not read again, so their offsets have to be stored first.
                self.pull_offsets(&mut consumers, &mut local).await?;
                self.save().await?;
            }
            self.report(is_drained)?;
        }
    }

    /// Subscribes behind the checkpoint. The ids of another stream's messages would be taken for duplicates.
    async fn subscribe(&self, remote: &mut Remote<'_>) -> Result<(), Error> {
        let Some(last) = self.checkpoint.last_chunk else { return remote.subscribe(0).await };
        remote.subscribe(last.offset).await?;
        match remote.next_chunk(IDLE_TIME).await? {
            Some(chunk) if chunk.identity == last => Ok(()),
            // Retention has dropped that chunk.
            Some(chunk) if chunk.identity.offset >= self.checkpoint.next => {
                remote.unsubscribe().await?;
                remote.subscribe(self.checkpoint.next).await
            }
            _ => Err(replaced()),
        }
    }

    async fn pull_offsets(&self, consumers: &mut Consumers, local: &mut Local<'_>) -> Result<(), Error> {
        let mut cursors = consumers.take_changed();
        if cursors.is_empty() {
            return Ok(());
        }
        let present = local.stored_offsets().await?;
        for (name, cursor) in &mut cursors {
            cursor.start(present.get(name).copied(), self.checkpoint.last_copy);
        }
        translate(&mut cursors, local).await?;
        for (name, cursor) in cursors {
            if let Some(offset) = cursor.translated {
                local.store_offset(name, offset).await?;
            }
        }
        Ok(())
    }
}

/// Returns the next chunks; none if the stream has been idle.
async fn read_batch(remote: &mut Remote<'_>) -> Result<Vec<Chunk>, Error> {
    let mut chunks = Vec::new();
    let mut bytes = 0;
    while bytes < BATCH_BYTES && chunks.len() < BATCH_CHUNKS {
        let wait = if chunks.is_empty() { IDLE_TIME } else { Duration::ZERO };
        let Some(chunk) = remote.next_chunk(wait).await? else { break };
        bytes += chunk.bytes;
        chunks.push(chunk);
    }
    Ok(chunks)
}
