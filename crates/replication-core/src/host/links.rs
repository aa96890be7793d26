//! Handles the messages that come in on this node's links, and what has to be done when a link goes up or down.

use std::sync::atomic::Ordering;

use proto::generated::peer::{Deliver, Message, Missed, message::Kind};
use types::{Blob, GroupId, NodeId};

use super::Host;
use crate::{
    peers::announcement::Announcement,
    peers::{Down, LinkEvents, LinkKind, wire},
    raft::batcher::{Route, Submission},
};

impl Host {
    /// Handles a message that a peer has sent on its forward link.
    pub fn receive(&self, from: NodeId, message: Message) {
        let Some(kind) = message.kind else { return };
        if let Err(error) = self.handle(from, kind) {
            tracing::error!(peer = self.members.name(from), %error, "dropped a message from a peer that cannot be decoded");
        }
    }

    fn handle(&self, from: NodeId, kind: Kind) -> Result<(), proto::DecodeError> {
        match kind {
            Kind::Submit(submit) => {
                let (group, submission) = Submission::from_wire(submit)?;
                self.routes.submit(self.node, group, submission);
            }
            Kind::Replies(replies) => {
                let (group, answers) = wire::replies_from(replies)?;
                self.client(group).answered(answers);
            }
            Kind::Deliver(mut deliver) => {
                self.find_named_records(from, &mut deliver);
                self.sessions.deliver(wire::deliver_from(deliver, self.node));
            }
            Kind::Missed(missed) => {
                self.shards.read().get(&GroupId(missed.group)).inspect(|group| group.log.copies().missed(from));
            }
            Kind::Cancelled(cancelled) => {
                self.sessions.cancelled(wire::cancelled_from(&cancelled, self.node));
            }
            Kind::Pace(pace) => {
                let (group, consumer, queue, pace) = wire::pace_from(&pace, from);
                self.follow_pace(group, consumer, queue, pace);
            }
            Kind::Look(look) => self.answer_look(from, &look),
            Kind::Looked(looked) => self.looked(&looked),
            Kind::StreamRead(read) => self.answer_stream_read(from, read),
            Kind::StreamQuestion(question) => self.answer_stream_question(from, &question),
            Kind::StreamPage(page) => self.stream_page_came(page),
            Kind::Anew(_) => self.reissue_to(from),
            Kind::Leader(leader) => self.learn_leader(GroupId(leader.group), from, leader.term),
            Kind::Applied(applied) if applied.is_busy => self.meta.busy().heard_from(from),
            Kind::Applied(applied) => self.meta.spread(from, applied.index),
            _ => tracing::debug!(peer = %from, "ignored a message of an unknown kind"),
        }
        Ok(())
    }

    /// Gives a delivery the records that it names. From the first that is not at hand, the session has to ask again.
    fn find_named_records(&self, leader: NodeId, deliver: &mut Deliver) {
        let Some(named) = deliver.named.take() else { return };
        let group = self.shards.read().get(&GroupId(named.group)).cloned();
        let mut last: Option<(u64, Blob)> = None;
        for (&index, &slot) in named.indexes.iter().zip(&named.slots) {
            if last.as_ref().is_none_or(|(there, _)| *there != index) {
                last = group.as_ref().and_then(|group| group.log.cached_blob(index)).map(|blob| (index, blob));
            }
            let Some(record) = last.as_ref().and_then(|(_, blob)| blob.kept_record(slot)) else {
                deliver.has_more = true;
                return self.peers.forward(leader, wire::message(Kind::Missed(Missed { group: named.group })));
            };
            deliver.records.push(record);
        }
    }

    /// Records that a peer has refused this node as a removed member.
    fn note_expulsion(&self, peer: NodeId) {
        if !self.expelled.swap(true, Ordering::Relaxed) {
            tracing::error!(
                peer = self.members.name(peer),
                "this node was removed from the cluster or replaced; empty its data directory to let it join as a new one"
            );
            self.members.touch();
        }
    }

    fn learn_leader(&self, group: GroupId, node: NodeId, term: u64) {
        if group == GroupId::META {
            self.meta.leader(node, term);
        } else {
            self.client(group).leader(node, term);
        }
    }

    /// Handles that the forward link to a peer is up: tells the peer what this node leads, sends again what the peer
    /// has not answered, and what its sessions may have missed.
    fn link_up(&self, peer: NodeId, boot: u64, announced: Announcement) {
        let was_refused = self.liveness.up(peer, boot, announced);
        let restarted = self.peer_boots.lock().insert(peer, boot).is_some_and(|known| known != boot);
        if restarted {
            self.memory_is_new(peer, boot);
            if !was_refused {
                // It was back so soon that this node has not found its process gone.
                self.take_over(peer);
            }
        }
        let meta = self.meta_group.get().and_then(|group| group.batcher.leading());
        if let Some(term) = meta {
            self.peers.forward(peer, wire::leader(GroupId::META, term));
        }
        for group in self.shards.read().values() {
            if let Some(term) = group.batcher.leading() {
                self.peers.forward(peer, wire::leader(group.id, term));
            }
        }
        let local = GroupId::local(self.node);
        self.peers.forward(peer, wire::leader(local, 0));
        self.reissue_to(peer);
        self.ask_anew(peer);
        if let Some(applied) = self.meta_applied() {
            self.peers.forward(peer, wire::applied(applied));
        }
        self.meta.link_up(peer);
        for client in self.router.clients().values() {
            client.link_up(peer);
        }
    }
}

impl LinkEvents for Host {
    fn up(&self, peer: NodeId, kind: LinkKind, boot: u64, announced: Announcement) {
        match kind {
            LinkKind::Forward => {
                tracing::info!(peer = self.members.name(peer), "peer is up");
                self.link_up(peer, boot, announced);
                self.alarms.peers_changed();
            }
            LinkKind::Control => {
                self.alarms.link_up(peer);
                self.counts.link_up(peer);
                self.health.tell_one(&self.peers, peer);
            }
            LinkKind::Raft | LinkKind::Lane(_) => {}
        }
    }

    fn down(&self, peer: NodeId, kind: LinkKind, why: Down) {
        self.asked.broken(peer, kind);
        if why == Down::Expelled {
            self.note_expulsion(peer);
        }
        if why == Down::Refused {
            self.health.forget_starvation(peer);
        }
        if kind != LinkKind::Forward {
            return;
        }
        self.client(GroupId::local(peer)).link_down();
        self.look_no_more(Some(peer));
        self.read_no_more_from(peer);
        if self.liveness.down(peer, why) {
            tracing::warn!(peer = self.members.name(peer), %why, "peer is down");
            self.alarms.peers_changed();
            if why == Down::Refused {
                self.take_over(peer);
            }
        }
    }

    fn message(&self, peer: NodeId, message: Message) {
        match message.kind {
            Some(kind @ (Kind::AppendReply(_) | Kind::VoteReply(_) | Kind::TransferReply(_))) => {
                self.asked.answer(kind)
            }
            _ => tracing::debug!(%peer, "ignored a message of an unknown kind"),
        }
    }
}
