//! Passes on the bytes between the nodes of a cluster, counts them, and delays them as the way between two zones would.

use std::{
    io::{self, Read, Write},
    net::{Shutdown, TcpListener, TcpStream},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
        mpsc,
    },
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result};

use crate::cluster::{ClusterSpec, NODES};

/// The delay in each direction.
const DELAY: Duration = Duration::from_millis(1);

/// The relays of all nodes. They run until the process ends.
#[derive(Clone, Debug, Default)]
pub(super) struct Relay {
    bytes: Arc<AtomicU64>,
}

impl Relay {
    pub(super) fn start(cluster: &ClusterSpec) -> Result<Self> {
        let relay = Relay::default();
        for number in 1..=NODES {
            let address = cluster.relay_address(number);
            let listener = TcpListener::bind(&address).with_context(|| format!("cannot listen on {address}"))?;
            relay.serve(listener, cluster.node(number).peer);
        }
        Ok(relay)
    }

    /// Returns the bytes that have passed so far, in all directions.
    pub(super) fn bytes(&self) -> u64 {
        self.bytes.load(Ordering::Relaxed)
    }

    fn serve(&self, listener: TcpListener, node: String) {
        let relay = self.clone();
        // A node that is not up yet fails the connection, and its peer dials again.
        thread::spawn(move || listener.incoming().flatten().for_each(|dialler| _ = relay.join(dialler, &node)));
    }

    fn join(&self, dialler: TcpStream, node: &str) -> io::Result<()> {
        let node = TcpStream::connect(node)?;
        self.pass(dialler.try_clone()?, node.try_clone()?)?;
        self.pass(node, dialler)
    }

    fn pass(&self, mut from: TcpStream, mut to: TcpStream) -> io::Result<()> {
        to.set_nodelay(true)?;
        let (sender, on_their_way) = mpsc::channel::<(Instant, Vec<u8>)>();
        let bytes = Arc::clone(&self.bytes);
        thread::spawn(move || {
            let mut buffer = vec![0; 1 << 18];
            while let Ok(count @ 1..) = from.read(&mut buffer) {
                bytes.fetch_add(count.try_into().unwrap_or(0), Ordering::Relaxed);
                if sender.send((Instant::now() + DELAY, buffer[..count].to_vec())).is_err() {
                    break;
                }
            }
        });
        thread::spawn(move || {
            for (due, piece) in on_their_way {
                thread::sleep(due.saturating_duration_since(Instant::now()));
                if to.write_all(&piece).is_err() {
                    break;
                }
            }
            to.shutdown(Shutdown::Both)
        });
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_pass_both_ways_and_are_counted() {
        let [node, listener] = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let mut dialler = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let relay = Relay::default();
        relay.serve(listener, node.local_addr().unwrap().to_string());
        dialler.write_all(b"ping").unwrap();
        let (mut accepted, mut asked) = (node.accept().unwrap().0, [0; 4]);
        accepted.read_exact(&mut asked).unwrap();
        accepted.write_all(b"pong!").unwrap();
        drop(accepted);
        assert_eq!((&asked, io::read_to_string(dialler).unwrap().as_str(), relay.bytes()), (b"ping", "pong!", 9));
    }
}
