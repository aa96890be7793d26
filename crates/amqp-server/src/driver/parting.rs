//! Reads the last input of a connection that has ended, for protocols in which it still counts.

use std::time::Duration;

use tokio::{io::Interest, task::yield_now, time::timeout};

use super::{Wire, ready};
use crate::{clock, socket::Socket};

/// The most reads of a broken socket. Each takes up to a batch.
const SALVAGE_READS_MAX: usize = 4;

impl Wire {
    /// Passes in what an MQTT client has sent before its socket broke. One that closes with unread deliveries resets the socket,
    /// and its DISCONNECT must still cancel its will.
    pub(super) async fn salvage_input(&mut self, socket: &mut Socket) {
        if !self.connection.client().has_client_id() || self.connection.is_closed() {
            return;
        }
        for _ in 0..SALVAGE_READS_MAX {
            if self.is_ended || socket.is_drained() {
                break;
            }
            let ready = socket.ready(Interest::READABLE).await;
            self.is_ended |= ready.and_then(|_| self.read(socket)).is_err();
        }
        // A read that has failed may have brought bytes first.
        if !self.input.buffer.is_empty() {
            self.receive(0);
        }
    }

    /// Closes the sending side, and passes bytes and mail to the connection while it wants them, for `limit` at most.
    pub(super) async fn take_last_input(&mut self, socket: &mut Socket, limit: Duration) {
        if self.connection.wants_last_input() && !self.connection.client().is_evicted() {
            socket.close_output();
            timeout(limit, self.listen(socket)).await.ok();
        }
    }

    async fn listen(&mut self, socket: &mut Socket) {
        loop {
            let now = clock::now();
            // A read that has failed may have brought bytes first.
            self.connection.receive(now, &mut self.input.buffer, self.is_ended);
            self.connection.flush(now);
            if !self.connection.wants_last_input() {
                return;
            }
            let interest = (!self.is_ended && self.connection.wants_input()).then_some(Interest::READABLE);
            tokio::select! {
                ready = ready(socket, interest) => self.is_ended |= ready.and_then(|_| self.read(socket)).is_err(),
                () = self.mailbox.arrived() => self.take_mail(),
                () = yield_now(), if self.connection.is_behind() => self.connection.resume(),
            }
        }
    }
}
