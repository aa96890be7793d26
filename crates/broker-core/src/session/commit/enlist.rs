//! Adds settlements to the atomic part of a commit.

use super::super::{
    Connection,
    order::Session,
    publishing::Part,
    request::{Disposition, Settled},
    shared::Shared,
};

impl Session {
    /// Returns the settlements that the session has gathered, each with the part that it belongs to.
    pub(super) fn enlist_own(&mut self, shared: &Shared) -> Vec<(Disposition, Settled, Part)> {
        let Some(transaction) = &mut self.publishing.transaction else { return Vec::new() };
        let mut all = Vec::new();
        for (disposition, deliveries) in std::mem::take(&mut transaction.settlements) {
            for settled in deliveries {
                let is_atomic = self.consuming.holding_group(shared, &settled).is_some_and(|address| {
                    transaction.enlist(&shared.client.services, self.endpoint.session, address, disposition, settled)
                });
                all.push((disposition, settled, if is_atomic { Part::Atomic } else { Part::Plain }));
            }
        }
        all
    }
}

impl Connection {
    /// Adds deliveries of the session `holder` to the next commit of the session `transaction`, which has no commit in
    /// progress. If that succeeds, [`Connection::settled_by_commit`] has to follow.
    ///
    /// Returns false if their queue cannot take part. The caller then settles them after the commit.
    pub fn enlist(&mut self, transaction: u16, holder: u16, disposition: Disposition, settled: Settled) -> bool {
        let Some(holder) = self.channels.get_mut(&holder) else { return false };
        // Annotations of these messages must reach the queue first.
        holder.flush(&mut self.shared);
        let session = holder.endpoint.session;
        let Some(address) = holder.consuming.holding_group(&self.shared, &settled) else { return false };
        let Some(committer) = self.channels.get_mut(&transaction) else { return false };
        let transaction = committer.publishing.transaction.get_or_insert_default();
        transaction.enlist(&self.shared.client.services, session, address, disposition, settled)
    }

    /// Tells a session that a commit has settled its [enlisted](Connection::enlist) deliveries.
    pub fn settled_by_commit(&mut self, holder: u16, disposition: Disposition, settled: Settled) {
        if let Some(session) = self.channels.get_mut(&holder) {
            session.touch(&mut self.shared.touched);
            session.consuming.settled_by_commit(&mut self.shared, &mut session.endpoint, disposition, &settled);
        }
    }
}
