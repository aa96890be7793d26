//! Group backlogs: the messages that wait behind each other, and of which only the first is offered.
//!
//! An ordered group has one backlog, sorted by position. In a fair queue any other group has a backlog for each match key,
//! sorted by priority and position, so that a message that no consumer wants blocks no other.
//!
//! A backlog keeps its head itself, and only the messages behind that in rows. While consumers keep up, there are none.

use std::cmp::Ordering;

use super::{
    DeliveryIndex, LabelledMessage, MATCH_ALL, Row, Table, is_not_ready,
    matcher::{owner_key, owner_of},
    rank,
};
use crate::number;

/// The waiting messages of a group. It exists only while one of them waits, or its owner has not acknowledged one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct GroupBacklog {
    /// In a fair queue, the backlog with the lowest turn is served next.
    pub(crate) turn: u64,
    /// The only match key under which its head is offered: its own, or that of the consumer that owns its ordered group.
    /// `None` for an ordered group without an owner.
    pub(crate) match_key: Option<u64>,
    /// Set if its owner gets no more, so that it can pass to a consumer without work.
    pub(crate) is_draining: bool,
    /// The number of its messages that its owner holds.
    pub(super) unacked: u32,
    head: Option<BacklogMessage>,
    /// How its head is offered, if it is.
    offer: Option<HeadOffer>,
}

// This is most of the memory of a group, which docs/dev/MEASUREMENTS.md reports.
const _: () = assert!(size_of::<GroupBacklog>() <= 72);

/// A message in a backlog.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct BacklogMessage {
    position: u64,
    priority: u8,
    /// Set if its rank sorts it, and not its position. Storing the sort key itself would cost each backlog 16 bytes.
    is_by_priority: bool,
}

/// A message behind the head of a backlog. Rows are sorted by backlog, then by [`BacklogMessage::sort_key`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct BacklogRow {
    backlog_id: u64,
    message: BacklogMessage,
}

/// How the head of a backlog was offered. It is kept to remove the offers after the turn or the owner has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct HeadOffer {
    rank: u64,
    /// `None` for all match keys of the message.
    match_key: Option<u64>,
}

impl Row<4> for BacklogRow {
    fn pack(self) -> [u64; 4] {
        [self.backlog_id, self.message.sort_key(), self.message.position, self.message.priority.into()]
    }

    fn unpack([backlog_id, sort_key, position, priority]: [u64; 4]) -> Self {
        BacklogRow { backlog_id, message: BacklogMessage::new(position, number::narrow(priority), sort_key) }
    }
}

impl BacklogMessage {
    /// `sort_key` must be the position or the rank.
    fn new(position: u64, priority: u8, sort_key: u64) -> Self {
        BacklogMessage { position, priority, is_by_priority: sort_key != position }
    }

    /// Returns the number by which its backlog is sorted.
    fn sort_key(self) -> u64 {
        if self.is_by_priority { rank(self.priority, self.position) } else { self.position }
    }
}

impl GroupBacklog {
    pub(crate) fn new(turn: u64, match_key: Option<u64>, is_draining: bool) -> Self {
        GroupBacklog { turn, match_key, is_draining, ..GroupBacklog::default() }
    }

    /// Returns whether none of its messages waits or is held.
    pub(super) fn is_empty(&self) -> bool {
        self.head.is_none() && self.unacked == 0
    }

    /// Adds a message, unless it is in the backlog already.
    fn join(&mut self, id: u64, message: BacklogMessage, behind_heads: &mut Table<BacklogRow, 4>) {
        let head = self.head.get_or_insert(message);
        let behind = match message.sort_key().cmp(&head.sort_key()) {
            Ordering::Equal => return,
            Ordering::Less => std::mem::replace(head, message),
            Ordering::Greater => message,
        };
        behind_heads.insert(BacklogRow { backlog_id: id, message: behind });
    }

    fn leave(&mut self, id: u64, sort_key: u64, behind_heads: &mut Table<BacklogRow, 4>) {
        if self.head.is_some_and(|head| head.sort_key() == sort_key) {
            self.head = behind_heads.remove_with_first(id).map(|row| row.message);
        } else {
            behind_heads.remove((id, sort_key));
        }
    }

    /// Returns the position of its head and the offer of that; `None` if it is empty or blocked.
    fn offered(&self) -> Option<(u64, HeadOffer)> {
        Some((self.head?.position, self.offer?))
    }
}

impl DeliveryIndex {
    /// Puts a message into its backlogs, or offers it if it has none.
    pub(super) fn schedule(&mut self, labelled: LabelledMessage) {
        let LabelledMessage { position, priority, group, .. } = labelled;
        if self.is_in_ordered_group(labelled) {
            return self.join_backlog(group, None, BacklogMessage::new(position, priority, position));
        }
        for match_key in Vec::from_iter(self.match_keys_of(position)).into_iter().chain([MATCH_ALL]) {
            if self.is_fair {
                self.join_backlog(
                    fair_backlog_id(labelled, match_key),
                    Some(match_key),
                    BacklogMessage::new(position, priority, labelled.rank()),
                );
            } else {
                self.matcher.add_offer(match_key, labelled.rank(), position);
            }
        }
    }

    /// Undoes [`DeliveryIndex::schedule`]. The backlogs of a message that `is_served` have had their turn.
    pub(super) fn unschedule(&mut self, labelled: LabelledMessage, is_served: bool) {
        let LabelledMessage { position, group, .. } = labelled;
        if self.is_in_ordered_group(labelled) {
            return self.leave_backlog(group, position, is_served);
        }
        for match_key in Vec::from_iter(self.match_keys_of(position)).into_iter().chain([MATCH_ALL]) {
            if self.is_fair {
                self.leave_backlog(fair_backlog_id(labelled, match_key), labelled.rank(), is_served);
            } else {
                self.matcher.remove_offer(match_key, labelled.rank());
            }
        }
    }

    /// Returns the ordered group of a message that the group's owner holds.
    pub(crate) fn owned_group_of(&self, position: u64) -> Option<u64> {
        self.not_ready.get(&position).filter(|state| state.is_owned)?;
        Some(self.labelled(position)?.group)
    }

    /// Counts the waiting messages of an ordered group, up to `most`.
    pub(crate) fn waiting_in(&self, group: u64, most: usize) -> usize {
        let head = self.group_backlogs.get(&group).and_then(|backlog| backlog.head);
        head.into_iter().chain(self.behind_heads.with_first(group).map(|row| row.message)).take(most).count()
    }

    /// Counts a delivery to the owner of an ordered group.
    pub(super) fn acquire(&mut self, group: u64, consumer: u64) {
        let competitor_owns = self
            .idle_competitor(consumer)
            .map(|competitor| self.groups_owned.get(&owner_key(competitor)).map_or(0, |count| *count));
        // The message is still in the backlog. That is not asserted, because a damaged snapshot can offer a message
        // through the backlog of another group: see the overview of the index.
        let Some(backlog) = self.group_backlogs.get_mut(&group) else { return };
        let owns = self.groups_owned.entry(owner_key(consumer)).or_default();
        *owns += u64::from(backlog.unacked == 0);
        backlog.unacked += 1;
        backlog.match_key = Some(owner_key(consumer));
        // With a large prefetch, the first consumer would otherwise keep all busy groups for ever. With a difference of
        // only one, the group would pass back and forth.
        if competitor_owns.is_some_and(|count| *owns >= count + 2) {
            backlog.is_draining = true;
            *owns -= 1;
        }
    }

    /// Undoes [`DeliveryIndex::acquire`].
    pub(super) fn release(&mut self, group: u64) {
        // A backlog with unacknowledged messages is never removed, so it is missing only in the case that `acquire` names.
        let Some(backlog) = self.group_backlogs.get_mut(&group) else { return };
        backlog.unacked -= 1;
        if backlog.unacked > 0 {
            return;
        }
        // A draining group was subtracted from its owner's count when it began to drain.
        if let Some(owner) = backlog.match_key.take()
            && !std::mem::take(&mut backlog.is_draining)
            && let Some(owns) = self.groups_owned.get_mut(&owner)
        {
            *owns -= 1;
            if *owns == 0 {
                self.groups_owned.remove(&owner);
            }
        }
        if backlog.is_empty() {
            self.group_backlogs.remove(&group);
        } else {
            self.refresh(group);
        }
    }

    /// Offers the head of an ordered group if that is ready, and takes the offer back if not.
    pub(super) fn refresh(&mut self, group: u64) {
        self.change_backlog(group, None, |_, _| {});
    }

    fn join_backlog(&mut self, id: u64, match_key: Option<u64>, message: BacklogMessage) {
        self.change_backlog(id, match_key, |backlog, behind_heads| backlog.join(id, message, behind_heads));
    }

    fn leave_backlog(&mut self, id: u64, sort_key: u64, is_served: bool) {
        let turn = (is_served && self.is_fair).then(|| self.take_turn());
        self.change_backlog(id, None, |backlog, behind_heads| {
            backlog.turn = turn.unwrap_or(backlog.turn);
            backlog.leave(id, sort_key, behind_heads);
        });
    }

    /// Changes a backlog, and offers its head if that is ready. Creates the backlog with `match_key`, or removes it, as needed.
    fn change_backlog(
        &mut self,
        id: u64,
        match_key: Option<u64>,
        change: impl FnOnce(&mut GroupBacklog, &mut Table<BacklogRow, 4>),
    ) {
        let mut new = GroupBacklog::new(self.next_turn + 1, match_key, false);
        let known = self.group_backlogs.get_mut(&id);
        let is_new = known.is_none();
        self.next_turn += u64::from(is_new);
        let backlog = known.unwrap_or(&mut new);
        let before = backlog.offered();
        change(backlog, &mut self.behind_heads);
        // A head that its owner does not want is not offered, or each delivery to that owner would have to skip it. There is no
        // subscriber if the match key is not an owner's, or the owner is cancelled or uses `basic.get`.
        let is_wanted = |position| {
            let owner = backlog.match_key.and_then(|match_key| self.subscribers.get(&owner_of(match_key)));
            owner.is_none_or(|owner| owner.wants(&self.match_keys, position))
        };
        backlog.offer = match backlog.head {
            Some(BacklogMessage { position, priority, .. })
                if !backlog.is_draining && !is_not_ready(&self.not_ready, position) && is_wanted(position) =>
            {
                Some(HeadOffer {
                    rank: rank(priority, if self.is_fair { backlog.turn } else { position }),
                    match_key: backlog.match_key,
                })
            }
            Some(_) | None => None,
        };
        let after = backlog.offered();
        if backlog.is_empty() {
            self.group_backlogs.remove(&id);
        } else if is_new {
            self.group_backlogs.insert(id, new);
        }
        if before != after {
            self.replace_offer(before, after);
        }
    }

    fn replace_offer(&mut self, before: Option<(u64, HeadOffer)>, after: Option<(u64, HeadOffer)>) {
        let match_keys_of = |position, offer: HeadOffer| {
            let own = offer.match_key.is_none().then(|| self.match_keys.with_first(position));
            own.into_iter().flatten().map(|row| row.match_key).chain([offer.match_key.unwrap_or(MATCH_ALL)])
        };
        if let Some((position, old)) = before {
            match_keys_of(position, old).for_each(|match_key| self.matcher.remove_offer(match_key, old.rank));
        }
        if let Some((position, new)) = after {
            match_keys_of(position, new).for_each(|match_key| self.matcher.add_offer(match_key, new.rank, position));
        }
    }
}

/// Returns the id of the backlog in which a message of a fair queue waits for a match key. Groups and match keys are hashes,
/// so ids are as unlikely to collide as they are. The factor is odd, which keeps different match keys apart.
fn fair_backlog_id(labelled: LabelledMessage, match_key: u64) -> u64 {
    let group = if labelled.is_declined { !labelled.position } else { labelled.group };
    group ^ match_key.wrapping_mul(0x9e37_79b9_7f4a_7c15)
}
