//! Hands out ports that no other test on this machine has.
//!
//! They lie below the range from which the kernel serves clients, so a node finds its own free again after a restart. A process
//! claims a block of them by binding the block's first port for UDP, which lasts until the process ends. `harness.py` and the
//! browser tests follow the same rule.

use std::{
    net::{Ipv4Addr, TcpListener, UdpSocket},
    ops::Range,
    sync::{Mutex, PoisonError},
};

/// No listener of the broker has its default port in this range.
const PORTS: Range<u16> = 10_000..15_000;
const BLOCK: u16 = 20;

/// The ports of one process.
#[derive(Debug)]
struct Claims {
    sockets: Vec<UdpSocket>,
    /// What is left of the last block.
    left: Range<u16>,
}

impl Claims {
    const fn new() -> Self {
        Claims { sockets: Vec::new(), left: 0..0 }
    }

    fn next(&mut self) -> Option<u16> {
        loop {
            if let Some(port) = self.left.find(|port| TcpListener::bind((Ipv4Addr::LOCALHOST, *port)).is_ok()) {
                return Some(port);
            }
            let claim = |first| Some((first, UdpSocket::bind((Ipv4Addr::LOCALHOST, first)).ok()?));
            let (first, socket) = PORTS.step_by(BLOCK.into()).find_map(claim)?;
            self.sockets.push(socket);
            self.left = first..first + BLOCK;
        }
    }
}

/// Returns a port at which nobody listens, and which no other test gets while this process runs.
///
/// # Panics
/// When the tests on this machine have taken all ports.
pub fn free_port() -> u16 {
    static CLAIMS: Mutex<Claims> = Mutex::new(Claims::new());
    let port = CLAIMS.lock().unwrap_or_else(PoisonError::into_inner).next();
    port.unwrap_or_else(|| panic!("all ports in {PORTS:?} are taken: stop other tests on this machine"))
}

/// Returns a [`free_port`] of the loopback device as `host:port`.
pub fn free_address() -> String {
    format!("{}:{}", Ipv4Addr::LOCALHOST, free_port())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn two_processes_never_get_the_same_port() {
        let (mut first, mut second, mut ports) = (Claims::new(), Claims::new(), BTreeSet::new());
        for _ in 0..2 * BLOCK {
            assert!(ports.insert(first.next().unwrap()) && ports.insert(second.next().unwrap()));
        }
        assert!(ports.iter().all(|port| PORTS.contains(port)));
    }

    #[test]
    fn a_port_at_which_somebody_listens_is_left_out() {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let taken = listener.local_addr().unwrap().port();
        assert_ne!(Claims { left: taken..taken + 1, ..Claims::new() }.next().unwrap(), taken);
    }
}
