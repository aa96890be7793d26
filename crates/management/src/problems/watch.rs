//! Finds the problems that only a node itself can see. It reads the metrics that the alerts read, with their thresholds.

use std::{collections::BTreeMap, time::Duration};

use api_documents::{Problem, ProblemObject};

use super::{
    CERTIFICATE_EXPIRES, CERTIFICATE_REFUSED, CLIENTS_EVICTED, CLIENTS_TURNED_AWAY, CLOCK_OFF, CONNECTIONS_MANY,
    DEAD_LETTERS_LOST, DIALLED_BY_OTHER_CLUSTER, DISK_DAMAGED, DISK_FILLS, DISK_SLOW, HANDSHAKE_FAILS, Kind,
    MEMORY_FILLS, PEER_PORT_OPEN, PUBLISHES_REFUSED, REPLICA_FAILED, SCRUB_OVERDUE, SECOND_CLUSTER, SECRET_UNREADABLE,
    STORE_SET_ASIDE, TRANSACTION_UNFINISHED, trail::Trail,
};
use crate::{
    view::{ProcessView, Trouble},
    words::{counted, size, span},
};

const DAY_S: u64 = 86_400;
const TWO_WEEKS_S: u64 = 14 * DAY_S;
/// A disk with less room above its alarm is nearly full. Unit: bytes.
const DISK_ROOM_MIN: u64 = 1_000_000_000;
/// The time over which syncs are judged. Unit: seconds.
const SYNC_WINDOW_S: u64 = 300;

/// The counters whose growth is a problem, each with its window in seconds, what the node has done, and to what.
const COUNTERS: [(Kind, &str, u64, &str, &str); 5] = [
    (DISK_DAMAGED, "quorate_replication_damaged_entries_total", 3600, "found damage in", "stored record"),
    (DEAD_LETTERS_LOST, "quorate_dead_letters_dropped_total", 600, "dropped", "dead letter"),
    (PUBLISHES_REFUSED, "quorate_messages_refused_total", 300, "refused", "published message"),
    (
        CLIENTS_TURNED_AWAY,
        "quorate_amqp_connections_turned_away_total",
        600,
        "was at its connection limit and rejected",
        "client",
    ),
    (CLIENTS_EVICTED, "quorate_connections_evicted_total", 600, "was low on memory and disconnected", "client"),
];

/// The recent past of a node's figures. Its times are the node's uptime, which no change of the clock affects.
#[derive(Debug, Default)]
pub(crate) struct Watch {
    counters: BTreeMap<&'static str, Trail>,
    disk_room: Trail,
}

/// What a node has measured at one moment.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Reading<'a> {
    pub(crate) node: &'a str,
    /// The recorder's page.
    pub(crate) page: &'a str,
    pub(crate) process: &'a ProcessView,
    /// Unit: seconds since 1970.
    pub(crate) now_s: u64,
}

/// A kind of problem, and its cause without the words that name the node.
type Finding = (Kind, String);

impl Watch {
    /// Takes a reading, and returns the node's problems.
    pub(crate) fn check(&mut self, reading: Reading<'_>) -> Vec<Problem> {
        let mut found = of_gauges(reading);
        for (kind, metric, window_s, verb, noun) in COUNTERS {
            let (count, _) = self.growth(reading, metric, reading.values(metric).sum(), window_s);
            if count > 0 {
                found.push((kind, format!("{verb} {} in the last {}", counted(count, noun), span(window_s))));
            }
        }
        found.extend(reading.process.troubles.iter().map(of_trouble));
        found.extend(self.of_syncs(reading));
        found.extend(self.of_disk(reading.process));
        let object = ProblemObject::Node { name: reading.node.to_owned() };
        found
            .into_iter()
            .map(|(kind, text)| kind.of(object.clone(), format!("Node {} {text}.", reading.node)))
            .collect()
    }

    fn growth(&mut self, reading: Reading<'_>, name: &'static str, value: u64, window_s: u64) -> (u64, u64) {
        let trail = self.counters.entry(name).or_insert_with(Trail::of_counter);
        trail.push(reading.process.uptime_ms / 1000, value, window_s);
        trail.growth()
    }

    fn of_syncs(&mut self, reading: Reading<'_>) -> Option<Finding> {
        let all = reading.values("quorate_storage_sync_seconds_count").next()?;
        let fast = reading.values("quorate_storage_sync_seconds_bucket{le=\"0.1\"}").next()?;
        let (slow, _) = self.growth(reading, "slow syncs", all.saturating_sub(fast), SYNC_WINDOW_S);
        let (all, seconds) = self.growth(reading, "syncs", all, SYNC_WINDOW_S);
        // The few syncs of a start say little about the disk.
        (seconds >= SYNC_WINDOW_S && slow * 100 > all)
            .then(|| (DISK_SLOW, format!("took over 100 ms for {slow} of its last {all} syncs, which delays confirms")))
    }

    /// A disk that is full has an alarm instead.
    fn of_disk(&mut self, process: &ProcessView) -> Option<Finding> {
        let free = process.disk_free?;
        let room = free.saturating_sub(process.disk_alarm_below);
        self.disk_room.push(process.uptime_ms / 1000, room, DAY_S);
        if room < DISK_ROOM_MIN {
            return (room > 0)
                .then(|| (DISK_FILLS, format!("has {} of disk left before it blocks publishers", size(room))));
        }
        let left_s = Duration::try_from_secs_f64(self.disk_room.seconds_left()?).ok()?.as_secs();
        (left_s < 7 * DAY_S)
            .then(|| (DISK_FILLS, format!("will fill its disk in {} at the current rate", span(left_s))))
    }
}

fn of_trouble(trouble: &Trouble) -> Finding {
    match trouble {
        Trouble::Certificate(why) => (CERTIFICATE_REFUSED, format!("has certificate files that do not work: {why}")),
        Trouble::SecretFile(why) => (SECRET_UNREADABLE, why.clone()),
        Trouble::Handshake { node, reason } => (HANDSHAKE_FAILS, format!("cannot connect to node {node}: {reason}")),
        Trouble::Open => {
            (PEER_PORT_OPEN, "accepts nodes without the cluster secret until the upgrade is finished".to_owned())
        }
        Trouble::Claimed(claim) if claim.stops_service => {
            (SECOND_CLUSTER, format!("serves no client, because {claim}"))
        }
        Trouble::Claimed(claim) => (DIALLED_BY_OTHER_CLUSTER, format!("reports that {claim}")),
    }
}

fn of_gauges(reading: Reading<'_>) -> Vec<Finding> {
    let Reading { process, now_s, .. } = reading;
    let above = |metric: &str, bound: u64| reading.values(metric).find(|value| *value > bound);
    let mut found = Vec::new();
    if let Some(count) = above("quorate_replication_groups_failed", 0) {
        found.push((REPLICA_FAILED, format!("has {}", counted(count, "failed replica"))));
    }
    if let Some(count) = above("quorate_replication_unrepaired_entries", 0) {
        found.push((DISK_DAMAGED, format!("has yet to repair {}", counted(count, "stored record"))));
    }
    if let Some(count) = above("quorate_storage_stores_set_aside", 0) {
        found.push((STORE_SET_ASIDE, format!("has set {} aside", counted(count, "damaged store"))));
    }
    if let Some(off_ms) = above("quorate_replication_clock_off_ms", 0) {
        found.push((CLOCK_OFF, format!("has a clock that is {} off", span(off_ms / 1000))));
    }
    if let Some(age_s) = above("quorate_replication_unfinished_transaction_age_seconds", 300) {
        found.push((TRANSACTION_UNFINISHED, format!("has a transaction that is unfinished after {}", span(age_s))));
    }
    let scrubbed_s = above("quorate_replication_scrub_finished_timestamp_seconds", 0);
    let unscrubbed_s = scrubbed_s.map_or(process.uptime_ms / 1000, |at_s| now_s.saturating_sub(at_s));
    if unscrubbed_s > TWO_WEEKS_S {
        found.push((SCRUB_OVERDUE, format!("has not finished a scrub for {}", span(unscrubbed_s))));
    }
    let expires_s = reading.values("quorate_certificate_expires_timestamp_seconds").min();
    if let Some(at_s) = expires_s.filter(|at_s| *at_s < now_s + TWO_WEEKS_S) {
        let when = at_s
            .checked_sub(now_s)
            .map_or_else(|| "has expired".to_owned(), |left| format!("expires in {}", span(left)));
        found.push((CERTIFICATE_EXPIRES, format!("has a certificate that {when}")));
    }
    if let Some(limit) = above("quorate_connections_max", 0)
        && let open = reading.values("quorate_connections").sum::<u64>()
        && open * 10 > limit.saturating_mul(9)
    {
        found.push((CONNECTIONS_MANY, format!("has {open} of at most {limit} connections")));
    }
    // Above the limit it has an alarm instead.
    if let (Some(used), Some(limit)) = (process.memory_used, process.memory_limit)
        && (limit / 10 * 9..limit).contains(&used)
    {
        found.push((MEMORY_FILLS, format!("uses {} of memory, and blocks publishers at {}", size(used), size(limit))));
    }
    found
}

impl Reading<'_> {
    /// Returns the whole part of each sample of a metric, whatever its labels.
    fn values(&self, metric: &str) -> impl Iterator<Item = u64> {
        let samples = self.page.lines().filter_map(move |line| line.strip_prefix(metric));
        let values = samples.filter(|rest| rest.starts_with([' ', '{'])).filter_map(|rest| rest.rsplit(' ').next());
        values.filter_map(|value| value.split('.').next()?.parse().ok())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW_S: u64 = 100 * DAY_S;

    fn check(watch: &mut Watch, uptime_s: u64, page: &str) -> Vec<Problem> {
        let process = ProcessView { uptime_ms: uptime_s * 1000, ..ProcessView::default() };
        watch.check(Reading { node: "n1", page, process: &process, now_s: NOW_S })
    }

    #[test]
    fn the_metric_of_an_alert_causes_its_problem() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/monitoring/alerts.yaml");
        let rules = std::fs::read_to_string(path).unwrap();
        for (alert, metric, good, bad) in [
            ("ReplicaFailed", "replication_groups_failed", 0, 1),
            ("DiskDamaged", "replication_damaged_entries_total", 0, 1),
            ("DiskDamaged", "replication_unrepaired_entries", 0, 1),
            ("StoreSetAside", "storage_stores_set_aside", 0, 1),
            ("ClockOff", "replication_clock_off_ms", 0, 1500),
            ("TransactionUnfinished", "replication_unfinished_transaction_age_seconds", 300, 301),
            ("ScrubOverdue", "replication_scrub_finished_timestamp_seconds", 87 * DAY_S, 85 * DAY_S),
            ("CertificateExpires", "certificate_expires_timestamp_seconds", 115 * DAY_S, 113 * DAY_S),
            ("ConnectionsMany", "connections", 90, 91),
            ("DeadLettersLost", "dead_letters_dropped_total", 0, 1),
            ("PublishesRefused", "messages_refused_total", 0, 1),
            ("ClientsTurnedAway", "amqp_connections_turned_away_total", 0, 1),
            ("ClientsEvicted", "connections_evicted_total", 0, 1),
        ] {
            let alerts = |value| {
                let page = format!("quorate_connections_max 100\nquorate_{metric}{{a=\"b c\"}} {value}\n");
                check(&mut Watch::default(), 5, &page)
                    .into_iter()
                    .flat_map(|problem| problem.alerts)
                    .collect::<Vec<_>>()
            };
            assert_eq!((alerts(good), alerts(bad)), (vec![], vec![format!("Quorate{alert}")]), "{metric}");
            let rule = rules.split("- alert: Quorate").find(|rule| rule.starts_with(alert)).unwrap();
            assert!(rule.contains(&format!("quorate_{metric}{{")), "{alert} does not read {metric}");
        }
    }

    #[test]
    fn a_disk_is_slow_while_a_window_has_slow_syncs() {
        let mut watch = Watch::default();
        let is_slow = |(uptime_s, all, fast)| {
            let metric = "quorate_storage_sync_seconds";
            let page = format!("{metric}_bucket{{le=\"0.1\"}} {fast}\n{metric}_count {all}\n");
            check(&mut watch, uptime_s, &page).iter().any(|problem| problem.kind == "disk_slow")
        };
        assert_eq!([(5, 10, 5), (300, 100, 95), (600, 200, 195)].map(is_slow), [false, true, false]);
    }
}
