//! Figures as RabbitMQ's API shows them: a number, and beside it its rate and, where asked, how it was.

use api_documents::MessageCounts;
use broker_core::statistics::{
    Activity,
    Count::{
        Ack, Confirm, Deliver, DeliverNoAck, DropUnroutable, Get, GetEmpty, GetNoAck, Publish, PublishIn, PublishOut,
        ReceivedBytes, Redeliver, ReturnUnroutable, SentBytes,
    },
};
use serde_json::{Map, Value, json};

use super::{
    TICK_S, float,
    news::Levels,
    ranges::Range,
    tracked::{Messages, READY, SET_ASIDE, Tracked, UNACKED, Values, values},
};

/// A field's name, and the places of the figures whose sum it shows.
pub(crate) type Field = (&'static str, &'static [usize]);

const ACK: Field = ("ack", &[Ack.index()]);
const CONFIRM: Field = ("confirm", &[Confirm.index()]);
const DELIVER: Field = ("deliver", &[Deliver.index()]);
const DELIVER_GET: Field = ("deliver_get", &[Deliver.index(), DeliverNoAck.index(), Get.index(), GetNoAck.index()]);
const DELIVER_NO_ACK: Field = ("deliver_no_ack", &[DeliverNoAck.index()]);
const DROPPED: Field = ("drop_unroutable", &[DropUnroutable.index()]);
const GET: Field = ("get", &[Get.index()]);
const GET_EMPTY: Field = ("get_empty", &[GetEmpty.index()]);
const GET_NO_ACK: Field = ("get_no_ack", &[GetNoAck.index()]);
const PUBLISH: Field = ("publish", &[Publish.index()]);
const REDELIVER: Field = ("redeliver", &[Redeliver.index()]);
const RETURNED: Field = ("return_unroutable", &[ReturnUnroutable.index()]);

/// `message_stats` of a queue.
pub(crate) const QUEUE: &[Field] =
    &[ACK, DELIVER, DELIVER_GET, DELIVER_NO_ACK, GET, GET_EMPTY, GET_NO_ACK, PUBLISH, REDELIVER];

/// `message_stats` of an exchange.
pub(crate) const EXCHANGE: &[Field] = &[("publish_in", &[PublishIn.index()]), ("publish_out", &[PublishOut.index()])];

/// `message_stats` of a vhost, or of a channel.
pub(crate) const VHOST: &[Field] = &[
    ACK,
    CONFIRM,
    DELIVER,
    DELIVER_GET,
    DELIVER_NO_ACK,
    DROPPED,
    GET,
    GET_EMPTY,
    GET_NO_ACK,
    PUBLISH,
    REDELIVER,
    RETURNED,
];

/// `message_stats` of the cluster. The store reads and writes in batches, so that no single message is counted there.
pub(crate) const CLUSTER: &[Field] = &[
    ACK,
    CONFIRM,
    DELIVER,
    DELIVER_GET,
    DELIVER_NO_ACK,
    DROPPED,
    GET,
    GET_EMPTY,
    GET_NO_ACK,
    PUBLISH,
    REDELIVER,
    RETURNED,
    ("disk_reads", &[]),
    ("disk_writes", &[]),
];

/// How often things came and went, in the order of [`news::churn`](super::news::churn).
pub(crate) const CHURN: &[Field] = &[
    ("connection_created", &[0]),
    ("connection_closed", &[1]),
    ("channel_created", &[2]),
    ("channel_closed", &[3]),
    ("queue_declared", &[4]),
    ("queue_created", &[5]),
    ("queue_deleted", &[6]),
];

/// What has a rate in a node's view.
pub(crate) const NODE: &[Field] = &[
    ("mem_used", &[0]),
    ("fd_used", &[1]),
    ("sockets_used", &[2]),
    ("proc_used", &[3]),
    ("disk_free", &[4]),
    ("gc_num", &[5]),
    ("gc_bytes_reclaimed", &[6]),
    ("context_switches", &[7]),
    ("io_read_count", &[8]),
    ("io_read_bytes", &[9]),
    ("io_write_count", &[10]),
    ("io_write_bytes", &[11]),
    ("io_sync_count", &[12]),
];

const DEPTHS: &[Field] = &[
    ("messages", &[READY, UNACKED, SET_ASIDE]),
    ("messages_ready", &[READY]),
    ("messages_unacknowledged", &[UNACKED]),
];

/// The bytes that came from clients and went to them.
pub(crate) const TRAFFIC: &[Field] = &[("recv_oct", &[ReceivedBytes.index()]), ("send_oct", &[SentBytes.index()])];

/// The figures of something at a tick.
#[derive(Clone, Copy, Debug)]
pub(crate) struct At<'a> {
    pub(crate) tracked: &'a Tracked,
    pub(crate) tick: u64,
    /// How long it is since the count before.
    pub(crate) seconds: u64,
}

impl At<'_> {
    fn value(&self, places: &[usize]) -> u64 {
        sum(&self.tracked.now, places)
    }

    /// How much it grows in a second.
    fn rate(&self, places: &[usize]) -> f64 {
        match &self.tracked.before {
            Some(before) if self.tracked.changed_at == self.tick => {
                rate(sum(before, places), self.value(places), self.seconds)
            }
            _ => 0.0,
        }
    }

    fn samples(&self, places: &[usize], range: Range) -> Vec<(u64, u64)> {
        let Tracked { now, changed_at, history, .. } = self.tracked;
        let times = range.times(self.tick * TICK_S).enumerate().filter(|_| self.tick > 0);
        let samples = times.map_while(|(at, time)| {
            let tick = time / TICK_S;
            let kept = history.as_ref().and_then(|history| history.at(tick, self.tick));
            // What has no past of its own has been so since it last changed. There is always a sample of the present.
            let values = kept.or_else(|| (at == 0 || tick >= *changed_at).then_some(now))?;
            Some((time * 1000, sum(values, places)))
        });
        samples.collect()
    }
}

/// Returns the details of a sum over several things. Its samples go back as far as those of all.
fn details_of_sum(all: &[At<'_>], places: &[usize], range: Option<Range>) -> Value {
    let add = |sums: Vec<(u64, u64)>, more: Vec<(u64, u64)>| {
        sums.into_iter().zip(more).map(|((time, sum), (_, more))| (time, sum + more)).collect()
    };
    let samples = range.map(|range| all.iter().map(|at| at.samples(places, range)).reduce(add).unwrap_or_default());
    details(all.iter().fold(0.0, |sum, at| sum + at.rate(places)), samples.as_deref())
}

/// Returns the fields with their values, each with its details.
pub(crate) fn counter(at: &At<'_>, range: Option<Range>, fields: &[Field]) -> Map<String, Value> {
    counter_of_sum(&[*at], range, fields)
}

/// The same for a sum over several things.
pub(crate) fn counter_of_sum(all: &[At<'_>], range: Option<Range>, fields: &[Field]) -> Map<String, Value> {
    let mut shown = Map::new();
    for (name, places) in fields {
        shown.insert((*name).to_owned(), all.iter().map(|at| at.value(places)).sum::<u64>().into());
        shown.insert(format!("{name}_details"), details_of_sum(all, places, range));
    }
    shown
}

/// Returns `message_stats` of a channel: what its client has done, and what it had done `seconds` ago.
pub(crate) fn message_stats(now: &Activity, before: &Activity, seconds: u64) -> Map<String, Value> {
    let none = Messages::default();
    let tracked =
        Tracked { now: values(now, none), before: Some(Box::new(values(before, none))), changed_at: 1, history: None };
    counter(&At { tracked: &tracked, tick: 1, seconds: seconds.max(1) }, None, VHOST)
}

/// Returns what stands beside a figure: its rate per second and, if there are any, samples, newest first, with their
/// times in milliseconds.
pub(crate) fn details(rate: f64, samples: Option<&[(u64, u64)]>) -> Value {
    let mut details = json!({"rate": rate});
    let Some(samples) = samples else { return details };
    if let [(newest, last), .., (oldest, first)] = samples {
        details["avg_rate"] = json!(self::rate(*first, *last, (newest - oldest) / 1000));
    }
    if !samples.is_empty() {
        let count = u32::try_from(samples.len()).unwrap_or(u32::MAX);
        details["avg"] = json!(samples.iter().map(|(_, sample)| float(*sample)).sum::<f64>() / f64::from(count));
    }
    details["samples"] = samples.iter().map(|(time, sample)| json!({"sample": sample, "timestamp": time})).collect();
    details
}

/// Returns the numbers of messages with their details.
pub(crate) fn depths(at: &At<'_>, range: Option<Range>) -> MessageCounts {
    depths_of_sum(&[*at], range)
}

/// Returns the messages of several things together.
pub(crate) fn messages_of_sum(all: &[At<'_>]) -> Messages {
    let mut sum = Messages::default();
    for at in all {
        sum.add(Messages::of(&at.tracked.now));
    }
    sum
}

/// Does as [`depths`], for a sum over several things.
pub(crate) fn depths_of_sum(all: &[At<'_>], range: Option<Range>) -> MessageCounts {
    let details = MessageCounts {
        messages_details: Some(details_of_sum(all, &[READY, UNACKED, SET_ASIDE], range)),
        messages_ready_details: Some(details_of_sum(all, &[READY], range)),
        messages_unacknowledged_details: Some(details_of_sum(all, &[UNACKED], range)),
        ..MessageCounts::default()
    };
    messages_of_sum(all).shown_in(details)
}

/// Returns what reads the figure of a field from a queue; `None` when no such field is kept here.
pub(crate) fn figure(path: &[String]) -> Option<impl Fn(&At<'_>, &Levels) -> f64 + use<>> {
    let path: Vec<&str> = path.iter().map(String::as_str).collect();
    let (name, is_rate) = match path[..] {
        ["message_stats", name] | [name] => (name, false),
        ["message_stats", name, "rate"] | [name, "rate"] => (name.strip_suffix("_details")?, true),
        _ => return None,
    };
    let fields = if path[0] == "message_stats" { QUEUE } else { DEPTHS };
    let places = fields.iter().find(|(field, _)| *field == name).map(|(_, places)| *places);
    let level: Option<fn(&Levels) -> u64> = match name {
        "consumers" => Some(|levels| levels.consumers.into()),
        "head_message_age" => Some(|levels| levels.head_age().unwrap_or(0)),
        "memory" => Some(|levels| levels.memory),
        "message_bytes" => Some(Levels::bytes),
        "messages_delayed" => Some(|levels| levels.delayed),
        "message_bytes_ready" => Some(|levels| levels.ready_bytes),
        "message_bytes_unacknowledged" => Some(|levels| levels.unacked_bytes),
        _ => None,
    };
    if places.is_none() && level.is_none() {
        return None;
    }
    Some(move |at: &At<'_>, levels: &Levels| match (places, level) {
        (Some(places), _) if is_rate => at.rate(places),
        (Some(places), _) => float(at.value(places)),
        (None, Some(level)) => float(level(levels)),
        (None, None) => 0.0,
    })
}

fn sum(values: &Values, places: &[usize]) -> u64 {
    places.iter().map(|place| values[*place]).sum()
}

/// How much a figure has grown per second. Counters of a node that has started anew begin at zero, so its figures may
/// also fall.
fn rate(before: u64, now: u64, seconds: u64) -> f64 {
    if seconds == 0 { 0.0 } else { (float(now) - float(before)) / float(seconds) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tracked(before: u64, now: u64) -> Tracked {
        let values = |acks| {
            let mut activity = Activity::default();
            activity.add(Ack, acks);
            values(&activity, Messages { ready: 3, unacked: 1, set_aside: 0 })
        };
        Tracked { now: values(now), before: Some(Box::new(values(before))), changed_at: 7, history: None }
    }

    #[test]
    fn a_figure_has_its_rate_while_it_changes() {
        let tracked = tracked(10, 25);
        let shown = |tick| counter(&At { tracked: &tracked, tick, seconds: 5 }, None, QUEUE);
        assert_eq!((&shown(7)["ack"], &shown(7)["ack_details"]), (&json!(25), &json!({"rate": 3.0})));
        assert_eq!(shown(8)["ack_details"], json!({"rate": 0.0}));
        assert_eq!(depths(&At { tracked: &tracked, tick: 7, seconds: 5 }, None).messages_ready, Some(3));
    }

    #[test]
    fn samples_have_their_average() {
        let shown = details(0.0, Some(&[(10_000, 7), (5_000, 7), (0, 1)]));
        let samples = json!([{"sample": 7, "timestamp": 10_000}, {"sample": 7, "timestamp": 5000}, {"sample": 1, "timestamp": 0}]);
        assert_eq!(shown, json!({"rate": 0.0, "avg": 5.0, "avg_rate": 0.6, "samples": samples}));
        assert_eq!(details(1.0, Some(&[])), json!({"rate": 1.0, "samples": []}));
    }

    #[test]
    fn figures_without_a_past_are_as_old_as_their_last_change() {
        let tracked = tracked(10, 25);
        let samples = |tick| {
            let range = Range { age: 20, increment: 5 };
            At { tracked: &tracked, tick, seconds: 5 }.samples(&[Ack.index()], range)
        };
        assert_eq!(samples(8), [(40_000, 25), (35_000, 25)]);
        assert_eq!(samples(7), [(35_000, 25)]);
        assert_eq!(samples(0), [], "nothing was counted yet");
    }

    #[test]
    fn lists_can_be_ordered_by_what_is_kept_here() {
        let path = |text: &str| text.split('.').map(str::to_owned).collect::<Vec<_>>();
        let tracked = tracked(10, 25);
        let (at, levels) =
            (At { tracked: &tracked, tick: 7, seconds: 5 }, Levels { consumers: 4, ..Levels::default() });
        for (field, expected) in [
            ("messages", Some(4.0)),
            ("consumers", Some(4.0)),
            ("message_stats.ack", Some(25.0)),
            ("message_stats.ack_details.rate", Some(3.0)),
            ("messages_details.rate", Some(0.0)),
            ("policy", None),
        ] {
            assert_eq!(figure(&path(field)).map(|figure| figure(&at, &levels)), expected, "{field}");
        }
    }
}
