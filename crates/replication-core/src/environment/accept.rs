//! Accepts the connections of other nodes. Whoever says nothing, or is no node, is gone before anything that it sends is
//! read as a message.

use std::{
    collections::VecDeque,
    io,
    net::SocketAddr,
    sync::Arc,
    time::{Duration, Instant},
};

use futures_util::{StreamExt, stream};
use telemetry::{Seldom, TaskKind};
use tls::{HANDSHAKE_TIME_MAX, Stream, Unproven};
use tokio::{
    io::AsyncReadExt,
    net::{TcpListener, TcpStream},
    runtime::Handle,
    sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot},
    time::timeout,
};
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::{Error, server::Router};

use super::{
    GroupThreads, Listening,
    certificate::PeerStream,
    refusals::Refusals,
    secrets::Terms,
    tcp::{LANE_MARK, PeerTls, set_options},
};
use crate::api::BoxFuture;

/// How long to wait before accepting again after the system has refused (as a rule because it has no file descriptors
/// left). It goes on refusing at once, so a loop without a pause would use up a core.
const PAUSE: Duration = Duration::from_millis(100);

/// The address for other nodes.
pub(super) struct Accepting {
    pub(super) listener: TcpListener,
    pub(super) tls: Option<PeerTls>,
    pub(super) connections_max: usize,
    pub(super) threads: GroupThreads,
}

/// Takes a connection to the server of one thread.
type Lane = mpsc::Sender<PeerStream>;

/// Bounds the open connections, so that they never take the store's file descriptors.
struct Places {
    free: Arc<Semaphore>,
    /// Each ends a connection that is at its beginning, the oldest first. Nodes are through with that in milliseconds.
    beginning: VecDeque<oneshot::Sender<()>>,
}

impl Places {
    /// Returns the place of a new connection, and the signal to give it up for a later one.
    async fn take(&mut self) -> Option<(OwnedSemaphorePermit, oneshot::Receiver<()>)> {
        self.beginning.retain(|evict| !evict.is_closed());
        if self.free.available_permits() == 0 {
            self.beginning.pop_front();
        }
        let place = Arc::clone(&self.free).acquire_owned().await.ok()?;
        let (evict, evicted) = oneshot::channel();
        self.beginning.push_back(evict);
        Some((place, evicted))
    }
}

impl Listening for Accepting {
    fn serve(self: Box<Self>, router: Router) -> BoxFuture<Result<(), Error>> {
        let Accepting { listener, tls, connections_max, threads } = *self;
        let free = Arc::new(Semaphore::new(connections_max));
        let places = Places { free: Arc::clone(&free), beginning: VecDeque::new() };
        let lanes: Arc<[(Handle, Lane)]> = (1..threads.count())
            .filter_map(|lane| threads.get(lane))
            .map(|thread| serve_lane(thread, &router))
            .collect();
        let accepted =
            stream::unfold((listener, places, Seldom::default()), |(listener, mut places, mut refused)| async move {
                let connection = next_peer(&listener, &mut refused).await;
                Some(((connection, places.take().await?), (listener, places, refused)))
            });
        let refusals = Arc::new(Refusals::default());
        let begun = accepted.map(move |((connection, peer), (place, evicted))| {
            // A node can do without lanes, but not without its other links.
            let takes_lane = free.available_permits() >= connections_max / 2;
            let (tls, lanes, refusals) = (tls.clone(), Arc::clone(&lanes), Arc::clone(&refusals));
            let begun = async move {
                let (connection, lane) = sort(connection, &lanes, takes_lane).await?;
                let begun = begin(connection, peer, tls).await;
                let stream = begun.inspect_err(|why| report(&refusals, peer, why.as_deref())).ok()?.holding(place);
                let Some(lane) = lane else { return Some(stream) };
                // Its server ends only with the node.
                lane.send(stream).await.ok();
                None
            };
            async move {
                tokio::select! {
                    biased;
                    begun = begun => begun,
                    _ = evicted => None,
                }
            }
        });
        let connections =
            begun.buffer_unordered(connections_max + 1).filter_map(|begun| async { begun.map(Ok::<_, io::Error>) });
        Box::pin(async move {
            let connections = std::pin::pin!(connections);
            router.serve_with_incoming(connections).await
        })
    }
}

/// Starts the server of a thread. It ends when its sender is dropped.
fn serve_lane(thread: &Handle, router: &Router) -> (Handle, Lane) {
    let (lane, connections) = mpsc::channel(1);
    let serving = router.clone().serve_with_incoming(ReceiverStream::new(connections).map(Ok::<_, io::Error>));
    let _entered = thread.enter();
    telemetry::spawn(TaskKind::Background, "peer server of a Raft thread", async move {
        if let Err(error) = serving.await {
            tracing::error!(%error, "the server for other nodes failed on one Raft thread, the first takes its appends");
        }
    });
    (thread.clone(), lane)
}

/// Returns a connection, and the lane that it asks for unless that is on the first thread. Its socket then belongs to that lane's.
async fn sort(
    mut connection: TcpStream,
    lanes: &[(Handle, Lane)],
    takes_lane: bool,
) -> Option<(TcpStream, Option<&Lane>)> {
    let mut mark = [0; 2];
    timeout(HANDSHAKE_TIME_MAX, connection.peek(&mut mark[..1])).await.ok()?.ok()?;
    if mark[0] != LANE_MARK {
        return Some((connection, None));
    }
    if !takes_lane {
        return None;
    }
    timeout(HANDSHAKE_TIME_MAX, connection.read_exact(&mut mark)).await.ok()?.ok()?;
    // The peer may have more threads.
    let Some(at) = (usize::from(mark[1]) % (lanes.len() + 1)).checked_sub(1) else { return Some((connection, None)) };
    let (thread, lane) = &lanes[at];
    let socket = connection.into_std().ok()?;
    let _entered = thread.enter();
    Some((TcpStream::from_std(socket).ok()?, Some(lane)))
}

/// Waits for the first byte of a connection, or its whole handshake. Somebody who only looks whether the port is open gets
/// no reason.
async fn begin(connection: TcpStream, peer: SocketAddr, tls: Option<PeerTls>) -> Result<PeerStream, Option<String>> {
    let Ok(Ok(begins_tls)) = timeout(HANDSHAKE_TIME_MAX, tls::is_tls(&connection)).await else { return Err(None) };
    match tls {
        None if begins_tls => Err(Some("it uses TLS, and peer_tls.mode is off here".to_owned())),
        None => Ok(PeerStream::new(Stream::Plain(connection))),
        Some(PeerTls::Secret(secrets)) => by_secret(connection, peer, begins_tls, secrets.terms()).await,
        Some(PeerTls::Certificates { is_optional: true, .. }) if !begins_tls => {
            Ok(PeerStream::new(Stream::Plain(connection)))
        }
        Some(PeerTls::Certificates { identity, is_optional }) => {
            let stream = tls::accept(connection, identity.server()).await.map_err(|error| tls::why(&error))?;
            Ok(PeerStream::secure(stream, is_optional)?)
        }
    }
}

async fn by_secret(
    connection: TcpStream,
    peer: SocketAddr,
    begins_tls: bool,
    terms: Terms,
) -> Result<PeerStream, Option<String>> {
    let stream = match &terms.keys {
        _ if !begins_tls => Stream::Plain(connection),
        Some(keys) => tls::accept(connection, keys.server()).await.map_err(|error| tls::why(&error))?,
        // It dials again without TLS, if it may.
        None => return Err(None),
    };
    let shown = stream.secured().and_then(|secured| secured.certificate);
    let proven = terms.keys.as_ref().map_or(Err(Unproven::NoSecret), |keys| keys.proven(shown.as_ref()));
    match proven {
        Err(why) if !terms.takes_strangers => {
            terms.refused(peer.ip(), stream.asked_name());
            Err(Some(why.to_string()))
        }
        _ => Ok(PeerStream::new(stream).admitted(terms.admit(proven.ok()))),
    }
}

fn report(refusals: &Refusals, peer: SocketAddr, reason: Option<&str>) {
    if let Some(reason) = reason
        && let Some(times) = refusals.note(&peer.ip().to_string(), reason, true)
    {
        tracing::warn!(remote = %peer, reason, times, "refused a connection to the peer port");
    }
}

async fn next_peer(listener: &TcpListener, refused: &mut Seldom) -> (TcpStream, SocketAddr) {
    loop {
        let (connection, peer) = accepted(|| listener.accept(), refused).await;
        // It fails when the peer has hung up.
        if set_options(&connection).is_ok() {
            return (connection, peer);
        }
    }
}

/// The next connection, however often the system refuses one.
async fn accepted<T, A: Future<Output = io::Result<T>>>(accept: impl Fn() -> A, refused: &mut Seldom) -> T {
    loop {
        match accept().await {
            Ok(connection) => return connection,
            Err(error) => {
                if let Some(times) = refused.happened(Instant::now()) {
                    tracing::warn!(%error, times, "cannot accept connections from other nodes");
                }
                tokio::time::sleep(PAUSE).await;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU32, Ordering};

    use super::*;

    #[tokio::test]
    async fn the_oldest_connection_that_has_not_begun_gives_its_place_to_a_new_one() {
        let mut places = Places { free: Arc::new(Semaphore::new(3)), beginning: VecDeque::new() };
        let (_node, _) = places.take().await.unwrap();
        let (oldest, evicted) = places.take().await.unwrap();
        let (_younger, mut kept) = places.take().await.unwrap();
        let give_up = async move {
            evicted.await.ok();
            drop(oldest);
        };
        assert!(tokio::join!(places.take(), give_up).0.is_some());
        assert_eq!(kept.try_recv(), Err(oneshot::error::TryRecvError::Empty));
    }

    #[tokio::test]
    async fn a_mark_chooses_the_lane_and_is_no_part_of_the_connection() {
        use tokio::io::AsyncWriteExt;
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let lanes = [(); 2].map(|()| (Handle::current(), mpsc::channel(1).0));
        let sorted = async |first: &[u8], takes_lane| {
            let mut dialled = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
            dialled.write_all(&[first, b"PRI"].concat()).await.unwrap();
            let (mut connection, lane) = sort(listener.accept().await.unwrap().0, &lanes, takes_lane).await?;
            assert_eq!(connection.read_u8().await.unwrap(), b'P');
            Some(lane.and_then(|lane| lanes.iter().position(|(_, known)| known.same_channel(lane))))
        };
        assert_eq!(sorted(&[], false).await, Some(None));
        assert_eq!(sorted(&[LANE_MARK, 2], true).await, Some(Some(1)));
        assert_eq!(sorted(&[LANE_MARK, 3], true).await, Some(None), "the peer has more threads");
        assert_eq!(sorted(&[LANE_MARK, 1], false).await, None, "connections are scarce");
    }

    #[tokio::test(start_paused = true)]
    async fn a_listener_without_file_descriptors_rests_and_goes_on() {
        let (asked, start) = (AtomicU32::new(0), tokio::time::Instant::now());
        let accept = || async {
            match asked.fetch_add(1, Ordering::Relaxed) {
                0..3 => Err(io::Error::other("too many open files")),
                number => Ok(number),
            }
        };
        assert_eq!(accepted(accept, &mut Seldom::default()).await, 3);
        assert_eq!(start.elapsed(), 3 * PAUSE);
    }
}
