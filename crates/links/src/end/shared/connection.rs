//! The task of a shared connection: it logs in, moves the bytes of all channels, and closes when no link uses it.

use std::{sync::Arc, time::Duration};

use amqp_codec::Method;
use amqp091_client::{self as client, Client, Config};
use bytes::BytesMut;
use parking_lot::Mutex;
use telemetry::TaskKind;
use tokio::{
    sync::{Notify, watch},
    time::{Instant, sleep_until, timeout},
};

use super::channels::Channels;
use crate::{
    end::{
        CLOSE_TIMEOUT, Error, Event, Events, amqp091, dial,
        remote::{Remote, Wire, WireSettings},
    },
    run::Link,
    spec::Role,
    uri::Uri,
};

/// The most channels of one connection. RabbitMQ and Quorate allow 2,047 by default.
const CHANNELS_MAX: u16 = 2000;
/// The interval at which a connection checks whether a link still uses it.
const IDLE_INTERVAL: Duration = Duration::from_secs(2);

pub(super) struct Connection {
    pub(super) id: u32,
    pub(super) channels: Mutex<Channels>,
    /// The URI at which it has logged in, or the reason why it could not.
    login: watch::Receiver<Option<Result<Uri, Error>>>,
}

/// Passes the client's events to their channels.
struct Multiplexer {
    connection: Arc<Connection>,
    client: Client,
    output: BytesMut,
    is_closing: bool,
}

/// Ends the channels when the task ends, even by a panic.
struct EndOnDrop(Arc<Connection>);

impl Connection {
    /// Starts to connect to one end of this link.
    pub(super) fn start(link: Link, role: Role) -> Arc<Self> {
        let wake = Arc::new(Notify::new());
        let (report, login) = watch::channel(None);
        let connection = Arc::new(Connection { id: rand::random(), channels: Mutex::new(Channels::new(&wake)), login });
        let guard = EndOnDrop(Arc::clone(&connection));
        telemetry::spawn(TaskKind::Connection, "link connection", async move {
            let connection = &guard.0;
            match dial::any(&link.spec.endpoint(role).uris, |uri| connection.log_in(&link, role, uri)).await {
                Ok((remote, uri)) => {
                    report.send_replace(Some(Ok(uri)));
                    connection.serve(&link, remote, &wake).await;
                }
                Err(error) => {
                    report.send_replace(Some(Err(error)));
                }
            }
        });
        connection
    }

    /// Waits for the login, and returns its URI.
    pub(super) async fn logged_in(&self) -> Result<Uri, Error> {
        let mut login = self.login.clone();
        loop {
            if let Some(result) = &*login.borrow_and_update() {
                return result.clone();
            }
            login.changed().await.map_err(|_| closed())?;
        }
    }

    async fn log_in(self: &Arc<Self>, link: &Link, role: Role, uri: &Uri) -> Result<(Remote<Multiplexer>, Uri), Error> {
        let socket = dial::connect(link, uri).await?;
        let node = &link.node.broker.config().node_name;
        let name = match role {
            Role::Source => format!("Shovels of {node} (consuming)"),
            Role::Destination => format!("Shovels of {node} (publishing)"),
        };
        let config = Config { channel_max: CHANNELS_MAX, ..amqp091::config(&WireSettings::new(&name, link, uri)) };
        let mut output = BytesMut::new();
        let client = Client::new(config, &mut output);
        let wire = Multiplexer { connection: Arc::clone(self), client, output, is_closing: false };
        let mut remote = Remote::new(socket, Box::new(wire), uri);
        await_answer(&mut remote).await?;
        Ok((remote, uri.clone()))
    }

    async fn serve(&self, link: &Link, mut remote: Remote<Multiplexer>, wake: &Notify) {
        let mut memory = link.node.memory.account(&link.id.vhost);
        let mut check_at = Instant::now() + IDLE_INTERVAL;
        loop {
            let has_room = {
                let mut channels = self.channels.lock();
                channels.move_output(&mut remote.wire.output);
                channels.is_paused = !memory.update(channels.waiting_bytes());
                !channels.is_paused
            };
            let mut answers = Events::new();
            // All branches are cancel safe.
            tokio::select! {
                result = remote.progress(&mut answers, has_room) => if let Err(error) = result {
                    // No link may take the broker's reason for a refusal of its own request or message.
                    return self.channels.lock().end(Error::lost(error));
                },
                () = wake.notified() => {}
                () = sleep_until(check_at) => {
                    if self.end_if_unused() {
                        break;
                    }
                    check_at = Instant::now() + IDLE_INTERVAL;
                }
            }
        }
        remote.wire.is_closing = true;
        client::close(&mut remote.wire.output);
        timeout(CLOSE_TIMEOUT, await_answer(&mut remote)).await.ok();
    }

    fn end_if_unused(&self) -> bool {
        let mut channels = self.channels.lock();
        let is_unused = channels.links() == 0;
        if is_unused {
            channels.end(closed());
        }
        is_unused
    }
}

/// Waits for the broker's answer to the opening or the closing of the connection.
async fn await_answer(remote: &mut Remote<Multiplexer>) -> Result<(), Error> {
    let mut answers = Events::new();
    while answers.is_empty() {
        remote.progress(&mut answers, true).await?;
    }
    Ok(())
}

fn closed() -> Error {
    Error::lost("the shared connection was closed")
}

impl Wire for Multiplexer {
    fn receive(&mut self, input: &mut BytesMut, answers: &mut Events) -> Result<(), Error> {
        let mut channels = self.connection.channels.lock();
        // A frame that followed its channel's `close-ok` would make the broker close the connection.
        channels.move_output(&mut self.output);
        while let Some((number, event)) = self.client.poll_channel_event(input, &mut self.output)? {
            match event {
                client::Event::Opened(opened) => {
                    channels.open(opened);
                    answers.push_back(Event::Done);
                }
                client::Event::Method(Method::ConnectionCloseOk(_)) => answers.push_back(Event::Closed),
                client::Event::Method(Method::ConnectionBlocked(blocked)) => channels.set_alarm(Some(blocked.reason)),
                client::Event::Method(Method::ConnectionUnblocked(_)) => channels.set_alarm(None),
                event => channels.receive(number, event),
            }
        }
        Ok(())
    }

    fn output(&mut self) -> &mut BytesMut {
        &mut self.output
    }

    fn heartbeat(&mut self) -> Option<Duration> {
        if !self.is_closing {
            self.client.heartbeat(&mut self.output);
        }
        None
    }
}

impl Drop for EndOnDrop {
    fn drop(&mut self) {
        self.0.channels.lock().end(closed());
    }
}
