//! A swarm's client of STOMP, with the server's side of its connection.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use broker_core::ProtocolConnection;
use bytes::{Bytes, BytesMut};
use protocol_stomp::{Config, StompConnection};
use stomp_codec::{Command, Decoder, Frame, Version};
use tokio::time::{Instant, timeout_at};

use super::{Agent, Incoming, Outgoing, Peer, Settlement, id_of};
use crate::{
    amqp10::ADDRESS,
    client::{ANSWER_TIMEOUT, Gone, now},
    plan::swarm::Worker,
    swarm::{ledger::Id, queue_name},
};

/// The receipt of all frames but SEND, whose receipt is its message's id.
const RECEIPT: (&str, &str) = ("receipt", "done");

pub(super) struct Stomp {
    server: StompConnection,
    input: BytesMut,
    output: BytesMut,
    decoder: Decoder,
    heard: VecDeque<Frame>,
    is_in_transaction: bool,
}

impl Stomp {
    fn push(&mut self, command: Command, headers: &[(&str, &str)], body: &str) {
        let transaction = self.is_in_transaction.then_some(&("transaction", "t"));
        let bytes = |text: &str| Bytes::from(text.to_owned());
        let headers = headers.iter().chain(transaction).map(|(name, value)| (bytes(name), bytes(value))).collect();
        Frame { command, headers, body: bytes(body) }.encode(Version::V12, &mut self.input);
    }

    /// Takes the first frame with this command, and keeps the others.
    async fn hear(&mut self, command: Command, limit: Duration) -> Result<Option<Frame>, Gone> {
        let (deadline, mailbox) = (Instant::now() + limit, Arc::clone(self.server.client().mailbox()));
        loop {
            while self.exchange() {}
            if let Some(at) = self.heard.iter().position(|frame| frame.command == command) {
                return Ok(self.heard.remove(at));
            }
            if let Some(error) = self.heard.iter().find(|frame| frame.command == Command::Error) {
                return Err(Gone::Closed(0, format!("{:?} {}", error.header("message"), error.body.escape_ascii())));
            }
            if timeout_at(deadline, mailbox.arrived()).await.is_err() {
                return Ok(None);
            }
        }
    }

    async fn answer(&mut self, command: Command) -> Result<Frame, Gone> {
        self.hear(command, ANSWER_TIMEOUT).await?.ok_or(Gone::Silence)
    }

    /// Runs the server once. Returns whether it has done anything.
    fn exchange(&mut self) -> bool {
        let unread = self.input.len();
        if unread > 0 && self.server.wants_input() {
            self.server.receive(now(), &mut self.input, false);
        }
        while self.server.is_behind() {
            self.server.resume();
        }
        self.server.on_mail();
        self.server.flush(now());
        let mut pieces = Vec::new();
        self.server.transmit(&mut pieces);
        pieces.iter().for_each(|piece| self.output.extend_from_slice(piece));
        while let Some(frame) =
            self.decoder.decode(&mut self.output, Version::V12, usize::MAX).expect("the server sends valid frames")
        {
            self.heard.push_back(frame);
        }
        !pieces.is_empty() || self.input.len() < unread || self.server.is_behind()
    }
}

impl Peer for Stomp {
    type Tag = String;

    async fn open(agent: &Agent, _: bool) -> Result<Self, Gone> {
        let server = StompConnection::new(&agent.broker, Arc::new(Config::default()), ADDRESS, ADDRESS, now());
        let (input, output, decoder, heard) = Default::default();
        let mut this = Stomp { server, input, output, decoder, heard, is_in_transaction: false };
        this.push(Command::Connect, &[("accept-version", "1.2"), ("login", "guest"), ("passcode", "guest")], "");
        this.answer(Command::Connected).await?;
        Ok(this)
    }

    async fn consume(&mut self, worker: &Worker) -> Result<(), Gone> {
        let (destination, prefetch) = (destination(worker.queue), worker.prefetch.to_string());
        let subscription = [("destination", &*destination), ("prefetch-count", &*prefetch)];
        self.push(
            Command::Subscribe,
            &[&subscription[..], &[("id", "s"), ("ack", "client-individual"), RECEIPT]].concat(),
            "",
        );
        self.answer(Command::Receipt).await.map(drop)
    }

    async fn receive(&mut self, limit: Duration) -> Result<Option<Incoming<String>>, Gone> {
        let Some(frame) = self.hear(Command::Message, limit).await? else { return Ok(None) };
        let tag = frame.header("ack").map(|tag| String::from_utf8_lossy(tag).into_owned()).unwrap_or_default();
        let is_redelivered = frame.header("redelivered").is_some_and(|flag| flag == "true");
        Ok(Some(Incoming { tag, id: id_of(&frame.body), is_redelivered }))
    }

    async fn begin(&mut self) -> Result<(), Gone> {
        self.is_in_transaction = true;
        self.push(Command::Begin, &[], "");
        Ok(())
    }

    async fn publish(&mut self, message: Outgoing) -> Result<(), Gone> {
        let headers = [
            ("destination", Some(destination(message.queue))),
            ("receipt", (!self.is_in_transaction).then(|| message.id.to_string())),
            ("x-deduplication-header", Some(message.key.to_string())),
            ("JMSXGroupID", message.lane.group.map(|group| group.to_string())),
            ("priority", message.lane.priority.map(|priority| priority.to_string())),
            ("expiration", message.ttl_ms.map(|ttl_ms| ttl_ms.to_string())),
        ];
        let headers: Vec<_> = headers.iter().filter_map(|(name, value)| Some((*name, value.as_deref()?))).collect();
        self.push(Command::Send, &headers, &message.id.to_string());
        Ok(())
    }

    async fn outcomes(&mut self) -> Result<(Vec<Id>, bool), Gone> {
        let receipt = self.answer(Command::Receipt).await?;
        Ok((receipt.header("receipt-id").map(|id| id_of(id)).into_iter().collect(), true))
    }

    fn settle(&mut self, tag: String, settlement: Settlement) {
        match settlement {
            Settlement::Ack => self.push(Command::Ack, &[("id", &tag)], ""),
            Settlement::Requeue | Settlement::Fail => self.push(Command::Nack, &[("id", &tag)], ""),
            Settlement::Discard => self.push(Command::Nack, &[("id", &tag), ("requeue", "false")], ""),
        }
    }

    async fn end(&mut self, commits: bool) -> Result<bool, Gone> {
        self.push(if commits { Command::Commit } else { Command::Abort }, &[RECEIPT], "");
        self.is_in_transaction = false;
        self.answer(Command::Receipt).await.map(|_| commits)
    }
}

fn destination(queue: usize) -> String {
    format!("/amq/queue/{}", queue_name(queue))
}
