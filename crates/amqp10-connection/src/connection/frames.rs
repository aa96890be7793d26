//! Reads the input one frame at a time, and passes each to the phase or the session that it concerns.

use amqp10_codec::{Begin, Error, FRAME_BYTES_MIN, Frame, FrameKind, Performative, condition};
use bytes::Bytes;

use super::{Connection, Phase};
use crate::{input::Input, session::Session};

impl Connection {
    /// Acts on the next header or frame. Returns whether there was one.
    #[inline]
    pub(super) fn act_on_input(&mut self) -> bool {
        let size_max = match self.phase {
            Phase::Header | Phase::SecondHeader => {
                return self.input.take_header().map(|header| self.on_header(header)).is_some();
            }
            Phase::LoggingIn { .. } | Phase::Opening | Phase::Closed => return false,
            Phase::SaslInit | Phase::Challenged => self.shared.config.login_frame_bytes_max.max(FRAME_BYTES_MIN),
            Phase::AwaitingOpen | Phase::Open | Phase::Releasing | Phase::Closing => self.frame_bytes_max(),
        };
        let frame = match self.input.take_frame(size_max) {
            Ok(Some(frame)) => frame,
            Ok(None) => return false,
            Err(error) => {
                self.close(Error::new(condition::FRAMING_ERROR, error.to_string()));
                self.stop_reading();
                return true;
            }
        };
        match self.phase {
            Phase::SaslInit | Phase::Challenged => self.on_sasl_frame(&frame),
            Phase::Releasing | Phase::Closing => self.on_frame_while_closing(frame),
            _ => {
                if let Err(error) = self.on_frame(frame) {
                    self.close(error);
                }
            }
        }
        true
    }

    /// Drops all input from now on.
    pub(super) fn stop_reading(&mut self) {
        self.input = Input::stopped();
        if self.phase == Phase::Closing {
            self.finish();
        }
    }

    #[inline]
    fn on_frame(&mut self, Frame { kind, channel, mut body }: Frame) -> Result<(), Error> {
        if kind == FrameKind::Sasl {
            return Err(Error::new(condition::FRAMING_ERROR, "a SASL frame was sent after the SASL exchange"));
        }
        let channel_max = self.shared.config.channel_max;
        if channel > channel_max {
            let description = format!("channel {channel} is above the channel-max of {channel_max}");
            return Err(Error::new(condition::FRAMING_ERROR, description));
        }
        if body.is_empty() {
            return Ok(());
        }
        let performative =
            Performative::decode(&mut body).map_err(|error| Error::new(error.condition(), error.to_string()))?;
        match (self.phase, performative) {
            (Phase::AwaitingOpen, Performative::Open(_)) if channel != 0 => {
                Err(Error::new(condition::FRAMING_ERROR, "open must be sent on channel 0"))
            }
            (Phase::AwaitingOpen, Performative::Open(open)) => self.on_open(open),
            (Phase::AwaitingOpen, _) => Err(Error::new(condition::ILLEGAL_STATE, "the first frame must be open")),
            (_, Performative::Open(_)) => Err(Error::new(condition::ILLEGAL_STATE, "the connection is open already")),
            (_, Performative::Close(close)) => {
                self.on_close(close);
                Ok(())
            }
            (_, Performative::Begin(begin)) => self.on_begin(channel, &begin),
            (_, performative) => self.on_session_frame(channel, performative, body),
        }
    }

    fn on_begin(&mut self, remote_channel: u16, begin: &Begin) -> Result<(), Error> {
        if begin.remote_channel.is_some() {
            return Err(Error::new(condition::ILLEGAL_STATE, "begin answers a session that the server has not begun"));
        }
        if self.by_channel.contains_key(&remote_channel) {
            return Err(Error::new(
                condition::ILLEGAL_STATE,
                format!("channel {remote_channel} has a session already"),
            ));
        }
        let channel_max = self.tuning.channel_max;
        let Some(channel) = self.channels.take(channel_max.into()).and_then(|channel| channel.try_into().ok()) else {
            let description = format!("the channel-max of {channel_max} allows no further session");
            return Err(Error::new(condition::RESOURCE_LIMIT_EXCEEDED, description));
        };
        let id = self.next_session;
        self.next_session += 1;
        self.by_channel.insert(remote_channel, id);
        self.sessions.insert(id, Session::begin(&mut self.shared, id, channel, remote_channel, begin));
        Ok(())
    }

    #[inline]
    fn on_session_frame(&mut self, channel: u16, performative: Performative, payload: Bytes) -> Result<(), Error> {
        let found = self.by_channel.get(&channel).and_then(|id| Some((*id, self.sessions.get_mut(id)?)));
        let Some((id, session)) = found else {
            return Err(Error::new(condition::ILLEGAL_STATE, format!("channel {channel} has no session")));
        };
        let is_end = matches!(performative, Performative::End(_));
        session.handle(&mut self.shared, performative, payload)?;
        if is_end {
            // The client may use its channel again before the server has answered.
            self.by_channel.remove(&channel);
            self.remove_session_if_over(id);
        }
        Ok(())
    }

    pub(super) fn remove_session_if_over(&mut self, id: u64) {
        if self.sessions.get(&id).is_some_and(Session::is_over)
            && let Some(session) = self.sessions.remove(&id)
        {
            self.channels.free(session.channel.into());
        }
    }
}
