//! Lists and restarts the links of all nodes.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use bytes::Bytes;
use replication::{BoxFuture, PeerAnswer};
use serde::{Deserialize, Serialize};
use types::NodeId;

use super::{Links, home, initial};
use crate::{
    Activity, LinkId, State, Status,
    run::{Link, Order},
};

const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

/// A question between nodes. Unless noted otherwise, the answer is a list of the node's links that it concerns.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Question {
    Links,
    RestartLink(LinkId),
    /// Asks whether the node still runs a link. The answer is a boolean.
    ClaimsLink(LinkId),
}

struct Answers {
    links: Arc<Links>,
    others: Arc<dyn PeerAnswer>,
}

impl Links {
    /// Returns an answerer of the other nodes' questions about links, which passes the rest to `others`.
    pub fn answering(self: &Arc<Self>, others: Arc<dyn PeerAnswer>) -> Arc<dyn PeerAnswer> {
        Arc::new(Answers { links: Arc::clone(self), others })
    }

    /// Returns all links of the cluster. One whose node does not answer is shown as starting.
    pub async fn list(&self) -> Vec<Status> {
        let plan = self.plan().await;
        // While none is started, nodes of older versions may be members, and those do not know the question.
        let is_any_started = plan.links.values().any(|planned| planned.start.is_some());
        let mut activities = if is_any_started { self.ask_all(&Question::Links).await } else { BTreeMap::new() };
        let groups = self.node.broker.groups();
        let shards = self.shards();
        let statuses = plan.links.into_iter().map(|(id, planned)| {
            let node = home(groups, &planned, &shards).and_then(|group| groups.leader_name(group)).unwrap_or_default();
            let expected = Activity { node, ..initial(&planned) };
            // The link's node may not have acted on the last change yet.
            let is_current = |found: &Activity| {
                found.state == expected.state || (expected.state == State::Starting && found.state != State::Stopped)
            };
            let spec = planned.spec.ok();
            let mut activity = activities.remove(&id).filter(is_current).unwrap_or(expected);
            if let (State::Stopped, Some(start), Some(spec)) = (activity.state, planned.start.clone(), spec.clone()) {
                let link = Link {
                    first_cluster: Arc::default(),
                    node: Arc::clone(&self.node),
                    id: id.clone(),
                    definition: planned.definition,
                    start,
                    spec,
                };
                activity.next_offset = link.stored_progress().next_offset;
            }
            Status {
                activity,
                id,
                owner: planned.start.map(|start| start.owner),
                ends: spec.as_ref().map(|spec| spec.ends()),
                consumer_tag: spec.map(|spec| spec.consumer_tag.to_string()).unwrap_or_default(),
            }
        });
        statuses.collect()
    }

    /// Has a link that is started close both its ends and open them again.
    pub async fn restart(&self, id: &LinkId) {
        self.ask_all(&Question::RestartLink(id.clone())).await;
    }

    async fn ask_all(&self, question: &Question) -> BTreeMap<LinkId, Activity> {
        let (here, encoded) = (self.node.broker.config().node, encode(question));
        let others = self.peers.nodes().into_iter().filter(|node| *node != here);
        let answers =
            futures_util::future::join_all(others.map(|node| self.peers.ask(node, encoded.clone(), ANSWER_TIMEOUT)))
                .await;
        let answers = answers.into_iter().filter_map(|answer| serde_json::from_slice::<Vec<_>>(&answer.ok()?).ok());
        answers.flatten().chain(self.answer(question)).collect()
    }

    fn answer(&self, question: &Question) -> Vec<(LinkId, Activity)> {
        let (tasks, mut answer) = (self.tasks.lock(), Vec::new());
        for (id, task) in tasks.iter().filter(|(_, task)| task.is_owned()) {
            match question {
                Question::RestartLink(wanted) if wanted != id => continue,
                // The supervisor then finds it missing, and starts it.
                Question::RestartLink(_) => task.control.give(Order::Stop),
                Question::Links | Question::ClaimsLink(_) => {}
            }
            answer.push((id.clone(), task.control.activity.lock().clone()));
        }
        answer
    }
}

impl PeerAnswer for Answers {
    fn answer(&self, from: NodeId, question: Bytes) -> BoxFuture<Bytes> {
        let Ok(question) = serde_json::from_slice(&question) else { return self.others.answer(from, question) };
        if let Question::ClaimsLink(id) = &question {
            let answer = encode(&self.links.claims.contains(id));
            return Box::pin(std::future::ready(answer));
        }
        let links = Arc::clone(&self.links);
        let environment = links.node.environment.clone();
        Box::pin(async move { environment.compute(move || encode(&links.answer(&question))).await.unwrap_or_default() })
    }
}

pub(super) fn encode(value: &impl Serialize) -> Bytes {
    serde_json::to_vec(value).expect("texts and numbers have a JSON form").into()
}
