//! What operators read of clients.

use std::{
    io,
    net::{IpAddr, Ipv4Addr},
    sync::Arc,
};

use amqp_codec::{ReplyCode, methods::connection};
use parking_lot::Mutex;
use tracing::{Level, subscriber::DefaultGuard};
use tracing_subscriber::{Layer, filter::filter_fn, fmt::MakeWriter, layer::SubscriberExt};

use crate::{client::Client, fake::Fake};

const LOOPBACK: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

/// What this thread writes to its log from now on, at INFO and above.
#[derive(Clone, Default)]
pub(crate) struct Log(Arc<Mutex<Vec<u8>>>);

impl Log {
    pub(crate) fn start() -> (Log, DefaultGuard) {
        Log::of(|target| target != telemetry::audit::TARGET)
    }

    /// The audit log alone. How much it says of a user depends on what other tests do in that user's name.
    pub(crate) fn audit() -> (Log, DefaultGuard) {
        Log::of(|target| target == telemetry::audit::TARGET)
    }

    fn of(is_wanted: fn(&str) -> bool) -> (Log, DefaultGuard) {
        let log = Log::default();
        let is_wanted = filter_fn(move |metadata| *metadata.level() <= Level::INFO && is_wanted(metadata.target()));
        let layer = tracing_subscriber::fmt::layer().with_writer(log.clone()).without_time().with_target(false);
        let layer = layer.with_ansi(false).with_filter(is_wanted);
        (log, tracing::subscriber::set_default(tracing_subscriber::registry().with(layer)))
    }

    /// The lines since the last look.
    pub(crate) fn lines(&self) -> Vec<String> {
        let text = String::from_utf8(std::mem::take(&mut *self.0.lock())).unwrap();
        text.lines().map(|line| line.trim().to_owned()).collect()
    }
}

impl io::Write for Log {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl<'a> MakeWriter<'a> for Log {
    type Writer = Log;

    fn make_writer(&'a self) -> Log {
        self.clone()
    }
}

fn close() -> connection::Close {
    connection::Close { reply_code: 200, reply_text: crate::client::short("bye"), ..connection::Close::default() }
}

#[tokio::test(start_paused = true)]
async fn a_client_has_one_line_when_it_comes_and_one_when_it_goes() {
    let (log, _guard) = Log::start();
    let (_fake, broker) = Fake::start();
    log.lines();
    let mut client = Client::connect_as(&broker, &[("connection_name", "billing\n ERROR fake")]).await;
    let serial = client.handler.serial();
    let who = format!(
        r#"user="guest" connection_name="billing\n ERROR fake" remote=127.0.0.1:0 vhost="/" connection={serial}"#
    );
    assert_eq!(log.lines(), [format!("INFO client connected {who}")]);
    client.send(0, close());
    client.expect::<connection::CloseOk>().await;
    client.handler.log_end(&client.connection, None);
    let reason = r#"reason="the client closed it: 200 bye""#;
    assert_eq!(log.lines(), [format!("INFO client disconnected {who} {reason}")]);
}

#[tokio::test(start_paused = true)]
async fn a_client_that_ends_without_closing_has_one_line() {
    let (log, _guard) = Log::start();
    let (_fake, broker) = Fake::start();
    let client = Client::connect(&broker).await;
    log.lines();
    client.handler.log_end(&client.connection, Some(&io::ErrorKind::ConnectionReset.into()));
    let lines = log.lines();
    let [line] = &lines[..] else { panic!("{lines:?}") };
    assert!(line.starts_with(r#"INFO client disconnected user="guest" remote=127.0.0.1:0 "#), "{line}");
    assert!(line.ends_with(r#"reason="the connection failed: connection reset""#), "{line}");
}

#[tokio::test(start_paused = true)]
async fn a_client_that_is_refused_has_one_line_with_the_reason() {
    let (log, _guard) = Log::start();
    let (_fake, broker) = Fake::start();
    log.lines();
    let mut client = Client::log_in(&broker, "guest", "wrong", LOOPBACK).await;
    client.expect::<connection::Close>().await;
    client.handler.log_end(&client.connection, None);
    let serial = client.handler.serial();
    let reason = "the password of user 'guest' is wrong";
    let who = format!(r#"user="guest" remote=127.0.0.1:0 connection={serial}"#);
    assert_eq!(log.lines(), [format!(r#"WARN client refused {who} reason="{reason}""#)]);

    let mut client = Client::log_in(&broker, "guest", "guest", LOOPBACK).await;
    client.send(0, connection::Open { virtual_host: crate::client::short("nowhere") });
    client.expect_connection_error(ReplyCode::NotAllowed, "vhost nowhere not found").await;
    client.handler.log_end(&client.connection, None);
    let lines = log.lines();
    let [line] = &lines[..] else { panic!("{lines:?}") };
    assert!(line.ends_with(r#"reason="vhost nowhere not found""#), "{line}");
}

#[tokio::test(start_paused = true)]
async fn who_only_looks_whether_somebody_listens_is_not_in_the_log() {
    let (log, _guard) = Log::start();
    let (_fake, broker) = Fake::start();
    log.lines();
    let mut client = Client::start(&broker, "PLAIN", "\0guest\0guest", LOOPBACK).await;
    client.hang_up();
    client.handler.log_end(&client.connection, None);
    assert!(log.lines().is_empty(), "{:?}", log.lines());
}
