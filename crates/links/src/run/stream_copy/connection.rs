//! A client's connection in the stream protocol: its login, frames and calls.

use std::time::Duration;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use stream_codec::Code;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    time::timeout,
};

use super::{ANSWER_TIMEOUT, chunk::take};
use crate::{
    Socket,
    end::{Error, dial},
    run::Link,
    uri::{Login, Uri},
};

/// The keys of commands.
pub(super) mod key {
    pub(crate) const DECLARE_PUBLISHER: u16 = 0x01;
    pub(crate) const PUBLISH: u16 = 0x02;
    pub(crate) const PUBLISH_CONFIRM: u16 = 0x03;
    pub(crate) const PUBLISH_ERROR: u16 = 0x04;
    pub(crate) const QUERY_PUBLISHER_SEQUENCE: u16 = 0x05;
    pub(crate) const SUBSCRIBE: u16 = 0x07;
    pub(crate) const DELIVER: u16 = 0x08;
    pub(crate) const CREDIT: u16 = 0x09;
    pub(crate) const STORE_OFFSET: u16 = 0x0a;
    pub(crate) const QUERY_OFFSET: u16 = 0x0b;
    pub(crate) const UNSUBSCRIBE: u16 = 0x0c;
    pub(crate) const METADATA: u16 = 0x0f;
    pub(super) const METADATA_UPDATE: u16 = 0x10;
    pub(super) const PEER_PROPERTIES: u16 = 0x11;
    pub(super) const SASL_HANDSHAKE: u16 = 0x12;
    pub(super) const SASL_AUTHENTICATE: u16 = 0x13;
    pub(super) const TUNE: u16 = 0x14;
    pub(super) const OPEN: u16 = 0x15;
    pub(super) const CLOSE: u16 = 0x16;
    /// The bit that marks a response.
    pub(super) const RESPONSE: u16 = 0x8000;
}

/// RabbitMQ delivers a chunk whole, whatever frame size was agreed. Unit: bytes.
const FRAME_BYTES_MAX: usize = 256 * 1024 * 1024;
const READ_BYTES: usize = 64 * 1024;

pub(super) struct Connection {
    socket: Box<dyn Socket>,
    pub(super) uri: Uri,
    input: BytesMut,
    /// The correlation id of the last request.
    correlation: u32,
    /// The numbers of the broker's version.
    pub(super) version: Vec<u32>,
}

pub(super) enum Frame {
    /// The response to the last request, behind its correlation id.
    Response(Bytes),
    Other {
        key: u16,
        content: Bytes,
    },
}

impl Connection {
    pub(super) async fn open(link: &Link, uris: &[Uri]) -> Result<Self, Error> {
        dial::any(uris, |uri| async move {
            let socket = dial::connect(link, uri).await?;
            let mut connection =
                Connection { socket, uri: uri.clone(), input: BytesMut::new(), correlation: 0, version: Vec::new() };
            connection.introduce(&link.id.to_string()).await?;
            connection.log_in(uri).await?;
            Ok(connection)
        })
        .await
    }

    async fn introduce(&mut self, name: &str) -> Result<(), Error> {
        let own = properties(&[["product", "Quorate"], ["connection_name", name]]);
        let mut theirs = self.call(key::PEER_PROPERTIES, &own).await?;
        for _ in 0..theirs.try_get_u32()? {
            let name = take_string(&mut theirs)?;
            let value = take_string(&mut theirs)?;
            if name == "version" {
                self.version = value.split('.').map_while(|number| number.parse().ok()).collect();
            }
        }
        Ok(())
    }

    async fn log_in(&mut self, uri: &Uri) -> Result<(), Error> {
        let (mechanism, response) = match &uri.login {
            Login::Default => ("PLAIN", "\0guest\0guest".to_owned()),
            Login::Plain { user, password } => ("PLAIN", format!("\0{user}\0{password}")),
            Login::External => ("EXTERNAL", String::new()),
        };
        self.call(key::SASL_HANDSHAKE, &[]).await?;
        let mut login = string(mechanism.as_bytes());
        login.put_u32(size(response.len()));
        login.put_slice(response.as_bytes());
        self.call(key::SASL_AUTHENTICATE, &login).await?;
        let Frame::Other { key: key::TUNE, mut content } = self.expect().await? else {
            return Err(Error::lost("the broker has not sent its limits"));
        };
        let frame_max = content.try_get_u32()?;
        // No heartbeats: an idle copy makes a call each second.
        self.send(key::TUNE, 1, &[frame_max.to_be_bytes(), [0; 4]].concat()).await?;
        self.call(key::OPEN, &string(uri.vhost.as_bytes())).await.map(drop)
    }

    pub(super) async fn send(&mut self, key: u16, version: u16, content: &[u8]) -> Result<(), Error> {
        let mut frame = Vec::with_capacity(8 + content.len());
        frame.put_u32(size(4 + content.len()));
        frame.put_u16(key);
        frame.put_u16(version);
        frame.put_slice(content);
        let writing = async {
            self.socket.write_all(&frame).await?;
            self.socket.flush().await
        };
        timeout(ANSWER_TIMEOUT, writing).await.map_err(|_| silent())?.map_err(Error::lost)
    }

    /// Sends a request that has a response.
    pub(super) async fn request(&mut self, key: u16, content: &[u8]) -> Result<(), Error> {
        self.correlation = self.correlation.wrapping_add(1);
        self.send(key, 1, &[&self.correlation.to_be_bytes(), content].concat()).await
    }

    /// Waits for the response to the last request, and drops the frames before it.
    pub(super) async fn response(&mut self) -> Result<Bytes, Error> {
        loop {
            if let Frame::Response(content) = self.expect().await? {
                return Ok(content);
            }
        }
    }

    /// Sends a request, and returns its response behind the code.
    pub(super) async fn call(&mut self, key: u16, content: &[u8]) -> Result<Bytes, Error> {
        self.request(key, content).await?;
        let mut response = self.response().await?;
        check(Code(response.try_get_u16()?))?;
        Ok(response)
    }

    pub(super) async fn expect(&mut self) -> Result<Frame, Error> {
        self.receive(ANSWER_TIMEOUT).await?.ok_or_else(silent)
    }

    /// Returns the next frame; `None` if no byte comes for that long.
    pub(super) async fn receive(&mut self, wait: Duration) -> Result<Option<Frame>, Error> {
        loop {
            tokio::task::coop::consume_budget().await;
            if let Some(frame) = self.take_frame()? {
                return Ok(Some(frame));
            }
            self.input.reserve(READ_BYTES);
            let Ok(read) = timeout(wait, self.socket.read_buf(&mut self.input)).await else { return Ok(None) };
            if read.map_err(Error::lost)? == 0 {
                return Err(Error::lost("the broker has closed the connection"));
            }
        }
    }

    fn take_frame(&mut self) -> Result<Option<Frame>, Error> {
        let Some(size) = self.input.first_chunk().copied().map(u32::from_be_bytes) else { return Ok(None) };
        let size = usize::try_from(size).unwrap_or(usize::MAX);
        if size > FRAME_BYTES_MAX {
            return Err(Error::lost("the broker has sent a frame above 256 MiB, or the port has another protocol"));
        }
        if self.input.len() < 4 + size {
            return Ok(None);
        }
        self.input.advance(4);
        let mut content = self.input.split_to(size).freeze();
        let key = content.try_get_u16()?;
        let _version = content.try_get_u16()?;
        match key {
            key::METADATA_UPDATE => Err(Error::lost("the remote stream was deleted, or has lost its leader")),
            key::CLOSE => {
                let _correlation_and_code = take(&mut content, 6)?;
                Err(Error::Lost(format!("the broker has closed the connection: {}", take_string(&mut content)?)))
            }
            _ if key & key::RESPONSE != 0 && content.try_get_u32()? == self.correlation => {
                Ok(Some(Frame::Response(content)))
            }
            _ => Ok(Some(Frame::Other { key, content })),
        }
    }
}

pub(super) fn check(code: Code) -> Result<(), Error> {
    let why = match code {
        Code::OK => return Ok(()),
        Code::STREAM_DOES_NOT_EXIST => "the remote stream does not exist",
        Code::STREAM_NOT_AVAILABLE => "the remote stream has no leader, or no replica on a node that can be reached",
        Code::AUTHENTICATION_FAILURE => "the broker has refused the login",
        Code::VIRTUAL_HOST_ACCESS_FAILURE => "the broker has refused access to the virtual host",
        Code::ACCESS_REFUSED => "the user has no permission for the remote stream",
        _ => "the broker has refused a request",
    };
    Err(Error::Refused { code: code.0, text: format!("{why} (code {})", code.0) })
}

pub(super) fn string(text: &[u8]) -> Vec<u8> {
    let size = i16::try_from(text.len()).unwrap_or(i16::MAX).cast_unsigned();
    [&size.to_be_bytes(), &text[..size.into()]].concat()
}

pub(super) fn properties(pairs: &[[&str; 2]]) -> Vec<u8> {
    let mut out = size(pairs.len()).to_be_bytes().to_vec();
    out.extend(pairs.iter().flatten().flat_map(|text| string(text.as_bytes())));
    out
}

pub(super) fn take_string(input: &mut Bytes) -> Result<String, Error> {
    let size = input.try_get_u16()?;
    Ok(String::from_utf8_lossy(&take(input, size)?).into_owned())
}

pub(super) fn size(len: usize) -> u32 {
    u32::try_from(len).expect("frames and messages stay below 4 GiB")
}

fn silent() -> Error {
    Error::lost("the broker has not answered in time")
}
