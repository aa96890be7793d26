//! On which nodes queues are.

use std::collections::HashMap;

use api_documents::Queue;
use types::GroupId;

use crate::app::App;

/// Where each group is, at one moment.
#[derive(Debug)]
pub(super) struct Places {
    groups: HashMap<u32, Place>,
    /// Names of the nodes that answer, by id.
    live: HashMap<u64, String>,
}

#[derive(Debug)]
struct Place {
    leader: Option<String>,
    members: Vec<String>,
    online: Vec<String>,
}

impl Places {
    /// Asks the node where all groups are.
    pub(super) fn of(app: &App) -> Self {
        let cluster = app.view.cluster();
        let live: HashMap<u64, String> =
            cluster.nodes.into_iter().filter(|node| node.live).map(|node| (node.id, node.name)).collect();
        let groups = cluster.groups.into_iter().map(|group| {
            let is_live = |name: &&String| live.values().any(|there| there == *name);
            let online = group.members.iter().filter(is_live).cloned().collect();
            (group.id, Place { leader: group.leader, members: group.members, online })
        });
        Places { groups: groups.collect(), live }
    }

    /// Returns the name of the node that leads a queue's group.
    pub(super) fn leader(&self, group: GroupId) -> Option<&str> {
        match group.local_node() {
            Some(node) => self.live.get(&node.0).map(String::as_str),
            None => self.groups.get(&group.0)?.leader.as_deref(),
        }
    }

    /// Returns RabbitMQ's word for how a queue is.
    fn state(&self, group: GroupId) -> &'static str {
        match self.groups.get(&group.0) {
            Some(place) if place.online.len() * 2 <= place.members.len() => "minority",
            _ if self.leader(group).is_none() => "down",
            _ => "running",
        }
    }

    /// Returns that word, or LavinMQ's for an available queue that is paused.
    pub(super) fn state_of_queue(&self, group: GroupId, is_paused: bool) -> &'static str {
        match self.state(group) {
            "running" if is_paused => "paused",
            state => state,
        }
    }

    /// Returns whether a replicated group is known to have no leader or no majority.
    pub(super) fn is_unavailable(&self, group: GroupId) -> bool {
        self.groups.contains_key(&group.0) && self.state(group) != "running"
    }

    /// Adds to a queue's view where it is.
    pub(super) fn add(&self, group: GroupId, view: &mut Queue) {
        view.leader = self.leader(group).map(str::to_owned);
        view.node.clone_from(&view.leader);
        view.state = self.state_of_queue(group, view.paused).into();
        if let Some(place) = self.groups.get(&group.0) {
            view.members.clone_from(&place.members);
            view.online.clone_from(&place.online);
        } else {
            // It is in the memory of one node.
            view.members = Vec::from_iter(view.leader.clone());
            view.online.clone_from(&view.members);
        }
    }
}
