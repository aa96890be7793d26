//! The parts of the machine that a simulation replaces.

use std::{fmt, io, sync::Arc};

use replication::BoxFuture;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    task::JoinError,
};

/// The network and the threads that links use. The default is the operating system's.
#[derive(Clone, Debug, Default)]
pub struct Environment {
    /// Replaces name resolution, the checks of addresses, TCP and TLS.
    pub network: Option<Arc<dyn Network>>,
    /// Keeps long computations on the calling thread, so that their timing is deterministic.
    pub is_single_threaded: bool,
}

/// Opens connections to other brokers.
pub trait Network: fmt::Debug + Send + Sync {
    /// Connects to a port of a host.
    fn connect(&self, host: &str, port: u16) -> BoxFuture<io::Result<Box<dyn Socket>>>;
}

/// A connection to another broker.
pub trait Socket: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Socket for T {}

impl Environment {
    /// Runs a computation that may take longer than a time slice.
    pub(crate) async fn compute<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, JoinError> {
        if self.is_single_threaded {
            return Ok(work());
        }
        tokio::task::spawn_blocking(work).await
    }
}
