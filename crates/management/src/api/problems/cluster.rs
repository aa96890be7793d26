//! The problems of nodes and Raft groups.

use std::collections::BTreeSet;

use api_documents::{Problem, ProblemObject, Problems};
use replication::{Replication, clock};
use serde::Deserialize;

use crate::{
    app::App,
    last_backup,
    problems::{
        BACKLOG_GROWS, BACKUP_OVERDUE, CLUSTER_CHANGING, Kind, MAJORITY_LOST, MESSAGES_LOST, MIXED_VERSIONS, NO_LEADER,
        NO_SPARE_NODE, NODE_DOWN, NODE_NOT_IN_SERVICE, NODE_UNREACHABLE, REPLICA_STUCK, RESOURCE_ALARM, ROUND_OVERDUE,
    },
    view::{ClusterView, GroupView},
    words::{counted, span},
};

/// The age from which a backup is overdue. Unit: seconds.
const BACKUP_AGE_MAX_S: u64 = 36 * 3600;
/// The same for the round of a standby.
const ROUND_AGE_MAX_S: u64 = 180;
/// A smaller backlog may grow.
const BACKLOG_MAX: u64 = 100_000;

/// The part of a node's document that is read here.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Report {
    /// `None` from an older version.
    problems: Option<Vec<Problem>>,
    unreachable_nodes: Vec<String>,
    quorate_version: Option<String>,
}

/// Returns whether a Raft group needs this node for its majority, also because other replicas lag. May wait for the network.
pub(super) async fn is_critical(app: &App) -> bool {
    let nodes = app.view.cluster().nodes;
    // A node that is down is reported anyway, and asking it would only delay the answer.
    nodes.len() > 1
        && nodes.iter().all(|node| node.live)
        && app.view.critical_groups().await.iter().any(|group| group.is_temporary)
}

/// Adds the problems of the cluster, and those that its nodes have reported.
pub(super) fn add(app: &App, is_critical: bool, all: &mut Problems) {
    let mut cluster = app.view.cluster();
    // A lost majority is known some seconds before its nodes count as down.
    let (lost, missing) = app.view.lost_majority().map(|lost| (lost.groups, lost.missing)).unwrap_or_default();
    cluster.nodes.iter_mut().for_each(|node| node.live &= !missing.contains(&node.name));
    all.problems.extend(of_alarms(app));
    all.problems.extend(of_members(&cluster));
    all.problems.extend(of_groups(&cluster, &lost, is_critical));
    add_reports(app, &cluster, all);
    let age_s = last_backup::time_s(&app.broker).map(|time_s| (clock::now().0 / 1000).saturating_sub(time_s));
    if let Some(age_s) = age_s.filter(|age_s| *age_s > BACKUP_AGE_MAX_S) {
        let cause = format!("The last complete backup is {} old.", span(age_s));
        all.problems.push(BACKUP_OVERDUE.of(ProblemObject::Cluster, cause));
    }
    let age_s = last_backup::round_ms(app).map(|time_ms| clock::now().0.saturating_sub(time_ms) / 1000);
    if let Some(age_s) = age_s.filter(|age_s| *age_s > ROUND_AGE_MAX_S) {
        let cause = format!("The standby's last round is {} old.", span(age_s));
        all.problems.push(ROUND_OVERDUE.of(ProblemObject::Cluster, cause));
    }
    let (ready, (growth, seconds)) = app.statistics.backlog_growth();
    if ready > BACKLOG_MAX && growth > 0 {
        let cause = format!("The queues have {ready} ready messages, {growth} more than {} ago.", span(seconds));
        all.problems.push(BACKLOG_GROWS.of(ProblemObject::Cluster, cause));
    }
}

fn of_node(kind: Kind, node: &str, text: &str) -> Problem {
    kind.of(ProblemObject::Node { name: node.to_owned() }, format!("Node {node} {text}."))
}

fn raft_groups(count: usize) -> String {
    counted(u64::try_from(count).unwrap_or(u64::MAX), "Raft group")
}

fn of_alarms(app: &App) -> Vec<Problem> {
    let alarms = app.view.standing_alarms().into_iter().map(|alarm| {
        let text = format!("is low on {}, so publishers are blocked on all nodes", alarm.resource);
        of_node(RESOURCE_ALARM, &alarm.node, &text)
    });
    let stuck = app.view.stuck_replicas().into_iter().map(|stuck| {
        of_node(
            REPLICA_STUCK,
            &stuck.node,
            &format!("is behind in {}, and makes no progress", raft_groups(stuck.groups.len())),
        )
    });
    let incomplete = app.replication.as_ref().map(Replication::incomplete_replicas).unwrap_or_default();
    let lost =
        incomplete.iter().map(|lost| of_node(MESSAGES_LOST, &lost.node, "has messages that no replica can read"));
    alarms.chain(stuck).chain(lost).collect()
}

fn of_members(cluster: &ClusterView) -> impl Iterator<Item = Problem> {
    cluster.nodes.iter().filter_map(|node| {
        let (kind, text) = match node.state {
            _ if !node.live => (NODE_DOWN, "is not responding"),
            "joining" => (NODE_NOT_IN_SERVICE, "is joining the cluster"),
            "draining" => (NODE_NOT_IN_SERVICE, "is drained and accepts no clients"),
            "leaving" => (NODE_NOT_IN_SERVICE, "is leaving the cluster"),
            _ => return None,
        };
        Some(of_node(kind, &node.name, text))
    })
}

fn of_groups(cluster: &ClusterView, lost: &[u32], is_critical: bool) -> Vec<Problem> {
    let is_live = |name: &&String| cluster.nodes.iter().any(|node| node.live && node.name == **name);
    // How many more voters a group may lose; `None` if it has no majority.
    let spare = |group: &GroupView| {
        let spare = group.members.iter().filter(is_live).count().checked_sub(group.members.len() / 2 + 1);
        spare.filter(|_| !lost.contains(&group.id))
    };
    let count = |is_so: &dyn Fn(&GroupView) -> bool| cluster.groups.iter().filter(|group| is_so(group)).count();
    let stopped = count(&|group| spare(group).is_none());
    // A replica names its old leader until it hears of a new one.
    let electing = count(&|group| spare(group).is_some() && !group.leader.iter().any(|leader| is_live(&leader)));
    // A single node, and a shard that is meant to have one replica, never had a spare.
    let is_replicated = |group: &GroupView| cluster.nodes.len() > 1 && (group.id == 0 || group.wanted.len() > 1);
    let endangered = count(&|group| spare(group) == Some(0) && is_replicated(group));

    let mut found = Vec::new();
    let mut add = |kind: Kind, cause: String| found.push(kind.of(ProblemObject::Cluster, cause));
    if stopped > 0 {
        add(
            MAJORITY_LOST,
            format!("There is no majority in {}: the affected queues are unavailable.", raft_groups(stopped)),
        );
    } else if let Some(waiting) = &cluster.waiting {
        add(CLUSTER_CHANGING, format!("A cluster change is in progress: {waiting}."));
    }
    if electing > 0 {
        add(NO_LEADER, format!("A leader is being elected in {}.", raft_groups(electing)));
    }
    if endangered > 0 {
        add(NO_SPARE_NODE, format!("{} would stop if one more node failed.", raft_groups(endangered)));
    } else if is_critical && stopped == 0 {
        found.push(of_node(NO_SPARE_NODE, &cluster.node, "is needed for a majority until other replicas catch up"));
    }
    found
}

fn add_reports(app: &App, cluster: &ClusterView, all: &mut Problems) {
    let live = || cluster.nodes.iter().filter(|node| node.live);
    let mut versions = BTreeSet::from([app.view.product().build_version.to_owned()]);
    for node in live() {
        let is_own = node.name == cluster.node;
        let document = if is_own {
            Some(app.statistics.complete(serde_json::json!({})))
        } else {
            app.statistics.document_of(node.id)
        };
        let report = document.and_then(|document| Report::deserialize(document).ok()).unwrap_or_default();
        versions.extend(report.quorate_version);
        match report.problems {
            Some(problems) => all.problems.extend(problems),
            None => all.unchecked_nodes.push(node.name.clone()),
        }
        for other in live().filter(|other| report.unreachable_nodes.contains(&other.name)) {
            all.problems.push(of_node(NODE_UNREACHABLE, &node.name, &format!("cannot reach node {}", other.name)));
        }
    }
    if versions.len() > 1 {
        let cause = format!("The nodes run different versions: {}.", Vec::from_iter(versions).join(", "));
        all.problems.push(MIXED_VERSIONS.of(ProblemObject::Cluster, cause));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::view::NodeView;

    /// Returns the kinds of problems of three nodes with one shard.
    fn kinds(live: [bool; 3], members: &[&str], is_critical: bool) -> Vec<String> {
        let node = |(name, live): (&str, bool)| NodeView {
            id: 0,
            name: name.to_owned(),
            address: String::new(),
            live,
            state: "up",
            replicas: 1,
            leads: Vec::new(),
        };
        let members: Vec<String> = members.iter().map(|name| (*name).to_owned()).collect();
        let cluster = ClusterView {
            nodes: ["a", "b", "c"].into_iter().zip(live).map(node).collect(),
            groups: vec![GroupView { id: 1, leader: members.first().cloned(), wanted: members.clone(), members }],
            ..ClusterView::default()
        };
        of_groups(&cluster, &[], is_critical).into_iter().map(|problem| problem.kind).collect()
    }

    #[test]
    fn a_group_is_reported_by_the_votes_that_it_can_spare() {
        let all = ["a", "b", "c"];
        assert_eq!(kinds([true; 3], &all, false), [""; 0]);
        assert_eq!(kinds([true; 3], &all, true), ["no_spare_node"]);
        assert_eq!(kinds([true, true, false], &all, false), ["no_spare_node"]);
        assert_eq!(kinds([true, false, false], &all, true), ["majority_lost"]);
    }

    #[test]
    fn a_group_whose_leader_is_down_has_none() {
        assert_eq!(kinds([false, true, true], &["a", "b", "c"], false), ["no_leader", "no_spare_node"]);
    }

    #[test]
    fn a_group_of_one_replica_is_only_reported_while_its_node_is_down() {
        assert_eq!(kinds([true; 3], &["c"], false), [""; 0]);
        assert_eq!(kinds([true, true, false], &["c"], false), ["majority_lost"]);
    }
}
