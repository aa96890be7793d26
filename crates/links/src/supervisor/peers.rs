//! Lists and restarts the links of all nodes.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use bytes::Bytes;
use futures_util::future::join_all;
use replication::{
    BoxFuture, RequestHandler,
    requests::{LinkKind, LinkName, LinkRequest, Nothing},
};
use serde::Serialize;

use super::{Links, home, initial};
use crate::{
    Activity, Kind, LinkId, State, Status,
    run::{Link, Order},
};

const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

struct Handler(Arc<Links>);

impl Links {
    /// Returns what answers the other nodes' requests about links.
    pub fn request_handler(self: &Arc<Self>) -> Arc<dyn RequestHandler<LinkRequest>> {
        Arc::new(Handler(Arc::clone(self)))
    }

    /// Returns all links of the cluster. One whose node does not answer is shown as starting.
    pub async fn list(&self) -> Vec<Status> {
        let plan = self.plan().await;
        let is_any_started = plan.links.values().any(|planned| planned.start.is_some());
        let mut activities = if is_any_started { self.ask_all(None).await } else { BTreeMap::new() };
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
        self.ask_all(Some(id)).await;
    }

    /// Returns the activity of all links, or restarts one and returns its activity.
    async fn ask_all(&self, restart: Option<&LinkId>) -> BTreeMap<LinkId, Activity> {
        let request = restart.map_or(LinkRequest::List(Nothing {}), |id| LinkRequest::Restart(id.into()));
        let here = self.node.broker.config().node;
        let others = self.peers.nodes().into_iter().filter(|node| *node != here);
        let answers =
            join_all(others.map(|node| self.peers.request(node, request.clone().into(), ANSWER_TIMEOUT))).await;
        let answers = answers.into_iter().filter_map(|answer| serde_json::from_slice::<Vec<_>>(&answer.ok()?).ok());
        answers.flatten().chain(self.answer(restart)).collect()
    }

    fn answer(&self, restart: Option<&LinkId>) -> Vec<(LinkId, Activity)> {
        let (tasks, mut answer) = (self.tasks.lock(), Vec::new());
        for (id, task) in tasks.iter().filter(|(_, task)| task.is_owned()) {
            match restart {
                Some(wanted) if wanted != id => continue,
                // The supervisor then finds it missing, and starts it.
                Some(_) => task.control.give(Order::Stop),
                None => {}
            }
            answer.push((id.clone(), task.control.activity.lock().clone()));
        }
        answer
    }
}

impl RequestHandler<LinkRequest> for Handler {
    fn handle(&self, request: LinkRequest) -> BoxFuture<Bytes> {
        let restart = match request {
            LinkRequest::List(_) => None,
            LinkRequest::Restart(name) => Some(LinkId::from(name)),
            LinkRequest::Claims(name) => {
                return Box::pin(std::future::ready(encode(&self.0.claims.contains(&name.into()))));
            }
        };
        let links = Arc::clone(&self.0);
        let environment = links.node.environment.clone();
        Box::pin(async move {
            environment.compute(move || encode(&links.answer(restart.as_ref()))).await.unwrap_or_default()
        })
    }
}

impl From<&LinkId> for LinkName {
    fn from(id: &LinkId) -> Self {
        let LinkId { vhost, kind, name, upstream, variant } = id.clone();
        let kind = match kind {
            Kind::Shovel => LinkKind::Shovel,
            Kind::Exchange => LinkKind::Exchange,
            Kind::Queue => LinkKind::Queue,
        };
        LinkName { vhost, kind: kind.into(), name, upstream, variant }
    }
}

impl From<LinkName> for LinkId {
    fn from(link: LinkName) -> Self {
        let kind = match link.kind() {
            LinkKind::Shovel => Kind::Shovel,
            LinkKind::Exchange => Kind::Exchange,
            LinkKind::Queue => Kind::Queue,
        };
        LinkId { vhost: link.vhost, kind, name: link.name, upstream: link.upstream, variant: link.variant }
    }
}

pub(super) fn encode(value: &impl Serialize) -> Bytes {
    serde_json::to_vec(value).expect("texts and numbers have a JSON form").into()
}
