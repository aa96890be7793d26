//! A connection that speaks AMQP 1.0: joins the client of that protocol to a socket.

use std::future::poll_fn;

use amqp10_client::{
    Config, Event, LinkId, Login, Session, Settling,
    codec::{Role, address},
};
use anyhow::{Context as _, Result};
use tokio::time::timeout;
use types::ShortStr;

use crate::{broker::Broker, client::ANSWER_TIME_MAX, link::Link};

/// The state of the protocol, beside the [`Link`] that carries its bytes.
#[derive(Debug)]
pub(crate) struct Amqp10 {
    pub(crate) client: amqp10_client::Client,
    /// The link on which a publisher sends.
    sender: Option<LinkId>,
}

impl Amqp10 {
    /// Logs in, opens the vhost and begins the session.
    ///
    /// # Errors
    /// When the broker refuses or the connection is lost.
    pub(crate) async fn open(link: &mut Link, broker: &Broker, name: &str, heartbeat_s: u16) -> Result<Self> {
        let Broker { uri, secure, .. } = broker;
        let login = match secure {
            Some(secure) if secure.is_external => Login::External,
            _ => Login::Plain { user: uri.user.clone(), password: uri.password.clone() },
        };
        let client = amqp10_client::Client::new(Config {
            name: name.to_owned(),
            login,
            vhost: Some(uri.vhost.clone()),
            idle_timeout_ms: u32::from(heartbeat_s) * 1000,
            ..Config::default()
        });
        let mut this = Amqp10 { client, sender: None };
        this.wait(link, |_, event| event == Some(&Event::Opened)).await?;
        Ok(this)
    }

    /// Attaches a link to a queue.
    ///
    /// # Errors
    /// When the broker allows no more links.
    pub(crate) fn attach(&mut self, role: Role, queue: &str, has_outcomes: bool) -> Result<LinkId> {
        let settling = if has_outcomes { Settling::First } else { Settling::Presettled };
        Ok(self.client.session().attach(role, &address::of_queue(&ShortStr::truncated(queue)), settling)?)
    }

    /// Attaches the link of a publisher, and waits until it may send.
    ///
    /// # Errors
    /// When the broker refuses the link or gives it no credit.
    pub(crate) async fn attach_sender(&mut self, link: &mut Link, queue: &str, has_outcomes: bool) -> Result<()> {
        let sender = self.attach(Role::Sender, queue, has_outcomes)?;
        self.sender = Some(sender);
        let credited = timeout(ANSWER_TIME_MAX, self.wait(link, |session, _| session.can_send(sender))).await;
        credited.with_context(|| {
            format!("no credit within {} s: the broker may have an alarm", ANSWER_TIME_MAX.as_secs())
        })?
    }

    /// Returns whether the broker accepts a message from the publisher now.
    #[inline]
    pub(crate) fn can_send(&mut self) -> bool {
        self.sender.is_some_and(|sender| self.client.session().can_send(sender))
    }

    /// Sends a message, for which [`Amqp10::can_send`] must hold.
    #[inline]
    pub(crate) fn send(&mut self, payload: &[u8]) {
        self.client.session().send(self.sender.expect("only a publisher sends"), payload);
    }

    /// Returns the next event of the bytes that were read. After the last one, the answers are in the link's output.
    ///
    /// # Errors
    /// When the broker closes a link, the session or the connection.
    #[inline]
    pub(crate) fn next_event(&mut self, link: &mut Link) -> Result<Option<Event>> {
        self.client.receive(link.input.take_all());
        let event = self.client.poll_event()?;
        if event.is_none() {
            self.transmit(link);
        }
        Ok(event)
    }

    /// Moves the client's frames to the link's output.
    pub(crate) fn transmit(&mut self, link: &mut Link) {
        self.client.transmit(link.output());
    }

    /// Closes the connection, and waits for the answer.
    ///
    /// # Errors
    /// When the connection is lost first.
    pub(crate) async fn close(&mut self, link: &mut Link) -> Result<()> {
        self.client.close();
        self.wait(link, |_, event| event == Some(&Event::Closed)).await
    }

    /// Writes and reads until a condition holds. It is asked at each event, which is then dropped, and before each read.
    async fn wait(&mut self, link: &mut Link, is_done: impl Fn(&Session, Option<&Event>) -> bool) -> Result<()> {
        loop {
            let event = self.next_event(link)?;
            if is_done(self.client.session(), event.as_ref()) {
                return Ok(());
            }
            if event.is_none() {
                poll_fn(|cx| link.poll_flush(cx)).await?;
                poll_fn(|cx| link.poll_fill(cx)).await?;
            }
        }
    }
}
