//! `quorate perf agents`: the agents of OpenStack connect all at once, as they do when their node is lost. Each declares what
//! oslo.messaging declares, and waits for each answer. In the end each must get a cast and a fanout.

use std::{
    future::poll_fn,
    path::PathBuf,
    process::ExitCode,
    sync::Arc,
    time::{Duration, Instant},
};

use amqp_codec::{
    content::{Content, encode_message},
    frame::FrameKind,
    methods::{basic, exchange, queue},
};
use anyhow::{Context, Result, ensure};
use bytes::{Bytes, BytesMut};
use tokio::{
    sync::Semaphore,
    task::JoinSet,
    time::{sleep, timeout},
};
use types::{FieldTable, FieldValue, ShortStr};

use crate::{
    args::{QueueType, URI_DEFAULT},
    client::{CHANNEL, Client},
    report_file::ReportFile,
    topology::{self, consume, table},
    uri::UriList,
};

/// The pause of oslo.messaging before it connects again.
const RETRY: Duration = Duration::from_secs(1);
/// The time that an agent has for its messages: half of that after which a call of oslo.messaging fails.
const REACH: Duration = Duration::from_secs(30);
const EXCHANGE: &str = "perf-agents";
/// The time after which oslo.messaging lets unused reply and fanout queues expire.
const EXPIRES_MS: i64 = 1_800_000;

/// `quorate perf agents`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct AgentsArgs {
    /// Comma-separated broker addresses, assigned to agents round-robin.
    #[arg(long, default_value = URI_DEFAULT, value_name = "URI[,URI...]")]
    uri: UriList,
    /// Number of agents, each with a connection and a reply queue. The queues are not deleted afterwards.
    #[arg(long, default_value_t = 2000, value_name = "N")]
    count: u16,
    /// RPC servers per agent. Each has a connection, a shared queue, its own queue, and a fanout.
    #[arg(long, default_value_t = 1, value_name = "N")]
    topics: u8,
    /// Use quorum queues, and one stream per fanout, instead of transient queues.
    #[arg(long)]
    replicated: bool,
    /// Maximum number of connections that declare concurrently.
    #[arg(long, default_value_t = 500, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    concurrency: u16,
    /// Timeout in seconds.
    #[arg(long, default_value_t = 300, value_name = "SECONDS")]
    timeout: u64,
    /// Keep the connections open for this many seconds.
    #[arg(long, default_value_t = 0, value_name = "SECONDS")]
    hold: u64,
    /// Also write the report to this file, as JSON.
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
}

/// One connection of an agent: that of a topic, or that for replies.
#[derive(Clone, Copy)]
struct Listener {
    agent: u16,
    topic: Option<u8>,
}

impl Listener {
    fn queue(self) -> String {
        self.topic.map_or_else(|| format!("perf-reply_{}", self.agent), |topic| format!("perf-{topic}.{}", self.agent))
    }

    /// Waits for its message with this body, and for that of its fanout.
    async fn hear(self, mut client: Client, body: Bytes) -> Result<Client> {
        let mut missing = 1 + u8::from(self.topic.is_some());
        while missing > 0 {
            match client.link.input.next_frame()? {
                Some(frame) => missing -= u8::from(frame.kind == FrameKind::Body && frame.payload == body),
                None => poll_fn(|cx| client.link.poll_fill(cx)).await?,
            }
        }
        client.link.push_method(CHANNEL, &basic::Ack { delivery_tag: 0, multiple: true });
        poll_fn(|cx| client.link.poll_flush(cx)).await?;
        Ok(client)
    }
}

pub(crate) async fn run(args: AgentsArgs) -> Result<ExitCode> {
    let (file, begin) = (ReportFile::open(args.json.as_deref())?, Instant::now());
    let (args, patience) = (Arc::new(args.clone()), Duration::from_secs(args.timeout));
    let (mut control, turns) = (topology::connect(&args.uri).await?, Arc::new(Semaphore::new(args.concurrency.into())));
    let topics = (0..args.topics).map(Some).chain([None]);
    let listeners = (0..args.count).flat_map(|agent| topics.clone().map(move |topic| Listener { agent, topic }));
    let tasks: JoinSet<_> = listeners.map(|one| Arc::clone(&args).insist(one, Arc::clone(&turns))).collect();
    let all = timeout(patience, tasks.join_all()).await.context("not all agents started in time: raise --timeout")?;
    let (declared, connections) = (begin.elapsed(), all.len());
    let retries = all.iter().map(|(.., retries)| retries).sum::<u32>();
    let all =
        timeout(patience, args.reach(&mut control, all)).await.context("the broker does not accept messages")??;
    let (seconds, deaf) = (begin.elapsed().as_secs_f64(), connections - all.len());
    ensure!(
        deaf == 0,
        "all agents declared in {declared:.1?}, but {deaf} of {connections} connections received no message within {REACH:?}"
    );
    println!(
        "opened {} connections of {} agents and reached each in {seconds:.2} s, after {retries} retries",
        all.len(),
        args.count
    );
    let report =
        serde_json::json!({"seconds": seconds, "per_second": f64::from(args.count) / seconds, "retries": retries});
    file.map(|file| file.write(&report)).transpose()?;
    sleep(Duration::from_secs(args.hold)).await;
    Ok(ExitCode::SUCCESS)
}

impl AgentsArgs {
    /// Tries until the listener consumes. Returns it with its connection and the number of its retries.
    async fn insist(self: Arc<Self>, listener: Listener, turns: Arc<Semaphore>) -> (Listener, Client, u32) {
        let mut retries = 0;
        loop {
            let turn = turns.acquire().await;
            match self.listen(listener).await {
                Ok(client) => return (listener, client, retries),
                Err(error) if listener.agent == 0 => crate::progress::tell(&format!("{error:#}")),
                Err(_) => {}
            }
            drop(turn);
            retries += 1;
            sleep(RETRY).await;
        }
    }

    async fn listen(&self, listener: Listener) -> Result<Client> {
        let mut client = topology::connect(&self.uri.only(listener.agent.into())).await?;
        client.call(CHANNEL, &basic::Qos { prefetch_size: 0, prefetch_count: 50, global: false }).await?;
        let lasting = if self.replicated { table("x-queue-type", "quorum") } else { FieldTable::default() };
        let mut expiring = lasting.clone();
        expiring.push(ShortStr::from_static("x-expires"), FieldValue::I64(EXPIRES_MS));
        let Some(topic) = listener.topic else {
            self.subscribe(&mut client, None, &listener.queue(), expiring).await?;
            return Ok(client);
        };
        for queue in [format!("perf-{topic}"), listener.queue()] {
            self.subscribe(&mut client, Some((EXCHANGE, "topic")), &queue, lasting.clone()).await?;
        }
        let (fanout, own) = (fanout(topic), format!("{}_fanout", listener.queue()));
        let (queue, arguments) =
            if self.replicated { (&fanout, table("x-queue-type", "stream")) } else { (&own, expiring) };
        self.subscribe(&mut client, Some((&fanout, "fanout")), queue, arguments).await?;
        Ok(client)
    }

    async fn subscribe(
        &self,
        client: &mut Client,
        source: Option<(&str, &'static str)>,
        name: &str,
        arguments: FieldTable,
    ) -> Result<()> {
        let (queue, durable, none) = (ShortStr::truncated(name), self.replicated, FieldTable::default);
        client
            .call(CHANNEL, &queue::Declare { durable, arguments, ..topology::durable(name, QueueType::None)? })
            .await?;
        if let Some((name, kind)) = source {
            let exchange = ShortStr::truncated(name);
            let declare = exchange::Declare {
                exchange: exchange.clone(),
                type_: ShortStr::from_static(kind),
                passive: false,
                durable,
                auto_delete: kind == "fanout",
                internal: false,
                no_wait: false,
                arguments: none(),
            };
            client.call(CHANNEL, &declare).await?;
            let bind = queue::Bind {
                queue: queue.clone(),
                exchange,
                routing_key: queue.clone(),
                no_wait: false,
                arguments: none(),
            };
            client.call(CHANNEL, &bind).await?;
        }
        client.call(CHANNEL, &consume(queue, none())).await.map(drop)
    }

    /// Sends each listener a message and each topic a fanout, and returns the connections that have got theirs in time.
    async fn reach(&self, control: &mut Client, all: Vec<(Listener, Client, u32)>) -> Result<Vec<Client>> {
        let direct = all.iter().map(|(one, ..)| (one.topic.map_or("", |_| EXCHANGE).to_owned(), one.queue()));
        let (mut frames, body) = (BytesMut::new(), [Bytes::from(std::process::id().to_string())]);
        for (exchange, key) in direct.chain((0..self.topics).map(|topic| (fanout(topic), String::new()))) {
            let [exchange, routing_key] = [exchange, key].map(|name| ShortStr::truncated(&name));
            let publish = basic::Publish { exchange, routing_key, mandatory: false, immediate: false };
            encode_message(&mut frames, CHANNEL, 0, &publish, &Content { properties: &[0, 0], body: &body });
        }
        control.link.push_bytes(&frames);
        poll_fn(|cx| control.link.poll_flush(cx)).await?;
        let hear = |(listener, client, _): (Listener, _, _)| timeout(REACH, listener.hear(client, body[0].clone()));
        let heard = all.into_iter().map(hear).collect::<JoinSet<_>>().join_all().await;
        heard.into_iter().flatten().collect()
    }
}

fn fanout(topic: u8) -> String {
    format!("perf-{topic}_fanout")
}
