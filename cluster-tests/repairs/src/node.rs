//! The broker's commands, and a data directory that a real node has filled with confirmed messages.

use std::{
    cell::OnceCell,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    time::Duration,
};

use anyhow::{Context, Result};
use harness::{Process, free_address};
use serde_json::{Value, json};
use ureq::{Agent, http::Request};

use crate::files::Files;

/// The number of messages that each of the node's three runs confirms.
const MESSAGES_PER_RUN: usize = 12;
pub(crate) const MESSAGES: usize = 3 * MESSAGES_PER_RUN;
/// The login `guest`, `guest`.
const LOGIN: &str = "Basic Z3Vlc3Q6Z3Vlc3Q=";
const DEADLINE: Duration = Duration::from_secs(120);

pub(crate) struct Broker {
    binary: PathBuf,
    /// For AMQP, HTTP and peers.
    addresses: [String; 3],
    data: OnceCell<Files>,
}

impl Broker {
    pub(crate) fn new(binary: &Path) -> Self {
        Broker { binary: binary.to_owned(), addresses: [(); 3].map(|()| free_address()), data: OnceCell::new() }
    }

    pub(crate) fn command(&self, words: &[&str]) -> Command {
        let mut command = Command::new(&self.binary);
        command.args(words).stdin(Stdio::null());
        command
    }

    /// Prepares a command that takes the node's settings.
    pub(crate) fn for_node(&self, subcommand: &str, data: &Path) -> Command {
        let mut command = self.command(&[subcommand, "--name", "node", "--storage-memory-mb", "32"]);
        for (flag, address) in ["--amqp", "--http", "--peer"].into_iter().zip(&self.addresses) {
            command.arg(flag).arg(address);
        }
        command.env("QUORATE_LISTEN_PROMETHEUS", "off").env("QUORATE_CLUSTER_SHARDS", "2");
        command.arg("--data-dir").arg(data);
        command
    }

    /// Writes the data directory of a node that was killed. Each start has written the messages before it to tables, and the last
    /// ones are in the write-ahead log.
    pub(crate) fn write_data(&self, data: &Path) -> Result<()> {
        if let Some(files) = self.data.get() {
            return files.write(data);
        }
        for _ in 0..MESSAGES / MESSAGES_PER_RUN {
            let _node = self.start(data)?;
            self.request("PUT", "/api/queues/%2F/kept", &json!({"durable": true}))?;
            for number in 0..MESSAGES_PER_RUN {
                // Each fourth is large enough for a blob file.
                let payload = "x".repeat(if number % 4 == 0 { 5000 } else { 3000 });
                let message = json!({
                    "routing_key": "kept", "payload": payload, "payload_encoding": "string", "properties": {"delivery_mode": 2},
                });
                self.request("POST", "/api/exchanges/%2F/amq.default/publish", &message)?;
            }
        }
        let files = Files::read(data)?;
        self.data.get_or_init(|| files).write(data)
    }

    fn start(&self, data: &Path) -> Result<Process> {
        let log = tempfile::NamedTempFile::new()?;
        let node = Process::spawn(&mut self.for_node("server", data), log.path())?;
        let ask = |path| self.request("GET", path, &Value::Null);
        node.until(DEADLINE, || ask("/health/ready").and_then(|()| ask("/api/whoami")))?;
        Ok(node)
    }

    fn request(&self, method: &str, path: &str, body: &Value) -> Result<()> {
        let agent = Agent::from(Agent::config_builder().proxy(None).timeout_global(Some(DEADLINE)).build());
        let request = Request::builder().method(method).uri(format!("http://{}{path}", self.addresses[1]));
        let request = request.header("authorization", LOGIN).header("content-type", "application/json");
        let answer =
            if body.is_null() { agent.run(request.body(())?) } else { agent.run(request.body(body.to_string())?) };
        answer.map(drop).with_context(|| format!("{method} {path}"))
    }
}
