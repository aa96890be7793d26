//! Lines: the messages that wait behind each other, and of which only the first is offered.
//!
//! An ordered group is one line, by position. In a fair queue any other group has a line for each term, by priority and position,
//! so that a message that no consumer wants holds up no other.
//!
//! A line keeps its head itself, and only the messages behind that in rows. While consumers keep up, there are none.

use std::{cmp::Ordering, collections::btree_map};

use super::{
    ANY, Entry, Index, is_absent,
    offers::{owner_of, owner_term},
    rank,
};
use crate::{number, rows::Rows};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Line {
    /// In a fair queue, the line with the lowest turn is served next.
    pub(crate) turn: u64,
    /// The only term under which its head is offered: its own, or that of the consumer that owns its ordered group.
    pub(crate) term: Option<u64>,
    /// Set if its owner gets no more, so that it can pass to a consumer without work.
    pub(crate) is_draining: bool,
    /// The number of its messages that its owner holds.
    pub(super) held: u32,
    head: Option<Member>,
    /// How its head is offered, if it is.
    offer: Option<Offer>,
}

/// A message in a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Member {
    position: u64,
    priority: u8,
    /// Set if its rank sorts it, and not its position. Storing the order itself would cost each line 16 bytes.
    is_ranked: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Offer {
    rank: u64,
    /// `None` for all terms of the message.
    term: Option<u64>,
}

impl Member {
    /// `order` must be the position or the rank.
    fn new(position: u64, priority: u8, order: u64) -> Self {
        Member { position, priority, is_ranked: order != position }
    }

    fn from_row([_, order, position, priority]: [u64; 4]) -> Self {
        Member::new(position, number::narrow(priority), order)
    }

    fn to_row(self, line: u64) -> [u64; 4] {
        [line, self.order(), self.position, self.priority.into()]
    }

    /// Returns the number by which its line is sorted.
    fn order(self) -> u64 {
        if self.is_ranked { rank(self.priority, self.position) } else { self.position }
    }
}

impl Line {
    pub(crate) fn new(turn: u64, term: Option<u64>, is_draining: bool) -> Self {
        Line { turn, term, is_draining, ..Line::default() }
    }

    /// Returns whether none of its messages waits or is held.
    pub(super) fn is_empty(&self) -> bool {
        self.head.is_none() && self.held == 0
    }

    /// Adds a message, unless it is in the line already.
    fn join(&mut self, id: u64, member: Member, waiting: &mut Rows<4>) {
        let head = self.head.get_or_insert(member);
        let behind = match member.order().cmp(&head.order()) {
            Ordering::Equal => return,
            Ordering::Less => std::mem::replace(head, member),
            Ordering::Greater => member,
        };
        waiting.insert(behind.to_row(id));
    }

    fn leave(&mut self, id: u64, order: u64, waiting: &mut Rows<4>) {
        if self.head.is_some_and(|head| head.order() == order) {
            self.head = waiting.remove_with_first(id).map(Member::from_row);
        } else {
            waiting.remove((id, order));
        }
    }

    /// Returns the position of its head and the offer of that, if there is one.
    fn offered(&self) -> Option<(u64, Offer)> {
        Some((self.head?.position, self.offer?))
    }
}

impl Index {
    /// Puts a message into its lines, or offers it if it has none.
    pub(super) fn link(&mut self, entry: Entry) {
        let Entry { position, priority, group, .. } = entry;
        if self.is_in_order(entry) {
            return self.join_line(group, None, Member::new(position, priority, position));
        }
        for term in Vec::from_iter(self.terms_of(position)).into_iter().chain([ANY]) {
            if self.is_fair {
                self.join_line(
                    fair_line(entry, term),
                    Some(term),
                    Member::new(position, priority, entry.rank(position)),
                );
            } else {
                self.offers.post(term, entry.rank(position), position);
            }
        }
    }

    /// Undoes [`Index::link`]. The lines of a message that `is_served` have had their turn.
    pub(super) fn unlink(&mut self, entry: Entry, is_served: bool) {
        let Entry { position, group, .. } = entry;
        if self.is_in_order(entry) {
            return self.leave_line(group, position, is_served);
        }
        for term in Vec::from_iter(self.terms_of(position)).into_iter().chain([ANY]) {
            if self.is_fair {
                self.leave_line(fair_line(entry, term), entry.rank(position), is_served);
            } else {
                self.offers.retract(term, entry.rank(position));
            }
        }
    }

    /// Counts a delivery to the owner of an ordered group.
    pub(super) fn acquire(&mut self, group: u64, consumer: u64) {
        let rival_owns =
            self.idle_rival(consumer).map(|rival| self.owned.get(&owner_term(rival)).map_or(0, |count| *count));
        let Some(line) = self.lines.get_mut(&group) else { return };
        let owns = self.owned.entry(owner_term(consumer)).or_default();
        *owns += u64::from(line.held == 0);
        line.held += 1;
        line.term = Some(owner_term(consumer));
        // With a large prefetch, the first consumer would otherwise keep all busy groups for ever.
        if rival_owns.is_some_and(|count| *owns >= count + 2) {
            line.is_draining = true;
            *owns -= 1;
        }
    }

    /// Undoes [`Index::acquire`].
    pub(super) fn release(&mut self, group: u64) {
        let btree_map::Entry::Occupied(mut found) = self.lines.entry(group) else { return };
        let line = found.get_mut();
        line.held -= 1;
        if line.held > 0 {
            return;
        }
        if let Some(owner) = line.term.take()
            && !std::mem::take(&mut line.is_draining)
            && let Some(owns) = self.owned.get_mut(&owner)
        {
            *owns -= 1;
            if *owns == 0 {
                self.owned.remove(&owner);
            }
        }
        if line.is_empty() {
            found.remove();
        } else {
            self.refresh(group);
        }
    }

    /// Offers the head of an ordered group if that is ready, and takes the offer back if not.
    pub(super) fn refresh(&mut self, group: u64) {
        self.change_line(group, None, |_, _| {});
    }

    fn join_line(&mut self, id: u64, term: Option<u64>, member: Member) {
        self.change_line(id, term, |line, waiting| line.join(id, member, waiting));
    }

    fn leave_line(&mut self, id: u64, order: u64, is_served: bool) {
        let turn = (is_served && self.is_fair).then(|| self.take_turn());
        self.change_line(id, None, |line, waiting| {
            line.turn = turn.unwrap_or(line.turn);
            line.leave(id, order, waiting);
        });
    }

    /// Changes a line, and offers its head if that is ready. Creates the line with `term`, or removes it, as needed.
    fn change_line(&mut self, id: u64, term: Option<u64>, change: impl FnOnce(&mut Line, &mut Rows<4>)) {
        let line = self.lines.entry(id).or_insert_with(|| {
            self.next_turn += 1;
            Line::new(self.next_turn, term, false)
        });
        let before = line.offered();
        change(line, &mut self.waiting);
        // Otherwise each delivery to an owner would pass over all that its selector does not match.
        let is_wanted = |position| {
            let owner = line.term.and_then(|term| self.subscribers.get(&owner_of(term)));
            owner.is_none_or(|owner| owner.wants(&self.terms, position))
        };
        line.offer = match line.head {
            Some(Member { position, priority, .. })
                if !line.is_draining && !is_absent(&self.absent, position) && is_wanted(position) =>
            {
                Some(Offer { rank: rank(priority, if self.is_fair { line.turn } else { position }), term: line.term })
            }
            Some(_) | None => None,
        };
        let after = line.offered();
        if line.is_empty() {
            self.lines.remove(&id);
        }
        if before != after {
            self.replace_offer(before, after);
        }
    }

    fn replace_offer(&mut self, before: Option<(u64, Offer)>, after: Option<(u64, Offer)>) {
        let terms_of = |position, offer: Offer| {
            let own = offer.term.is_none().then(|| self.terms.with_first(position));
            own.into_iter().flatten().map(|[_, term]| term).chain([offer.term.unwrap_or(ANY)])
        };
        if let Some((position, old)) = before {
            terms_of(position, old).for_each(|term| self.offers.retract(term, old.rank));
        }
        if let Some((position, new)) = after {
            terms_of(position, new).for_each(|term| self.offers.post(term, new.rank, position));
        }
    }
}

/// Groups and terms are hashes, so the result is as unlikely to collide as they are.
fn fair_line(entry: Entry, term: u64) -> u64 {
    let group = if entry.is_declined { !entry.position } else { entry.group };
    group ^ term.wrapping_mul(0x9e37_79b9_7f4a_7c15)
}
