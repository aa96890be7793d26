//! I7: a message whose ack was committed is never delivered again. A client knows that by `tx.commit-ok`, or in AMQP
//! 1.0 when the server settles in the mode `second`.

use crate::invariants::Invariant;

use crate::oracle::{Message, MessageId, Verdict};

pub(crate) fn check(id: &MessageId, message: &Message) -> Verdict {
    if message.acked {
        Err(Invariant::AckedNeverReturns.broken(format_args!("{id} was delivered though its ack was committed")))
    } else {
        Ok(())
    }
}
