//! What the audit log says of requests.

use std::{
    io,
    sync::{Arc, Mutex},
};

use tracing::subscriber::DefaultGuard;
use tracing_subscriber::{Layer, filter::filter_fn, fmt::MakeWriter, layer::SubscriberExt};

use crate::{
    rights::{ask, permit, put_user, site},
    send,
};

/// The audit log of this thread.
#[derive(Clone, Default)]
pub(crate) struct Log(Arc<Mutex<Vec<u8>>>);

impl Log {
    pub(crate) fn start() -> (Log, DefaultGuard) {
        let log = Log::default();
        let layer = tracing_subscriber::fmt::layer().with_writer(log.clone()).without_time().with_ansi(false);
        let layer = layer.with_filter(filter_fn(|metadata| metadata.target() == telemetry::audit::TARGET));
        (log, tracing::subscriber::set_default(tracing_subscriber::registry().with(layer)))
    }

    /// The lines since the last look, without the client's port.
    pub(crate) fn lines(&self) -> Vec<String> {
        let text = String::from_utf8(std::mem::take(&mut *self.0.lock().unwrap())).unwrap();
        let without_port = |line: &str| {
            let words = line.trim().split(' ').map(|word| match word.strip_prefix("remote=127.0.0.1:") {
                Some(_) => "remote=127.0.0.1",
                None => word,
            });
            words.collect::<Vec<_>>().join(" ")
        };
        text.lines().map(without_port).collect()
    }
}

impl io::Write for Log {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().unwrap().extend_from_slice(bytes);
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

#[tokio::test]
async fn a_change_has_an_entry_with_what_was_set_and_no_secrets() {
    let (log, _guard) = Log::start();
    let (_fake, server) = site().await;
    let admin = Some(("administrator /", "pw"));
    let who = r#"user="administrator /" remote=127.0.0.1 protocol="http""#;
    for (route, body, entry) in [
        (
            "PUT /api/users/new%0Aline",
            r#"{"password": "s3cret", "tags": "monitoring"}"#,
            r#"INFO audit: change WHO action="PUT /api/users/new%0Aline" detail="tags [\"monitoring\"], a password" outcome="ok""#,
        ),
        (
            "PUT /api/permissions/%2F/new%0Aline",
            r#"{"configure": "", "write": "a\nb", "read": ".*"}"#,
            r#"INFO audit: change WHO action="PUT /api/permissions/%2F/new%0Aline" detail="configure \"\", write \"a\\nb\", read \".*\"" outcome="ok""#,
        ),
        (
            "PUT /api/user-limits/new%0Aline/max-channels",
            r#"{"value": 7}"#,
            r#"INFO audit: change WHO action="PUT /api/user-limits/new%0Aline/max-channels" detail="7" outcome="ok""#,
        ),
        (
            "PUT /api/parameters/shovel/%2F/s",
            r#"{"value": {"src-uri": "amqp://u:s3cret@host", "src-queue": "a", "dest-uri": "amqp://"}}"#,
            r#"INFO audit: change WHO action="PUT /api/parameters/shovel/%2F/s" outcome="ok""#,
        ),
        (
            "DELETE /api/users/new%0Aline",
            "",
            r#"INFO audit: change WHO action="DELETE /api/users/new%0Aline" outcome="ok""#,
        ),
        (
            "DELETE /api/vhosts/none?key=s3cret",
            "",
            r#"WARN audit: change WHO action="DELETE /api/vhosts/none" outcome="failed" reason="Not Found""#,
        ),
        (
            "POST /api/definitions",
            r#"{"queues": []}"#,
            r#"INFO audit: change WHO action="POST /api/definitions" detail="0 items, 0 refused" outcome="ok""#,
        ),
    ] {
        let (status, answer) = ask(&server, admin, route, body).await;
        assert_eq!(log.lines(), [entry.replace("WHO", who)], "{route}: {status} {answer}");
    }
    ask(&server, admin, "GET /api/users", "").await;
    assert_eq!(log.lines(), Vec::<String>::new());
}

#[tokio::test]
async fn who_has_the_nodes_token_is_named_so() {
    let (log, _guard) = Log::start();
    let (_fake, server) = site().await;
    let head = "DELETE /api/vhosts/other HTTP/1.1\r\nhost: localhost\r\nauthorization: Bearer secret\r\n\r\n";
    assert_eq!(send(&server, head).await.0, 204);
    let entry = r#"INFO audit: change token=true remote=127.0.0.1 protocol="http" action="DELETE /api/vhosts/other" outcome="ok""#;
    assert_eq!(log.lines(), [entry]);
}

#[tokio::test]
async fn a_refusal_has_an_entry_with_the_right_that_is_missing() {
    let (log, _guard) = Log::start();
    let (fake, server) = site().await;
    // The limits of the audit log count by the user's name, and other tests have those of the site refused.
    put_user(&fake, "seen", &["policymaker"]);
    permit(&fake, "seen", "/", ["", "", ""]);
    put_user(&fake, "untagged", &[]);
    let refused = |user: &str, reason: &str| {
        format!(
            r#"WARN audit: access user="{user}" remote=127.0.0.1 protocol="http" outcome="refused" reason="{reason}""#
        )
    };
    ask(&server, Some(("seen", "pw")), "GET /api/users", "").await;
    assert_eq!(log.lines(), [refused("seen", "GET /api/users: Not administrator user")]);
    ask(&server, Some(("seen", "pw")), "GET /api/auth/hash_password/s3cret", "").await;
    assert_eq!(log.lines(), [refused("seen", "GET /api/auth/hash_password/***: Not administrator user")]);
    ask(&server, Some(("seen", "pw")), "PUT /api/queues/%2F/q", "{}").await;
    let reason = "configure access to queue 'q' in vhost '/' refused for user 'seen'";
    assert_eq!(log.lines(), [refused("seen", &format!("PUT /api/queues/%2F/q: {reason}"))]);
    ask(&server, Some(("untagged", "pw")), "GET /api/whoami", "").await;
    assert_eq!(log.lines(), [refused("untagged", "GET /api/whoami: Not management user")]);
}
