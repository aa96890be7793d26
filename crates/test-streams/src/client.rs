//! A client that sends one request at a time, over a transport that each kind of test provides.

use std::{collections::VecDeque, time::Duration};

use crate::{Code, Content, Frame, Malformed, Request};

/// The connection between a [`Client`] and its server.
pub trait Transport {
    /// The longest wait for a frame that is due.
    const TIMEOUT: Duration;

    /// Sends a request, as [`Request::encode`] encodes it.
    ///
    /// # Errors
    /// When the connection is lost.
    fn send(&mut self, request: Request<'_>, correlation: u32) -> Result<(), Error>;

    /// Returns the next frame, or `None` after `timeout`. Fails once the connection is over and all its frames are taken.
    fn receive(&mut self, timeout: Duration) -> impl Future<Output = Result<Option<Frame>, Error>>;
}

/// The reason why a client cannot go on.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The connection has ended.
    #[error("the connection is lost")]
    Lost,
    /// The server has not sent what was due.
    #[error("no answer in time")]
    Timeout,
    /// The server has refused a request.
    #[error("the request was refused with {0:?}")]
    Refused(Code),
    /// The server has sent `Close`.
    #[error("the server closed the connection with {0:?}: {1}")]
    Closed(Code, String),
    /// The server has sent `MetadataUpdate`.
    #[error("the server ended the publishers and subscriptions of stream {0}")]
    StreamUnavailable(String),
    /// The server has sent a frame that does not fit the request, or the state of the connection.
    #[error("the server sent the unexpected {0:?}")]
    Unexpected(Box<Frame>),
    /// The server has sent a response whose fields do not fit the request.
    #[error("the server responded with the unexpected {0:?}")]
    UnexpectedContent(Box<Content>),
    /// The server has sent bytes that are not a frame.
    #[error(transparent)]
    Malformed(#[from] Malformed),
}

impl Error {
    /// Returns whether the server has broken the protocol, which no fault of a network, disk or process explains.
    pub fn is_protocol_error(&self) -> bool {
        matches!(self, Error::Unexpected(_) | Error::UnexpectedContent(_) | Error::Malformed(_))
    }
}

/// A client of the stream protocol.
#[derive(Debug)]
pub struct Client<T> {
    /// The connection.
    pub transport: T,
    correlation: u32,
    /// Frames that arrived before the response that the client waited for.
    early: VecDeque<Frame>,
}

impl<T: Transport> Client<T> {
    /// Makes a client that has sent nothing yet.
    pub fn new(transport: T) -> Self {
        Client { transport, correlation: 0, early: VecDeque::new() }
    }

    /// Logs in as `guest` and opens the vhost `/`.
    ///
    /// # Errors
    /// As [`Client::call`].
    pub async fn connect(transport: T) -> Result<Self, Error> {
        let mut client = Client::new(transport);
        client.log_in("guest", "guest").await?;
        client.call(Request::Open { vhost: "/" }).await?;
        Ok(client)
    }

    /// Logs in with PLAIN, and accepts the server's frame size without heartbeats.
    ///
    /// # Errors
    /// As [`Client::call`].
    pub async fn log_in(&mut self, user: &str, password: &str) -> Result<(), Error> {
        self.call(Request::PeerProperties { properties: &[("product", "test-streams")] }).await?;
        self.call(Request::SaslHandshake).await?;
        let response = format!("\0{user}\0{password}");
        self.call(Request::SaslAuthenticate { mechanism: "PLAIN", response: &response }).await?;
        match self.expect().await? {
            Frame::Tune { frame_max, .. } => self.send(Request::Tune { frame_max, heartbeat_s: 0 }),
            other => Err(Error::Unexpected(Box::new(other))),
        }
    }

    /// Sends a request without waiting.
    ///
    /// # Errors
    /// When the connection is lost.
    pub fn send(&mut self, request: Request<'_>) -> Result<(), Error> {
        self.correlation += 1;
        self.transport.send(request, self.correlation)
    }

    /// Sends a request and waits for its response, which may be a SASL challenge. Confirms, deliveries and other frames
    /// that arrive meanwhile are kept for [`Client::receive`].
    ///
    /// # Errors
    /// When the request is refused or not answered, and as [`Client::receive`].
    pub async fn call(&mut self, request: Request<'_>) -> Result<Content, Error> {
        self.send(request)?;
        loop {
            match checked(self.transport.receive(T::TIMEOUT).await?.ok_or(Error::Timeout)?)? {
                Frame::Response(response) if response.correlation == self.correlation => {
                    return match response.code {
                        Code::Ok | Code::SaslChallenge => Ok(response.content),
                        code => Err(Error::Refused(code)),
                    };
                }
                other => self.early.push_back(other),
            }
        }
    }

    /// Asks for an offset or a publishing id. Returns `None` if no offset is stored.
    ///
    /// # Errors
    /// As [`Client::call`].
    pub async fn query(&mut self, request: Request<'_>) -> Result<Option<u64>, Error> {
        match self.call(request).await {
            Ok(Content::Number(number)) => Ok(Some(number)),
            Ok(other) => Err(Error::UnexpectedContent(Box::new(other))),
            Err(Error::Refused(Code::NoOffset)) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Returns the next frame, or `None` after `timeout`.
    ///
    /// # Errors
    /// When the connection is lost, or the frame is `Close` or `MetadataUpdate`.
    pub async fn receive(&mut self, timeout: Duration) -> Result<Option<Frame>, Error> {
        match self.early.pop_front() {
            Some(frame) => Ok(Some(frame)),
            None => self.transport.receive(timeout).await?.map(checked).transpose(),
        }
    }

    /// Returns the next frame, which is due.
    ///
    /// # Errors
    /// When none arrives, and as [`Client::receive`].
    pub async fn expect(&mut self) -> Result<Frame, Error> {
        self.receive(T::TIMEOUT).await?.ok_or(Error::Timeout)
    }
}

fn checked(frame: Frame) -> Result<Frame, Error> {
    match frame {
        Frame::Close { code, reason } => Err(Error::Closed(code, reason)),
        Frame::MetadataUpdate { stream, .. } => Err(Error::StreamUnavailable(stream)),
        other => Ok(other),
    }
}
