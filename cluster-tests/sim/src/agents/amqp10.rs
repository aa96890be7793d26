//! The clients of one node that speak AMQP 1.0. They share the queues that are there all the time with the clients of
//! AMQP 0-9-1, which declare and finally drain them.

mod consumer;
mod publisher;

use rand::seq::IndexedRandom;
use tokio::{task::spawn_local, time::sleep};

use super::{AGAIN, Agent};
use crate::{amqp10::Connection, world::Phase};

/// Starts the clients. `agent` makes the state of one.
pub(super) fn start(agent: impl Fn() -> Agent) {
    spawn_local(publisher::run(agent()));
    spawn_local(consumer::run(agent()));
}

impl Agent {
    /// Connects after a pause, and tries until it succeeds; `None` when the work is over.
    async fn connect_amqp10(&mut self) -> Option<Connection> {
        loop {
            sleep(AGAIN).await;
            if self.world.phase() != Phase::Work {
                return None;
            }
            if self.is_served() {
                self.number = self.world.oracle.lock().number();
                let window = *[1, 4, 1000].choose(&mut self.random).unwrap_or(&1000);
                match Connection::open(&self.broker, window).await {
                    Ok(connection) => return Some(connection),
                    Err(gone) => self.lost(&gone),
                }
            }
        }
    }
}
