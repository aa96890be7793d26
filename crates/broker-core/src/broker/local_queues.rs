//! Queues in this node's memory: their machine follows metadata.

use metadata::{Event, Machine};
use queue::Command;
use replication::queue_config;
use types::{Blob, GroupId, QueueId};

use super::Broker;

impl Broker {
    /// Gives the machine in this node's memory the queues that metadata puts there (by another node's death, or before
    /// this broker was attached), and deletes those that metadata has lost.
    pub(super) fn follow_local_queues(&self, machine: &Machine, events: &[Event]) {
        let here = GroupId::local(self.config().node);
        let commands: Vec<Command> = events
            .iter()
            .filter_map(|event| match event {
                Event::QueueDeclared { queue, group, .. } if *group == here => create(machine, *queue),
                Event::QueueDeleted { queue, group, .. } if *group == here => {
                    Some(Command::DeleteQueue { queue: *queue, if_unused: false, if_empty: false })
                }
                _ => None,
            })
            .collect();
        self.submit_unanswered(here, commands);
        for event in events {
            if let Event::QueueDeleted { queue, .. } = event {
                self.services.registry().queue_gone(*queue);
            }
        }
    }

    /// Gives the machine in this node's memory all queues that metadata puts there and that are of this start.
    pub(super) fn create_local_queues(&self, machine: &Machine) {
        let here = GroupId::local(self.config().node);
        let of_this_start = machine.queues_in_group(here).filter(|queue| queue.home == self.config().home());
        self.submit_unanswered(here, of_this_start.filter_map(|queue| create(machine, queue.id)).collect());
    }

    /// Submits commands whose answers nobody hears; nothing while there are no groups.
    pub(super) fn submit_unanswered(&self, group: GroupId, commands: Vec<Command>) {
        if let Some(backend) = self.services.attached()
            && !commands.is_empty()
        {
            backend.groups.submit(group, backend.registry.unique_id(), 0, commands, Blob::default());
        }
    }
}

/// The command that makes a queue. Events of one batch may declare a queue and delete it again: then there is nothing
/// to make.
fn create(machine: &Machine, queue: QueueId) -> Option<Command> {
    machine.queue_by_id(queue)?;
    Some(Command::CreateQueue { queue, config: queue_config(machine, queue) })
}
