//! The cluster secrets that a node has at the moment, and whether it talks to nodes without them (ADR 0085).

use std::{
    fmt,
    net::IpAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use parking_lot::{Mutex, RwLock};
use proto::generated::peer::HeldSecrets;
use tls::{Fingerprint, SecretKeys};

/// The host names for which nodes ask in a handshake. They tell a node with another secret whether it is dialled as a member.
const AS_MEMBER: &str = "member.quorate.invalid";
const AS_NEWCOMER: &str = "newcomer.quorate.invalid";
/// A member dials again within this time.
const REDIAL_MAX: Duration = Duration::from_secs(3);

/// Whether a node talks to nodes that prove no secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Strangers {
    /// It does not.
    Refused,
    /// It does until its cluster switches to a data format that no version without secrets reads.
    UntilSwitch,
    /// It does, because its settings say so.
    Accepted,
}

/// A node's cluster secrets, shared by all its connections to other nodes.
pub struct Secrets {
    current: RwLock<Current>,
    /// Counts the changes of `current`, so that a connection notices one without a lock.
    changes: AtomicU64,
    /// Whether the secrets come from the settings, which no other node may learn or override.
    is_configured: bool,
    is_member: AtomicBool,
    /// The last node with another secret that has dialled this one as a member of its cluster.
    foreign_member: Mutex<Option<(IpAddr, Instant)>>,
}

struct Current {
    texts: Vec<String>,
    keys: Option<Arc<SecretKeys>>,
    strangers: Strangers,
}

/// The terms on which one connection is made.
pub(super) struct Terms {
    pub(super) keys: Option<Arc<SecretKeys>>,
    pub(super) takes_strangers: bool,
    secrets: Arc<Secrets>,
    changes: u64,
}

/// Lets a connection go on for as long as it would be made again.
#[derive(Debug)]
pub(super) struct Admission {
    secrets: Arc<Secrets>,
    changes: u64,
    proven: Option<Fingerprint>,
}

impl fmt::Debug for Secrets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Secrets").field(&self.held()).finish()
    }
}

impl Secrets {
    /// Begins without a secret.
    pub fn new(strangers: Strangers, is_configured: bool) -> Self {
        Secrets {
            current: RwLock::new(Current { texts: Vec::new(), keys: None, strangers }),
            changes: AtomicU64::new(0),
            is_configured,
            is_member: AtomicBool::new(false),
            foreign_member: Mutex::default(),
        }
    }

    /// Replaces the secrets, and returns whether they have changed. That takes some tens of milliseconds for each. Connections
    /// that rest on none of them end.
    ///
    /// # Errors
    /// When no key can be derived.
    pub fn set(&self, texts: Vec<String>) -> Result<bool, tls::Error> {
        if self.current.read().texts == texts {
            return Ok(false);
        }
        let keys = if texts.is_empty() { None } else { Some(Arc::new(SecretKeys::derive(&texts)?)) };
        let mut current = self.current.write();
        (current.texts, current.keys) = (texts, keys);
        self.changes.fetch_add(1, Ordering::Relaxed);
        Ok(true)
    }

    /// Refuses strangers from now on, and ends their connections.
    pub fn close(&self) {
        let mut current = self.current.write();
        current.strangers = Strangers::Refused;
        self.changes.fetch_add(1, Ordering::Relaxed);
    }

    /// Returns the secret that a new node should get.
    pub fn first(&self) -> Option<String> {
        self.current.read().texts.first().cloned()
    }

    /// Returns whether the node talks to nodes that prove no secret.
    pub fn strangers(&self) -> Strangers {
        self.current.read().strangers
    }

    /// Returns whether the node gives its secret to members, and takes theirs. Only one that trusts strangers anyway does.
    pub fn is_negotiable(&self) -> bool {
        !self.is_configured && self.strangers() != Strangers::Refused
    }

    /// Returns whether the secrets come from the settings.
    pub fn is_configured(&self) -> bool {
        self.is_configured
    }

    /// Notes that the node has found its cluster.
    pub fn set_member(&self) {
        self.is_member.store(true, Ordering::Relaxed);
    }

    /// Returns the address of a node with another secret that keeps dialling this one as a member of its cluster. Anybody can
    /// pretend that.
    pub fn foreign_member(&self) -> Option<IpAddr> {
        self.foreign_member.lock().filter(|(_, at)| at.elapsed() < REDIAL_MAX).map(|(address, _)| address)
    }

    /// Returns what the node announces.
    pub(crate) fn held(&self) -> HeldSecrets {
        let fingerprints = self.current.read().keys.as_ref().map(|keys| keys.fingerprints()).unwrap_or_default();
        let closes_at_switch = self.strangers() == Strangers::UntilSwitch;
        HeldSecrets { fingerprints, closes_at_switch, is_negotiable: self.is_negotiable() }
    }

    pub(super) fn terms(self: &Arc<Self>) -> Terms {
        let current = self.current.read();
        Terms {
            keys: current.keys.clone(),
            takes_strangers: current.strangers != Strangers::Refused,
            secrets: Arc::clone(self),
            changes: self.changes.load(Ordering::Relaxed),
        }
    }
}

impl Terms {
    pub(super) fn name_to_ask(&self) -> &'static str {
        if self.secrets.is_member.load(Ordering::Relaxed) { AS_MEMBER } else { AS_NEWCOMER }
    }

    /// Notes a node that was refused after it had asked for this name.
    pub(super) fn refused(&self, from: IpAddr, asked_name: Option<&str>) {
        if asked_name == Some(AS_MEMBER) {
            *self.secrets.foreign_member.lock() = Some((from, Instant::now()));
        }
    }

    pub(super) fn admit(self, proven: Option<Fingerprint>) -> Admission {
        Admission { secrets: self.secrets, changes: self.changes, proven }
    }
}

impl Admission {
    /// A connection without a proof ends at any change, since the next one may have a proof.
    pub(super) fn holds(&mut self) -> bool {
        let changes = self.secrets.changes.load(Ordering::Relaxed);
        if changes != self.changes {
            if !self.proven.is_some_and(|proven| self.secrets.held().fingerprints.contains(&proven)) {
                return false;
            }
            self.changes = changes;
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_connection_ends_with_its_secret_and_one_without_a_proof_at_any_change() {
        let secrets = Arc::new(Secrets::new(Strangers::UntilSwitch, false));
        let set = |texts: &[&str]| secrets.set(texts.iter().map(|text| (*text).to_owned()).collect()).unwrap();
        set(&["old"]);
        let mut proven = secrets.terms().admit(Some(secrets.held().fingerprints[0]));
        let mut plain = secrets.terms().admit(None);
        assert!(!set(&["old"]) && plain.holds() && secrets.is_negotiable());
        secrets.close();
        assert!(!plain.holds() && proven.holds() && !secrets.is_negotiable());
        assert!(set(&["new", "old"]) && proven.holds());
        assert!(set(&["new"]) && !proven.holds());
    }
}
