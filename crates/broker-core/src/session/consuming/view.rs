//! Chooses the form in which a consumer gets the senders of messages: by its argument, else by its queue's policy.

use message::{Format, Stored, show_senders_in_amqp10};
use metadata::senders;
use origin::{Seal, Stamped, View};
use replication::clock;
use types::{FieldTable, QueueId, ShortStr};

use super::super::shared::Shared;
use crate::{
    failure::{self, Failure},
    reply_to,
};

/// The consumer's argument.
const ARGUMENT: &str = "x-sender-identity";

/// The view of one consumer.
#[derive(Debug, Default)]
pub(crate) struct SenderView {
    asked: Option<View>,
    of_policy: View,
    /// The queue's name.
    pub(super) queue: ShortStr,
    /// The version of policies at which these were looked up.
    version: Option<u64>,
}

impl SenderView {
    /// Reads the arguments of a new consumer of that queue.
    pub(crate) fn asked(shared: &Shared, arguments: &FieldTable, queue: &ShortStr) -> Result<Self, Failure> {
        let invalid = |why| Failure::invalid_argument(ARGUMENT, &failure::queue(queue, &shared.client.vhost), why);
        let asked = match arguments.get(ARGUMENT).map(|value| value.as_str().and_then(View::parse)) {
            Some(None) => return Err(invalid("\"expected off, user-id, headers or signed\"")),
            Some(Some(View::Signed)) if shared.client.services.senders().signer().is_none() => {
                return Err(invalid("\"the cluster has no signing key: upgrade all nodes, and set senders.record\""));
            }
            asked => asked.flatten(),
        };
        Ok(SenderView { asked, queue: queue.compact(), ..SenderView::default() })
    }

    /// Follows the queue's policy. Returns whether messages have to be [shown](Self::show).
    pub(crate) fn refresh(&mut self, shared: &Shared, queue: QueueId) -> bool {
        let version = shared.client.services.access().version();
        if self.version.replace(version) != Some(version) && !reply_to::is_reply_queue(queue) {
            let machine = shared.client.services.metadata().read();
            // The last messages of a deleted queue keep their view.
            if let Some(queue) = machine.queue_by_id(queue) {
                let name = machine.applied_to_queue(queue).and_then(|policies| policies.value(senders::VIEW)?.as_str());
                (self.of_policy, self.queue) = (name.and_then(View::parse).unwrap_or_default(), queue.name.clone());
            }
        }
        self.view() != View::Off
    }

    /// Returns the format in which [`show`](Self::show) takes the messages for a protocol. The user id of AMQP 1.0
    /// is part of the bare message, so that view converts it.
    pub(crate) fn input_format(&self, of_protocol: Format) -> Format {
        if self.view() == View::UserId && of_protocol == Format::Amqp10 { Format::Amqp091 } else { of_protocol }
    }

    /// Puts the senders into the properties of these messages, and leaves them in the format of the protocol.
    pub(crate) fn show(&self, shared: &Shared, messages: &mut [Stamped], of_protocol: Format) -> Result<(), Failure> {
        let signer = (self.view() == View::Signed).then(|| shared.client.services.senders().signer()).flatten();
        let (vhost, queue) = (shared.client.vhost.as_bytes(), self.queue.as_bytes());
        let seal = signer.as_deref().map(|signer| Seal { signer, vhost, queue, now_s: clock::now().0 / 1000 });
        if self.view() != View::Off && self.input_format(of_protocol) == Format::Amqp10 {
            return show_senders_in_amqp10(self.view(), messages, seal).map_err(|_| Failure::unreadable());
        }
        if self.view() != View::Off && of_protocol == Format::Mqtt {
            return message::mqtt::show_senders(self.view(), messages, seal).map_err(|_| Failure::unreadable());
        }
        self.view().show(messages, seal).map_err(|_| Failure::unreadable())?;
        if self.input_format(of_protocol) != of_protocol {
            for Stamped { message, .. } in messages {
                let converted = Stored::without_format_byte(message.clone()).into_format(of_protocol, &self.queue);
                *message = converted.map_err(|_| Failure::unreadable())?.message;
            }
        }
        Ok(())
    }

    fn view(&self) -> View {
        self.asked.unwrap_or(self.of_policy)
    }
}
