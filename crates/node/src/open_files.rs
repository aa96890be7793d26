//! How many files and sockets the process may have open, and who gets how many.
//!
//! A store that cannot open its next log file has failed, and stops the node. So clients never get what the store and the other nodes need:
//! one beyond their share is turned away.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// For the other nodes (six connections with each, and some that come and go), the database's log files, the listeners, and files that are
/// read now and then.
const OTHERS: u64 = 256;
/// Table files that the database keeps open. One more closes the one that was not used for the longest time.
const STORE: u64 = 1024;
/// Connections of probes, of a scraper, and of administrators.
const HTTP: u64 = 256;
/// The connections to the peer port get half of [`OTHERS`] and what clients leave, within these bounds.
const PEERS_MIN: usize = 32;
const PEERS_MAX: usize = 2048;

/// Who may have how many files open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct OpenFiles {
    /// All together.
    pub limit: u64,
    pub store: usize,
    pub http: usize,
    /// Connections of AMQP clients.
    pub clients: usize,
    /// Connections to the peer port.
    pub peers: usize,
}

impl OpenFiles {
    /// Raises the limit as far as the system lets us, and shares it out.
    pub(crate) fn claim(clients_max: usize) -> Self {
        let claimed = Self::share(raise(), clients_max);
        let OpenFiles { limit, clients, .. } = claimed;
        if clients < clients_max {
            tracing::warn!(
                limit,
                clients,
                advice = "raise the hard limit of open files (LimitNOFILE in a systemd unit, ulimit -Hn in a shell)",
                "the limit of open files allows fewer clients than listen.connections_max"
            );
        }
        claimed
    }

    /// Where the limit is low everybody gets a part, and clients most.
    fn share(limit: u64, clients_max: usize) -> Self {
        let (others, store, http) = (OTHERS.min(limit / 8), STORE.min(limit / 4), HTTP.min(limit / 16));
        let size = |count: u64| usize::try_from(count).unwrap_or(usize::MAX);
        let clients = size(limit - others - store - http).min(clients_max);
        let unused = size(limit - others - store - http) - clients;
        let peers = size(others / 2).saturating_add(unused).clamp(PEERS_MIN, PEERS_MAX);
        OpenFiles { limit, store: size(store), http: size(http), clients, peers }
    }
}

/// Raises the soft limit to the hard one: the soft one is low (1,024 as a rule) for the sake of old programs, which this is not. Returns what
/// is in force then.
pub(crate) fn raise() -> u64 {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    // Some systems name no hard limit, and refuse to have no soft one.
    let wanted = maximum.unwrap_or(WITHOUT_LIMIT);
    let current = current.unwrap_or(u64::MAX);
    if current >= wanted {
        return current;
    }
    match setrlimit(Resource::Nofile, Rlimit { current: Some(wanted), maximum }) {
        Ok(()) => wanted,
        Err(error) => {
            tracing::warn!(%error, current, wanted, "cannot raise the limit of open files");
            current
        }
    }
}

/// What is asked for where there is no hard limit: the default of `listen.connections_max`, and the shares of all others.
const WITHOUT_LIMIT: u64 = 65_536 + OTHERS + STORE + HTTP;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_get_what_the_store_and_the_peers_leave() {
        let usual = OpenFiles::share(524_288, 65_536);
        assert_eq!(usual, OpenFiles { limit: 524_288, store: 1024, http: 256, clients: 65_536, peers: 2048 });
        assert_eq!(OpenFiles::share(512, 65_536).peers, 32);
        assert_eq!(OpenFiles::share(1024, 65_536).clients, 1024 - 128 - 256 - 64);
        assert_eq!(OpenFiles::share(1024, 100).clients, 100);
        for limit in [0, 1, 64, 1000, 4096, 20_000, u64::MAX] {
            let shares = OpenFiles::share(limit, usize::MAX);
            let together = [shares.store, shares.http, shares.clients].map(|share| u64::try_from(share).unwrap());
            assert!(together.iter().sum::<u64>() <= limit, "{shares:?}");
            assert!(shares.clients >= shares.store, "{shares:?}");
        }
    }

    #[test]
    fn the_soft_limit_is_raised_to_the_hard_one() {
        let hard = getrlimit(Resource::Nofile).maximum;
        let raised = raise();
        assert_eq!(getrlimit(Resource::Nofile).current, Some(raised));
        assert!(hard.is_none_or(|hard| raised >= hard));
    }
}
