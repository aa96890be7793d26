//! The values that a seed can draw for each queue argument and policy key.

use std::collections::{BTreeMap, BTreeSet};

use metadata::{STREAM_ARGUMENTS, policy_keys, queue_arguments};
use rand::{RngExt, rngs::SmallRng, seq::IndexedRandom};
use types::{FieldTable, FieldValue};

use crate::client::short;

/// Keys without `x-`, and their values as text.
pub(crate) type Settings = BTreeMap<&'static str, String>;

/// The keys that the seed's graph of dead letters sets.
pub(crate) const DEAD_LETTER_KEYS: [&str; 2] = ["dead-letter-exchange", "dead-letter-routing-key"];

/// Keys that are drawn together, since some need the others.
struct Feature {
    /// The share of the seeds that use it.
    share: f64,
    keys: &'static [(&'static str, &'static [&'static str])],
}

const FEATURES: &[Feature] = &[
    Feature { share: 0.5, keys: &[("queue-type", &["classic", "quorum"])] },
    Feature { share: 0.6, keys: &[("message-ttl", &["0", "500", "6000", "25000", "25000", "25000", "3600000"])] },
    Feature { share: 0.4, keys: &[("expires", &["1500", "8000", "18000", "30000", "30000"])] },
    Feature { share: 0.2, keys: &[("max-length", &["0", "3", "50"])] },
    Feature { share: 0.1, keys: &[("max-length-bytes", &["20", "500"])] },
    Feature { share: 0.3, keys: &[("overflow", &["drop-head", "reject-publish", "reject-publish-dlx"])] },
    Feature { share: 0.5, keys: &[("overflow", &["reject-publish"]), ("max-length", &["2", "20"])] },
    Feature { share: 0.3, keys: &[("dead-letter-strategy", &["at-most-once", "at-least-once", "at-least-once"])] },
    Feature { share: 0.6, keys: &[("delivery-limit", &["-1", "0", "0", "1", "3"])] },
    Feature { share: 0.2, keys: &[("max-priority", &["0", "3"])] },
    Feature { share: 0.1, keys: &[("rabbitmq-classic", &["true", "false"])] },
    Feature { share: 0.3, keys: &[("single-active-consumer", &["true", "true", "false"])] },
    Feature {
        share: 0.4,
        keys: &[
            ("message-groups", &["ordered", "ordered", "fair", "ordered-fair", "none"]),
            ("group-key", &["group-id", "header:JMSXGroupID"]),
        ],
    },
    Feature {
        share: 0.2,
        keys: &[
            ("delayed-retry-type", &["disabled", "all", "failed", "returned"]),
            ("delayed-retry-min", &["50", "300"]),
            ("delayed-retry-max", &["300", "1000"]),
        ],
    },
    Feature { share: 0.15, keys: &[("consumer-timeout", &["400", "3000"])] },
    Feature { share: 0.2, keys: &[("consumer-disconnected-timeout", &["100", "6000"])] },
    Feature { share: 0.15, keys: &[("message-deduplication", &["true", "true", "false"])] },
    Feature {
        share: 0.15,
        keys: &[
            ("message-deduplication", &["true"]),
            ("cache-size", &["2", "1000"]),
            ("cache-ttl", &["500", "60000"]),
            ("deduplication-key", &["header", "message_id"]),
            ("deduplication-header", &["x-deduplication-header"]),
            ("deduplication-scope", &["user", "queue"]),
        ],
    },
    Feature { share: 0.8, keys: &[("queue-leader-locator", &["balanced", "balanced", "client-local"])] },
    Feature { share: 0.05, keys: &[("quorum-initial-group-size", &["1", "5"]), ("initial-cluster-size", &["1", "5"])] },
    Feature { share: 0.05, keys: &[("quorum-target-group-size", &["1", "5"]), ("target-group-size", &["1", "5"])] },
    Feature { share: 0.05, keys: &[("sender-identity", &["off", "headers"]), ("require-origin", &["[guest]"])] },
    // These are for streams, exchanges, links and other brokers, and must change nothing in a queue.
    Feature {
        share: 0.1,
        keys: &[
            ("max-age", &["1s"]),
            ("stream-max-segment-size-bytes", &["10"]),
            ("stream-filter-size-bytes", &["16"]),
            ("alternate-exchange", &["amq.fanout"]),
            ("federation-upstream", &["none"]),
            ("federation-upstream-set", &["none"]),
            ("federation-upstream-pattern", &["none"]),
            ("max-in-memory-length", &["1"]),
            ("max-in-memory-bytes", &["1"]),
            ("queue-mode", &["lazy"]),
            ("queue-version", &["2"]),
            ("queue-master-locator", &["random"]),
            ("shards-per-node", &["1"]),
            ("routing-key", &["k"]),
            ("ha-mode", &["all"]),
            ("ha-params", &["2"]),
            ("ha-sync-mode", &["automatic"]),
            ("ha-sync-batch-size", &["1"]),
            ("ha-promote-on-shutdown", &["always"]),
            ("ha-promote-on-failure", &["always"]),
        ],
    },
];

/// The keys that an operator policy may have, of those that act on a queue.
const OPERATOR_KEYS: [&str; 7] =
    ["expires", "message-ttl", "max-length", "max-length-bytes", "overflow", "max-priority", "delivery-limit"];

/// The places where a setting can stand.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Source {
    Arguments,
    Policy,
    OperatorPolicy,
}

/// The features that one seed uses. Leaving most out lets the others meet undisturbed.
pub(crate) struct Palette(Vec<&'static Feature>);

impl Palette {
    pub(crate) fn draw(random: &mut SmallRng) -> Self {
        Palette(FEATURES.iter().filter(|feature| random.random_bool(feature.share)).collect())
    }

    /// Draws the settings of one queue or policy.
    pub(crate) fn settings(&self, source: Source, random: &mut SmallRng) -> Settings {
        let mut settings = Settings::new();
        for feature in &self.0 {
            if random.random_bool(0.5) {
                continue;
            }
            for (key, values) in feature.keys.iter().filter(|(key, _)| source.takes(key)) {
                settings.extend(values.choose(random).map(|value| (*key, (*value).to_owned())));
            }
        }
        settings
    }
}

impl Source {
    fn takes(self, key: &str) -> bool {
        match self {
            Source::Arguments => arguments().any(|name| name.strip_prefix("x-") == Some(key)),
            Source::Policy => policy_keys().any(|name| name == key),
            Source::OperatorPolicy => OPERATOR_KEYS.contains(&key),
        }
    }

    /// Returns the settings as the broker takes them.
    pub(crate) fn table(self, settings: &Settings) -> FieldTable {
        let prefix = if self == Source::Arguments { "x-" } else { "" };
        FieldTable(settings.iter().map(|(key, value)| (short(&format!("{prefix}{key}")), field(value))).collect())
    }
}

/// Returns the arguments and policy keys that the broker knows, and that no seed can draw.
pub(crate) fn missing_keys() -> BTreeSet<&'static str> {
    let drawn = FEATURES.iter().flat_map(|feature| feature.keys).map(|(key, _)| *key);
    let drawn: BTreeSet<&str> = drawn.chain(DEAD_LETTER_KEYS).collect();
    arguments().chain(policy_keys()).filter(|key| !drawn.contains(key.trim_start_matches("x-"))).collect()
}

/// Returns the names of all queue arguments. A policy key with `x-` is an argument too.
fn arguments() -> impl Iterator<Item = &'static str> {
    let shared = policy_keys().filter(|key| key.starts_with("x-"));
    queue_arguments().map(|argument| argument.name).chain(STREAM_ARGUMENTS).chain(shared)
}

fn field(value: &str) -> FieldValue {
    if let Ok(number) = value.parse() {
        FieldValue::I64(number)
    } else if let Ok(flag) = value.parse() {
        FieldValue::Bool(flag)
    } else if let Some(item) = value.strip_prefix('[').and_then(|list| list.strip_suffix(']')) {
        FieldValue::Array(vec![field(item)])
    } else {
        FieldValue::LongStr(value.to_owned().into())
    }
}
