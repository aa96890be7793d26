//! The receive buffer of one connection: small for the many that say little, large for the few that send much.

use std::io;

use bytes::{BufMut, BytesMut};

use crate::socket::{Read, Socket};

/// Size of the first read after a connection was idle. Unit: bytes.
const READ_MIN: usize = 4 * 1024;
/// The largest read: several frames of the usual `frame_max`. Unit: bytes.
const READ_MAX: usize = 256 * 1024;
/// How much is read before it is acted on. What has come together is submitted together. Unit: bytes.
const BATCH_BYTES: usize = 512 * 1024;
/// The same for a publisher of small messages with deduplication keys. Flow control only stops the next read, and a full
/// batch has 8,000 keys, behind which the other clients of their group would wait. Unit: bytes.
const KEYED_BATCH_BYTES: usize = 64 * 1024;

/// The receive buffer, and how much the next read asks for.
#[derive(Debug)]
pub(crate) struct Input {
    /// Bytes that were read and that the connection has not taken yet.
    pub(crate) buffer: BytesMut,
    read_bytes: usize,
    /// Set to read only a little at a time, as for a client that has not logged in.
    pub(crate) is_cautious: bool,
    /// Set once the client has published a small message with a deduplication key.
    pub(crate) has_dense_keys: bool,
}

impl Input {
    /// Returns an empty buffer, which has no memory yet.
    pub(crate) fn new() -> Self {
        Input { buffer: BytesMut::new(), read_bytes: READ_MIN, is_cautious: true, has_dense_keys: false }
    }

    /// Returns how much is read before other connections get a turn. Unit: bytes.
    pub(crate) fn turn_bytes(&self) -> usize {
        if self.is_cautious {
            READ_MIN
        } else if self.has_dense_keys {
            KEYED_BATCH_BYTES
        } else {
            BATCH_BYTES
        }
    }

    /// Reads the bytes that have arrived, up to about those of one turn.
    ///
    /// # Errors
    /// When the socket is broken.
    pub(crate) fn read(&mut self, socket: &mut Socket) -> io::Result<Read> {
        let most = self.turn_bytes();
        self.read_bytes = self.read_bytes.min(most);
        if let Some(read) = socket.read_secure(&mut self.buffer, most) {
            return read;
        }
        let mut total = 0;
        while total < most {
            // The buffer's memory is used again when nobody holds slices of it any more.
            self.buffer.reserve(self.read_bytes);
            let room = most.min(self.buffer.capacity() - self.buffer.len());
            match socket.read_plain(&mut (&mut self.buffer).limit(room)) {
                Ok(0) => return Ok(Read::End),
                Ok(count) => {
                    total += count;
                    self.adapt(count);
                    if count < room {
                        // The socket was emptied; asking again would cost a call in vain.
                        break;
                    }
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => break,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(Read::Bytes(total))
    }

    /// Frees memory, since the connection is idle.
    pub(crate) fn trim(&mut self) {
        self.read_bytes = READ_MIN;
        if self.buffer.is_empty() {
            self.buffer = BytesMut::new();
        }
    }

    fn adapt(&mut self, count: usize) {
        if count >= self.read_bytes {
            self.read_bytes = (self.read_bytes * 2).min(READ_MAX);
        } else if count < self.read_bytes / 8 {
            self.read_bytes = (self.read_bytes / 2).max(READ_MIN);
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::{
        io::AsyncWriteExt,
        net::{TcpListener, TcpStream},
    };

    use super::*;

    #[tokio::test]
    async fn a_publisher_of_keys_is_read_in_small_batches_though_the_buffer_is_large() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let mut socket = Socket::plain(listener.accept().await.unwrap().0);
        let total = 8 * BATCH_BYTES;
        let mut input =
            Input { buffer: BytesMut::with_capacity(total), is_cautious: false, has_dense_keys: true, ..Input::new() };
        let reading = async {
            while input.buffer.len() < total {
                socket.stream().readable().await.unwrap();
                let before = input.buffer.len();
                input.read(&mut socket).unwrap();
                assert!(input.buffer.len() - before < 2 * KEYED_BATCH_BYTES);
            }
        };
        tokio::join!(async { client.write_all(&vec![0; total]).await.unwrap() }, reading);
    }
}
