//! The interface through which a listener drives a connection of any protocol.

use std::{fmt, io};

use bytes::{Bytes, BytesMut};
use types::Timestamp;

use super::Client;

/// The output that a client may leave unread before no further request of it is served. Deliveries stop long before,
/// at [`OUTPUT_HIGH`](crate::OUTPUT_HIGH). Unit: bytes.
pub const UNREAD_MAX: usize = 16 * 1024 * 1024;

/// The server's side of one connection, without IO. Each protocol crate has one implementation.
///
/// The listener passes in bytes, mail and timeouts. After each of them it calls [`flush`](Self::flush), and writes what
/// [`transmit`](Self::transmit) returns. All calls are per batch, none per message. Every `now` comes from one
/// monotonic clock.
pub trait ProtocolConnection: fmt::Debug + Send {
    /// Returns the client, whose mailbox the listener waits at.
    fn client(&self) -> &Client;

    /// Returns the client, for its TLS session and its traffic to be noted.
    fn client_mut(&mut self) -> &mut Client;

    /// Takes whole frames from the front of `bytes`. `is_end`: the client has closed its side, and these are the last.
    fn receive(&mut self, now: Timestamp, bytes: &mut BytesMut, is_end: bool);

    /// Acts on all mail that has come.
    fn on_mail(&mut self);

    /// Acts on the timers that are due. An early call does no harm.
    fn on_timeout(&mut self, now: Timestamp);

    /// Returns when [`on_timeout`](Self::on_timeout) is due next.
    fn next_timeout(&self) -> Option<Timestamp>;

    /// Returns whether the connection has used up its time slice with input left. The listener then yields to other
    /// tasks, and calls [`resume`](Self::resume).
    fn is_behind(&self) -> bool;

    /// Continues with the input that was left.
    fn resume(&mut self);

    /// Submits what a batch has brought, and sends the deliveries that there is room for.
    fn flush(&mut self, now: Timestamp);

    /// Appends the bytes that are to be sent. The listener calls it only when it has written all earlier ones, so that
    /// a client that does not read holds its deliveries back.
    fn transmit(&mut self, pieces: &mut Vec<Bytes>);

    /// Returns how much waits for [`transmit`](Self::transmit). Unit: bytes.
    fn unsent_bytes(&self) -> usize;

    /// Returns how much it has taken from the socket that makes no whole request yet. Unit: bytes.
    fn unfinished_bytes(&self) -> usize {
        0
    }

    /// Returns whether the socket is to be read.
    fn wants_input(&self) -> bool;

    /// Notes whether the socket is read. While it is not, a silent client is not taken for dead.
    fn set_reading(&mut self, now: Timestamp, is_reading: bool);

    /// Returns whether the listener is to call [`socket_drained`](Self::socket_drained) as soon as it has passed in all bytes that
    /// have arrived.
    fn awaits_socket_drain(&self) -> bool {
        false
    }

    /// Notes that the socket has no unread bytes.
    fn socket_drained(&mut self) {}

    /// Closes the connection because the node stops.
    fn shut_down(&mut self, reason: &str);

    /// Returns whether the connection is over, so that the socket can be closed when the output is written.
    fn is_closed(&self) -> bool;

    /// Returns whether the client of a connection that is over is the one to close the socket.
    fn leaves_socket_to_client(&self) -> bool {
        false
    }

    /// Logs the end of the connection. `error` has broken its socket, if anything has.
    fn log_end(&self, error: Option<&io::Error>);

    /// Notes that nothing more can be sent to the client.
    fn disconnect(&mut self);

    /// Returns whether input still counts after [`disconnect`](Self::disconnect). The listener then goes on reading,
    /// for a limited time.
    fn wants_last_input(&self) -> bool;

    /// Returns whether all that the client has asked for is done. Until then the listener goes on passing in mail,
    /// for a limited time, also without a socket.
    fn is_finished(&self) -> bool;

    /// Frees the memory that only a busy connection needs.
    fn trim(&mut self);
}
