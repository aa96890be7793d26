//! Hears a client of the stream protocol out, whose last offsets may be on their way when its connection ends.

use std::time::Duration;

use tokio::{io::Interest, time::timeout};

use super::{Wire, ready};
use crate::{clock, socket::Socket};

impl Wire {
    /// Closes the sending side, and passes bytes and mail to the session until the client has closed its side and its
    /// offsets are stored, or `patience` is over. Returns at once for a client of AMQP.
    pub(super) async fn take_last_offsets(&mut self, socket: &mut Socket, patience: Duration) {
        if self.stream.is_none() {
            return;
        }
        self.connection.handle_eof();
        socket.close_output();
        timeout(patience, self.listen(socket)).await.ok();
    }

    async fn listen(&mut self, socket: &mut Socket) {
        while let Some(stream) = &mut self.stream {
            let now = clock::now();
            // A read that has failed may have brought bytes first.
            stream.receive(&mut self.connection, now, &mut self.input.buffer, self.is_ended);
            stream.act(&mut self.connection, &mut self.handler, now);
            if !stream.awaits_last_offsets(&self.connection, &self.handler) {
                return;
            }
            let interest = (!self.is_ended && stream.wants_input()).then_some(Interest::READABLE);
            tokio::select! {
                ready = ready(socket, interest) => self.is_ended |= ready.and_then(|_| self.read(socket)).is_err(),
                () = self.mailbox.arrived() => self.take_mail(),
            }
        }
    }
}
