//! The frames of the SASL layer (part 5, section 5.3.3). `Debug` leaves out their responses, which hold secrets.

use std::fmt;

use bytes::Bytes;

use crate::{
    DecodeError, Symbol, Value,
    composite::{choice, composite, restricted},
    field::Field,
};

choice! {
    /// The body of a SASL frame.
    Sasl {
        /// `sasl-mechanisms`
        Mechanisms(Mechanisms),
        /// `sasl-init`
        Init(Init),
        /// `sasl-challenge`
        Challenge(Challenge),
        /// `sasl-response`
        Response(Response),
        /// `sasl-outcome`
        Outcome(Outcome),
    }
}

impl Sasl {
    /// Decodes the body of a frame.
    ///
    /// # Errors
    /// When it is anything else than one of these types.
    pub fn decode(mut body: &[u8]) -> Result<Self, DecodeError> {
        let sasl = Sasl::read(Value::read(&mut body)?)?;
        if body.is_empty() { Ok(sasl) } else { Err(DecodeError::UnexpectedPayload) }
    }
}

restricted! {
    /// The result of a login.
    Code as Ubyte, |value| value.as_integer::<u8>(), {
        /// It has succeeded.
        Ok = 0,
        /// The credentials are refused.
        #[default]
        Auth = 1,
        /// The server has failed.
        Sys = 2,
        /// The server has failed, and will again.
        SysPerm = 3,
        /// The server has failed, and a later attempt may succeed.
        SysTemp = 4,
    }
}

composite! {
    /// The server's offer.
    #[derive(Debug)]
    Mechanisms = 0x40, "amqp:sasl-mechanisms:list" {
        /// The mechanisms, the preferred one first.
        sasl_server_mechanisms: Vec<Symbol>,
    }

    /// The client's choice.
    Init = 0x41, "amqp:sasl-init:list" {
        /// The mechanism.
        mechanism: Symbol,
        /// The mechanism's first message.
        initial_response: Option<Bytes> = None,
        /// The host that the client wants to reach.
        hostname: Option<String> = None,
    }

    /// A message of the mechanism to the client.
    #[derive(Debug)]
    Challenge = 0x42, "amqp:sasl-challenge:list" {
        /// The message.
        challenge: Bytes,
    }

    /// The client's answer to a challenge.
    Response = 0x43, "amqp:sasl-response:list" {
        /// The message.
        response: Bytes,
    }

    /// The end of a login.
    #[derive(Debug)]
    Outcome = 0x44, "amqp:sasl-outcome:list" {
        /// Its result.
        code: Code,
        /// The mechanism's last message, after a success.
        additional_data: Option<Bytes> = None,
    }
}

impl fmt::Debug for Init {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Init").field("mechanism", &self.mechanism).finish_non_exhaustive()
    }
}

impl fmt::Debug for Response {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Response").finish_non_exhaustive()
    }
}
