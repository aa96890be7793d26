//! The replicated queues in which this node's sessions may have consumers or messages, as their commands show.

use std::collections::{BTreeMap, BTreeSet};

use parking_lot::Mutex;
use queue::Command;
use types::{ConsumerKey, GroupId, QueueId, SessionId};

use crate::queues::request::Request;

/// One session in one queue.
#[derive(Debug)]
pub(super) struct Holding {
    pub(super) session: SessionId,
    pub(super) address: GroupId,
    pub(super) queue: QueueId,
    /// The consumers that it has attached and not detached, and that of `basic.get` if it has asked for a message.
    pub(super) consumers: BTreeSet<u32>,
}

type Holder = (SessionId, GroupId);

#[derive(Debug, Default)]
pub(super) struct Holdings {
    consumers: BTreeMap<(QueueId, Holder), BTreeSet<u32>>,
    /// Index of `consumers`.
    queues: BTreeSet<(Holder, QueueId)>,
}

impl Holdings {
    /// Follows a new request, and notes in it the queues in which it ends its session. Most requests need no lock.
    pub(super) fn follow(this: &Mutex<Self>, Request { origin, commands, .. }: &mut Request) {
        let holder = (origin.session, origin.address);
        for command in commands {
            match *command {
                Command::Attach { queue, number, .. }
                | Command::AttachSelective { queue, number, .. }
                | Command::Stream(stream::Command::Subscribe { stream: queue, number, .. }) => {
                    this.lock().add(holder, queue, number);
                }
                Command::Get { queue, .. } | Command::Take { queue, .. } => {
                    this.lock().add(holder, queue, ConsumerKey::GET)
                }
                Command::Detach { queue, number } => {
                    this.lock().consumers.get_mut(&(queue, holder)).map(|consumers| consumers.remove(&number));
                }
                Command::CloseSession => origin.closes.extend(this.lock().close(holder)),
                _ => {}
            }
        }
    }

    pub(super) fn of_queue(&self, queue: QueueId) -> Vec<Holding> {
        let of_queue = self.consumers.range((queue, Holder::default())..).take_while(|((there, _), _)| *there == queue);
        of_queue
            .map(|(&(_, (session, address)), consumers)| Holding {
                session,
                address,
                queue,
                consumers: consumers.clone(),
            })
            .collect()
    }

    /// Returns a holding without the consumers that were detached since; `None` if it has ended.
    pub(super) fn refresh(&self, holding: Holding) -> Option<Holding> {
        let now = self.consumers.get(&(holding.queue, (holding.session, holding.address)))?;
        Some(Holding { consumers: now & &holding.consumers, ..holding })
    }

    /// Returns the sessions in the queues that `is_meant` holds for, given their address and id.
    pub(super) fn holders(&self, is_meant: impl Fn(GroupId, QueueId) -> bool) -> Vec<Holder> {
        self.queues
            .iter()
            .filter(|((_, address), queue)| is_meant(*address, *queue))
            .map(|(holder, _)| *holder)
            .collect()
    }

    pub(super) fn queues(&self) -> Vec<QueueId> {
        self.consumers.keys().map(|(queue, _)| *queue).collect()
    }

    pub(super) fn forget(&mut self, queue: QueueId) {
        self.of_queue(queue).into_iter().for_each(|holding| self.remove((holding.session, holding.address), queue));
    }

    fn add(&mut self, holder: Holder, queue: QueueId, consumer: u32) {
        self.consumers.entry((queue, holder)).or_default().insert(consumer);
        self.queues.insert((holder, queue));
    }

    fn close(&mut self, holder: Holder) -> Vec<QueueId> {
        let queues: Vec<QueueId> =
            self.queues.range((holder, QueueId(0))..=(holder, QueueId(u64::MAX))).map(|(_, queue)| *queue).collect();
        queues.iter().for_each(|queue| self.remove(holder, *queue));
        queues
    }

    fn remove(&mut self, holder: Holder, queue: QueueId) {
        self.consumers.remove(&(queue, holder));
        self.queues.remove(&(holder, queue));
    }
}

/// Sets the consumers back to those before these requests, which the groups have not applied.
pub(super) fn undo<'a>(holdings: &mut [Holding], unsent: impl DoubleEndedIterator<Item = &'a Request>) {
    let mut consumers: BTreeMap<_, _> =
        holdings.iter_mut().map(|holding| ((holding.session, holding.queue), &mut holding.consumers)).collect();
    for Request { origin, commands, .. } in unsent.rev() {
        for command in commands.iter().rev() {
            match *command {
                Command::Attach { queue, number, .. }
                | Command::AttachSelective { queue, number, .. }
                | Command::Stream(stream::Command::Subscribe { stream: queue, number, .. }) => {
                    consumers.get_mut(&(origin.session, queue)).map(|consumers| consumers.remove(&number));
                }
                Command::Detach { queue, number } => {
                    consumers.get_mut(&(origin.session, queue)).map(|consumers| consumers.insert(number));
                }
                _ => {}
            }
        }
    }
}
