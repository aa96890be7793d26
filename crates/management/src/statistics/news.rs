//! What nodes tell each other every five seconds: what their clients have done, and how full the queues are of which
//! others have no replica.

use std::collections::BTreeSet;

use api_documents::{Discarded, Fates};
use broker_core::statistics::{Activity, Churn};
use queue::QueueStats;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::tracked::Messages;

/// The answer of a node. Fields that an older version lacks read as nothing.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct News {
    /// Everything that clients have done there.
    pub(crate) total: Counts,
    /// Connections, channels and queues that came and went.
    pub(crate) churn: Vec<u64>,
    /// Connections, channels and consumers that it has.
    pub(crate) clients: [u64; 3],
    /// What clients have done, by vhost.
    pub(crate) vhosts: Vec<(String, Counts)>,
    /// By vhost and exchange; those that have changed.
    pub(crate) exchanges: Vec<(String, String, Counts)>,
    /// By queue; those that have changed.
    pub(crate) queues: Vec<(u64, Counts)>,
    /// How full queues are, by queue and group; those that have changed.
    pub(crate) levels: Vec<(u64, u32, Levels)>,
    /// The groups that the node has counted; `None` from a version that does not report them.
    pub(crate) counted: Option<BTreeSet<u32>>,
    /// The node's own view of itself, as `/api/nodes` shows it.
    pub(crate) document: Value,
}

/// What clients have done, in the order of `Count::ALL`. Versions may differ in length.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct Counts(Vec<u64>);

/// How full a queue is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Levels {
    #[serde(rename = "r")]
    pub(crate) ready: u64,
    #[serde(rename = "u")]
    pub(crate) unacked: u64,
    #[serde(rename = "b")]
    pub(crate) ready_bytes: u64,
    #[serde(rename = "h")]
    pub(crate) unacked_bytes: u64,
    #[serde(rename = "c")]
    pub(crate) consumers: u32,
    /// Messages that ever came in.
    #[serde(rename = "e")]
    pub(crate) enqueued: u64,
    /// Dead letters that have not reached their targets.
    #[serde(rename = "d", default)]
    pub(crate) dead_letters: u64,
    #[serde(rename = "l", default)]
    pub(crate) dead_letter_bytes: u64,
    /// Those of them that have nowhere to go.
    #[serde(rename = "p", default)]
    pub(crate) parked: u64,
    /// Messages that may not be delivered yet.
    #[serde(rename = "w", default)]
    pub(crate) delayed: u64,
    #[serde(rename = "wb", default)]
    pub(crate) delayed_bytes: u64,
    /// The memory of a replica; zero if it was not measured. Unit: bytes.
    #[serde(rename = "m", default)]
    pub(crate) memory: u64,
    /// The `timestamp` property of the oldest message, if it has one and was read.
    #[serde(rename = "t", default, skip_serializing_if = "Option::is_none")]
    pub(crate) head_timestamp: Option<u64>,
    /// The time at which the oldest message became ready. Unit: milliseconds since the Unix epoch.
    #[serde(rename = "ha", default, skip_serializing_if = "Option::is_none")]
    pub(crate) head_arrival: Option<u64>,
    /// The messages that were consumed, and those that were discarded for each reason. Older versions report none.
    #[serde(rename = "f", default, skip_serializing_if = "Option::is_none")]
    pub(crate) gone: Option<[u64; 8]>,
}

impl Levels {
    /// Returns the number of messages in each state.
    pub(crate) fn messages(&self) -> Messages {
        Messages { ready: self.ready, unacked: self.unacked, set_aside: self.delayed + self.dead_letters }
    }

    /// Returns the size of the messages in all states.
    pub(crate) fn bytes(&self) -> u64 {
        self.ready_bytes + self.unacked_bytes + self.delayed_bytes + self.dead_letter_bytes
    }

    /// Returns the fate of all messages of a queue that is no stream.
    pub(crate) fn fates(&self) -> Option<Fates> {
        let [consumed, rejected, expired, maxlen, delivery_limit, purged, duplicate, offline] = self.gone?;
        Some(Fates {
            published: self.enqueued + duplicate + offline,
            consumed,
            held: self.ready + self.unacked + self.delayed,
            discarded: Discarded { rejected, expired, maxlen, delivery_limit, purged, duplicate, offline },
            parked: self.parked,
        })
    }

    /// Returns the age of the oldest message. Unit: seconds.
    pub(crate) fn head_age(&self) -> Option<u64> {
        let arrival = self.head_arrival.filter(|_| self.ready + self.unacked > 0)?;
        Some(replication::clock::now().0.saturating_sub(arrival) / 1000)
    }
}

impl From<&Activity> for Counts {
    fn from(activity: &Activity) -> Self {
        Counts(activity.counts().to_vec())
    }
}

impl From<&Counts> for Activity {
    fn from(Counts(counts): &Counts) -> Self {
        let mut all = Activity::default().counts();
        all.iter_mut().zip(counts).for_each(|(here, there)| *here = *there);
        Activity::from_counts(all)
    }
}

impl From<&QueueStats> for Levels {
    fn from(stats: &QueueStats) -> Self {
        let QueueStats { settled, discarded, expired, dropped, given_up, purged, duplicates, offline, .. } = *stats;
        Levels {
            gone: Some([settled, discarded, expired, dropped, given_up, purged, duplicates, offline]),
            ready: stats.ready,
            unacked: stats.unacked,
            ready_bytes: stats.ready_bytes,
            unacked_bytes: stats.unacked_bytes,
            consumers: stats.consumers,
            enqueued: stats.enqueued,
            dead_letters: stats.dead_letters.waiting,
            dead_letter_bytes: stats.dead_letters.waiting_bytes,
            parked: stats.dead_letters.parked,
            delayed: stats.delayed,
            delayed_bytes: stats.delayed_bytes,
            memory: 0,
            head_timestamp: None,
            head_arrival: None,
        }
    }
}

/// Returns how often things came and went, in the order in which they are shown.
pub(crate) fn churn(churn: &Churn) -> Vec<u64> {
    vec![
        churn.connections_created,
        churn.connections_closed,
        churn.channels_created,
        churn.channels_closed,
        churn.queues_declared,
        churn.queues_created,
        churn.queues_deleted,
    ]
}

#[cfg(test)]
mod tests {
    use broker_core::statistics::Count;

    use super::*;

    #[test]
    fn parked_messages_are_among_the_messages_and_the_discarded_ones() {
        let dead_letters = queue::DeadLetterStats { waiting: 3, parked: 2, ..Default::default() };
        let levels =
            Levels::from(&QueueStats { enqueued: 4, ready: 1, given_up: 3, dead_letters, ..Default::default() });
        let fates = levels.fates().unwrap();
        assert_eq!((levels.messages().total(), fates.held, fates.discarded.delivery_limit, fates.parked), (4, 1, 3, 2));
    }

    #[test]
    fn the_fates_add_up_to_what_was_published() {
        let held = QueueStats { ready: 1, unacked: 2, delayed: 4, enqueued: 511, ..QueueStats::default() };
        let died =
            QueueStats { settled: 8, discarded: 16, expired: 32, dropped: 64, given_up: 128, purged: 256, ..held };
        let fates = Levels::from(&QueueStats { duplicates: 512, offline: 1024, ..died }).fates().unwrap();
        assert_eq!((fates.published, fates.consumed, fates.held), (2047, 8, 7));
        assert_eq!(fates.discarded.by_reason().map(|(_, count)| count), [16, 32, 64, 128, 256, 512, 1024]);
    }

    #[test]
    fn news_of_other_versions_are_understood() {
        let mut activity = Activity::default();
        activity.add(Count::Publish, 7);
        let news = News { total: Counts::from(&activity), ..News::default() };
        let read: News = serde_json::from_str(&serde_json::to_string(&news).unwrap()).unwrap();
        assert_eq!(Activity::from(&read.total), activity);
        let newer: News = serde_json::from_str(&format!(r#"{{"total": [7{}], "more": 1}}"#, ",0".repeat(40))).unwrap();
        assert_eq!(Activity::from(&newer.total), activity);
        assert_eq!(serde_json::from_str::<News>("{}").unwrap(), News::default());
        let older: Levels = serde_json::from_str(r#"{"r": 1, "u": 0, "b": 0, "h": 0, "c": 0, "e": 0}"#).unwrap();
        assert_eq!(older, Levels { ready: 1, ..Levels::default() });
    }
}
