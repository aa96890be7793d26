//! The audit log: who logged in, who was refused what, and who changed what, from where and with what outcome.
//!
//! Each function writes one event of the [target](TARGET) `audit`; the crate `node` says into which file they go. Users'
//! text is recorded as text, which both forms of the log quote: a name with a line break cannot look like a line of its
//! own. Callers hand over names and reasons, never passwords, hashes, tokens or addresses with credentials.
//!
//! Logins and refusals come as often as clients like, so that there is a [limit](limiter) on them. Changes are always written.

mod limiter;

use std::{
    net::SocketAddr,
    sync::{Mutex, PoisonError},
    thread,
    time::Instant,
};

use tracing::{info, warn};

use self::limiter::{Kind, LeftOut, Limiter, PERIOD, Verdict};

/// The target of all events of the audit log.
pub const TARGET: &str = "audit";

/// Longest text of a field: a name has 255 bytes at most, a reason names some of them. Unit: characters.
const TEXT_MAX: usize = 1024;

static LIMITER: Mutex<Limiter> = Mutex::new(Limiter::new());

/// Who does something, and from where.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Who {
    /// `None`: somebody who can read the node's token.
    user: Option<String>,
    remote: Option<SocketAddr>,
    protocol: &'static str,
}

impl Who {
    /// Returns a client of AMQP. Before its login, `user` is whom it claims to be.
    pub fn amqp(user: &[u8], remote: SocketAddr) -> Self {
        Who { user: Some(text(&String::from_utf8_lossy(user))), remote: Some(remote), protocol: "amqp" }
    }

    /// Returns the same client, of another protocol.
    #[must_use]
    pub fn speaking(self, protocol: &'static str) -> Self {
        Who { protocol, ..self }
    }

    /// Returns a client of the HTTP API. Before its login, `user` is whom it claims to be.
    pub fn http(user: &[u8], remote: SocketAddr) -> Self {
        Who { protocol: "http", ..Self::amqp(user, remote) }
    }

    /// Returns a client of the HTTP API with the node's token, which stands for no user.
    pub fn with_token(remote: SocketAddr) -> Self {
        Who { user: None, remote: Some(remote), protocol: "http" }
    }

    /// Returns the node itself, which does what its settings say.
    pub fn node() -> Self {
        Who { user: None, remote: None, protocol: "settings" }
    }

    /// What stands for the user's name: without one, the way that needs none.
    fn token(&self) -> Option<bool> {
        (self.user.is_none() && self.remote.is_some()).then_some(true)
    }
}

/// Writes that somebody has logged in. `mechanism` is that of SASL, or the scheme of HTTP.
pub fn logged_in(who: &Who, mechanism: &str) {
    if admits(Kind::Login, who) {
        let Who { user, remote, protocol } = who;
        let (user, remote, token) = (user.as_deref(), remote.map(tracing::field::display), who.token());
        let mechanism = text(mechanism);
        info!(target: TARGET, user, token, remote, protocol, mechanism, outcome = "ok", "login");
    }
}

/// Writes that somebody could not log in, and why: the true reason, which the client is not told.
pub fn login_refused(who: &Who, mechanism: &str, reason: &str) {
    if admits(Kind::RefusedLogin, who) {
        let Who { user, remote, protocol } = who;
        let (user, remote, token) = (user.as_deref(), remote.map(tracing::field::display), who.token());
        let (mechanism, reason) = (text(mechanism), text(reason));
        warn!(target: TARGET, user, token, remote, protocol, mechanism, outcome = "refused", reason, "login");
    }
}

/// Writes that somebody asked for what they have no right to. The reason names the right and the thing.
pub fn access_refused(who: &Who, reason: &str) {
    if admits(Kind::RefusedAccess, who) {
        let Who { user, remote, protocol } = who;
        let (user, remote, token) = (user.as_deref(), remote.map(tracing::field::display), who.token());
        let reason = text(reason);
        warn!(target: TARGET, user, token, remote, protocol, outcome = "refused", reason, "access");
    }
}

/// Writes what an administrator did, or why that failed. `detail` says what it was changed to; it may be empty.
pub fn changed(who: &Who, action: &str, detail: &str, outcome: Result<(), &str>) {
    let Who { user, remote, protocol } = who;
    let (user, remote, token) = (user.as_deref(), remote.map(tracing::field::display), who.token());
    let (action, detail) = (text(action), (!detail.is_empty()).then(|| text(detail)));
    match outcome {
        Ok(()) => info!(target: TARGET, user, token, remote, protocol, action, detail, outcome = "ok", "change"),
        Err(reason) => {
            let reason = text(reason);
            warn!(target: TARGET, user, token, remote, protocol, action, detail, outcome = "failed", reason, "change");
        }
    }
}

/// Returns whether an entry is written. What is left out is told when the period is over.
fn admits(kind: Kind, who: &Who) -> bool {
    let now = Instant::now();
    let mut limiter = LIMITER.lock().unwrap_or_else(PoisonError::into_inner);
    let over = limiter.end_period(now);
    let verdict = limiter.admit(now, kind, who.user.as_deref(), who.remote.map(|remote| remote.ip()));
    drop(limiter);
    tell(&over);
    if verdict == Verdict::FirstLeftOut {
        // Not a task: those who ask may be in a runtime that ends before the period does.
        let started = crate::spawn_thread("audit", || {
            thread::sleep(PERIOD);
            let over = LIMITER.lock().unwrap_or_else(PoisonError::into_inner).end_period(Instant::now());
            tell(&over);
        });
        if let Err(error) = started {
            warn!(%error, "cannot start the audit log's timer, suppressed entries are reported with the next entry");
        }
    }
    verdict == Verdict::Write
}

fn tell(over: &[LeftOut]) {
    for LeftOut { kind, user, from, count } in over {
        let (user, remote, kind) = (user.as_deref(), from.map(tracing::field::display), kind.name());
        warn!(target: TARGET, user, remote, kind, count, "entries left out");
    }
}

/// A text as it is recorded: not too long, and without the control characters that JSON does not escape.
fn text(value: &str) -> String {
    let is_unescaped = |c: char| c.is_control() && c >= '\u{7f}';
    value.chars().take(TEXT_MAX).map(|c| if is_unescaped(c) { char::REPLACEMENT_CHARACTER } else { c }).collect()
}

#[cfg(test)]
mod tests;
