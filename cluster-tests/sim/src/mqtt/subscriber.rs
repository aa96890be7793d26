//! A persistent session that receives messages and wills. It adds its filters in a few large SUBSCRIBEs during the faults.

use std::{collections::BTreeSet, time::Duration};

use mqtt_codec::{Ack, AckKind, Options, Packet, Properties, Qos, Reason};
use rand::RngExt;

use super::{
    Context, Stage,
    device::Role,
    ledger::{Ledger, WILL_TOPIC},
};
use crate::oracle::Verdict;

/// The number of data topics in each SUBSCRIBE. The first is small, so that it mostly succeeds before the faults.
const BATCHES: [usize; 3] = [2, 10, 40];
/// The longest pause between two SUBSCRIBEs.
const PAUSE_MAX: Duration = Duration::from_secs(4);
/// The longest pause before a refused SUBSCRIBE is repeated.
pub(super) const RETRY_MAX: Duration = Duration::from_millis(300);

#[derive(Debug, Default)]
pub(super) struct Subscriber {
    /// The number of batches that are granted.
    granted: usize,
    awaits_sub_ack: bool,
    subscribes_at: Duration,
    /// The packet ids at QoS 2 that have had no PUBREL. A PUBLISH with one of them is a repetition.
    unreleased: BTreeSet<u16>,
}

/// Returns a topic that subscribers have, or will have later.
pub(super) fn draw_topic(context: &mut Context<'_>) -> String {
    let batch = context.random.random_range(0..BATCHES.len());
    topic(batch, context.random.random_range(0..BATCHES[batch]))
}

/// Returns a SUBSCRIBE with a packet id that is free, since these devices do not publish.
pub(super) fn subscribe(filters: impl Iterator<Item = String>, qos: Qos) -> Packet {
    let filters = filters.map(|filter| (filter.into(), Options { qos, ..Options::default() })).collect();
    Packet::Subscribe { id: 1, properties: Properties::default(), filters }
}

fn topic(batch: usize, index: usize) -> String {
    format!("data/{batch}/{index}")
}

/// Each batch has the wills too, so that subscriptions are also replaced.
fn filters(batch: usize) -> impl Iterator<Item = String> {
    (0..BATCHES[batch]).map(move |index| topic(batch, index)).chain([WILL_TOPIC.to_owned()])
}

impl Subscriber {
    fn on_sub_ack(&mut self, context: &mut Context<'_>, reasons: &[Reason]) -> Verdict {
        self.awaits_sub_ack = false;
        if reasons.len() != filters(self.granted).count() {
            return Err(format!("a SUBACK has not one reason code for each filter: {reasons:?}"));
        }
        for (filter, _) in filters(self.granted).zip(reasons).filter(|(_, reason)| !reason.is_failure()) {
            context.ledger.subscribed(context.device, filter);
        }
        let is_granted = reasons.iter().all(|reason| !reason.is_failure());
        self.granted += usize::from(is_granted);
        let pause_max = if is_granted && context.stage == Stage::Working { PAUSE_MAX } else { RETRY_MAX };
        self.subscribes_at = context.next_action_at(pause_max);
        Ok(())
    }
}

impl Role for Subscriber {
    fn is_persistent(&self) -> bool {
        true
    }

    fn on_connected(&mut self, _: &mut Context<'_>, _: &mut Vec<Packet>) {
        self.awaits_sub_ack = false;
    }

    fn on_packet(&mut self, context: &mut Context<'_>, packet: Packet, output: &mut Vec<Packet>) -> Verdict {
        let mut answer = |kind, id| output.push(Packet::Ack(Ack::new(kind, id, Reason::SUCCESS)));
        match packet {
            Packet::Publish(publish) if publish.qos == Qos::ExactlyOnce => {
                if self.unreleased.insert(publish.id) {
                    context.ledger.arrived(context.device, &publish)?;
                }
                answer(AckKind::PubRec, publish.id);
            }
            Packet::Publish(publish) => {
                context.ledger.arrived(context.device, &publish)?;
                answer(AckKind::PubAck, publish.id);
            }
            Packet::Ack(Ack { kind: AckKind::PubRel, id, .. }) => {
                self.unreleased.remove(&id);
                answer(AckKind::PubComp, id);
            }
            Packet::SubAck { reasons, .. } if self.awaits_sub_ack => self.on_sub_ack(context, &reasons)?,
            packet => return Err(format!("unexpected {packet:?}")),
        }
        Ok(())
    }

    fn act(&mut self, context: &mut Context<'_>, _: bool, output: &mut Vec<Packet>) {
        if self.granted < BATCHES.len() && !self.awaits_sub_ack && context.now >= self.subscribes_at {
            self.awaits_sub_ack = true;
            output.push(subscribe(filters(self.granted), Qos::ExactlyOnce));
        }
    }

    fn unfinished(&self, _: &Ledger) -> Option<String> {
        if self.granted < BATCHES.len() {
            return Some("has not got all its subscriptions".to_owned());
        }
        self.unreleased.first().map(|id| format!("waits for the PUBREL of packet id {id}"))
    }
}
