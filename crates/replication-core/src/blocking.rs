//! Runs work that may have to wait for a disk on threads where blocking is allowed.

use std::io;

/// Runs work with the store: on a thread for blocking work, or at once when the store is in memory.
///
/// # Errors
/// When the runtime ends meanwhile.
pub async fn read<T: Send + 'static>(
    is_in_memory: bool,
    read: impl FnOnce() -> T + Send + 'static,
) -> Result<T, io::Error> {
    if is_in_memory { Ok(read()) } else { tokio::task::spawn_blocking(read).await.map_err(io::Error::other) }
}
