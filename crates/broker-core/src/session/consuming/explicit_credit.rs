//! Consumers whose client grants each delivery, and may take credit back or ask for it to be used up.
//!
//! The queue is granted what the client has granted, so that no message waits here while another consumer could have
//! it. Lowering and draining [stop the deliveries](super::stop).

use super::{
    super::{
        FlowResponse, Protocol, Response,
        endpoint::Endpoint,
        request::Credit,
        shared::{Context, Shared},
    },
    Consuming,
    consumer::Consumer,
    stop::StopKind,
};

/// The most that a queue is granted at once, however large the client's credit. Unit: messages.
const GRANT_MAX: u64 = 16 * 1024;

/// The credit of one consumer.
#[derive(Debug, Default)]
pub(crate) struct ExplicitCredit {
    /// The deliveries that the client takes in all, and those that it was sent.
    limit: u64,
    sent: u64,
    /// The largest credit that the client has granted since it last lowered or drained it.
    pub(super) window: u64,
    /// The highest delivery number that the queue was granted, without the reserve.
    pub(super) granted: u64,
    is_lowered: bool,
    wants_echo: bool,
    drain: Drain,
    /// How often the present drain was repeated for messages without labels, since the last delivery.
    label_waits: u8,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Drain {
    #[default]
    None,
    /// The queue has to be asked.
    Wanted(u32),
    /// The stop that is in flight was sent for it.
    Asked(u32),
    /// It is done when the deliveries up to `last_seq` are sent, unless the queue has more.
    Arriving { number: u32, last_seq: u64, has_more: bool },
}

impl ExplicitCredit {
    /// Returns whether the next message may be sent now, and counts it if so.
    #[inline]
    pub(super) fn take(&mut self) -> bool {
        let may = self.sent < self.limit;
        self.sent += u64::from(may);
        self.label_waits = 0;
        may
    }

    /// Has a drain that was just answered ask again: for as long as its queue catches up, and a few times for labels.
    pub(super) fn await_more(&mut self, is_catching_up: bool) {
        if let Drain::Arriving { has_more, .. } = &mut self.drain
            && self.label_waits < super::LABEL_WAITS_MAX
        {
            self.label_waits += u8::from(!is_catching_up);
            *has_more = true;
        }
    }

    fn left(&self) -> u64 {
        self.limit.saturating_sub(self.sent)
    }
}

impl Consumer {
    /// Gives back all that the client of a consumer with explicit credit was not sent, since the consumer ends.
    pub(super) fn last_stop(&mut self, shared: &mut Shared, endpoint: &mut Endpoint, number: u32) {
        let kept_before = self.stop.take().map_or(u64::MAX, |stop| stop.keep_up_to);
        let keep_up_to = self.last_wanted(0).min(kept_before);
        self.explicit = Some(Box::default());
        self.reserve.granted = 0;
        self.submit_stop(shared, endpoint, number, StopKind::All, keep_up_to);
    }

    /// Continues a drain or answers an echo with the queue's answer to a stop.
    pub(super) fn answer_flow(
        &mut self,
        cx: &mut Context<'_, impl Protocol>,
        endpoint: &mut Endpoint,
        keep_up_to: u64,
        last_seq: u64,
        ready: u64,
    ) {
        let Some(credit) = &mut self.explicit else { return };
        if let Drain::Asked(number) = credit.drain {
            let has_more = ready > 0 && last_seq >= keep_up_to;
            credit.drain = Drain::Arriving { number, last_seq: last_seq.min(keep_up_to), has_more };
        }
        if std::mem::take(&mut credit.wants_echo) {
            let here = self.waiting.iter().filter(|waiting| waiting.seq <= keep_up_to).count();
            let available = self.reader.is_none().then(|| ready + u64::try_from(here).unwrap_or_default());
            endpoint.send(cx, Response::Flow(FlowResponse::Available(available)));
        }
    }

    /// Returns the number of a drain that is done.
    fn finish_drain(&self, credit: &mut ExplicitCredit) -> Option<u32> {
        if credit.left() == 0 {
            credit.drain = Drain::None;
        }
        let Drain::Arriving { number, last_seq, has_more } = credit.drain else { return None };
        let has_all = self.reader.as_ref().map_or(self.last_seq >= last_seq, |reader| reader.has_read(last_seq));
        if !has_all || !self.waiting.is_empty() {
            return None;
        }
        if has_more {
            credit.drain = Drain::Wanted(number);
            return None;
        }
        (credit.drain, credit.limit) = (Drain::None, credit.sent);
        Some(number)
    }

    /// Submits the credit that the queue lacks, and a stop if the client has asked for anything that needs one.
    fn submit_credit(
        &mut self,
        shared: &mut Shared,
        endpoint: &mut Endpoint,
        number: u32,
        credit: &mut ExplicitCredit,
    ) {
        let up_to = self.last_wanted(credit.left().min(GRANT_MAX));
        if self.reader.is_none() && up_to > credit.granted {
            credit.granted = up_to;
            endpoint.chunk(shared, self.group).credit(self.queue, number, up_to);
        }
        let is_lowered = std::mem::take(&mut credit.is_lowered) && credit.granted.max(self.reserve.granted) > up_to;
        let is_drained = matches!(credit.drain, Drain::Wanted(_));
        if let Drain::Wanted(number) = credit.drain {
            credit.drain = Drain::Asked(number);
        }
        if is_lowered || is_drained || credit.wants_echo {
            let keep_up_to = if self.is_held() { up_to } else { u64::MAX };
            credit.granted = 0;
            self.begin_stop(shared, endpoint, number, StopKind::All, keep_up_to);
        }
    }
}

impl Consuming {
    /// Takes the client's credit.
    pub(crate) fn set_credit(&mut self, shared: &mut Shared, endpoint: &mut Endpoint, new: Credit) {
        for number in self.consumers.with_explicit_credit() {
            let Some(consumer) = self.consumers.get_mut(number) else { continue };
            let Some(credit) = &mut consumer.explicit else { continue };
            if new.limit < credit.limit || new.drain.is_some() {
                credit.window = 0;
                credit.is_lowered = true;
            } else {
                credit.window = credit.window.max(new.limit.saturating_sub(credit.sent));
            }
            (credit.limit, credit.drain) = (new.limit, new.drain.map_or(Drain::None, Drain::Wanted));
            credit.wants_echo |= new.echo;
            credit.label_waits = 0;
        }
        endpoint.has_work(shared);
    }

    /// Brings the queues in line with the client's credit, after a batch in which either side has done something.
    pub(crate) fn follow_explicit_credit(&mut self, cx: &mut Context<'_, impl Protocol>, endpoint: &mut Endpoint) {
        for number in self.consumers.with_explicit_credit() {
            let Some(consumer) = self.consumers.get_mut(number).filter(|consumer| consumer.is_active) else { continue };
            self.waiting -= consumer.catch_up();
            let reserve_size = consumer.reserve_size(0);
            let Some(mut credit) = consumer.explicit.take() else { continue };

            if let Some(drain) = consumer.finish_drain(&mut credit) {
                endpoint.send(cx, Response::Flow(FlowResponse::Drained(drain)));
            }
            if consumer.stop.is_none() && endpoint.takes_deliveries() {
                consumer.submit_credit(cx.shared, endpoint, number, &mut credit);
                if consumer.stop.is_none() {
                    let size = reserve_size.min(GRANT_MAX.saturating_sub(credit.left()));
                    consumer.follow_reserve(cx.shared, endpoint, number, credit.granted, size);
                }
            }
            consumer.explicit = Some(credit);
            self.consumers.update_ready(number);
            self.ask_for_more(cx.shared, endpoint, number);
        }
    }
}
