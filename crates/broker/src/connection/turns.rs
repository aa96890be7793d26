//! The channels of a connection share one [turn](crate::turn). Those that have more to do wait in line for the next.

use std::{collections::VecDeque, sync::Arc};

use amqp_connection::Connection;
use telemetry::TaskKind;

use super::{ConnectionHandler, channel::Channel, shared::Shared};
use crate::{
    services::mailbox::{Address, Mail},
    turn::Turn,
};

/// The turns of one connection.
#[derive(Debug, Default)]
pub(crate) struct Turns {
    /// It ends with the batch.
    pub(super) current: Turn,
    /// Each channel is here at most once.
    waiting: VecDeque<Address>,
    /// Set while a task is about to send [`Mail::Turn`], so that the connection starts no second one.
    is_called: bool,
}

impl Shared {
    /// Has the channel go on when others have had a turn.
    pub(super) fn await_turn(&mut self, channel: Address) {
        self.turns.waiting.push_back(channel);
        self.call_turn();
    }

    fn call_turn(&mut self) {
        if self.turns.is_called || self.turns.waiting.is_empty() {
            return;
        }
        self.turns.is_called = true;
        let mailbox = Arc::clone(&self.mailbox);
        telemetry::spawn(TaskKind::Background, "next-turn", async move {
            tokio::task::yield_now().await;
            mailbox.push(Mail::Turn);
        });
    }
}

impl ConnectionHandler {
    /// Lets the channels that wait go on, one after the other, until the turn is over.
    pub(super) fn take_turn(&mut self, conn: &mut Connection) {
        self.shared.turns.current = Turn::default();
        for _ in 0..self.shared.turns.waiting.len() {
            let Some(to) = self.shared.turns.waiting.pop_front() else { break };
            self.with_channel(conn, to, Channel::next_turn);
            if self.shared.turns.current.is_over() {
                break;
            }
        }
        self.shared.turns.is_called = false;
        self.shared.call_turn();
    }
}
