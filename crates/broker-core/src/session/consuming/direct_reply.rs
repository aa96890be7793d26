//! Direct reply-to: a channel's own queue for replies, in this node's memory, without a name in metadata. It ends with
//! its consumer.

use queue::{Command, ConsumerOptions, QueueConfig};
use types::GroupId;

use super::{
    super::{
        Protocol,
        declaring::{Place, Step},
        endpoint::Endpoint,
        request::Subscribe,
        shared::Context,
    },
    Consuming,
    credit::CreditWindow,
    view::SenderView,
};
use crate::{failure::Failure, reply_to};

impl Consuming {
    /// Makes a queue for replies, and returns the step that attaches its consumer.
    pub(super) fn consume_replies(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        consume: Subscribe,
    ) -> Result<Step, Failure> {
        if !consume.no_ack {
            return Err(Failure::precondition("reply consumer cannot acknowledge"));
        }
        if endpoint.reply_name.is_some() {
            return Err(Failure::precondition("reply consumer already set"));
        }
        let view = SenderView::asked(cx.shared, &consume.arguments, &consume.queue)?;
        let node = cx.shared.client.services.config().node;
        let place = Place { queue: reply_to::new_queue(), group: GroupId::local(node) };
        let config = QueueConfig { auto_delete: true, ..QueueConfig::default() };
        endpoint.chunk(cx.shared, place.group).push(Command::CreateQueue { queue: place.queue, config });
        endpoint.reply_name = Some(reply_to::name(node, place.queue));
        let credit = (!consume.explicit_credit).then(|| CreditWindow::new(0));
        let initial_credit = credit.as_ref().map_or(0, CreditWindow::granted);
        let options = ConsumerOptions { no_ack: true, initial_credit, ..ConsumerOptions::default() };
        let number = self.add_consumer(cx.shared, endpoint, (&consume, view), place, credit);
        let name = consume.queue.compact();
        Ok(Step::Attach { selector: None, number, place, name, options, consume: Box::new(consume) })
    }
}
