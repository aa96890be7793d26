//! Lines: the messages that wait behind each other, and of which only the first is offered.
//!
//! An ordered group is one line, by position. In a fair queue any other group has a line for each term, by priority and position,
//! so that a message that no consumer wants holds up no other.

use super::{
    ANY, Entry, Index,
    offers::{owner_of, owner_term},
    rank,
};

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
    pub(super) offer: Option<Offer>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Offer {
    rank: u64,
    position: u64,
    /// `None` for all terms of the message.
    term: Option<u64>,
}

impl Line {
    pub(crate) fn new(turn: u64, term: Option<u64>, is_draining: bool) -> Self {
        Line { turn, term, is_draining, ..Line::default() }
    }
}

impl Index {
    /// Puts a message into its lines, or offers it if it has none.
    pub(super) fn link(&mut self, entry: Entry) {
        let Entry { position, group, .. } = entry;
        if self.is_in_order(entry) {
            self.waiting.insert([group, position, position, entry.priority.into()]);
            return self.refresh(group, None);
        }
        for term in Vec::from_iter(self.terms_of(position)).into_iter().chain([ANY]) {
            if self.is_fair {
                let line = fair_line(entry, term);
                self.waiting.insert([line, entry.rank(position), position, entry.priority.into()]);
                self.refresh(line, Some(term));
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
        let Some(line) = self.lines.get_mut(&group) else { return };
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
        self.refresh(group, None);
    }

    /// Offers the head of a line if that is ready. Creates the line with `term`, or removes it, as needed.
    pub(super) fn refresh(&mut self, id: u64, term: Option<u64>) {
        let head = self.waiting.with_first(id).next();
        let line = self.lines.entry(id).or_insert_with(|| {
            self.next_turn += 1;
            Line::new(self.next_turn, term, false)
        });
        // Otherwise each delivery to an owner would pass over all that its selector does not match.
        let owner = line.term.and_then(|term| self.subscribers.get(&owner_of(term)));
        let is_wanted = |position| owner.is_none_or(|owner| owner.wants(&self.terms, position));
        let offer = match head {
            Some([_, _, position, priority])
                if !line.is_draining && !self.absent.contains_key(&position) && is_wanted(position) =>
            {
                let rank = rank(crate::number::narrow(priority), if self.is_fair { line.turn } else { position });
                Some(Offer { rank, position, term: line.term })
            }
            Some(_) | None => None,
        };
        let before = std::mem::replace(&mut line.offer, offer);
        if head.is_none() && line.held == 0 {
            self.lines.remove(&id);
        }
        if before == offer {
            return;
        }
        let terms_of = |offer: Offer| {
            let own = offer.term.is_none().then(|| self.terms.with_first(offer.position));
            own.into_iter().flatten().map(|[_, term]| term).chain([offer.term.unwrap_or(ANY)])
        };
        if let Some(old) = before {
            terms_of(old).for_each(|term| self.offers.retract(term, old.rank));
        }
        if let Some(new) = offer {
            terms_of(new).for_each(|term| self.offers.post(term, new.rank, new.position));
        }
    }

    fn leave_line(&mut self, id: u64, rank: u64, is_served: bool) {
        self.waiting.remove((id, rank));
        if is_served && self.is_fair {
            let turn = self.take_turn();
            self.lines.entry(id).and_modify(|line| line.turn = turn);
        }
        self.refresh(id, None);
    }
}

/// Groups and terms are hashes, so the result is as unlikely to collide as they are.
fn fair_line(entry: Entry, term: u64) -> u64 {
    let group = if entry.is_declined { !entry.position } else { entry.group };
    group ^ term.wrapping_mul(0x9e37_79b9_7f4a_7c15)
}
