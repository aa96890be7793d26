//! The connection: the handshake, the frames that arrive, and the end (part 2, section 2.4, and part 5, section 5.3).

use std::time::Duration;

use amqp10_codec::{
    Close, FRAME_BYTES_MIN, Frame, FrameKind, Map, Open, Performative, ProtocolHeader, Symbol, Value,
    sasl::{self, Sasl},
};
use bytes::{Buf, Bytes, BytesMut};

use crate::{Config, Error, Event, Login, Session, scan::Part};

/// The client side of a connection.
#[derive(Debug)]
pub struct Client {
    config: Config,
    state: State,
    hostname: Option<String>,
    input: BytesMut,
    session: Session,
    greeting: Greeting,
    heartbeat_interval: Option<Duration>,
}

/// The states in their order, named after what the client waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    SaslHeader,
    SaslOutcome,
    AmqpHeader,
    Frames,
    Close,
}

/// How far the server has got with its `open` and `begin`, which set the limits for all other frames.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Greeting {
    AwaitsOpen,
    AwaitsBegin,
    Complete,
}

impl Client {
    /// Begins the handshake.
    pub fn new(config: Config) -> Self {
        let mut session = Session::new(config.incoming_window);
        session.output.put_header(ProtocolHeader::Sasl);
        let hostname = config.vhost.as_ref().map(|vhost| format!("vhost:{vhost}"));
        Client {
            config,
            hostname,
            state: State::SaslHeader,
            input: BytesMut::new(),
            session,
            greeting: Greeting::AwaitsOpen,
            heartbeat_interval: None,
        }
    }

    /// Names the host to the server, in place of a virtual host. To be called before anything is received.
    pub fn set_hostname(&mut self, hostname: String) {
        self.hostname = Some(hostname);
    }

    /// Returns the session, which may be used after [`Event::Opened`].
    #[inline]
    pub fn session(&mut self) -> &mut Session {
        &mut self.session
    }

    /// Takes bytes from the server.
    pub fn receive(&mut self, bytes: &[u8]) {
        self.input.extend_from_slice(bytes);
    }

    /// Acts on the received frames up to the next event; `None` if more has to be received first.
    ///
    /// # Errors
    /// When the server refuses or closes something, or breaks a rule.
    #[inline]
    pub fn poll_event(&mut self) -> Result<Option<Event>, Error> {
        loop {
            if matches!(self.state, State::SaslHeader | State::AmqpHeader) && !self.take_header()? {
                return Ok(None);
            }
            let Some(frame) = Frame::take(&mut self.input, self.config.frame_bytes_max)? else { return Ok(None) };
            match (frame.kind, self.state) {
                (FrameKind::Sasl, State::SaslOutcome) => self.on_sasl(&Sasl::decode(&frame.body)?)?,
                (FrameKind::Sasl, _) | (_, State::SaslOutcome) => {
                    return Err(Error::violation("a frame belongs to the wrong layer"));
                }
                _ if frame.body.is_empty() => {}
                _ => {
                    if let Some(event) = self.on_frame(frame.body)? {
                        return Ok(Some(event));
                    }
                }
            }
        }
    }

    /// Appends all that is to be sent to `out`. An empty `out` is swapped with the client's buffer, without a copy.
    pub fn transmit(&mut self, out: &mut BytesMut) {
        self.session.output.move_to(out);
    }

    /// Returns how often the caller has to send something, which is twice as often as the server demands.
    pub fn heartbeat_interval(&self) -> Option<Duration> {
        self.heartbeat_interval
    }

    /// Sends an empty frame.
    pub fn heartbeat(&mut self) {
        self.session.output.put_heartbeat();
    }

    /// Closes the connection. The answer is [`Event::Closed`]; nothing may be sent in between.
    pub fn close(&mut self) {
        self.session.output.put(&Close::default());
        self.session.is_silent = true;
        self.state = State::Close;
    }

    /// Returns whether the header has arrived.
    fn take_header(&mut self) -> Result<bool, Error> {
        let Some(&header) = self.input.first_chunk() else { return Ok(false) };
        self.input.advance(ProtocolHeader::BYTES);
        self.state = match (self.state, ProtocolHeader::parse(header)) {
            (State::SaslHeader, Some(ProtocolHeader::Sasl)) => State::SaslOutcome,
            (State::AmqpHeader, Some(ProtocolHeader::Amqp)) => State::Frames,
            _ => return Err(Error::OtherProtocol),
        };
        Ok(true)
    }

    fn on_sasl(&mut self, frame: &Sasl) -> Result<(), Error> {
        match frame {
            Sasl::Mechanisms(_) => {
                let (mechanism, response) = match &self.config.login {
                    Login::Plain { user, password } => ("PLAIN", format!("\0{user}\0{password}")),
                    Login::External => ("EXTERNAL", String::new()),
                    Login::Anonymous => ("ANONYMOUS", String::new()),
                };
                let (mechanism, initial_response) = (Symbol::from_static(mechanism), Some(response.into()));
                let init = sasl::Init { mechanism, initial_response, hostname: None };
                self.session.output.put_frame(FrameKind::Sasl, &init);
            }
            Sasl::Outcome(outcome) if outcome.code == sasl::Code::Ok => self.open(),
            Sasl::Outcome(outcome) => return Err(Error::LoginRefused(outcome.code)),
            other => return Err(Error::Violation(format!("unexpected {other:?}"))),
        }
        Ok(())
    }

    fn open(&mut self) {
        let Config { name, frame_bytes_max, idle_timeout_ms, .. } = &self.config;
        self.session.output.put_header(ProtocolHeader::Amqp);
        self.session.output.put(&Open {
            container_id: name.clone(),
            hostname: self.hostname.clone(),
            max_frame_size: *frame_bytes_max,
            channel_max: 0,
            idle_time_out: *idle_timeout_ms,
            properties: Map::of_symbols([("connection_name", Value::String(name.as_bytes()))]),
            ..Open::default()
        });
        self.state = State::AmqpHeader;
    }

    #[inline]
    fn on_frame(&mut self, mut body: Bytes) -> Result<Option<Event>, Error> {
        if let Some((part, len)) = Part::scan(&body) {
            body.advance(len);
            return self.session.on_transfer(part, body);
        }
        match Performative::decode(&mut body)? {
            Performative::Transfer(transfer) => self.session.on_transfer(transfer.into(), body),
            Performative::Disposition(disposition) => self.session.on_disposition(disposition),
            Performative::Flow(flow) => self.session.on_flow(&flow),
            Performative::Attach(attach) => self.session.on_attach(&attach),
            Performative::Detach(detach) => self.session.on_detach(detach),
            Performative::Open(open) if self.greeting == Greeting::AwaitsOpen => {
                self.greeting = Greeting::AwaitsBegin;
                let timeout = Duration::from_millis(open.idle_time_out.into());
                self.heartbeat_interval = (!timeout.is_zero()).then(|| timeout / 2);
                self.session.begin(open.max_frame_size.min(self.config.frame_bytes_max).max(FRAME_BYTES_MIN));
                Ok(None)
            }
            Performative::Begin(begin) if self.greeting == Greeting::AwaitsBegin => {
                self.greeting = Greeting::Complete;
                self.session.on_begin(&begin);
                Ok(Some(Event::Opened))
            }
            Performative::Open(_) | Performative::Begin(_) => {
                Err(Error::violation("an open or a begin is out of order"))
            }
            Performative::End(end) => Err(Error::Closed { scope: "session", cause: end.error }),
            Performative::Close(Close { error: None }) if self.state == State::Close => Ok(Some(Event::Closed)),
            Performative::Close(close) => Err(Error::Closed { scope: "connection", cause: close.error }),
        }
    }
}
