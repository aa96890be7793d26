//! Copies a stream of this cluster to RabbitMQ.

use std::{convert::Infallible, time::Duration};

use super::{
    IDLE_TIME, Run,
    echoes::Echoes,
    entry::{Page, Pages},
    local::Local,
    offsets::{Anchor, Consumers, translate},
    remote::Remote,
    replaced,
};
use crate::end::Error;

/// Reads the remote stream, with the origins of its copies.
struct Scan<'a, 'b> {
    remote: &'a mut Remote<'b>,
    local: &'a mut Local<'b>,
    echoes: Echoes,
    /// The next offset of the subscription, if there is one.
    next: Option<u64>,
}

impl Run<'_> {
    pub(super) async fn push(&mut self) -> Result<Infallible, Error> {
        let mut local = Local::find(&self.link.node.broker, self.pair)?;
        let mut remote = Remote::open(self.link, &self.link.spec.to, self.pair).await?;
        remote.declare_publisher().await?;
        self.resume(remote.publishing_id().await?);
        if *self.checkpoint.local_stream.get_or_insert(local.id.0) != local.id.0 {
            return Err(replaced());
        }
        let mut consumers = Consumers::default();
        loop {
            local.wait_for(self.checkpoint.next, IDLE_TIME).await;
            let page = local.read(self.checkpoint.next).await?;
            let is_drained = page.is_none();
            if let Some(Page { mut entries, end }) = page {
                self.control.activity.lock().is_drained = false;
                self.select(&mut entries);
                remote.append(&entries).await?;
                self.note_confirmed(&entries);
                self.checkpoint.next = end;
            }
            if is_drained || self.is_checkpoint_due() {
                let scan = Scan { remote: &mut remote, local: &mut local, echoes: Echoes::default(), next: None };
                self.push_offsets(&mut consumers, scan).await?;
                // The answer also shows that the broker has received the offsets.
                if remote.publishing_id().await? < self.checkpoint.confirmed {
                    return Err(Error::lost("the remote stream has lost the copy's publishing id"));
                }
                self.save().await?;
            }
            self.report(is_drained)?;
        }
    }

    async fn push_offsets(&self, consumers: &mut Consumers, mut scan: Scan<'_, '_>) -> Result<(), Error> {
        let Some(last_copied) = self.checkpoint.next.checked_sub(1) else { return Ok(()) };
        for (name, offset) in scan.local.stored_offsets().await? {
            consumers.note(name, offset.min(last_copied))?;
        }
        let mut cursors = consumers.take_changed();
        for (name, cursor) in &mut cursors {
            let anchor = scan.anchor_at(cursor.stored).await?.or(self.checkpoint.last_copy);
            cursor.start(scan.remote.stored_offset(name.as_bytes()).await?, anchor);
        }
        translate(&mut cursors, &mut scan).await?;
        scan.stop().await?;
        for (name, cursor) in cursors {
            if let Some(offset) = cursor.translated {
                scan.remote.store_offset(name.as_bytes(), offset).await?;
            }
        }
        Ok(())
    }
}

impl Scan<'_, '_> {
    /// Returns the anchor at a local offset, if that message is a copy.
    async fn anchor_at(&mut self, offset: u64) -> Result<Option<Anchor>, Error> {
        let page = self.local.read(offset).await?.unwrap_or_default();
        Ok(page.entries.first().and_then(|entry| Anchor::within(entry, offset)))
    }

    /// Subscribes one chunk early, since the publishing ids of a segment's first chunk are in the snapshot before it.
    async fn seek(&mut self, offset: u64) -> Result<(), Error> {
        self.stop().await?;
        self.remote.subscribe(offset).await?;
        if let Some(chunk) = self.remote.next_chunk(Duration::ZERO).await? {
            self.remote.unsubscribe().await?;
            self.remote.subscribe(chunk.identity.offset.saturating_sub(1)).await?;
        }
        self.echoes = Echoes::default();
        self.next = Some(offset);
        Ok(())
    }

    async fn stop(&mut self) -> Result<(), Error> {
        if self.next.take().is_some() {
            self.remote.unsubscribe().await?;
        }
        Ok(())
    }
}

impl Pages for Scan<'_, '_> {
    async fn read(&mut self, offset: u64) -> Result<Option<Page>, Error> {
        if self.next != Some(offset) {
            self.seek(offset).await?;
        }
        while let Some(mut chunk) = self.remote.next_chunk(Duration::ZERO).await? {
            self.echoes.mark(&mut chunk, self.local).await?;
            if chunk.end > offset {
                self.next = Some(chunk.end);
                return Ok(Some(Page { entries: chunk.entries, end: chunk.end }));
            }
        }
        Ok(None)
    }
}
