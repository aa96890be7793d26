//! Makes the files that the corpora start with: real encodings, so that a fuzzer need not guess what bytes mean
//! anything.
//!
//! `cargo run --bin seeds` writes them. Files whose layout a later version has changed are still inputs; they stay.

use std::{fs, path::Path};

use anyhow::{Context, Result};

mod amqp;
mod amqp10;
mod archives;
mod http;
mod links;
mod metadata;
mod mqtt;
mod queues;
mod raft;
mod stomp;
mod websocket;

/// A file of a corpus.
#[derive(Clone, Debug)]
pub struct Seed {
    /// The name of the target that the file is for.
    pub target: &'static str,
    /// The file's name.
    pub name: String,
    /// The file's content.
    pub bytes: Vec<u8>,
}

impl Seed {
    fn new(target: &'static str, name: impl Into<String>, bytes: impl Into<Vec<u8>>) -> Self {
        Seed { target, name: name.into(), bytes: bytes.into() }
    }
}

/// Returns all seeds. `golden` is the folder in which the replication crate keeps what earlier versions wrote.
///
/// # Errors
/// When a file in `golden` cannot be read.
pub fn all(golden: &Path) -> Result<Vec<Seed>> {
    let mut seeds = amqp::seeds();
    seeds.extend(amqp10::seeds());
    seeds.extend(archives::seeds()?);
    seeds.extend(http::seeds());
    seeds.extend(links::seeds());
    seeds.extend(metadata::seeds());
    seeds.extend(mqtt::seeds());
    seeds.extend(queues::seeds());
    seeds.extend(raft::seeds(golden)?);
    seeds.extend(stomp::seeds());
    seeds.extend(websocket::seeds());
    Ok(seeds)
}

/// Writes all seeds into the folder of corpora.
///
/// # Errors
/// When a file cannot be read or written.
pub fn write(corpus: &Path, golden: &Path) -> Result<()> {
    for Seed { target, name, bytes } in all(golden)? {
        let folder = corpus.join(target);
        fs::create_dir_all(&folder).with_context(|| format!("cannot make {}", folder.display()))?;
        fs::write(folder.join(&name), bytes).with_context(|| format!("cannot write {target}/{name}"))?;
    }
    Ok(())
}
