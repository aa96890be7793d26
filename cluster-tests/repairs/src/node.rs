//! The broker's commands, and a data directory that a real node has filled with confirmed messages.

use std::{
    cell::OnceCell,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use ureq::{Agent, http::Request};

use crate::files::Files;

/// The number of messages that each of the node's three runs confirms.
const MESSAGES_PER_RUN: usize = 12;
pub(crate) const MESSAGES: usize = 3 * MESSAGES_PER_RUN;
/// The login `guest`, `guest`.
const LOGIN: &str = "Basic Z3Vlc3Q6Z3Vlc3Q=";
const DEADLINE: Duration = Duration::from_secs(120);
const POLL: Duration = Duration::from_millis(50);

pub(crate) struct Broker {
    binary: PathBuf,
    /// The ports for AMQP, HTTP and peers begin here.
    port: u16,
    data: OnceCell<Files>,
}

/// A node, which is killed when this is dropped.
struct Running(Child);

impl Broker {
    pub(crate) fn new(binary: &Path, port: u16) -> Self {
        Broker { binary: binary.to_owned(), port, data: OnceCell::new() }
    }

    pub(crate) fn command(&self, words: &[&str]) -> Command {
        let mut command = Command::new(&self.binary);
        command.args(words).stdin(Stdio::null());
        command
    }

    /// Prepares a command that takes the node's settings.
    pub(crate) fn for_node(&self, subcommand: &str, data: &Path) -> Command {
        let mut command = self.command(&[subcommand, "--name", "node", "--storage-memory-mb", "32"]);
        for (flag, port) in ["--amqp", "--http", "--peer"].into_iter().zip(self.port..) {
            command.arg(flag).arg(format!("127.0.0.1:{port}"));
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

    fn start(&self, data: &Path) -> Result<Running> {
        let mut command = self.for_node("server", data);
        let mut node = Running(command.args(["--log", "error"]).spawn().context("cannot start the broker")?);
        let began = Instant::now();
        let ask = |path| self.request("GET", path, &Value::Null);
        while let Err(error) = ask("/health/ready").and_then(|()| ask("/api/whoami")) {
            ensure!(node.0.try_wait()?.is_none() && began.elapsed() < DEADLINE, "the node is not ready: {error:#}");
            thread::sleep(POLL);
        }
        Ok(node)
    }

    fn request(&self, method: &str, path: &str, body: &Value) -> Result<()> {
        let agent = Agent::from(Agent::config_builder().proxy(None).timeout_global(Some(DEADLINE)).build());
        let request = Request::builder().method(method).uri(format!("http://127.0.0.1:{}{path}", self.port + 1));
        let request = request.header("authorization", LOGIN).header("content-type", "application/json");
        let answer =
            if body.is_null() { agent.run(request.body(())?) } else { agent.run(request.body(body.to_string())?) };
        answer.map(drop).with_context(|| format!("{method} {path}"))
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.0.kill().and_then(|()| self.0.wait()).expect("the node is a child of this process");
    }
}
