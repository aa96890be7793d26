//! Collects the shard groups and the measured load of their queues. The statistics cover the whole cluster.

use types::{GroupId, QueueId};

use crate::{
    app::App,
    rebalance::{Group, Queue},
    view::GroupView,
};

/// How many queues are read under one lock of the metadata.
const QUEUES_AT_ONCE: usize = 1000;

/// Where a queue counts while it moves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Moving {
    InSource,
    InDestination,
}

/// The input of a proposal, with the names and ids that belong to its positions.
pub(super) struct Survey {
    pub(super) nodes: Vec<String>,
    pub(super) views: Vec<GroupView>,
    pub(super) groups: Vec<Group>,
    pub(super) ids: Vec<QueueId>,
    pub(super) queues: Vec<Queue>,
}

impl Survey {
    /// Visits all replicated queues. Blocks.
    pub(super) fn take(app: &App, moving: Moving) -> Self {
        let cluster = app.view.cluster();
        let mut views: Vec<_> = cluster.groups.into_iter().filter(|group| group.id != GroupId::META.0).collect();
        views.sort_by_key(|view| view.id);
        // A node that is being replaced has the name of its successor.
        let position = |name: &String| cluster.nodes.iter().rposition(|node| node.name == *name);
        let group = |view: &GroupView| Group {
            replicas: app.broker.read_metadata().cluster().size_of(GroupId(view.id)).count(),
            leader: view.leader.as_ref().and_then(position).filter(|node| cluster.nodes[*node].live),
            members: view.members.iter().filter_map(position).collect(),
        };
        let groups = views.iter().map(group).collect();
        let mut found: Vec<_> =
            views.iter().flat_map(|view| queues_of(app, GroupId(view.id), &views, moving)).collect();
        // The order must not depend on the groups, and a queue that has just moved may have been seen twice.
        found.sort_by_key(|(id, _)| *id);
        found.dedup_by_key(|(id, _)| *id);
        let (ids, queues) = found.into_iter().unzip();
        Survey { nodes: cluster.nodes.into_iter().map(|node| node.name).collect(), views, groups, ids, queues }
    }
}

fn queues_of(app: &App, group: GroupId, views: &[GroupView], moving: Moving) -> Vec<(QueueId, Queue)> {
    let (mut found, mut last) = (Vec::new(), None);
    loop {
        let (machine, before) = (app.broker.read_metadata(), last);
        for id in machine.queues_in_group_after(group, before).take(QUEUES_AT_ONCE) {
            last = Some(id);
            let Some(queue) = machine.queue_by_id(id).filter(|queue| !queue.is_history) else { continue };
            let destination = machine.moves().wanted.get(&id).map(|wanted| wanted.to);
            let counted_in = destination.filter(|_| moving == Moving::InDestination).unwrap_or(group);
            let Ok(group) = views.binary_search_by_key(&counted_in.0, |view| view.id) else { continue };
            // A proposal is JSON, which cannot name the others.
            let is_text = [&queue.vhost, &queue.name].iter().all(|name| std::str::from_utf8(name.as_bytes()).is_ok());
            let is_movable = is_text && destination.is_none();
            found.push((id, Queue { group, load: app.statistics.load_of_queue(id), is_movable }));
        }
        if last == before {
            return found;
        }
    }
}
