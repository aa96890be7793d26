//! An AMQP 1.0 client on a blocking socket, with the time limits and heartbeats of the client for AMQP 0-9-1.

use std::{
    collections::VecDeque,
    net::SocketAddr,
    time::{Duration, Instant},
};

use amqp10_client::{Config, Event, LinkId, Session, Settling, codec::Role};
use anyhow::{Context, Result};

use crate::{
    amqp::{ANSWER_TIME_MAX, HEARTBEAT_S, OPEN_TIME_MAX},
    socket::Socket,
};

/// A connection with its session.
#[derive(Debug)]
pub(crate) struct Client {
    socket: Socket,
    client: amqp10_client::Client,
    /// The events that came before an answer. Credit bounds them.
    early: VecDeque<Event>,
}

impl Client {
    /// Connects, logs in and begins the session.
    pub(crate) fn open(address: SocketAddr, name: &str) -> Result<Self> {
        let idle_timeout_ms = u32::from(HEARTBEAT_S) * 1000;
        let client = amqp10_client::Client::new(Config { name: name.to_owned(), idle_timeout_ms, ..Config::default() });
        let mut this = Client { socket: Socket::connect(address, OPEN_TIME_MAX)?, client, early: VecDeque::new() };
        this.answer(OPEN_TIME_MAX, |event| *event == Event::Opened)?;
        this.socket.heartbeat = Some(Duration::from_secs(HEARTBEAT_S.into()));
        Ok(this)
    }

    /// Attaches a link, and waits for the answer.
    pub(crate) fn attach(&mut self, role: Role, address: &str, settling: Settling) -> Result<LinkId> {
        let link = self.session().attach(role, address, settling)?;
        self.answer(ANSWER_TIME_MAX, |event| *event == Event::Attached(link))?;
        Ok(link)
    }

    /// Returns the session. Its frames are written once the client has to wait.
    pub(crate) fn session(&mut self) -> &mut Session {
        self.client.session()
    }

    /// Returns the next event; `None` at the deadline.
    pub(crate) fn next(&mut self, until: Instant) -> Result<Option<Event>> {
        self.early.pop_front().map_or_else(|| self.read(until), |event| Ok(Some(event)))
    }

    /// Waits for an event, and keeps the others for [`Client::next`].
    pub(crate) fn answer(&mut self, limit: Duration, is_answer: impl Fn(&Event) -> bool) -> Result<Event> {
        let deadline = Instant::now() + limit;
        if let Some(event) = self.early.iter().position(&is_answer).and_then(|at| self.early.remove(at)) {
            return Ok(event);
        }
        loop {
            match self.read(deadline)?.context("no answer in time")? {
                event if is_answer(&event) => return Ok(event),
                event => self.early.push_back(event),
            }
        }
    }

    /// Closes the connection, and waits for the broker's answer.
    pub(crate) fn close(mut self) -> Result<()> {
        self.client.close();
        self.socket.heartbeat = None;
        self.answer(OPEN_TIME_MAX, |event| *event == Event::Closed).map(drop)
    }

    fn read(&mut self, until: Instant) -> Result<Option<Event>> {
        loop {
            self.client.receive(&self.socket.input);
            self.socket.input.clear();
            if let Some(event) = self.client.poll_event()? {
                return Ok(Some(event));
            }
            if self.socket.is_heartbeat_due()? {
                self.client.heartbeat();
            }
            self.client.transmit(&mut self.socket.output);
            if !self.socket.exchange(until)? {
                return Ok(None);
            }
        }
    }
}
