//! The socket between a device and a node. Bytes arrive at once, but the node may read them late.

use std::time::Duration;

use bytes::BytesMut;
use parking_lot::Mutex;
use tokio::sync::Notify;

/// Both ends of a socket.
#[derive(Debug, Default)]
pub(super) struct Socket {
    pub(super) state: Mutex<State>,
    /// Wakes the node's task.
    pub(super) readable: Notify,
    /// The time until that task notices input, in which a later connection can overtake it.
    pub(super) read_delay: Duration,
}

/// The unread bytes, and the progress of closing.
#[derive(Debug, Default)]
pub(super) struct State {
    pub(super) to_node: BytesMut,
    pub(super) to_device: BytesMut,
    pub(super) is_closed_by_device: bool,
    pub(super) is_closed_by_node: bool,
    /// The reason that the node would log for the end of the connection.
    pub(super) ending: String,
    /// Set when the node has dropped the connection, or was killed.
    pub(super) is_finished: bool,
}

impl Socket {
    /// Sends bytes to the node.
    pub(super) fn write(&self, bytes: &[u8]) {
        self.state.lock().to_node.extend_from_slice(bytes);
        self.readable.notify_one();
    }

    /// Closes the device's end. The node still gets all that was written.
    pub(super) fn close(&self) {
        self.state.lock().is_closed_by_device = true;
        self.readable.notify_one();
    }

    /// Closes the device's end, and loses the unread bytes beyond `kept_bytes`.
    pub(super) fn cut(&self, kept_bytes: usize) {
        self.state.lock().to_node.truncate(kept_bytes);
        self.close();
    }
}
