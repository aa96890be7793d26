//! `quorate backup restore-queue`: checks the whole archive, then sends one queue's messages to a running cluster.

use std::{fs::File, io::Read, os::unix::fs::FileExt, path::PathBuf, time::Duration};

use anyhow::{Context, Result, ensure};
use bytes::BufMut;
use ctl::{Client, part, progress::Progress};
use management::{RESTORE_BYTES_MAX, RESTORE_MESSAGES_MAX};
use replication::{
    clock,
    restore::{Contents, Part},
};
use serde_json::json;
use types::{Blob, MessageRef};

const TIMEOUT: Duration = Duration::from_secs(120);
/// The size of a request that has more than one message. Unit: bytes.
const BATCH_BYTES: usize = 2 * 1024 * 1024;

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The backup; a file, since it is read twice
    file: PathBuf,
    /// The queue's name in the backup
    queue: String,
    /// Its virtual host, which has to exist in the cluster
    #[arg(long, default_value = "/")]
    vhost: String,
    /// Restore into a queue of this name, without the bindings
    #[arg(long, value_name = "NAME", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    into: Option<String>,
    /// Accept that delayed messages are delivered at once
    #[arg(long)]
    ignore_delays: bool,
    /// Also add the messages that an earlier run has restored into this queue, as after a purge; once for each number
    #[arg(long, value_name = "NUMBER", num_args = 0..=1, require_equals = true, default_missing_value = "1")]
    again: Option<u16>,
    #[command(flatten)]
    target: ctl::Target,
}

/// The blobs of one group in an archive.
struct Blobs {
    file: File,
    /// The index, the end and the size of each, ascending.
    places: Vec<(u64, u64, usize)>,
    last: Option<(u64, Blob)>,
}

impl Args {
    pub(super) fn run(&self) -> Result<()> {
        let Args { file, queue: name, vhost, .. } = self;
        ensure!(file.is_file(), "{} is not a file", file.display());
        let (client, source) = (Client::new(&self.target, TIMEOUT)?, super::open(file)?);
        let mut blobs = Blobs { file: source.get_ref().file.try_clone()?, places: Vec::new(), last: None };
        let mut contents = Contents::open(source)?;
        let queue = self.find_queue(&contents)?;
        ensure!(
            exists(&client, &format!("vhosts/{}", part(vhost)))?,
            "the cluster has no virtual host '{vhost}': add it first"
        );
        let mut messages = None;
        contents.read_shards(clock::now(), &mut |group, part| {
            match part {
                _ if group != queue.group => {}
                Part::Blob { index, blob, end } => blobs.places.push((index, end, blob.as_bytes().len())),
                Part::State(queues) => {
                    messages =
                        Some((queues.messages_of(queue.id), queues.stats(queue.id).map_or(0, |stats| stats.delayed)))
                }
            }
            Ok(())
        })?;
        let (messages, delayed) = messages.context("the backup lacks the queue's group")?;
        ensure!(
            delayed == 0 || self.ignore_delays,
            "the queue's delayed messages ({delayed}) would be delivered at once: add --ignore-delays, or use `quorate restore`"
        );
        let name = self.into.as_ref().unwrap_or(name);
        let path = format!("{}/{}", part(vhost), part(name));
        let (mut definition, mut bindings) = management::queue_definitions(&contents.metadata, &queue);
        let is_new = !exists(&client, &format!("queues/{path}"))?;
        if is_new {
            definition["name"] = json!(name);
            client.post_for("definitions", &json!({"queues": [definition]}))?;
            ensure!(
                exists(&client, &format!("queues/{path}"))?,
                "cannot declare a queue '{name}': choose another name with --into"
            );
        }
        bindings.retain(|_| self.into.is_none());
        let run = u64::from(self.again.unwrap_or(0));
        let path =
            format!("quorate/restore/{path}?source={}", contents.manifest().id ^ queue.id.0 ^ run.reverse_bits());
        let sent = send(&client, &path, &mut blobs, messages);
        // Late, so that new messages come behind the old ones. But also after a failure: the next run finds the queue.
        let bound = is_new.then(|| client.post_for("definitions", &json!({"bindings": bindings}))).transpose();
        let count = sent.context("not all messages are restored; fix the cause and repeat the command")?;
        println!("Messages sent to '{name}': {count}. It skips those of an earlier run, and its length limit applies.");
        println!("If they were purged or consumed since such a run, --again={} adds them once more.", run + 1);
        bound.map(drop).context("cannot restore all bindings")
    }

    fn find_queue(&self, contents: &Contents<impl Read>) -> Result<metadata::Queue> {
        let Args { queue: name, vhost, .. } = self;
        let queue = contents.metadata.queue(vhost.as_bytes(), name.as_bytes()).filter(|queue| !queue.is_local());
        let queue = queue.with_context(|| {
            format!(
                "the backup has no durable queue '{name}' in virtual host '{vhost}'; see `quorate backup verify --list`"
            )
        })?;
        ensure!(!queue.is_state(), "'{name}' is the state of MQTT, which only `quorate restore` brings back");
        ensure!(!queue.is_stream(), "'{name}' is a stream, which keeps its offsets only through `quorate restore`");
        ensure!(
            !contents.manifest().left_out.contains(&queue.group.0),
            "the backup has left out the messages of '{name}', whose group was unavailable: use an earlier backup"
        );
        Ok(queue.clone())
    }
}

fn exists(client: &Client, path: &str) -> Result<bool, ctl::Error> {
    match client.get(&format!("{path}?columns=name")) {
        Err(ctl::Error::NotFound(_)) => Ok(false),
        found => found.map(|_| true),
    }
}

/// Returns the number of messages.
fn send(
    client: &Client,
    path: &str,
    blobs: &mut Blobs,
    messages: impl Iterator<Item = MessageRef> + Clone,
) -> Result<u64> {
    let (total, mut progress) = (u64::try_from(messages.clone().count())?, Progress::start());
    let (mut body, mut first, mut bytes) = (Vec::new(), 0, 0);
    for (position, message) in (0_u64..).zip(messages) {
        let record = blobs.read(message.index)?.kept_record(message.slot).context("the backup lacks a message")?;
        ensure!(
            record.len() + 4 <= RESTORE_BYTES_MAX,
            "a message of {} bytes is too large: use `quorate restore`",
            record.len()
        );
        let is_full =
            body.len() + record.len() > BATCH_BYTES || usize::try_from(position - first)? == RESTORE_MESSAGES_MAX;
        if is_full && !body.is_empty() {
            client.post_bytes(&format!("{path}&position={first}"), &body)?;
            (first, bytes) = (position, bytes + u64::try_from(body.len())?);
            body.clear();
            progress.update(bytes, position, total);
        }
        body.put_u32_le(record.len().try_into()?);
        body.put_slice(&record);
    }
    client.post_bytes(&format!("{path}&position={first}"), &body)?;
    Ok(total)
}

impl Blobs {
    fn read(&mut self, index: u64) -> Result<&Blob> {
        let blob = match self.last.take() {
            Some((last, blob)) if last == index => blob,
            _ => {
                let at = self.places.binary_search_by_key(&index, |place| place.0).ok();
                let (_, end, size) = self.places[at.context("the backup lacks a message")?];
                let mut bytes = vec![0; size];
                self.file.read_exact_at(&mut bytes, end - u64::try_from(size)?)?;
                Blob::from_bytes(bytes.into())?
            }
        };
        Ok(&self.last.insert((index, blob)).1)
    }
}
