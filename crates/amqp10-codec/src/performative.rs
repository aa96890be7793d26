//! The nine performatives (part 2, section 2.7).

use bytes::{Buf, Bytes};

use crate::{
    DecodeError, DeliveryState, DeliveryTag, Error, Map, Source, Symbol, TargetKind, Value,
    composite::{choice, composite, restricted},
    field::Field,
};

choice! {
    /// The body of an AMQP frame, without its payload.
    Performative {
        /// `transfer`
        Transfer(Transfer),
        /// `disposition`
        Disposition(Disposition),
        /// `flow`
        Flow(Flow),
        /// `open`
        Open(Box<Open>),
        /// `begin`
        Begin(Begin),
        /// `attach`
        Attach(Box<Attach>),
        /// `detach`
        Detach(Detach),
        /// `end`
        End(End),
        /// `close`
        Close(Close),
    }
}

impl Performative {
    /// Takes the performative from the front of a frame's body. The payload of a transfer is left.
    ///
    /// # Errors
    /// When the body is no performative, or has a payload that it may not have.
    #[inline]
    pub fn decode(body: &mut Bytes) -> Result<Self, DecodeError> {
        let mut rest = &body[..];
        let performative = Performative::read(Value::read(&mut rest)?)?;
        if !rest.is_empty() && !matches!(performative, Performative::Transfer(_)) {
            return Err(DecodeError::UnexpectedPayload);
        }
        body.advance(body.len() - rest.len());
        Ok(performative)
    }
}

restricted! {
    /// The role of a link endpoint.
    Role as Bool, |value| bool::read(value).ok(), {
        /// It sends messages.
        #[default]
        Sender = false,
        /// It receives messages.
        Receiver = true,
    }
}

restricted! {
    /// The state in which a sender sends its deliveries.
    SenderSettleMode as Ubyte, |value| value.as_integer::<u8>(), {
        /// All are unsettled.
        Unsettled = 0,
        /// All are settled.
        Settled = 1,
        /// The sender chooses for each.
        #[default]
        Mixed = 2,
    }
}

restricted! {
    /// The moment at which a receiver settles.
    ReceiverSettleMode as Ubyte, |value| value.as_integer::<u8>(), {
        /// With its outcome.
        #[default]
        First = 0,
        /// After the sender has settled.
        Second = 1,
    }
}

composite! {
    /// Negotiates the parameters of a connection.
    #[derive(Debug)]
    Open = 0x10, "amqp:open:list" {
        /// The name of the container that sends this.
        container_id: String,
        /// The host that the sender wants to reach.
        hostname: Option<String> = None,
        /// The largest frame that the sender accepts. Unit: bytes.
        max_frame_size: u32 = u32::MAX,
        /// The highest channel number that the sender accepts.
        channel_max: u16 = u16::MAX,
        /// The sender wants a frame at least this often; zero means never. Unit: milliseconds.
        idle_time_out: u32 = 0,
        /// The languages in which the sender can write errors.
        outgoing_locales: Vec<Symbol> = Vec::new(),
        /// The languages in which the sender wants errors.
        incoming_locales: Vec<Symbol> = Vec::new(),
        /// The extensions that the sender supports.
        offered_capabilities: Vec<Symbol> = Vec::new(),
        /// The extensions that the sender may use.
        desired_capabilities: Vec<Symbol> = Vec::new(),
        /// The sender's description of itself and the connection.
        properties: Map = Map::default(),
    }

    /// Begins a session.
    #[derive(Debug)]
    Begin = 0x11, "amqp:begin:list" {
        /// In an answer, the channel on which the peer has begun the session.
        remote_channel: Option<u16> = None,
        /// The id of the first transfer frame that the sender will send.
        next_outgoing_id: u32,
        /// The number of transfer frames that the sender accepts.
        incoming_window: u32,
        /// The number of transfer frames that the sender may send.
        outgoing_window: u32,
        /// The highest handle that the sender accepts.
        handle_max: u32 = u32::MAX,
        /// The extensions that the sender supports.
        offered_capabilities: Vec<Symbol> = Vec::new(),
        /// The extensions that the sender may use.
        desired_capabilities: Vec<Symbol> = Vec::new(),
        /// The session's properties.
        properties: Map = Map::default(),
    }

    /// Attaches a link to a session.
    #[derive(Debug)]
    Attach = 0x12, "amqp:attach:list" {
        /// The link's name, which both ends use.
        name: String,
        /// The number by which this end refers to the link.
        handle: u32,
        /// The role of this end.
        role: Role,
        /// The sender's mode: actual if this end is the sender, else desired.
        snd_settle_mode: SenderSettleMode = SenderSettleMode::Mixed,
        /// The receiver's mode: actual if this end is the receiver, else desired.
        rcv_settle_mode: ReceiverSettleMode = ReceiverSettleMode::First,
        /// The node that messages come from. A sender without one refuses the link.
        source: Option<Source> = None,
        /// The node that messages go to. A receiver without one refuses the link.
        target: Option<TargetKind> = None,
        /// The states of the unsettled deliveries of a link that is resumed, by their tags.
        unsettled: Map = Map::default(),
        /// Set if `unsettled` did not fit the frame.
        incomplete_unsettled: bool = false,
        /// The delivery count at which a sender starts.
        initial_delivery_count: Option<u32> = None,
        /// The largest message that this end accepts; zero means no limit. Unit: bytes.
        max_message_size: u64 = 0,
        /// The extensions that this end supports.
        offered_capabilities: Vec<Symbol> = Vec::new(),
        /// The extensions that this end may use.
        desired_capabilities: Vec<Symbol> = Vec::new(),
        /// The link's properties.
        properties: Map = Map::default(),
    }

    /// Updates the flow state of a session, and of one of its links if it has a handle.
    #[derive(Debug)]
    Flow = 0x13, "amqp:flow:list" {
        /// The id of the next transfer frame that this end expects; `None` before it has seen the peer's `begin`.
        next_incoming_id: Option<u32> = None,
        /// The number of transfer frames that it accepts from that id on.
        incoming_window: u32,
        /// The id of the next transfer frame that it will send.
        next_outgoing_id: u32,
        /// The number of transfer frames that it may send.
        outgoing_window: u32,
        /// The link.
        handle: Option<u32> = None,
        /// The sender's delivery count as this end knows it; `None` before a receiver has seen the sender's `attach`.
        delivery_count: Option<u32> = None,
        /// The number of deliveries that the receiver accepts from that count on.
        link_credit: Option<u32> = None,
        /// The number of messages that wait for credit.
        available: Option<u32> = None,
        /// Set if the sender is to use up its credit, even without messages.
        drain: bool = false,
        /// Set to ask for the peer's flow state.
        echo: bool = false,
        /// The properties of the link's state.
        properties: Map = Map::default(),
    }

    /// Carries a message or a part of it. Later parts may leave out all but the handle.
    #[derive(Debug)]
    Transfer = 0x14, "amqp:transfer:list" {
        /// The link.
        handle: u32,
        /// The delivery's number in the session.
        delivery_id: Option<u32> = None,
        /// The delivery's name in the link.
        delivery_tag: Option<DeliveryTag> = None,
        /// The encoding of the message; zero is that of part 3.
        message_format: Option<u32> = None,
        /// Set if the sender wants no outcome.
        settled: Option<bool> = None,
        /// Set if more parts follow.
        more: bool = false,
        /// The receiver's mode for this delivery, if it is not that of the link.
        rcv_settle_mode: Option<ReceiverSettleMode> = None,
        /// The delivery's state at the sender, which names its transaction.
        state: Option<DeliveryState> = None,
        /// Set if the delivery was begun before the link was resumed.
        resume: bool = false,
        /// Set if the message is to be discarded.
        aborted: bool = false,
        /// Set if the outcome is not urgent.
        batchable: bool = false,
    }

    /// Changes the state of consecutive deliveries, which may belong to several links.
    #[derive(Debug)]
    Disposition = 0x15, "amqp:disposition:list" {
        /// The role that this end has in their links.
        role: Role,
        /// The id of the first.
        first: u32,
        /// The id of the last, if there are several.
        last: Option<u32> = None,
        /// Set if this end has forgotten them.
        settled: bool = false,
        /// Their state.
        state: Option<DeliveryState> = None,
        /// Set if an answer is not urgent.
        batchable: bool = false,
    }

    /// Detaches a link from its session.
    #[derive(Debug)]
    Detach = 0x16, "amqp:detach:list" {
        /// The link.
        handle: u32,
        /// Set if the link is closed for good, which destroys its termini.
        closed: bool = false,
        /// The cause, if it is an error.
        error: Option<Error> = None,
    }

    /// Ends a session.
    #[derive(Debug)]
    End = 0x17, "amqp:end:list" {
        /// The cause, if it is an error.
        error: Option<Error> = None,
    }

    /// Closes a connection.
    #[derive(Debug)]
    Close = 0x18, "amqp:close:list" {
        /// The cause, if it is an error.
        error: Option<Error> = None,
    }
}
