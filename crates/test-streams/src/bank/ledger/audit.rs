//! The invariant of the bank: every message is in exactly one place, and every output exists once.

use bytes::Bytes;

use super::{Ledger, Moment, Status};

impl Ledger {
    /// Checks the contents of all queues at one moment, which is not before `since`. `contents` has the queue's name and
    /// the body of each message.
    ///
    /// An operation has taken effect if that was known at `since`, or if one of its outputs exists. Then each of its
    /// outputs is either in its queue once, or consumed by one transaction that has taken effect.
    ///
    /// # Errors
    /// With the first contradiction.
    pub fn audit(&self, since: Moment, contents: &[(String, Bytes)]) -> Result<(), String> {
        let state = self.0.lock();
        let mut stored = vec![0_usize; state.messages.len()];
        for (queue, body) in contents {
            let Some(record) = state.find(body).filter(|record| record.message.queue.name == queue) else {
                return Err(format!("{queue} has {}, which was never published to it", body.escape_ascii()));
            };
            stored[record.message.number] += 1;
        }
        let mut consumers = vec![Vec::new(); state.messages.len()];
        // In reverse, since the consumers of a message are later than its origin.
        for operation in state.operations.iter().rev() {
            let places = |number: usize| stored[number] + consumers[number].len();
            let has_output = operation.outputs.iter().any(|output| places(output.number) > 0);
            match operation.status {
                Status::Effective(moment) if moment <= since => {}
                _ if !has_output => continue,
                Status::Effective(_) | Status::InDoubt => {}
                Status::Uncommitted | Status::RolledBack => return Err(format!("an output of {operation} exists")),
            }
            if let Some(output) = operation.outputs.iter().find(|output| places(output.number) != 1) {
                if places(output.number) == 0 {
                    return Err(format!("{output} of {operation} is lost"));
                }
                let mut places = vec!["in its queue".to_owned(); stored[output.number]];
                places.extend(consumers[output.number].iter().map(|consumer| format!("consumed by {consumer}")));
                return Err(format!("{output} is duplicated: {}", places.join(", and ")));
            }
            for input in &operation.inputs {
                consumers[input.number].push(operation);
            }
        }
        Ok(())
    }
}
