//! A clean session that subscribes to the retained topics on each connection.

use std::time::Duration;

use mqtt_codec::{Ack, AckKind, Packet, Qos, Reason};
use rand::RngExt;

use super::{
    Context, Stage,
    device::Role,
    ledger::{Ledger, RetainedView},
    subscriber::{RETRY_MAX, subscribe},
};
use crate::oracle::Verdict;

/// The number of retained topics of each publisher.
const TOPICS: usize = 3;

#[derive(Debug, Default)]
pub(super) struct Watcher {
    view: RetainedView,
    connected_at: Duration,
    subscribes_at: Option<Duration>,
    /// Set if a node was disturbed during this connection. Its queue is not replicated, and may have missed updates then.
    is_disturbed: bool,
}

/// Returns a retained topic that only this device publishes to.
pub(super) fn draw_topic(context: &mut Context<'_>) -> String {
    format!("state/{}/{}", context.device, context.random.random_range(0..TOPICS))
}

impl Role for Watcher {
    fn is_persistent(&self) -> bool {
        false
    }

    fn on_connected(&mut self, context: &mut Context<'_>, _: &mut Vec<Packet>) {
        self.view = context.ledger.retained_view();
        self.connected_at = context.now;
        self.subscribes_at = Some(context.now);
    }

    fn on_packet(&mut self, context: &mut Context<'_>, packet: Packet, output: &mut Vec<Packet>) -> Verdict {
        match packet {
            Packet::Publish(publish) => {
                self.view.arrived(context.ledger, &publish)?;
                output.push(Packet::Ack(Ack::new(AckKind::PubAck, publish.id, Reason::SUCCESS)));
            }
            Packet::SubAck { reasons, .. } => {
                let is_refused = reasons.iter().any(|reason| reason.is_failure());
                self.subscribes_at = is_refused.then(|| context.next_action_at(RETRY_MAX));
            }
            packet => return Err(format!("unexpected {packet:?}")),
        }
        Ok(())
    }

    fn act(&mut self, context: &mut Context<'_>, _: bool, output: &mut Vec<Packet>) {
        let is_calm = |node| context.world.is_calm_since(node, self.connected_at);
        let may_miss = context.plan.repair.has_outage || !(0..context.plan.nodes).all(is_calm);
        self.is_disturbed = may_miss && context.stage != Stage::Audit;
        if self.subscribes_at.take_if(|at| *at <= context.now).is_some() {
            output.push(subscribe((0..TOPICS).map(|index| format!("state/+/{index}")), Qos::AtLeastOnce));
        }
    }

    fn unfinished(&self, ledger: &Ledger) -> Option<String> {
        self.view.outdated(ledger).filter(|_| !self.is_disturbed)
    }
}
