//! A client that publishes bursts to one queue, with confirms or in transactions.

use std::time::Duration;

use rand::RngExt;
use tokio::time::sleep;

use super::{AGAIN, Agent, Outgoing, Peer, is_rollback};
use crate::{
    client::Gone,
    plan::swarm::Publisher,
    swarm::{
        ledger::{Id, Message},
        order::{Lane, Origin},
    },
};

/// Few groups, so that consumers compete for them.
const GROUPS: u8 = 3;

pub(super) async fn run<P: Peer>(mut agent: Agent, mut habits: Publisher) {
    let _publishing = agent.world.publishes();
    while agent.is_working() && !agent.world.swarm.lock().is_set_up {
        sleep(AGAIN).await;
    }
    while agent.is_working() && habits.bursts > 0 {
        let result = publish::<P>(&mut agent, &mut habits).await;
        agent.reconnect_after(result).await;
    }
}

async fn publish<P: Peer>(agent: &mut Agent, habits: &mut Publisher) -> Result<(), Gone> {
    let mut peer: P = agent.open(habits.is_transacted).await?;
    if !habits.declares {
        agent.await_queue(habits.queue).await;
    }
    while agent.is_working() && habits.bursts > 0 {
        if habits.declares {
            agent.declare(habits.queue).await?;
        }
        habits.bursts -= 1;
        burst(agent, habits, &mut peer).await?;
        sleep(agent.random.random_range(Duration::ZERO..habits.pause_max)).await;
    }
    Ok(())
}

async fn burst<P: Peer>(agent: &mut Agent, habits: &Publisher, peer: &mut P) -> Result<(), Gone> {
    if habits.is_transacted {
        peer.begin().await?;
    }
    let mut ids = Vec::new();
    for _ in 0..habits.burst {
        let message = draw::<P>(agent, habits, ids.last().copied());
        ids.push(message.id);
        peer.publish(message).await?;
    }
    agent.event(format_args!("publishes {:?} to {:?} as {habits:?}", ids.first(), ids.last()));
    if habits.is_transacted {
        let ended = peer.end(agent.random.random_bool(0.9)).await;
        match &ended {
            Ok(is_committed) => agent.note_outcome(&ids, *is_committed),
            Err(gone) if is_rollback(gone) => agent.note_outcome(&ids, false),
            Err(_) => {}
        }
        return ended.map(drop);
    }
    let mut due = ids.len();
    while due > 0 {
        let (ids, is_confirmed) = peer.outcomes().await?;
        agent.note_outcome(&ids, is_confirmed);
        due -= ids.len();
    }
    Ok(())
}

/// Enters a new message into the ledger. Now and then it has the deduplication key of the `last` one.
fn draw<P: Peer>(agent: &mut Agent, habits: &Publisher, last: Option<Id>) -> Outgoing {
    let lane = Lane {
        origin: Origin::Connection(agent.number),
        group: P::HAS_HEADERS.then(|| agent.random.random_range(0..GROUPS)),
        priority: habits.has_priorities.then(|| agent.random.random_range(0..3)),
    };
    let repeated = last.filter(|_| agent.random.random_bool(0.05));
    let Publisher { queue, ttl_ms, is_transacted, .. } = *habits;
    let mut ledger = agent.world.swarm.lock();
    let shares_key = repeated.is_some();
    let id = ledger.add(Message {
        queue,
        sent_at: agent.now(),
        is_transacted,
        ttl_ms,
        shares_key,
        lane,
        ..Message::default()
    });
    Outgoing { id, queue, lane, ttl_ms, key: repeated.unwrap_or(id) }
}
