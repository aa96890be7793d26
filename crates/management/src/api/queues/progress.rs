//! `/api/quorate/queues/{vhost}/{name}/progress`: why a queue's messages wait, and who holds the unacknowledged ones.

use api_documents::QueueProgress;
use axum::extract::State;
use broker_core::QueueUse;
use replication::requests::ProgressRequest;
use types::{GroupId, NodeId, QueueId};

use super::places::Places;
use crate::{
    answers::progress::{answer, reason},
    api::{caller::Caller, clients::consumers, moves, path::Names},
    app::App,
    outcome::{Failure, Outcome, found},
    peers,
};

pub(super) async fn show(State(app): State<App>, caller: Caller, Names(names): Names<2>) -> Outcome {
    let (queue, group, is_moving, has_deliveries) = {
        let machine = app.broker.read_metadata();
        let queue = machine.queue(names[0].as_bytes(), names[1].as_bytes()).ok_or_else(Failure::not_found)?;
        (queue.id, queue.group, moves::view(&machine, queue).is_some(), !queue.is_stream() && !queue.is_state())
    };
    let places = Places::of(&app);
    let mut progress = Some(QueueProgress::default());
    if has_deliveries {
        let with_properties = caller.use_queue(&app, QueueUse::Browse, &names).await.is_ok();
        progress = read(&app, &places, group, ProgressRequest { queue: queue.0, with_properties }).await;
    }
    let is_unavailable = places.is_unavailable(group) || (progress.is_none() && !is_moving);
    let mut progress = progress.unwrap_or_default();
    if is_moving {
        progress.reasons.insert(0, reason("moving", "The queue is moving to another Raft group.", "Wait."));
    }
    if is_unavailable {
        let next_step = "Start the missing nodes, which quorate ctl cluster status lists.";
        progress.reasons.insert(0, reason("unavailable", "The queue has no leader that answers.", next_step));
    }
    name_holders(&app, queue, &mut progress).await;
    found(&progress)
}

/// Asks the leader, since only its disk can hold deliveries up. If it does not answer, this node's replica does.
async fn read(app: &App, places: &Places, group: GroupId, request: ProgressRequest) -> Option<QueueProgress> {
    let cluster = app.view.cluster();
    let leader = places.leader(group).filter(|leader| *leader != cluster.node);
    if let Some(replication) = &app.replication
        && let Some(leader) = cluster.nodes.iter().find(|node| node.live && Some(&*node.name) == leader)
        && let Some(progress) = peers::progress(replication, NodeId(leader.id), request).await
    {
        return Some(progress);
    }
    answer(&app.broker, request).await
}

async fn name_holders(app: &App, queue: QueueId, progress: &mut QueueProgress) {
    if progress.unacknowledged.is_empty() {
        return;
    }
    let consumers = consumers::of_queue(app, queue).await;
    let nodes = app.view.cluster().nodes;
    let of_groups = progress.held_groups.iter_mut().map(|group| &mut group.message);
    for holder in progress.unacknowledged.iter_mut().chain(of_groups).map(|message| &mut message.holder) {
        if let Some(node) = nodes.iter().find(|node| node.id.to_string() == holder.node) {
            holder.node.clone_from(&node.name);
        }
        let Some(id) = &holder.consumer_id else { continue };
        let Some(consumer) = consumers.iter().find(|consumer| consumer["consumer_id"] == **id) else { continue };
        let text = |pointer: &str| consumer.pointer(pointer)?.as_str().map(str::to_owned);
        holder.consumer_tag = text("/consumer_tag");
        holder.channel = text("/channel_details/name");
        holder.user = text("/user");
    }
}
