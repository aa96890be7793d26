//! A node that is started while its predecessor still ends waits for it.
//!
//! A process that was killed holds its data directory and its addresses until the system has cleared it away, which takes seconds when it had
//! much memory or a slow disk.

use std::{
    fmt::{self, Display},
    fs::File,
    net::SocketAddr,
    path::{Path, PathBuf},
    thread,
    time::{Duration, Instant},
};

use anyhow::bail;
use rustix::{
    fs::{FlockOperation, fcntl_lock},
    io::Errno,
};
use storage::damage;
use tokio::net::TcpSocket;

/// How long to wait: longer than the system needs to clear a process away, and than one needs that stops in good order.
const EXIT_TIMEOUT: Duration = Duration::from_secs(20);
/// How often to look.
const ROUND: Duration = Duration::from_millis(100);

/// What only one process can have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Held {
    /// The store in a data directory.
    Store(PathBuf),
    /// An address that a setting names.
    Address { setting: &'static str, address: SocketAddr },
}

impl Held {
    /// Whether another process has it. Whatever else may be wrong with it is for those to say who use it.
    fn is_held(&self) -> bool {
        match self {
            Held::Store(data_dir) => is_locked(&damage::lock_file(data_dir)),
            Held::Address { address, .. } => is_taken(*address),
        }
    }

    fn advice(&self) -> String {
        match self {
            Held::Store(data_dir) => format!(
                "stop that process (find it with `fuser {}`), or give this node its own data directory (node.data_dir)",
                damage::lock_file(data_dir).display()
            ),
            Held::Address { setting, address } => {
                format!("stop that process (find it with `ss -ltnp 'sport = :{}'`), or set {setting}", address.port())
            }
        }
    }
}

impl Display for Held {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Held::Store(data_dir) => write!(f, "data directory {}", data_dir.display()),
            Held::Address { setting, address } => write!(f, "address {address} ({setting})"),
        }
    }
}

/// Waits until no other process has any of these. `tell` hears once whether and for what it waits.
///
/// To be called before this process opens the store: looking at the lock would give it up.
///
/// # Errors
/// When another process still has one of them after twenty seconds.
pub(crate) fn wait(held: &[Held], tell: impl FnOnce(String)) -> anyhow::Result<()> {
    wait_for(held, EXIT_TIMEOUT, tell)
}

fn wait_for(held: &[Held], patience: Duration, tell: impl FnOnce(String)) -> anyhow::Result<()> {
    let start = Instant::now();
    let mut tell = Some(tell);
    while let Some(first) = held.iter().find(|held| held.is_held()) {
        if let Some(tell) = tell.take() {
            tracing::warn!(what = %first, seconds = patience.as_secs(), "in use by another process, waiting for it to end");
            tell(format!("{first} is in use by another process; waiting for it to end"));
        }
        if start.elapsed() >= patience {
            bail!(
                "{first} is in use by another process, which has not ended within {} s; {}",
                patience.as_secs(),
                first.advice()
            );
        }
        thread::sleep(ROUND);
    }
    Ok(())
}

/// Asked of the system and not by opening the database, which would put the log of the process that has it aside.
fn is_locked(lock: &Path) -> bool {
    let Ok(file) = File::options().write(true).open(lock) else { return false };
    // The lock ends with the file that is closed here.
    matches!(fcntl_lock(&file, FlockOperation::NonBlockingLockExclusive), Err(Errno::AGAIN | Errno::ACCESS))
}

/// Binds without listening, so that nobody connects to what is closed at once.
fn is_taken(address: SocketAddr) -> bool {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() };
    let bound = socket.and_then(|socket| {
        socket.set_reuseaddr(true)?;
        socket.bind(address)
    });
    bound.is_err_and(|error| error.kind() == std::io::ErrorKind::AddrInUse)
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn an_address_is_waited_for_until_it_is_free() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let held = [Held::Address { setting: "listen.amqp", address: listener.local_addr().unwrap() }];
        let mut told = String::new();
        let tell = |what| {
            told = what;
            drop(listener);
        };
        wait_for(&held, Duration::from_secs(60), tell).unwrap();
        assert!(told.contains("listen.amqp"), "{told}");
    }

    #[test]
    fn an_address_that_stays_taken_is_an_error_that_says_what_to_do() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let held = [Held::Address { setting: "listen.http", address: listener.local_addr().unwrap() }];
        let error = wait_for(&held, Duration::ZERO, drop).unwrap_err().to_string();
        assert!(error.contains("in use by another process") && error.contains("set listen.http"), "{error}");
    }

    #[test]
    fn a_data_directory_that_is_not_there_is_free() {
        let folder = tempfile::tempdir().unwrap();
        wait_for(&[Held::Store(folder.path().to_owned())], Duration::ZERO, |what| panic!("{what}")).unwrap();
    }
}
