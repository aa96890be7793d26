//! Counts logins, so that operators see who guesses, and which clients come back again and again.

use std::{collections::HashMap, net::IpAddr};

use parking_lot::Mutex;
use types::ShortStr;

use crate::statistics::ByProtocol;

/// Most sources that are counted apart, each of up to 300 bytes. Of more, the ones that came last are kept.
const SOURCES_MAX: usize = 1000;

/// How somebody logs in.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum LoginProtocol {
    /// AMQP 0-9-1.
    Amqp,
    /// The HTTP API, where each request is a login.
    Http,
    /// The stream protocol.
    Stream,
    /// AMQP 1.0.
    Amqp10,
    /// All versions of MQTT.
    Mqtt,
    /// All versions of STOMP.
    Stomp,
    /// ZMTP, the protocol of `ZeroMQ`.
    ZeroMq,
}

impl LoginProtocol {
    /// All protocols.
    pub const ALL: [Self; 7] =
        [Self::Amqp, Self::Http, Self::Stream, Self::Amqp10, Self::Mqtt, Self::Stomp, Self::ZeroMq];

    /// Returns the protocol's name in metrics and in the HTTP API.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Amqp => "amqp091",
            Self::Http => "http",
            Self::Stream => "stream",
            Self::Amqp10 => "amqp10",
            Self::Mqtt => "mqtt",
            Self::Stomp => "stomp",
            Self::ZeroMq => "zeromq",
        }
    }
}

/// Who tries to log in, and from where.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct LoginSource {
    /// How.
    pub protocol: LoginProtocol,
    /// The client's address.
    pub address: IpAddr,
    /// Whom it claims to be.
    pub user: ShortStr,
}

/// How many logins there were.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LoginCounts {
    /// Those that succeeded.
    pub succeeded: u64,
    /// Those that were refused.
    pub failed: u64,
}

/// The logins of a node since it has started, or since they were last forgotten.
#[derive(Debug, Default)]
pub(crate) struct Attempts(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    protocols: ByProtocol<LoginCounts>,
    /// Each with the number of the login that was its last.
    sources: HashMap<LoginSource, (LoginCounts, u64)>,
    last: u64,
}

impl LoginCounts {
    fn add(&mut self, is_success: bool) {
        if is_success {
            self.succeeded += 1;
        } else {
            self.failed += 1;
        }
    }
}

impl Attempts {
    /// Counts a login.
    pub(crate) fn note(&self, protocol: LoginProtocol, address: IpAddr, user: &ShortStr, is_success: bool) {
        let source = LoginSource { protocol, address: address.to_canonical(), user: user.compact() };
        let mut state = self.0.lock();
        state.last += 1;
        state.protocols[protocol].add(is_success);
        if state.sources.len() >= SOURCES_MAX && !state.sources.contains_key(&source) {
            let oldest = state.sources.iter().min_by_key(|(_, (_, last))| *last).map(|(source, _)| source.clone());
            oldest.and_then(|oldest| state.sources.remove(&oldest));
        }
        let last = state.last;
        let counted = state.sources.entry(source).or_default();
        counted.0.add(is_success);
        counted.1 = last;
    }

    /// Returns how many logins there were over each protocol.
    pub(crate) fn by_protocol(&self) -> ByProtocol<LoginCounts> {
        self.0.lock().protocols
    }

    /// Returns how many logins there were from each source.
    pub(crate) fn by_source(&self) -> Vec<(LoginSource, LoginCounts)> {
        self.0.lock().sources.iter().map(|(source, (counts, _))| (source.clone(), *counts)).collect()
    }

    /// Counts from zero again.
    pub(crate) fn forget(&self) {
        *self.0.lock() = State::default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOME: IpAddr = IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);

    fn user(name: &str) -> ShortStr {
        ShortStr::copy_from(name).unwrap()
    }

    #[test]
    fn logins_are_counted_by_protocol_and_by_source() {
        let attempts = Attempts::default();
        attempts.note(LoginProtocol::Amqp, HOME, &user("ann"), true);
        attempts.note(LoginProtocol::Http, HOME, &user("ann"), false);
        attempts.note(LoginProtocol::Http, HOME, &user("bob"), true);
        attempts.note(LoginProtocol::Stream, HOME, &user("bob"), false);
        let counts = |succeeded, failed| LoginCounts { succeeded, failed };
        let counted = [LoginProtocol::Amqp, LoginProtocol::Http, LoginProtocol::Stream, LoginProtocol::Mqtt]
            .map(|protocol| attempts.by_protocol()[protocol]);
        assert_eq!(counted, [counts(1, 0), counts(1, 1), counts(0, 1), counts(0, 0)]);
        let source = LoginSource { protocol: LoginProtocol::Http, address: HOME, user: user("ann") };
        assert!(attempts.by_source().contains(&(source, counts(0, 1))));
        attempts.forget();
        assert_eq!((attempts.by_protocol()[LoginProtocol::Http], attempts.by_source().len()), (counts(0, 0), 0));
    }

    #[test]
    fn of_many_sources_the_last_ones_are_kept() {
        let attempts = Attempts::default();
        for number in 0..=SOURCES_MAX {
            attempts.note(LoginProtocol::Amqp, HOME, &user(&number.to_string()), false);
            attempts.note(LoginProtocol::Amqp, HOME, &user("0"), false);
        }
        let sources = attempts.by_source();
        let has = |name: &str| sources.iter().any(|(source, _)| source.user == *name);
        assert_eq!(sources.len(), SOURCES_MAX);
        assert!(has("0") && !has("1") && has(&SOURCES_MAX.to_string()));
    }
}
