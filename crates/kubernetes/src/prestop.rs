//! `quorate prestop`: what a pod does before it is stopped. Handing over leaders and clients is the server's own work, when
//! it gets its signal; here the node waits until the cluster can do without it.

use std::{
    env,
    process::ExitCode,
    time::{Duration, Instant},
};

use ctl::{Client, Target, part};
use serde_json::{Value, json};

use crate::{
    members::{members, ordinal},
    release::{Release, Size},
    time::{parse, wait},
};

/// How long one request may take: the hook has to end in time.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The node's health check that fails while a group needs the node for its majority.
const CRITICAL: &str = "health/checks/node-is-quorum-critical";

/// After so many signs in a row that the node has not started, it is taken for one that serves nobody.
const FAILURES_MAX: u32 = 5;

/// What the command takes.
#[derive(Clone, Debug, clap::Args)]
pub struct Prestop {
    /// Maximum time to wait; after that, the pod is stopped anyway
    #[arg(long, value_name = "TIME", value_parser = parse, default_value = "240s")]
    within: Duration,
    #[command(flatten)]
    target: Target,
}

/// What is to become of this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fate {
    /// All pods of the release are stopped.
    AllStop,
    /// The release has become smaller, and this pod does not come back.
    Leaves,
    /// It comes back.
    Returns,
}

impl Prestop {
    /// Waits as long as it helps. When time runs out the exit code is 1, which Kubernetes notes as an event of the pod,
    /// `FailedPreStopHook`. The pod is stopped in any case.
    ///
    /// # Errors
    /// When the address of the node cannot be used.
    pub fn run(&self) -> anyhow::Result<ExitCode> {
        let end = Instant::now() + self.within;
        let client = Client::direct(&self.target, TIMEOUT)?;
        let is_in_time = match fate() {
            Fate::AllStop => {
                println!("all pods stop, there is nothing to wait for");
                true
            }
            Fate::Leaves => leave(&client, end),
            Fate::Returns => wait_for_others(&client, end),
        };
        Ok(if is_in_time { ExitCode::SUCCESS } else { ExitCode::FAILURE })
    }
}

fn fate() -> Fate {
    let size = match Release::of_variables() {
        Ok(None) => return Fate::Returns,
        Ok(Some(release)) => release.size(),
        Err(error) => Err(error),
    };
    match size {
        Ok(size) => {
            let variable = |name: &str| env::var(name).unwrap_or_default();
            let prefix = format!("{}-", variable("QUORATE_KUBERNETES_STATEFUL_SET"));
            fate_of(size, ordinal(&variable("QUORATE_NODE_NAME"), &prefix))
        }
        Err(error) => {
            println!("cannot determine whether this pod will be restarted: {error}");
            Fate::Returns
        }
    }
}

fn fate_of(size: Size, ordinal: Option<u64>) -> Fate {
    match (size, ordinal) {
        (Size::None, _) => Fate::AllStop,
        (Size::Pods(pods), Some(ordinal)) if ordinal >= pods => Fate::Leaves,
        (Size::Pods(_), _) => Fate::Returns,
    }
}

/// Gives the node's replicas to others and removes it from the cluster. Returns whether that was done in time.
fn leave(client: &Client, end: Instant) -> bool {
    let name = env::var("QUORATE_NODE_NAME").unwrap_or_default();
    println!("this pod will not be restarted: moving its replicas to other nodes");
    let order = format!("cluster/nodes/{}/decommission", part(&name));
    let has_left = wait(end, || {
        if is_removed(client.health("startup")) {
            return Some(());
        }
        // Whoever made the release smaller accepts that queues have fewer replicas.
        let answer = client.post_for(&order, &json!({ "force": true }));
        let members = client.get("cluster").ok().as_ref().and_then(members);
        match (answer, members.map(|members| members.iter().any(|one| one.name == name))) {
            (_, Some(false)) | (Err(ctl::Error::NotFound(_)), _) => Some(()),
            _ => None,
        }
    });
    match has_left {
        Some(()) => println!("node {name} has left the cluster"),
        None => println!("node {name} has not left in time; its data stays on its volume"),
    }
    has_left.is_some()
}

/// Whether the node says that it was removed. Its own list of members may still have it: who is removed gets no more changes.
fn is_removed(startup: Result<(), ctl::Error>) -> bool {
    matches!(startup, Err(ctl::Error::Failed { reason, .. }) if reason.contains("no longer a member"))
}

/// Waits until every group has a majority without this node, as long as somebody is on the way back. Returns whether the
/// wait has ended in time.
fn wait_for_others(client: &Client, end: Instant) -> bool {
    let (mut failures, mut reported) = (0, String::new());
    let done = wait(end, || match (client.get(CRITICAL), client.get("cluster")) {
        (Ok(check), Ok(cluster)) => {
            failures = 0;
            why_not_to_wait(&check, &cluster)
        }
        (Err(error), _) | (_, Err(error)) => {
            if error.to_string() != reported {
                reported = error.to_string();
                println!("cannot determine whether the cluster needs this node: {reported}");
            }
            failures = if has_not_started(client.health("startup")) { failures + 1 } else { 0 };
            (failures >= FAILURES_MAX).then_some("this node does not answer, there is nothing to wait for")
        }
    });
    println!("{}", done.unwrap_or("the other nodes did not come back in time, stopping this node anyway"));
    done.is_some()
}

/// Whether the node is certain to serve nobody. One that is slow, or refuses the hook's token, may still be needed.
fn has_not_started(startup: Result<(), ctl::Error>) -> bool {
    startup.is_err_and(|error| error.is_connection_refused() || matches!(error, ctl::Error::Failed { status: 503, .. }))
}

/// Returns why the node can stop now; `None` while waiting helps.
fn why_not_to_wait(check: &Value, cluster: &Value) -> Option<&'static str> {
    if check["status"] == "ok" {
        return Some("the other nodes have a majority of every group");
    }
    // Others still copy what they have missed, or the answer is not that of the check.
    if check["temporary"] == true || check["status"] != "failed" {
        return None;
    }
    let is_back = members(cluster)?.iter().all(|member| member.is_live && member.state != "joining");
    // Two nodes, for example: no group has a majority without one of them, however long it waits.
    (is_back && cluster["waiting"].is_null()).then_some("all nodes are up, there is nothing more to wait for")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pod_leaves_when_the_release_has_become_smaller_and_only_then() {
        assert_eq!(fate_of(Size::Pods(3), Some(2)), Fate::Returns);
        assert_eq!(fate_of(Size::Pods(3), Some(3)), Fate::Leaves);
        assert_eq!(fate_of(Size::Pods(3), None), Fate::Returns, "a node of another name is not of this set");
        assert_eq!(fate_of(Size::None, Some(0)), Fate::AllStop);
    }

    #[test]
    fn a_node_that_was_removed_before_has_left() {
        let failed = |reason: &str| Err(ctl::Error::Failed { status: 503, reason: reason.to_owned() });
        assert!(is_removed(failed("this node is no longer a member of the cluster")));
        assert!(!is_removed(failed("this node joins the cluster: it copies the metadata")) && !is_removed(Ok(())));
    }

    #[test]
    fn a_node_waits_while_others_are_on_the_way_back() {
        let (ok, failed) = (json!({"status": "ok"}), json!({"status": "failed"}));
        let cluster = |live: bool, state: &str, waiting: Value| json!({"nodes": [{"name": "a", "live": true, "state": "up"}, {"name": "b", "live": live, "state": state}], "waiting": waiting});
        let up = cluster(true, "up", Value::Null);
        assert!(why_not_to_wait(&ok, &cluster(false, "up", Value::Null)).is_some());
        assert!(why_not_to_wait(&failed, &up).is_some(), "two nodes are critical for ever");
        assert!(why_not_to_wait(&json!({"status": "failed", "temporary": true}), &up).is_none());
        assert!(why_not_to_wait(&failed, &cluster(false, "up", Value::Null)).is_none());
        assert!(why_not_to_wait(&failed, &cluster(true, "joining", Value::Null)).is_none());
        assert!(why_not_to_wait(&failed, &cluster(true, "up", json!("group 1 moves"))).is_none());
        assert!(why_not_to_wait(&Value::Null, &up).is_none() && why_not_to_wait(&failed, &Value::Null).is_none());
    }

    #[test]
    fn a_node_that_cannot_be_asked_may_still_be_needed() {
        let unreachable = |why: &str| Err(ctl::Error::Unreachable { node: String::new(), why: why.to_owned() });
        assert!(has_not_started(unreachable("io: Connection refused")));
        assert!(has_not_started(Err(ctl::Error::Failed { status: 503, reason: String::new() })));
        for doubtful in [Ok(()), unreachable("its certificate has expired"), Err(ctl::Error::Timeout(String::new()))] {
            assert!(!has_not_started(doubtful));
        }
    }
}
