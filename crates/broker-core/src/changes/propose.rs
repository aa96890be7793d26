//! A change of metadata on its way: proposed by a channel, answered through its connection's mailbox.

use std::sync::Arc;

use metadata::{Command, Machine, Reply};
use replication::AppliedChange;
use telemetry::TaskKind;

use super::Follow;
use crate::services::{
    Backend,
    mailbox::{Address, Mail, Mailbox},
};

/// Proposes the command, at once; tells the operation how it ended, when what follows from it is done. When a queue was
/// declared, it tells that before the other nodes have heard of it: the queue's machine can make it meanwhile.
pub(crate) fn propose(
    backend: &Arc<Backend>,
    mailbox: &Arc<Mailbox>,
    to: Address,
    operation: u64,
    mut command: Command,
    attribute: impl FnOnce(&Machine, Command) -> Command,
) {
    let follow = Follow::of(backend, &mut command);
    let command = attribute(&backend.metadata.read(), command);
    let change = backend.metadata.change(command);
    let (backend, mailbox) = (Arc::clone(backend), Arc::clone(mailbox));
    telemetry::spawn(TaskKind::Background, "metadata-proposal", async move {
        let completed =
            |completion, is_applied_everywhere| Mail::Completed { to, operation, completion, is_applied_everywhere };
        match change.await {
            Ok(AppliedChange { reply: reply @ Reply::Queue { created: true, .. }, spread }) => {
                mailbox.push(completed(Ok(reply), false));
                spread.await;
                mailbox.push(Mail::AppliedEverywhere { to, operation });
            }
            Ok(AppliedChange { reply, spread }) => {
                spread.await;
                let followed = follow.act(&backend, &reply).await;
                mailbox.push(completed(followed.map(|()| reply), true));
            }
            Err(error) => mailbox.push(completed(Err(error), true)),
        }
    });
}
