//! Decides what a connection does next.

use broker_core::{
    Response, TimeSlice,
    driver::{Event, SingleSession},
    request::{Call, Request, StateCall, StateResponse},
};
use mqtt_codec::{AckKind, Connect, Error, Packet, Reason, Version};

use crate::{
    MqttConnection,
    connection::Phase,
    deliver::Outgoing,
    errors,
    job::{SUBSCRIBE, UNSUBSCRIBE},
    update::Action,
};

/// The largest CONNECT: its will and its password may have 64 KiB each. Unit: bytes.
const CONNECT_BYTES_MAX: usize = 256 * 1024;
/// The number of packets between two readings of the clock.
const PACKETS_PER_READING: usize = 8;

/// The purpose of the call in flight.
#[derive(Debug)]
pub(crate) enum Pending {
    Job,
    Update(Vec<Action>),
    Scan,
    /// Asks a login back end about the next delivery.
    Authorize,
    DropWill,
    /// Finds the positions of deliveries at QoS 2.
    Locate(Vec<Outgoing>),
    /// Makes sure that earlier acknowledgements are committed.
    Barrier,
}

pub(crate) fn state(call: StateCall) -> Call {
    Call::State(Box::new(call))
}

fn taken_over() -> Error {
    Error::new(Reason::SESSION_TAKEN_OVER, "another connection has the same client id")
}

impl MqttConnection {
    pub(crate) fn call(&mut self, call: Call, pending: Pending) {
        self.pending = Some(Box::new(pending));
        self.driver.request(Request::Call(call));
    }

    /// Returns whether there was something to do.
    pub(crate) fn try_step(&mut self, slice: &mut TimeSlice) -> Result<bool, Error> {
        if let Some(event) = self.driver.inbox.next_event() {
            return self.on_event(event).map(|()| true);
        }
        if self.pending.is_some() || self.driver.is_behind {
            return Ok(false);
        }
        if matches!(self.phase, Phase::Opening(_)) && self.job.is_some() {
            // The end of another connection may have been read only after this CONNECT.
            self.retry_at = self.departure.wait(self.driver.now);
            if self.retry_at.is_some() {
                return Ok(false);
            }
        }
        if let Some(settled) = self.inflight.uncommitted_ack.take() {
            self.call(Call::Locate(settled), Pending::Barrier);
        } else if matches!(self.phase, Phase::Open) && self.drop_will() {
            self.pending = Some(Box::new(Pending::DropWill));
        } else if self.update.is_due() {
            self.store_update();
        } else if let Some(job) = self.job.take() {
            self.continue_job(job)?;
            self.driver.is_behind = slice.is_over();
        } else {
            return Ok(self.send_messages(slice)? || self.read_packets(slice)?);
        }
        Ok(true)
    }

    fn on_event(&mut self, event: Event) -> Result<(), Error> {
        match event {
            Event::Client(event) => return self.on_client_event(event),
            Event::Response(response) => return self.on_response(response),
            Event::Failed(failure, _) => return Err(errors::of_failure(&failure)),
            Event::TakenOver => return Err(taken_over()),
            // A DISCONNECT that has arrived must still discard the will [MQTT-3.14.4-3].
            Event::Contested => self.driver.drain_socket(),
            Event::ConsumerEnded(queue) => {
                let text = format!("queue '{queue}' was deleted, or the user may no longer read it");
                return Err(Error::new(Reason::ADMINISTRATIVE_ACTION, text));
            }
            Event::ConsumerTimedOut(queue, timeout_ms) => {
                let text = format!("a message of queue '{queue}' was not acknowledged within {timeout_ms} ms");
                return Err(Error::new(Reason::IMPLEMENTATION_SPECIFIC_ERROR, text));
            }
            Event::Confirmed(numbers, is_accepted) => self.inbound.confirm(numbers, is_accepted),
            Event::Returned(Some(number), _) => self.inbound.note_unroutable(number),
            Event::Returned(None, _) => {}
            Event::Refused(number, failure) => self.refuse_publish(number, errors::of_failure(&failure))?,
        }
        self.send_acks()
    }

    fn on_response(&mut self, response: Response) -> Result<(), Error> {
        match (self.pending.take().map(|pending| *pending), response) {
            (Some(Pending::Job), response) => self.on_job_response(response)?,
            (Some(Pending::Authorize), Response::Failed(failure)) if failure.is_denial() => {}
            (_, Response::Failed(failure)) => return Err(errors::of_failure(&failure)),
            (Some(Pending::Update(actions)), Response::State(StateResponse::Updated(refused))) => {
                self.on_updated(actions, &refused)?
            }
            (Some(Pending::Scan), Response::State(StateResponse::Retained { finished, messages, next })) => {
                finished.into_iter().for_each(|page| self.on_retained(page, None));
                self.on_retained(messages, next);
            }
            (Some(Pending::Scan), Response::State(StateResponse::Repairing { retry_after })) => {
                let end = self.driver.now.plus_ms(u64::try_from(retry_after.as_millis()).unwrap_or(u64::MAX));
                self.outbound.scan_pause = Some(self.driver.now..end);
            }
            (Some(Pending::Locate(batch)), Response::Positions(runs)) => self.on_located(batch, &runs)?,
            (Some(Pending::Barrier | Pending::Authorize | Pending::DropWill), _) => {}
            _ => return Err(Error::new(Reason::UNSPECIFIED_ERROR, "unexpected answer from the cluster")),
        }
        Ok(())
    }

    /// Returns whether there were any.
    fn read_packets(&mut self, slice: &mut TimeSlice) -> Result<bool, Error> {
        let mut count = 0_usize;
        while !self.is_stalled() && !self.driver.is_behind && self.job.is_none() && !self.update.is_full() {
            let Some(packet) = self.next_packet()? else {
                if self.driver.is_exhausted() && count == 0 {
                    return Err(Error::new(Reason::SUCCESS, "the client closed its socket without DISCONNECT"));
                }
                if self.driver.is_drained() && count == 0 {
                    return Err(taken_over());
                }
                break;
            };
            count += 1;
            if self.update.is_due() && !matches!(packet, Packet::Publish(_) | Packet::Ack(_) | Packet::PingReq) {
                self.deferred = Some(Box::new(packet));
                break;
            }
            self.on_packet(packet)?;
            self.join_packets()?;
            // A refusal may end the connection, and must do so before later messages are routed.
            while let Some(event) = self.driver.inbox.next_event() {
                self.on_event(event)?;
            }
            self.driver.is_behind = count.is_multiple_of(PACKETS_PER_READING) && slice.is_over();
        }
        Ok(count > 0)
    }

    /// Adds the packets of the same kind that directly follow a SUBSCRIBE or UNSUBSCRIBE to its job, so that they share commits.
    fn join_packets(&mut self) -> Result<(), Error> {
        while let Some(&first) = self.driver.input.first()
            && self.job.as_ref().is_some_and(|job| job.takes(first))
        {
            // One that was held back comes before the input.
            match self.next_packet()? {
                Some(packet @ Packet::Subscribe { .. }) if first == SUBSCRIBE => self.on_packet(packet)?,
                Some(packet @ Packet::Unsubscribe { .. }) if first == UNSUBSCRIBE => self.on_packet(packet)?,
                other => {
                    self.deferred = other.map(Box::new);
                    break;
                }
            }
        }
        Ok(())
    }

    fn next_packet(&mut self) -> Result<Option<Packet>, Error> {
        if let Some(packet) = self.deferred.take() {
            return Ok(Some(*packet));
        }
        let mut bytes_max = usize::try_from(self.config.packet_bytes_max).unwrap_or(usize::MAX);
        if matches!(self.phase, Phase::New) {
            if self.driver.input.first().is_some_and(|first| *first != 0x10) {
                return Err(Error::protocol("this port serves MQTT, and the first bytes are no CONNECT"));
            }
            (self.wire.version, bytes_max) =
                (Version::of_connect(&self.driver.input).unwrap_or_default(), CONNECT_BYTES_MAX);
            self.is_bridge = Connect::is_from_bridge(&self.driver.input);
            self.reserve_for_connect()?;
        }
        self.driver.next_input(|input| Packet::decode(input, self.wire.version, bytes_max))
    }

    /// Reserves the memory of a large CONNECT as soon as its size is known.
    fn reserve_for_connect(&mut self) -> Result<(), Error> {
        let mut size = 0_u32;
        for (byte, shift) in self.driver.input.iter().skip(1).zip([0, 7, 14, 21]) {
            size |= u32::from(byte & 0x7f) << shift;
            if byte & 0x80 == 0 {
                break;
            }
        }
        let large = self.driver.login_bytes_max()..=CONNECT_BYTES_MAX;
        if usize::try_from(size).is_ok_and(|size| large.contains(&size))
            && !self.driver.core.client_mut().reserve_for_login(size)
        {
            return Err(Error::new(
                Reason::SERVER_UNAVAILABLE,
                "too many clients are sending a large CONNECT, try again later",
            ));
        }
        Ok(())
    }

    fn on_packet(&mut self, packet: Packet) -> Result<(), Error> {
        match packet {
            Packet::Connect(connect) if matches!(self.phase, Phase::New) => self.on_connect(*connect)?,
            Packet::Connect(_) => return Err(Error::protocol("a connection may have only one CONNECT")),
            Packet::Publish(publish) => self.on_publish(publish)?,
            Packet::Ack(ack) if ack.kind == AckKind::PubRel => self.on_release(ack.id),
            Packet::Ack(ack) => self.on_ack(&ack),
            Packet::Subscribe { id, properties, filters } => self.on_subscribe(id, &properties, filters)?,
            Packet::Unsubscribe { id, filters, .. } => self.on_unsubscribe(id, filters),
            Packet::PingReq => self.wire.send(&Packet::PingResp),
            Packet::Disconnect { reason, properties } => return Err(self.on_disconnect(reason, &properties)),
            Packet::ConnAck { .. } | Packet::SubAck { .. } | Packet::UnsubAck { .. } | Packet::PingResp => {
                return Err(Error::protocol("only a server may send this packet"));
            }
        }
        Ok(())
    }
}
