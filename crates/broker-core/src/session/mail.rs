//! The mail of a connection, each to the channel that it is for.

use queue::CancelReason;
use replication::{Answer, ChunkReplies, SessionDelivery};
use types::{ConsumerKey, GroupId};

use super::{
    Connection, Protocol, caller::Caller, declaring::Step, order::Session, selection::Selection, shared::Context,
};
use crate::{
    ClientEvent, Holding,
    failure::Failure,
    services::mailbox::{Address, Affected, Mail},
};

const SESSION_LOST: &str = "the cluster considered this node down and ended its sessions: reconnect and consume again";

impl Connection {
    /// Acts on all mail that has come.
    pub fn on_mail(&mut self, protocol: &mut impl Protocol) {
        let mut mails = std::mem::take(&mut self.mails);
        self.shared.client.mailbox.take(&mut mails);
        for mail in mails.drain(..) {
            if mail.may_overtake() {
                self.on_one_mail(protocol, mail);
            } else if !self.held_mails.is_empty() {
                let charge = self.shared.client.charge(Holding::Deliveries, mail.message_bytes());
                self.held_mails.push_back((mail, charge));
            } else {
                self.select_and_act(protocol, mail);
            }
        }
        self.mails = mails;
        // Here and not only in the flush: a channel that drains now has events, which the caller polls next.
        self.use_room(protocol);
        self.end_lingering();
    }

    /// Acts on the mails that were held, until the time slice is over.
    pub(super) fn resume_mail(&mut self, protocol: &mut impl Protocol) {
        while let Some((mail, _)) = self.held_mails.pop_front() {
            self.select_and_act(protocol, mail);
            if self.shared.selection.is_some() {
                break;
            }
        }
    }

    /// Acts on the next mail, or holds it if its selection is not done within the time slice.
    fn select_and_act(&mut self, protocol: &mut impl Protocol, mail: Mail) {
        // A selection that was begun ends with its consumer.
        let begun = self.shared.selection.take();
        self.shared.selection = self.selection_of(&mail).map(|new| begun.unwrap_or(new));
        if self.shared.advance_selection() {
            self.on_one_mail(protocol, mail);
            self.shared.selection = None;
        } else {
            let charge = self.shared.client.charge(Holding::Deliveries, mail.message_bytes());
            self.held_mails.push_front((mail, charge));
            self.shared.schedule_slice();
        }
    }

    fn selection_of(&self, mail: &Mail) -> Option<Box<Selection>> {
        match mail {
            Mail::Delivery { to, delivery } => self.session_at(*to)?.consuming.selection_of_delivery(delivery),
            Mail::Page { to, number, page } => self.session_at(*to)?.consuming.selection_of_page(*number, page),
            Mail::Replied { to, replies: ChunkReplies::Applied(answers), .. } => {
                if !answers.iter().any(|answer| matches!(answer, Answer::Peeked(_))) {
                    return None;
                }
                let Step::Browse(_, browse) = self.session_at(*to)?.declaring.operations.first()? else { return None };
                let pages = answers.iter().filter_map(|answer| match answer {
                    Answer::Peeked(page) => Some(&page.records),
                    _ => None,
                });
                Some(Selection::new(browse.selector.as_ref()?, pages.flatten()))
            }
            _ => None,
        }
    }

    fn session_at(&self, to: Address) -> Option<&Session> {
        let mut candidates = self.channels.get(&to.channel).into_iter().chain(&self.lingering);
        candidates.find(|channel| channel.endpoint.session == to.session).map(|channel| &**channel)
    }

    fn on_one_mail(&mut self, protocol: &mut impl Protocol, mail: Mail) {
        match mail {
            Mail::Replied { to, token, replies, at } => {
                self.with_channel(protocol, to, |channel, cx| channel.replied(cx, token, replies, at));
            }
            Mail::Delivery { to, delivery } => {
                self.with_channel(protocol, to, |channel, cx| channel.deliver(cx, delivery));
            }
            Mail::Page { to, number, page } => self.with_channel(protocol, to, |channel, cx| {
                channel.consuming.page_came(cx.shared, &mut channel.endpoint, number, &page);
            }),
            Mail::Cancelled { to, number, reason } => {
                self.with_channel(protocol, to, |channel, cx| channel.cancelled(cx, number, reason));
            }
            Mail::Completed { to, operation, completion, is_applied_everywhere } => {
                self.with_channel(protocol, to, |channel, cx| {
                    channel.completed(cx, operation, completion, is_applied_everywhere);
                });
            }
            Mail::AppliedEverywhere { to, operation } => {
                self.with_channel(protocol, to, |channel, cx| channel.applied_everywhere(cx, operation));
            }
            Mail::AskAgain { to, operation } => {
                self.with_channel(protocol, to, |channel, cx| channel.ask_again(cx, operation));
            }
            Mail::CheckReserve { to, number } => {
                self.with_channel(protocol, to, |channel, cx| {
                    channel.consuming.check_reserve(cx.shared, &mut channel.endpoint, number);
                });
            }
            Mail::SettleSent { to } => {
                self.with_channel(protocol, to, |channel, cx| {
                    channel.consuming.settle_all_sent(cx.shared, &mut channel.endpoint);
                });
            }
            Mail::Resume { to } => self.with_channel(protocol, to, Session::unpause),
            Mail::DropReadAhead => {
                for channel in self.channels.values_mut() {
                    channel.consuming.drop_all_read_ahead(&self.shared, &channel.endpoint);
                }
            }
            Mail::NextSlice => self.next_slice(protocol),
            Mail::SessionsLost(group, affected) => self.on_sessions_lost(protocol, group, &affected),
            Mail::Released => protocol.released(),
            Mail::AlarmChanged | Mail::Admit => {
                self.shared.client.on_mail(mail);
                self.on_client_events(protocol);
                self.release_held(protocol);
            }
            Mail::Bound { queue, bindings } => self.check_new_bindings(protocol, queue, &bindings.read()),
            Mail::RightsChanged | Mail::LoginChecked(_) | Mail::Backend(_) | Mail::ForceClose(_) | Mail::Wake => {
                self.shared.client.on_mail(mail);
                self.on_client_events(protocol);
            }
        }
    }

    pub(super) fn with_channel<P: Protocol>(
        &mut self,
        protocol: &mut P,
        to: Address,
        act: impl FnOnce(&mut Session, &mut Context<'_, P>),
    ) {
        let open = self.channels.get_mut(&to.channel).filter(|channel| channel.endpoint.session == to.session);
        let channel = open.or_else(|| self.lingering.iter_mut().find(|channel| channel.endpoint.session == to.session));
        if let Some(channel) = channel {
            channel.touch(&mut self.shared.touched);
            let cx = &mut Context::new(&mut self.shared, protocol);
            act(channel, cx);
            channel.close_if_drained(cx);
        }
    }

    /// Ends the channels whose consumers or unanswered chunks were lost with their group's sessions.
    fn on_sessions_lost(&mut self, protocol: &mut impl Protocol, group: GroupId, affected: &Affected) {
        let mut cx = Context::new(&mut self.shared, protocol);
        for channel in self.channels.values_mut().chain(&mut self.lingering) {
            let endpoint = &channel.endpoint;
            if affected.includes(endpoint.session) && endpoint.is_concerned_by(group) && !endpoint.has_failed {
                channel.fail(&mut cx, &Failure::internal(SESSION_LOST), Caller::default());
            }
        }
    }
}

impl Mail {
    fn message_bytes(&self) -> usize {
        match self {
            Mail::Delivery { delivery, .. } => delivery.messages.iter().map(|message| message.record.len()).sum(),
            Mail::Page { page, .. } => page.records.iter().map(|record| record.len()).sum(),
            _ => 0,
        }
    }

    /// Returns whether it concerns the connection as a whole, and need not wait for the mail of its sessions.
    fn may_overtake(&self) -> bool {
        matches!(
            self,
            Mail::RightsChanged | Mail::NextSlice | Mail::AlarmChanged | Mail::Admit | Mail::ForceClose(_) | Mail::Wake
        )
    }
}

impl Session {
    /// Takes messages for one of the channel's consumers, or those that a get has fetched.
    fn deliver(&mut self, cx: &mut Context<'_, impl Protocol>, delivery: SessionDelivery) {
        if delivery.consumer.number == ConsumerKey::GET {
            let step = self.declaring.operations.first();
            self.consuming.got_again(cx, &mut self.endpoint, step, delivery);
        } else if let Err(failure) = self.consuming.deliver(cx, &mut self.endpoint, delivery) {
            self.fail(cx, &failure, Caller::default());
        }
    }

    /// Ends a consumer whose client did not ask for that.
    fn cancelled(&mut self, cx: &mut Context<'_, impl Protocol>, number: u32, reason: CancelReason) {
        // Many clients answer a cancellation by closing the channel.
        cx.shared.client.note_interruption();
        if self.endpoint.is_open {
            match reason {
                CancelReason::TakenOver => cx.protocol.taken_over(self.endpoint.number),
                CancelReason::Contested => cx.protocol.contested(self.endpoint.number),
                CancelReason::Disconnected => cx
                    .protocol
                    .client_event(ClientEvent::ForceClose("an operator has disconnected the client".to_owned())),
                CancelReason::QueueGone | CancelReason::Timeout { .. } | CancelReason::SessionLost { .. } => {}
            }
        }
        if reason == CancelReason::Contested {
            return;
        }
        if number == super::state::OWNER {
            // After a move, the router reports each consumer that the queue does not have.
            if matches!(reason, CancelReason::SessionLost { .. }) && self.is_claim_waiting() {
                return;
            }
            return self.client_id_lost(cx);
        }
        if let CancelReason::SessionLost { queue } = reason
            && self.consuming.has_consumer(queue, number)
            && !self.endpoint.has_failed
        {
            return self.fail(cx, &Failure::internal(SESSION_LOST), Caller::default());
        }
        let is_deleting = self.declaring.is_deleting();
        self.consuming.cancelled(cx, &mut self.endpoint, number, reason, is_deleting);
    }
}
