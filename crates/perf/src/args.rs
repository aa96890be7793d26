//! The command line of `quorate perf`.

use std::path::PathBuf;

use clap::{Args, Subcommand, ValueEnum};
use serde::Serialize;

use crate::{
    units::{parse_length, parse_number, parse_rate, parse_seconds, parse_size},
    uri::UriList,
};

pub(crate) const URI_DEFAULT: &str = "amqp://guest:guest@127.0.0.1:5672";

/// The most threads that can generate load: as many as tokio's pool for blocking work runs at once, since one more
/// would wait for ever.
const THREADS_MAX: i64 = 512;

/// What to measure.
#[derive(Clone, Debug, Subcommand)]
pub enum Command {
    /// Publish and consume; report rates, latencies, and whether every message arrived.
    Run(Box<RunArgs>),
    /// Declare many queues and report the rate.
    Declare(DeclareArgs),
    /// Open connections as fast as possible, or hold many open.
    Connect(ConnectArgs),
}

/// `quorate perf run`.
#[derive(Clone, Debug, Args, Serialize)]
pub struct RunArgs {
    /// Comma-separated broker addresses, assigned to connections round-robin.
    #[arg(long, default_value = URI_DEFAULT, value_name = "URI[,URI...]")]
    pub uri: UriList,
    /// Broker addresses for consumers, if they differ from those of the publishers.
    #[arg(long, value_name = "URI[,URI...]")]
    pub consumer_uri: Option<UriList>,
    /// Protocol of publishers, consumers and idle connections. With AMQP 1.0, queues are still declared over AMQP 0-9-1.
    #[arg(long, value_enum, default_value_t = Protocol::Amqp091)]
    pub protocol: Protocol,
    /// Number of publishers, each with its own connection. Publisher i publishes to queue i modulo the number of queues.
    #[arg(long, default_value_t = 1, value_name = "N")]
    pub publishers: u16,
    /// Number of consumers, each with its own connection, spread over the queues.
    #[arg(long, default_value_t = 1, value_name = "N")]
    pub consumers: u16,
    /// Number of queues.
    #[arg(long, default_value_t = 1, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    pub queues: u32,
    /// Names of the queues; %d is replaced by a number from 0.
    #[arg(long, default_value = "perf-%d", value_name = "NAME")]
    pub queue_pattern: String,
    /// Type of the queues, which are durable.
    #[arg(long, value_enum, default_value_t = QueueType::Quorum, default_value_if("protocol", "mqtt", "none"))]
    pub queue_type: QueueType,
    /// Declare the queues through the consumers' brokers in turn, instead of all through the first broker. A queue is usually
    /// led by the node that declared it.
    #[arg(long)]
    pub spread_queues: bool,
    /// Body size in bytes; suffixes k and M are binary. Messages of 16 bytes or more are tracked individually.
    #[arg(long, default_value = "1024", value_parser = parse_size, value_name = "BYTES")]
    pub size: usize,
    /// Publish transient instead of persistent messages.
    #[arg(long)]
    pub transient: bool,
    /// Give each message an id, and declare queues that drop duplicates among this many ids.
    #[arg(long, value_name = "KEYS", value_parser = clap::value_parser!(u32).range(1..=10_000_000))]
    pub deduplicate: Option<u32>,
    /// Publish to this many message groups in turn, and declare queues that keep each group in order.
    #[arg(long, value_name = "N", conflicts_with = "deduplicate", value_parser = clap::value_parser!(u32).range(1..))]
    pub groups: Option<u32>,
    /// Unconfirmed publishes per publisher; 0 publishes without confirms, 1 waits for each.
    #[arg(long, default_value_t = 1000, value_name = "N")]
    pub confirm_window: u32,
    /// Unacknowledged deliveries per consumer and queue; 0 is no limit.
    #[arg(long, default_value_t = 500, value_name = "N")]
    pub prefetch: u16,
    /// Acknowledge every N deliveries with one multiple ack; 0 consumes without acks.
    #[arg(long, default_value_t = 50, default_value_if("protocol", "mqtt", "1"), value_name = "N")]
    pub ack_every: u32,
    /// How long to publish, including the warm-up. The default is 10 unless --messages is given.
    #[arg(long, value_parser = parse_length, value_name = "S")]
    pub seconds: Option<f64>,
    /// Stop after this many messages, over all publishers; suffixes k and M are decimal.
    #[arg(long, value_parser = parse_number, value_name = "N")]
    pub messages: Option<u64>,
    /// Messages per second per publisher, on a fixed schedule: latency counts from when a message was due. 0 is as fast as
    /// possible.
    #[arg(long, default_value = "0", value_parser = parse_rate, value_name = "R")]
    pub rate: f64,
    /// Publish at random times, as independent clients do; --rate is then the mean. The times are the same in every run.
    #[arg(long)]
    pub random_times: bool,
    /// Warm-up in seconds, excluded from the results. The default is 2, or 0 with --messages, --fill or --drain.
    #[arg(long, value_parser = parse_seconds, value_name = "S")]
    pub warmup: Option<f64>,
    /// Only publish, and leave the messages in the queues. With --drain: consume afterwards.
    #[arg(long)]
    pub fill: bool,
    /// Only consume what is in the queues, until they are empty.
    #[arg(long)]
    pub drain: bool,
    /// Do not delete the queues at the end.
    #[arg(long)]
    pub keep: bool,
    /// How long to wait, without any progress, for the last confirms and deliveries.
    #[arg(long, default_value = "30", value_parser = parse_seconds, value_name = "S")]
    pub drain_timeout: f64,
    /// When a connection is lost, reconnect to the next broker in the list and republish unconfirmed messages.
    #[arg(long)]
    pub reconnect: bool,
    /// Heartbeat interval; a connection that is silent for two intervals counts as lost. 0: no heartbeats.
    #[arg(long, default_value_t = 0, value_name = "S")]
    pub heartbeat: u16,
    /// Also open this many idle connections.
    #[arg(long, default_value_t = 0, value_name = "N")]
    pub connections_idle: u32,
    /// Threads that generate load. One is enough for several hundred thousand messages a second.
    #[arg(long, default_value_t = 1, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=THREADS_MAX))]
    pub threads: u16,
    /// IDs of broker processes on this host; the report includes their CPU time per message.
    #[arg(long, value_delimiter = ',', value_name = "PID[,PID...]")]
    pub broker_pids: Vec<u32>,
    /// Also write the report to this file, as JSON.
    #[arg(long, value_name = "FILE")]
    pub json: Option<PathBuf>,
}

/// `quorate perf declare`.
#[derive(Clone, Debug, Args, Serialize)]
pub struct DeclareArgs {
    /// Comma-separated broker addresses, assigned to connections round-robin.
    #[arg(long, default_value = URI_DEFAULT, value_name = "URI[,URI...]")]
    pub uri: UriList,
    /// Queues to declare; suffixes k and M are decimal.
    #[arg(long, default_value = "1000", value_parser = parse_number, value_name = "N")]
    pub count: u64,
    /// Connections that declare at the same time.
    #[arg(long, default_value_t = 8, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    pub connections: u16,
    /// Names of the queues; %d is replaced by a number from 0.
    #[arg(long, default_value = "perf-declare-%d", value_name = "NAME")]
    pub queue_pattern: String,
    /// Maximum number of declarations in flight per connection. By default, each waits for the previous reply.
    #[arg(long, default_value_t = 1, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    pub window: u16,
    /// Type of the queues, which are durable.
    #[arg(long, value_enum, default_value_t = QueueType::Quorum)]
    pub queue_type: QueueType,
    /// Declare exclusive queues instead: they are not durable, have no type, and are deleted with their connections.
    #[arg(long)]
    pub exclusive: bool,
    /// How long to keep the connections open after the last declaration, to measure the queues' resource usage.
    #[arg(long, value_parser = parse_seconds, value_name = "S")]
    pub hold: Option<f64>,
    /// Keep the queues; without this they are deleted, which is timed as well.
    #[arg(long)]
    pub keep: bool,
    /// Also write the report to this file, as JSON.
    #[arg(long, value_name = "FILE")]
    pub json: Option<PathBuf>,
}

/// `quorate perf connect`.
#[derive(Clone, Debug, Args, Serialize)]
pub struct ConnectArgs {
    /// Comma-separated broker addresses, assigned to connections round-robin.
    #[arg(long, default_value = URI_DEFAULT, value_name = "URI[,URI...]")]
    pub uri: UriList,
    /// Connections to open; suffixes k and M are decimal.
    #[arg(long, default_value = "1000", value_parser = parse_number, value_name = "N")]
    pub count: u64,
    /// How many to open at the same time.
    #[arg(long, default_value_t = 16, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    pub concurrency: u16,
    /// How long to keep all connections open after the last one. Without this, each is closed before the next is opened.
    #[arg(long, value_parser = parse_seconds, value_name = "S")]
    pub hold: Option<f64>,
    /// Open a channel on each connection, too.
    #[arg(long)]
    pub channel: bool,
    /// Heartbeat interval while connections are held; 0: no heartbeats.
    #[arg(long, default_value_t = 0, value_name = "S")]
    pub heartbeat: u16,
    /// Also write the report to this file, as JSON.
    #[arg(long, value_name = "FILE")]
    pub json: Option<PathBuf>,
}

/// The protocol that carries the load.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Protocol {
    /// AMQP 0-9-1.
    Amqp091,
    /// AMQP 1.0, with the addresses of RabbitMQ 4.
    Amqp10,
    /// MQTT 5 at QoS 1, with topics for queues. Needs mqtt:// or mqtts:// addresses.
    Mqtt,
}

/// The argument `x-queue-type` of a declare.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum QueueType {
    /// Quorum queues.
    Quorum,
    /// Classic queues.
    Classic,
    /// No queue type argument: the broker's default.
    None,
}

impl QueueType {
    /// The value of `x-queue-type`; `None` if the declare leaves the argument out.
    pub(crate) fn argument(self) -> Option<&'static str> {
        match self {
            QueueType::Quorum => Some("quorum"),
            QueueType::Classic => Some("classic"),
            QueueType::None => None,
        }
    }
}

impl RunArgs {
    /// Whether this run has publishers.
    pub(crate) fn publishes(&self) -> bool {
        self.publishers > 0 && (self.fill || !self.drain)
    }

    /// Whether this run has consumers.
    pub(crate) fn consumes(&self) -> bool {
        self.consumers > 0 && (self.drain || !self.fill)
    }

    /// Whether publishing and consuming are separate stages.
    pub(crate) fn is_staged(&self) -> bool {
        self.fill || self.drain
    }

    /// How long to publish, in seconds, with the warm-up; `None` if only the number of messages ends it.
    pub(crate) fn publish_seconds(&self) -> Option<f64> {
        match (self.seconds, self.messages) {
            (None, None) => Some(10.0),
            (seconds, _) => seconds,
        }
    }

    /// The length of the warm-up, in seconds, which the results leave out.
    pub(crate) fn warmup_seconds(&self) -> f64 {
        let default = if self.messages.is_some() || self.is_staged() { 0.0 } else { 2.0 };
        let warmup = self.warmup.unwrap_or(default);
        // A run shorter than its warm-up still measures something: its second half.
        self.publish_seconds().map_or(warmup, |seconds| warmup.min(seconds / 2.0))
    }

    /// How many messages a publisher may send: its share of --messages.
    pub(crate) fn quota(&self, publisher: u16) -> u64 {
        let Some(messages) = self.messages else {
            return u64::MAX;
        };
        let publishers = u64::from(self.publishers);
        messages / publishers + u64::from(u64::from(publisher) < messages % publishers)
    }

    /// The number of the queue to which a publisher publishes.
    pub(crate) fn queue_of(&self, publisher: u16) -> u32 {
        u32::from(publisher) % self.queues
    }

    /// The numbers of the queues from which a consumer consumes. If there are consumers at all, every queue has at
    /// least one.
    pub(crate) fn queues_of(&self, consumer: u16) -> Vec<u32> {
        let consumers = u32::from(self.consumers);
        if consumers >= self.queues {
            return vec![u32::from(consumer) % self.queues];
        }
        (0..self.queues).filter(|queue| queue % consumers == u32::from(consumer)).collect()
    }

    /// The number of groups within which a publisher's messages keep their order.
    pub(crate) fn group_count(&self) -> u64 {
        self.groups.map_or(1, u64::from)
    }

    /// The group of a publisher's message.
    #[inline]
    pub(crate) fn group_of(&self, sequence: u64) -> u64 {
        self.groups.map_or(0, |groups| sequence % u64::from(groups))
    }

    /// The MQTT client id of a consumer: its first topic, so that runs with different topics share no session.
    pub(crate) fn client_id(&self, consumer: u16) -> String {
        queue_name(&self.queue_pattern, consumer.into())
    }

    /// The brokers to which consumers connect.
    pub(crate) fn consumer_uris(&self) -> &UriList {
        self.consumer_uri.as_ref().unwrap_or(&self.uri)
    }

    /// Whether bodies have room for the time at which they were sent.
    pub(crate) fn carries_time(&self) -> bool {
        self.size >= crate::identity::TIME_BYTES
    }

    /// Whether bodies have room for an identity, so that every message can be followed.
    pub(crate) fn follows_messages(&self) -> bool {
        self.size >= crate::identity::STAMP_BYTES
    }
}

/// The name of a queue by its number.
pub(crate) fn queue_name(pattern: &str, number: u64) -> String {
    pattern.replace("%d", &number.to_string())
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Cli {
        #[command(flatten)]
        run: RunArgs,
    }

    fn parse(line: &str) -> RunArgs {
        Cli::try_parse_from(std::iter::once("run").chain(line.split_whitespace())).unwrap().run
    }

    #[test]
    fn messages_are_shared_out_without_rest() {
        let args = parse("--messages 10 --publishers 4");
        assert_eq!((0..4).map(|publisher| args.quota(publisher)).collect::<Vec<_>>(), [3, 3, 2, 2]);
        assert_eq!(parse("--publishers 4").quota(0), u64::MAX);
    }

    #[test]
    fn every_queue_has_a_consumer() {
        let args = parse("--queues 5 --consumers 2");
        assert_eq!(args.queues_of(0), [0, 2, 4]);
        assert_eq!(args.queues_of(1), [1, 3]);
        let args = parse("--queues 2 --consumers 5");
        assert_eq!((0..5).flat_map(|consumer| args.queues_of(consumer)).collect::<Vec<_>>(), [0, 1, 0, 1, 0]);
    }

    #[test]
    fn the_warm_up_fits_the_kind_of_run() {
        assert_eq!(parse("").warmup_seconds(), 2.0);
        assert_eq!(parse("--messages 1000").warmup_seconds(), 0.0);
        assert_eq!(parse("--seconds 2").warmup_seconds(), 1.0);
        assert_eq!(parse("--fill --seconds 20").warmup_seconds(), 0.0);
        assert_eq!(parse("--messages 1000 --warmup 1").warmup_seconds(), 1.0);
    }

    #[test]
    fn stages_are_chosen_by_fill_and_drain() {
        let sides = |line: &str| (parse(line).publishes(), parse(line).consumes());
        assert_eq!(sides(""), (true, true));
        assert_eq!(sides("--fill"), (true, false));
        assert_eq!(sides("--drain"), (false, true));
        assert_eq!(sides("--fill --drain"), (true, true));
        assert_eq!(sides("--publishers 0"), (false, true));
    }
}
