//! The roles in AMQP 1.0. They use the codec directly, since `amqp10-client` has no transactions.

use amqp10_client::codec::{
    self, Attach, Begin, Control, Coordinator, Declare, DeliveryState, DeliveryTag, Disposition, Encode, Flow, Frame,
    FrameKind, Open, Outcome, Performative, ProtocolHeader, SenderSettleMode, Source, Symbol, Target, TargetKind,
    TransactionalState, Transfer,
    sasl::{self, Sasl},
};
use anyhow::{Context, Result, bail, ensure};
use bytes::{Buf, BufMut, BytesMut};

use super::{Client, DURABLE, Progress, Role, Spec, Subscription};

/// A window or credit that no cell uses up.
const UNLIMITED: u32 = 1 << 30;
/// The start of a data section with a size of four bytes.
const DATA_SECTION: [u8; 4] = [0, 0x53, 0x75, 0xb0];
/// The handle of the link that publishes. The broker numbers its handles in the same order.
const SENDER: u32 = 0;
/// The handle of the link to the transaction coordinator.
const COORDINATOR: u32 = 1;

pub(super) struct Amqp10 {
    spec: Spec,
    links: u32,
    /// The transfers of the session so far, and the number that the broker's window allows in all.
    transfers: u32,
    transfers_max: u32,
    /// The messages of the sender so far, and the number that its credit allows in all.
    messages: u32,
    messages_max: u32,
    transaction: Option<DeliveryState>,
}

impl Amqp10 {
    pub(super) fn start(spec: Spec, out: &mut BytesMut) -> Result<Self> {
        let initial_response = Some(format!("\0{0}\0{0}", spec.tenant).into());
        let init = sasl::Init { mechanism: Symbol::from_static("PLAIN"), initial_response, hostname: None };
        out.put_slice(&ProtocolHeader::Sasl.bytes());
        put_frame(FrameKind::Sasl, &init, &[], out)?;
        Ok(Amqp10 { spec, links: 0, transfers: 0, transfers_max: 0, messages: 0, messages_max: 0, transaction: None })
    }

    fn on_sasl(&self, frame: Sasl, out: &mut BytesMut) -> Result<()> {
        let Sasl::Outcome(outcome) = frame else { return Ok(()) };
        ensure!(outcome.code == sasl::Code::Ok, "the login is refused");
        out.put_slice(&ProtocolHeader::Amqp.bytes());
        let hostname = Some(format!("vhost:{}", self.spec.tenant));
        put(&Open { container_id: self.spec.key(), hostname, ..Open::default() }, out)?;
        put(&Begin { incoming_window: UNLIMITED, outgoing_window: UNLIMITED, ..Begin::default() }, out)
    }

    fn on_performative(&mut self, frame: Performative, out: &mut BytesMut, progress: &mut Progress) -> Result<()> {
        match frame {
            Performative::Begin(_) => match self.spec.role {
                Role::Subscriber(subscription) => self.subscribe(&self.spec.key(), subscription, out)?,
                Role::Declarer => progress.is_ready = true,
                _ => {
                    let address = Some(format!("/topic/{}", self.spec.key()));
                    self.attach_sender(Target { address, ..Target::default() }.into(), out)?;
                }
            },
            // The broker leaves out its terminus if it refuses a link.
            Performative::Attach(attach) if attach.source.is_some() && attach.target.is_some() => {
                match self.spec.role {
                    Role::Transaction if attach.handle == SENDER => {
                        self.attach_sender(Coordinator::default().into(), out)?
                    }
                    Role::Transaction => {}
                    _ => progress.on_declared(),
                }
            }
            Performative::Flow(flow) => self.on_flow(&flow, out)?,
            Performative::Disposition(Disposition {
                state: Some(DeliveryState::Outcome(Outcome::Declared(declared))),
                ..
            }) => {
                self.transaction = Some(TransactionalState { txn_id: declared.txn_id, outcome: None }.into());
                progress.is_ready = true;
            }
            Performative::Transfer(transfer) => progress.delivered += usize::from(!transfer.more),
            Performative::Detach(codec::Detach { error, .. })
            | Performative::End(codec::End { error })
            | Performative::Close(codec::Close { error }) => bail!("{}", error.context("closed without an error")?),
            _ => {}
        }
        Ok(())
    }

    fn on_flow(&mut self, flow: &Flow, out: &mut BytesMut) -> Result<()> {
        self.transfers_max = flow.next_incoming_id.unwrap_or(0).saturating_add(flow.incoming_window);
        match (flow.handle, flow.link_credit) {
            (Some(SENDER), Some(credit)) => self.messages_max = flow.delivery_count.unwrap_or(0) + credit,
            (Some(COORDINATOR), Some(1..)) if self.spec.role == Role::Transaction && self.transfers == 0 => {
                self.transfer(COORDINATOR, &[&Control::Declare(Declare::default()).to_message()], out)?;
            }
            _ => {}
        }
        Ok(())
    }

    /// Returns the `attach` of a new link.
    fn next_link(&mut self, role: codec::Role, source: Source, target: TargetKind) -> Attach {
        let handle = self.links;
        self.links += 1;
        Attach {
            name: handle.to_string(),
            handle,
            role,
            source: Some(source),
            target: Some(target),
            ..Attach::default()
        }
    }

    fn attach_sender(&mut self, target: TargetKind, out: &mut BytesMut) -> Result<()> {
        let link = self.next_link(codec::Role::Sender, Source::default(), target);
        put(&Attach { initial_delivery_count: Some(0), ..link }, out)
    }

    fn subscribe(&mut self, key: &str, subscription: Subscription, out: &mut BytesMut) -> Result<()> {
        let (address, snd_settle_mode) = match subscription {
            Subscription::AutoAck => (format!("/topic/{key}"), SenderSettleMode::Settled),
            Subscription::ManualAck => (format!("/topic/{key}"), SenderSettleMode::Unsettled),
            Subscription::Durable => (format!("/queues/{DURABLE}"), SenderSettleMode::Unsettled),
        };
        let source = Source { address: Some(address), ..Source::default() };
        let link = self.next_link(codec::Role::Receiver, source, Target::default().into());
        let flow = Flow {
            incoming_window: UNLIMITED,
            outgoing_window: UNLIMITED,
            handle: Some(link.handle),
            link_credit: Some(UNLIMITED),
            ..Flow::default()
        };
        put(&Attach { snd_settle_mode, ..link }, out)?;
        put(&flow, out)
    }

    fn transfer(&mut self, handle: u32, payload: &[&[u8]], out: &mut BytesMut) -> Result<()> {
        let transfer = Transfer {
            handle,
            delivery_id: Some(self.transfers),
            delivery_tag: DeliveryTag::new(&self.transfers.to_be_bytes()),
            message_format: Some(0),
            state: self.transaction.clone(),
            ..Transfer::default()
        };
        self.transfers += 1;
        put_frame(FrameKind::Amqp, &transfer, payload, out)
    }
}

impl Client for Amqp10 {
    fn receive(&mut self, input: &mut BytesMut, out: &mut BytesMut, progress: &mut Progress) -> Result<()> {
        loop {
            if input.first_chunk().copied().and_then(ProtocolHeader::parse).is_some() {
                input.advance(ProtocolHeader::BYTES);
            }
            let Some(mut frame) = Frame::take(input, u32::MAX)? else { return Ok(()) };
            match frame.kind {
                FrameKind::Sasl => self.on_sasl(Sasl::decode(&frame.body)?, out)?,
                FrameKind::Amqp if frame.body.is_empty() => {}
                FrameKind::Amqp => self.on_performative(Performative::decode(&mut frame.body)?, out, progress)?,
            }
        }
    }

    fn publish(&mut self, _: usize, body: &[u8], out: &mut BytesMut) -> Result<()> {
        self.messages += 1;
        self.transfer(SENDER, &[&DATA_SECTION, &u32::try_from(body.len())?.to_be_bytes(), body], out)
    }

    fn declare(&mut self, name: &str, out: &mut BytesMut) -> Result<()> {
        self.subscribe(name, Subscription::ManualAck, out)
    }

    fn heartbeat(&self, out: &mut BytesMut) {
        out.put_slice(&[0, 0, 0, 8, 2, 0, 0, 0]);
    }

    fn has_credit(&self) -> bool {
        self.spec.role == Role::Declarer || (self.messages < self.messages_max && self.transfers < self.transfers_max)
    }
}

fn put(performative: &impl Encode, out: &mut BytesMut) -> Result<()> {
    put_frame(FrameKind::Amqp, performative, &[], out)
}

fn put_frame(kind: FrameKind, body: &impl Encode, payload: &[&[u8]], out: &mut BytesMut) -> Result<()> {
    let start = out.len();
    out.put_slice(&[0, 0, 0, 0, 2, u8::from(kind == FrameKind::Sasl), 0, 0]);
    body.encode(out);
    payload.iter().for_each(|piece| out.put_slice(piece));
    let size = u32::try_from(out.len() - start)?;
    out[start..start + 4].copy_from_slice(&size.to_be_bytes());
    Ok(())
}
