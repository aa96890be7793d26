//! The annotation of a committed outcome `modified` is on each later delivery, until a later outcome replaces it (AMQP
//! 1.0 part 3, section 3.4.5). Consumers give it rising values.

use crate::invariants::Invariant;

use crate::oracle::{Message, MessageId, Verdict};

pub(crate) fn check(id: &MessageId, message: &Message, value: u32) -> Verdict {
    let possible = message.annotation_committed..=message.annotation_sent;
    if possible.contains(&value) {
        return Ok(());
    }
    Err(Invariant::AnnotationsAreKept
        .broken(format_args!("{id} was delivered with the annotation {value}, which is not in {possible:?}")))
}
