//! The mail of a connection, each to the channel that it is for.

use amqp_codec::ReplyCode;
use amqp_connection::Connection;
use queue::CancelReason;
use replication::SessionDelivery;
use types::{ConsumerKey, GroupId};

use super::{ConnectionHandler, caller::Caller, channel::Channel, shared::Context};
use crate::{
    failure::Failure,
    services::mailbox::{Address, Mail},
};

impl ConnectionHandler {
    /// Acts on all mail that has come.
    pub fn on_mail(&mut self, conn: &mut Connection) {
        let mut mails = std::mem::take(&mut self.mails);
        self.shared.mailbox.take(&mut mails);
        for mail in mails.drain(..) {
            self.on_one_mail(conn, mail);
        }
        self.mails = mails;
        // Here and not only in the flush: a channel that drains now has events, which the caller polls next.
        self.use_room(conn);
        self.end_lingering();
    }

    pub(crate) fn on_one_mail(&mut self, conn: &mut Connection, mail: Mail) {
        match mail {
            Mail::Replied { to, token, replies } => {
                self.with_channel(conn, to, |channel, cx| channel.replied(cx, token, replies));
            }
            Mail::Delivery { to, delivery } => {
                self.with_channel(conn, to, |channel, cx| channel.deliver(cx, delivery));
            }
            Mail::Page { to, number, page } => self.with_channel(conn, to, |channel, cx| {
                channel.consuming.page_came(cx.shared, &mut channel.endpoint, number, &page);
            }),
            Mail::Cancelled { to, number, reason } => {
                self.with_channel(conn, to, |channel, cx| channel.cancelled(cx, number, reason));
            }
            Mail::Completed { to, operation, completion, is_applied_everywhere } => {
                self.with_channel(conn, to, |channel, cx| {
                    channel.completed(cx, operation, completion, is_applied_everywhere);
                });
            }
            Mail::AppliedEverywhere { to, operation } => {
                self.with_channel(conn, to, |channel, cx| channel.applied_everywhere(cx, operation));
            }
            Mail::SettleSent { to } => {
                self.with_channel(conn, to, |channel, cx| {
                    channel.consuming.settle_all_sent(cx.shared, &mut channel.endpoint);
                });
            }
            Mail::Resume { to } => self.with_channel(conn, to, Channel::next_turn),
            Mail::Turn => self.take_turn(conn),
            Mail::SessionsLost(group) => self.on_sessions_lost(conn, group),
            Mail::LoginChecked(verdict) => self.shared.login_checked(conn, verdict),
            Mail::Backend(news) => self.on_news(conn, *news),
            Mail::AlarmChanged => self.shared.follow_alarm(conn),
            Mail::ForceClose(reason) => conn.close(ReplyCode::ConnectionForced, &reason),
            Mail::Released => conn.release(),
            Mail::Stream => {}
        }
    }

    pub(super) fn with_channel(
        &mut self,
        conn: &mut Connection,
        to: Address,
        act: impl FnOnce(&mut Channel, &mut Context<'_>),
    ) {
        let open = self.channels.get_mut(&to.channel).filter(|channel| channel.endpoint.session == to.session);
        let channel = open.or_else(|| self.lingering.iter_mut().find(|channel| channel.endpoint.session == to.session));
        if let Some(channel) = channel {
            channel.touch(&mut self.shared.touched);
            let cx = &mut Context::new(&mut self.shared, conn);
            act(channel, cx);
            channel.close_if_drained(cx);
        }
    }

    /// Ends the channels whose consumers or unanswered chunks were lost with their group's sessions.
    fn on_sessions_lost(&mut self, conn: &mut Connection, group: GroupId) {
        let mut cx = Context::new(&mut self.shared, conn);
        for channel in self.channels.values_mut().chain(&mut self.lingering) {
            if channel.endpoint.is_concerned_by(group) && !channel.endpoint.has_failed {
                let text = "the cluster considered this node down and ended its sessions: reconnect and consume again";
                channel.fail(&mut cx, &Failure::internal(text), Caller::default());
            }
        }
    }
}

impl Channel {
    /// Takes messages for one of the channel's consumers, or those that `basic.get` has fetched.
    fn deliver(&mut self, cx: &mut Context<'_>, delivery: SessionDelivery) {
        if delivery.consumer.number == ConsumerKey::GET {
            let step = self.declaring.operations.first();
            self.consuming.got_again(cx, &mut self.endpoint, step, delivery);
        } else if let Err(failure) = self.consuming.deliver(cx, &mut self.endpoint, delivery) {
            self.fail(cx, &failure, Caller::default());
        }
    }

    /// Ends a consumer whose client did not ask for that.
    fn cancelled(&mut self, cx: &mut Context<'_>, number: u32, reason: CancelReason) {
        let is_deleting = self.declaring.is_deleting();
        self.consuming.cancelled(cx, &mut self.endpoint, number, reason, is_deleting);
    }
}
