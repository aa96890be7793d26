//! The history of one MQTT publisher and its subscriber, and what must hold for it.

use std::collections::{BTreeMap, BTreeSet};

use mqtt_codec::Qos;

/// The publisher's messages, which it numbers from zero.
#[derive(Debug, Default)]
pub(super) struct Ledger {
    pub(super) sent: usize,
    /// Messages with a PUBACK or PUBREC that has no error code.
    pub(super) acknowledged: BTreeSet<usize>,
    /// The number of exchanges that have ended, also by an error code.
    pub(super) completed: usize,
    /// The number of exchanges that were repeated on a new connection.
    pub(super) resent: usize,
    /// How often each message was delivered.
    pub(super) delivered: BTreeMap<usize, usize>,
}

impl Ledger {
    /// Returns whether a message from this number on was acknowledged and delivered.
    pub(super) fn has_reached(&self, number: usize) -> bool {
        self.acknowledged.range(number..).any(|number| self.delivered.contains_key(number))
    }

    pub(super) fn is_drained(&self) -> bool {
        self.completed == self.sent && self.missing().next().is_none()
    }

    /// Returns the violations of a finished history, each with the number of its message.
    pub(super) fn violations(&self, qos: Qos) -> Vec<(&'static str, usize)> {
        let lost = self.missing().map(|number| ("acknowledged and lost", number));
        let invented = self.delivered.range(self.sent..).map(|(number, _)| ("never published", *number));
        let repeated = self.delivered.iter().filter(|(_, times)| qos == Qos::ExactlyOnce && **times > 1);
        lost.chain(invented).chain(repeated.map(|(number, _)| ("repeated at QoS 2", *number))).collect()
    }

    fn missing(&self) -> impl Iterator<Item = usize> {
        self.acknowledged.iter().copied().filter(|number| !self.delivered.contains_key(number))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lost_invented_and_repeated_messages_are_rejected() {
        let delivered = [(0, 2), (2, 1), (4, 1)].into();
        let ledger = Ledger { sent: 4, acknowledged: [0, 1].into(), delivered, ..Ledger::default() };
        let expected = [("acknowledged and lost", 1), ("never published", 4), ("repeated at QoS 2", 0)];
        assert_eq!(ledger.violations(Qos::ExactlyOnce), expected);
        assert_eq!(ledger.violations(Qos::AtLeastOnce), expected[..2]);
    }
}
