//! `quorate backup` and `quorate restore`: the commands that read an archive (ADR 0060).
#![expect(clippy::print_stdout, reason = "a command line tool")]

mod one_queue;
mod opener;
mod promotion;
pub(crate) mod replicas;
mod restore;
mod salvage;
mod source;

use std::{
    io::{self, Read},
    path::{Path, PathBuf},
    process::ExitCode,
};

use anyhow::Result;
use ctl::progress::{size, utc};
use replication::{
    clock,
    restore::{Contents, Part, Totals},
};

pub(crate) use self::restore::{Restore, refuse_unfinished};
use self::source::Keys;

#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    /// Reads a whole backup, checks it, and says what it contains
    Verify {
        /// The backup, a directory of rounds, or - for standard input
        file: PathBuf,
        /// Also list each durable queue and stream: virtual host, name, type and messages
        #[arg(long)]
        list: bool,
        #[command(flatten)]
        keys: Keys,
    },
    /// Adds the messages of one queue in a backup to a running cluster, and declares the queue if it is missing
    RestoreQueue(Box<one_queue::Args>),
    /// Writes all that can be read of a damaged or set-aside store into a backup, and says what is missing
    Salvage(salvage::Args),
}

impl Command {
    pub(crate) fn run(&self) -> Result<ExitCode> {
        match self {
            Command::Verify { file, list, keys } => verify(file, keys, *list)?,
            Command::RestoreQueue(args) => args.run()?,
            Command::Salvage(args) => args.run()?,
        }
        Ok(ExitCode::SUCCESS)
    }
}

fn verify(path: &Path, keys: &Keys, lists: bool) -> Result<()> {
    let (mut contents, mut depths) = (Contents::open(source::open(path, keys)?.0)?, Vec::new());
    let totals = contents.read_shards(clock::now(), &mut |_, part| {
        if let (Part::State(queues), true) = (part, lists) {
            depths.extend(queues.queues().filter_map(|id| {
                queues.stats(id).map(|stats| (id, stats.ready + stats.delayed + stats.dead_letters.parked))
            }));
        }
        Ok(())
    })?;
    let row = |(id, depth): (_, u64)| {
        let queue = contents
            .metadata
            .queue_by_id(id)
            .filter(|queue| !queue.is_history || contents.metadata.is_holding(queue))?;
        let kind = if queue.is_history { "exchange" } else { queue.type_name() };
        let [vhost, name] = [&queue.vhost, &queue.name].map(|name| name.to_string().escape_debug().to_string());
        let is_left_out = contents.manifest().left_out.contains(&queue.group.0);
        let depth = match (is_left_out, depth, contents.without_body().get(&id)) {
            (true, 0, _) => "left out".to_owned(),
            (true, ..) => format!("{depth} of an older round"),
            (false, _, Some(lost)) => format!("{depth}, and {lost} lost"),
            (false, _, None) => depth.to_string(),
        };
        Some(format!("{vhost}\t{name}\t{kind}\t{depth}\n"))
    };
    let mut rows: Vec<_> = depths.into_iter().filter_map(row).collect();
    rows.sort();
    if lists {
        rows.insert(0, "vhost\tname\ttype\tmessages\n".to_owned());
    }
    let verdict = match contents.manifest() {
        manifest if manifest.left_out.is_empty() && contents.without_body().is_empty() => "complete and undamaged",
        manifest if manifest.origin.is_some() => "partial",
        _ => "undamaged",
    };
    let text = format!("{}{}The backup is {verdict}.\n", rows.concat(), describe(&contents, totals));
    // A reader such as `head` may stop early.
    io::Write::write_all(&mut io::stdout(), text.as_bytes()).ok();
    Ok(())
}

fn describe(contents: &Contents<impl Read>, Totals { bytes, messages, overdue }: Totals) -> String {
    let (manifest, metadata) = (contents.manifest(), &contents.metadata);
    let durable = || metadata.queues().filter(|queue| !queue.is_local() && !queue.is_history);
    let streams = durable().filter(|queue| queue.is_stream()).count();
    let (name, time, bytes) = (manifest.cluster_name.escape_debug(), utc(manifest.time_ms), size(bytes));
    let (vhosts, users, queues) = (metadata.vhosts().count(), metadata.users().count(), durable().count() - streams);
    let mut text = format!("Backup of the cluster '{name}' at {time}, {bytes}\n");
    text += &format!(
        "Virtual hosts: {vhosts}, users: {users}, durable queues: {queues}, streams: {streams}, messages: {messages}\n"
    );
    if !manifest.left_out.is_empty() {
        let groups = &manifest.left_out;
        let count = durable().filter(|queue| groups.contains(&queue.group.0)).count();
        let fate = if manifest.origin.is_some() { "with older messages or none" } else { "without their messages" };
        text += &format!(
            "INCOMPLETE: the unavailable groups {groups:?} are left out. Queues and streams {fate}: {count}\n"
        );
    }
    let lost = contents.without_body();
    if !lost.is_empty() {
        let (queues, messages) = (lost.len(), lost.values().sum::<u64>());
        text += &format!(
            "INCOMPLETE: messages without a body: {messages}. Their queues and streams, which `verify --list` names: {queues}\n"
        );
    }
    if overdue > 0 {
        text +=
            &format!("Messages past their TTL or maximum age, which expire when a restored node starts: {overdue}\n");
    }
    text
}
