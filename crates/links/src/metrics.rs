//! The metrics of this crate: their names and help texts.

use std::collections::BTreeMap;

use metrics::{Counter, Unit, counter, gauge};
use telemetry::metrics::Metric;

use crate::{Kind, State};

const SHOVELS: &str = "rabbitmq_shovel_dynamic";
const FEDERATION_LINKS: &str = "rabbitmq_federation_links";
const FAILED: &str = "quorate_links_failed";
const FORWARDED: &str = "quorate_link_messages_total";
const FAILURES: &str = "quorate_link_failures_total";

/// All metrics of this crate.
pub const METRICS: &[Metric] = &[
    Metric::gauge(SHOVELS, Unit::Count, "Shovels of this node").by(&["status"]),
    Metric::gauge(FEDERATION_LINKS, Unit::Count, "Federation links of this node").by(&["status"]),
    Metric::gauge(FAILED, Unit::Count, "Links of this node that have failed; stopped ones do not count").by(&["kind"]),
    Metric::counter(FORWARDED, Unit::Count, "Messages that shovels and federation links have forwarded").by(&["kind"]),
    Metric::counter(FAILURES, Unit::Count, "Times that an end of a link was lost or could not be opened").by(&["kind"]),
];

pub(crate) fn forwarded(kind: Kind) -> Counter {
    counter!(FORWARDED, "kind" => kind.name())
}

pub(crate) fn failures(kind: Kind) -> Counter {
    counter!(FAILURES, "kind" => kind.name())
}

/// Sets the gauges from the states of this node's links. All metrics exist from the first call on.
pub(crate) fn count_states(links: impl Iterator<Item = (Kind, State)>) {
    let key =
        |kind, state: State| (if kind == Kind::Shovel { SHOVELS } else { FEDERATION_LINKS }, state.rabbitmq_name(kind));
    let mut counts = BTreeMap::new();
    let mut failed = BTreeMap::new();
    for kind in [Kind::Shovel, Kind::Exchange, Kind::Queue] {
        failed.insert(kind, 0_u32);
        counts.extend(
            [State::Starting, State::Running, State::Failed, State::Stopped].map(|state| (key(kind, state), 0_u32)),
        );
        [forwarded(kind), failures(kind)].iter().for_each(|counter| counter.increment(0));
    }
    for (kind, state) in links {
        *counts.entry(key(kind, state)).or_default() += 1;
        *failed.entry(kind).or_default() += u32::from(state == State::Failed);
    }
    for (kind, count) in failed {
        gauge!(FAILED, "kind" => kind.name()).set(count);
    }
    counts.into_iter().for_each(|((name, status), count)| gauge!(name, "status" => status).set(count));
}
