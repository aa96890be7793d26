//! `quorate backup restore-queue`: checks the whole archive, then sends one queue's messages to a running cluster.

use std::{
    hash::{DefaultHasher, Hasher},
    io::Read,
    path::PathBuf,
    time::Duration,
};

use anyhow::{Context, Result, bail, ensure};
use archive::{Item, Manifest, Reader};
use bytes::{BufMut, Bytes};
use ctl::{
    Client, part,
    progress::{Progress, parse_utc},
};
use management::{RESTORE_BYTES_MAX, RESTORE_MESSAGES_MAX};
use replication::{
    clock,
    restore::{Contents, Part},
};
use serde_json::json;
use types::{Blob, GroupId, MessageRef};

use super::{
    promotion,
    source::{Keys, Rereadable, is_directory},
};

const TIMEOUT: Duration = Duration::from_secs(120);
/// The size of a request that has more than one message. Unit: bytes.
const BATCH_BYTES: usize = 2 * 1024 * 1024;

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// The backup, a directory of rounds, or - for standard input. A pipe is copied to an encrypted temporary file, since it is read twice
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
    /// Leave out the messages that this earlier backup or directory of the same cluster has, such as the one that was promoted
    #[arg(long, value_name = "BACKUP")]
    since: Option<PathBuf>,
    /// The time of the round in --since, if it is not the one from which the cluster was promoted
    #[arg(long, value_name = "TIME", requires = "since", value_parser = parse_utc)]
    since_at: Option<u64>,
    /// As --identity, for --since
    #[arg(long, value_name = "FILE", requires = "since")]
    since_identity: Vec<PathBuf>,
    #[command(flatten)]
    keys: Keys,
    #[command(flatten)]
    target: ctl::Target,
}

/// The blobs of one group, in a second pass through the archive.
struct Blobs<'a> {
    reader: Reader<Box<dyn Read + 'a>>,
    last: Option<(u64, Blob)>,
}

/// The messages that an earlier backup has in a queue.
#[derive(Default)]
struct Earlier {
    /// That of the backup; zero if there is none.
    id: u64,
    /// Ascending, each with the hash of its record: after a forced recovery a place may have another message.
    messages: Vec<(MessageRef, u64)>,
}

impl Args {
    pub(super) fn run(&self) -> Result<()> {
        let Args { file, queue: name, vhost, .. } = self;
        // The last round changes, so a repeated command would add the messages of another.
        ensure!(
            self.keys.at.is_some() || !is_directory(file),
            "name the time of a round with --at; `quorate ctl backup rounds` lists them"
        );
        let client = Client::new(&self.target, TIMEOUT)?;
        let mut source = Rereadable::open(file, &self.keys)?;
        let mut contents = Contents::open(source.read(true)?)?;
        let queue = self.find_queue(&contents)?;
        ensure!(
            exists(&client, &format!("vhosts/{}", part(vhost)))?,
            "the cluster has no virtual host '{vhost}': add it first"
        );
        let (messages, delayed) = messages_of(&mut contents, &queue)?;
        ensure!(
            delayed == 0 || self.ignore_delays,
            "the queue's delayed messages ({delayed}) would be delivered at once: add --ignore-delays, or use `quorate restore`"
        );
        let name = self.into.as_ref().unwrap_or(name);
        let path = format!("{}/{}", part(vhost), part(name));
        let (mut definition, mut bindings) = management::queue_definitions(&contents.metadata, &queue);
        let manifest = contents.manifest().clone();
        let lost = contents.without_body().get(&queue.id).copied();
        drop(contents);
        let earlier = self.earlier(&client, &queue)?;
        let mut blobs = Blobs::open(&mut source, &manifest, queue.group)?;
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
        let origin = manifest.id ^ earlier.id.rotate_left(1) ^ queue.id.0 ^ run.reverse_bits();
        let path = format!("quorate/restore/{path}?source={origin}");
        let sent = send(&client, &path, &mut blobs, messages, &earlier);
        // Late, so that new messages come behind the old ones. But also after a failure: the next run finds the queue.
        let bound = is_new.then(|| client.post_for("definitions", &json!({"bindings": bindings}))).transpose();
        let count = sent.context("not all messages are restored; fix the cause and repeat the command")?;
        println!("Messages sent to '{name}': {count}. It skips those of an earlier run, and its length limit applies.");
        if let Some(lost) = lost {
            println!("INCOMPLETE: messages whose bodies the round lacks: {lost}");
        }
        if manifest.left_out.contains(&queue.group.0) {
            println!(
                "INCOMPLETE: the round has older messages of the queue or none, since its Raft group is left out."
            );
        }
        println!("If they were purged or consumed since such a run, --again={} adds them once more.", run + 1);
        bound.map(drop).context("cannot restore all bindings")
    }

    fn earlier(&self, client: &Client, queue: &metadata::Queue) -> Result<Earlier> {
        let Some(path) = &self.since else { return Ok(Earlier::default()) };
        let promoted_ms =
            (is_directory(path) && self.since_at.is_none()).then(|| promotion::time_ms(client)).transpose()?;
        // What that round lacks is sent, so it need not be whole.
        let keys = Keys {
            identity: self.since_identity.clone(),
            at: self.since_at.or(promoted_ms),
            partial: promoted_ms.is_some(),
        };
        let cannot_read = || format!("cannot read --since {}, whose key belongs in --since-identity", path.display());
        let mut source = Rereadable::open(path, &keys).context("cannot find the backup or round of --since")?;
        let mut contents = Contents::open(source.read(true).with_context(cannot_read)?).with_context(cannot_read)?;
        let manifest = contents.manifest().clone();
        ensure!(
            promoted_ms.is_none_or(|time_ms| time_ms == manifest.time_ms),
            "{} lacks the round from which the cluster was promoted: name that directory, or add --since-at",
            path.display()
        );
        let mut earlier = Earlier { id: manifest.id, messages: Vec::new() };
        let Some(queue) = contents.metadata.queue_by_id(queue.id).cloned() else { return Ok(earlier) };
        let (messages, _) = messages_of(&mut contents, &queue)?;
        drop(contents);
        let mut blobs = Blobs::open(&mut source, &manifest, queue.group)?;
        for message in messages {
            earlier.messages.push((message, hash(&blobs.record(message)?)));
        }
        Ok(earlier)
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
            self.keys.partial || !contents.manifest().left_out.contains(&queue.group.0),
            "the backup has left out the messages of '{name}', whose group was unavailable: use an earlier backup"
        );
        Ok(queue.clone())
    }
}

/// Reads the rest of an archive. Returns the messages of a queue, and how many of them are delayed.
fn messages_of(
    contents: &mut Contents<Box<dyn Read + '_>>,
    queue: &metadata::Queue,
) -> Result<(impl Iterator<Item = MessageRef> + Clone + use<>, u64)> {
    let mut messages = None;
    contents.read_shards(clock::now(), &mut |group, part| {
        if let Part::State(queues) = part
            && group == queue.group
        {
            messages = Some((queues.messages_of(queue.id), queues.stats(queue.id).map_or(0, |stats| stats.delayed)));
        }
        Ok(())
    })?;
    messages.context("the backup lacks the queue's group")
}

fn hash(record: &[u8]) -> u64 {
    let mut hasher = DefaultHasher::new();
    hasher.write(record);
    hasher.finish()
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
    blobs: &mut Blobs<'_>,
    messages: impl Iterator<Item = MessageRef> + Clone,
    earlier: &Earlier,
) -> Result<u64> {
    let (total, mut progress) = (u64::try_from(messages.clone().count())?, Progress::start());
    let (mut body, mut first, mut position, mut bytes) = (Vec::new(), 0, 0_u64, 0);
    for (done, message) in (0..).zip(messages) {
        let record = blobs.record(message)?;
        let place = earlier.messages.binary_search_by_key(&message, |(message, _)| *message);
        if place.is_ok_and(|place| earlier.messages[place].1 == hash(&record)) {
            continue;
        }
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
            progress.update(bytes, done, total);
        }
        body.put_u32_le(record.len().try_into()?);
        body.put_slice(&record);
        position += 1;
    }
    client.post_bytes(&format!("{path}&position={first}"), &body)?;
    Ok(position)
}

impl<'a> Blobs<'a> {
    /// Skips the groups before this one. `checked` is the manifest of the first pass.
    fn open(source: &'a mut Rereadable, checked: &Manifest, group: GroupId) -> Result<Self> {
        let mut reader = Reader::open(source.read(false)?)?;
        ensure!(reader.manifest() == checked, "the backup was overwritten while it was read: repeat the command");
        for _ in 0..group.0 {
            while reader.next_item()?.is_some_and(|item| item != Item::End) {}
        }
        Ok(Blobs { reader, last: None })
    }

    /// Returns a message's record. Messages must be asked for in ascending order.
    fn record(&mut self, message: MessageRef) -> Result<Bytes> {
        self.read(message.index)?.kept_record(message.slot).context("the backup lacks a message")
    }

    fn read(&mut self, index: u64) -> Result<&Blob> {
        let blob = match self.last.take() {
            Some((last, blob)) if last == index => blob,
            _ => self.skip_to(index)?,
        };
        Ok(&self.last.insert((index, blob)).1)
    }

    fn skip_to(&mut self, wanted: u64) -> Result<Blob> {
        loop {
            match self.reader.next_item()? {
                Some(Item::Blob(index, bytes)) if index == wanted => return Ok(Blob::from_bytes(bytes)?),
                Some(Item::Blob(..) | Item::Segment(..) | Item::Live(_)) => {}
                Some(Item::End) | None => bail!("the backup lacks a message"),
            }
        }
    }
}
