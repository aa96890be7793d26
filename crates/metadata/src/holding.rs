//! The queue in which an `x-delayed-message` exchange holds messages until they are due (ADR 0084).
//!
//! It belongs to its exchange as a [history](crate::history) does. A message that is due expires there at once, and is routed like
//! a dead letter.

use capabilities::Capability;
use types::{FieldTable, FieldValue, GroupId, ShortStr};

use crate::{Exchange, ExchangeKind, Machine, Queue, Replicas, history};

impl Machine {
    /// Returns the queue in which an exchange holds delayed messages. There is none before data format 6.
    pub fn holding_queue(&self, vhost: &[u8], exchange: &[u8]) -> Option<&Queue> {
        let exchange =
            self.exchange(vhost, exchange).filter(|exchange| exchange.kind == ExchangeKind::DelayedMessage)?;
        self.queue_by_id(exchange.history?)
    }

    /// Returns whether a queue is such a one. It has the name of its exchange.
    pub fn is_holding(&self, queue: &Queue) -> bool {
        queue.is_history && self.holding_queue(queue.vhost.as_bytes(), queue.name.as_bytes()).is_some()
    }

    /// Gives an exchange its holding queue if it needs one, in the group that was chosen for it or else in the first usual one.
    pub(crate) fn add_holding_queue(&mut self, vhost: &ShortStr, name: &ShortStr, chosen: Option<GroupId>) {
        let is_usual = |group: &GroupId| *group != GroupId::META && self.cluster.size_of(*group) == Replicas::USUAL;
        let group = chosen.or_else(|| self.cluster.placements.keys().copied().find(is_usual)).unwrap_or(GroupId(1));
        let exchange =
            self.exchange(vhost.as_bytes(), name.as_bytes()).filter(|exchange| self.lacks_holding_queue(exchange));
        let Some(exchange) = exchange.cloned() else { return };
        let mut arguments = FieldTable::default();
        arguments.push(ShortStr::from_static("x-message-ttl"), FieldValue::I64(0));
        arguments.push(ShortStr::from_static("x-dead-letter-exchange"), FieldValue::LongStr(exchange.name.bytes()));
        let queue = history::queue(self.take_queue_id(), group, &exchange);
        self.insert_history(Queue { arguments, ..queue });
    }

    /// Gives holding queues to the exchanges that were declared before the cluster's switch.
    pub(crate) fn add_holding_queues(&mut self) {
        let all = self.vhosts().flat_map(|vhost| self.exchanges(vhost.name.as_bytes()));
        let lacking = all.filter(|exchange| self.lacks_holding_queue(exchange));
        for (vhost, name) in Vec::from_iter(lacking.map(|exchange| (exchange.vhost.clone(), exchange.name.clone()))) {
            self.add_holding_queue(&vhost, &name, None);
        }
    }

    fn lacks_holding_queue(&self, exchange: &Exchange) -> bool {
        exchange.kind == ExchangeKind::DelayedMessage
            && exchange.history.is_none()
            && self.has(Capability::RoutingWhenDue)
    }
}
