//! The socket of one client, with TLS or without. Nothing here waits but [`Socket::ready`] and [`Socket::ended`].

mod secure;

use std::{
    io::{self, IoSlice},
    mem::MaybeUninit,
    net,
    pin::pin,
    sync::Arc,
    task::{Context, Poll, Waker},
};

use bytes::{BufMut, BytesMut};
use rustls::{ServerConfig, ServerConnection};
use socket2::SockRef;
use tokio::{
    io::{AsyncReadExt, Interest, Ready},
    net::TcpStream,
    task::unconstrained,
};

use self::secure::Secure;

/// A client's socket.
#[derive(Debug)]
pub(crate) struct Socket {
    stream: TcpStream,
    /// Boxed: most clients of a private network have none.
    secure: Option<Box<Secure>>,
}

/// The result of reading from a socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Read {
    /// How many bytes were read; zero when none have arrived.
    Bytes(usize),
    /// The client has closed its side, perhaps after some bytes.
    End,
}

impl Socket {
    /// A socket without TLS.
    pub(crate) fn plain(stream: TcpStream) -> Self {
        Socket { stream, secure: None }
    }

    /// Waits for the client's TLS handshake.
    ///
    /// # Errors
    /// When the handshake fails or takes too long.
    pub(crate) async fn accept(stream: TcpStream, config: Arc<ServerConfig>) -> io::Result<Self> {
        let (stream, connection) = tls::accept_raw(stream, config).await?;
        Ok(Socket { stream, secure: Some(Box::new(Secure::new(connection))) })
    }

    /// The TLS connection, if it has one.
    pub(crate) fn tls(&self) -> Option<&ServerConnection> {
        self.secure.as_deref().map(Secure::connection)
    }

    /// The socket itself.
    pub(crate) fn tcp(&self) -> &TcpStream {
        &self.stream
    }

    /// Waits until the socket is ready for one of `interest`.
    pub(crate) async fn ready(&self, interest: Interest) -> io::Result<Ready> {
        self.stream.ready(interest).await
    }

    /// Waits until the client has closed its side or the socket is broken, even if input is left unread. Cancel safe.
    pub(crate) async fn ended(&self) {
        // The socket is not registered for priority data, so only its end satisfies that interest.
        #[cfg(target_os = "linux")]
        let interest = Interest::PRIORITY | Interest::ERROR;
        #[cfg(not(target_os = "linux"))]
        let interest = Interest::ERROR;
        while self.stream.ready(interest).await.is_ok_and(|ready| ready.is_empty()) {}
    }

    /// Returns whether a read would find neither bytes nor the end. It asks the kernel, since the runtime may not know yet.
    pub(crate) fn is_drained(&self) -> bool {
        let peeked = SockRef::from(&self.stream).peek(&mut [MaybeUninit::uninit()]);
        peeked.is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock)
    }

    /// Reads once into the free part of the buffer, without TLS.
    pub(crate) fn read_plain(&mut self, buffer: &mut impl BufMut) -> io::Result<usize> {
        // Unlike `try_read_buf` this takes a short read to mean that the socket is empty, and saves the call that would find it so.
        // The driver waits for the socket by itself.
        match pin!(unconstrained(self.stream.read_buf(buffer))).poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(read) => read,
            Poll::Pending => Err(io::ErrorKind::WouldBlock.into()),
        }
    }

    /// Reads and decrypts up to about `most` bytes. `None` for a socket without TLS.
    ///
    /// # Errors
    /// When the socket is broken, or what comes is not TLS.
    pub(crate) fn read_secure(&mut self, buffer: &mut BytesMut, most: usize) -> Option<io::Result<Read>> {
        let Socket { stream, secure } = self;
        secure.as_mut().map(|secure| secure.read(stream, buffer, most))
    }

    /// Writes as much as is taken, and returns how much that is. With TLS some of it waits here for [`Socket::flush`].
    ///
    /// # Errors
    /// [`io::ErrorKind::WouldBlock`] when nothing is taken now; others when the socket is broken.
    pub(crate) fn write(&mut self, slices: &[IoSlice<'_>]) -> io::Result<usize> {
        let Socket { stream, secure } = self;
        match secure {
            Some(secure) => secure.write(stream, slices),
            None => stream.try_write_vectored(slices),
        }
    }

    /// Sends what waits here.
    ///
    /// # Errors
    /// When the socket is broken.
    pub(crate) fn flush(&mut self) -> io::Result<()> {
        let Socket { stream, secure } = self;
        secure.as_mut().map_or(Ok(()), |secure| secure.flush(stream))
    }

    /// Whether something waits here to be sent.
    pub(crate) fn wants_write(&self) -> bool {
        self.secure.as_ref().is_some_and(|secure| secure.connection().wants_write())
    }

    /// Closes the sending side. The socket can still be read.
    pub(crate) fn close_output(&mut self) {
        self.finish_tls();
        SockRef::from(&self.stream).shutdown(net::Shutdown::Write).ok();
    }

    /// Returns the socket itself, below any TLS.
    pub(crate) fn stream(&self) -> &TcpStream {
        &self.stream
    }

    /// Tells the client that nothing more comes, and returns the socket itself.
    pub(crate) fn finish(mut self) -> TcpStream {
        self.finish_tls();
        self.stream
    }

    fn finish_tls(&mut self) {
        if let Some(secure) = &mut self.secure {
            // A client that has left cannot be told.
            secure.finish(&self.stream).ok();
        }
    }
}
