//! The writer of a directory of rounds. It knows which files are whole, and so what the next round need not bring.

mod prune;
mod store;

use std::collections::{BTreeMap, BTreeSet};

pub use self::store::Stored;
use super::{
    Error, FolderMut, Keep,
    index::{Kind, List, Lists, Located, Name, Round, locate},
    scrub::Scrub,
};
use crate::{
    Base, Runs,
    origin::WANTED_RUNS_MAX,
    packing::{KeyError, Layers, Recipient},
};

/// The live blobs of a file are fetched again once they are at most one part in so many of it. All that is ever fetched
/// again is thus at most a fifth of what is new: 1/6 + 1/36 + ….
const SPARSE: u64 = 6;
/// How much of the stored files is checked before each round. Unit: bytes.
const SCRUB_BYTES: u64 = 32 * 1024 * 1024;

/// The layers of all packed files.
#[derive(Debug)]
pub struct Packing {
    is_compressed: bool,
    recipients: Vec<Recipient>,
    suffix: &'static str,
}

/// The only writer of a directory of rounds.
#[derive(Debug)]
pub struct Follower {
    folder: Box<dyn FolderMut>,
    packing: Packing,
    keep: Keep,
    /// Ascending. Only the last one has its live blobs.
    rounds: Vec<Round>,
    /// Those that the last round needs, unless they are damaged.
    lists: Lists,
    /// The files of the last round that cannot be used again.
    damaged: BTreeSet<Name>,
    next_number: u64,
    /// Set when a round has not fitted the last one. The cluster then has another history than it believes.
    needs_full_copy: bool,
    /// The file that was checked last, and its reader if that is unfinished.
    scrub: Option<(Name, Option<Scrub>)>,
}

impl Packing {
    /// Chooses the layers, as [`Layers::new`] does.
    ///
    /// # Errors
    /// When the recipients are too many, or cannot be combined.
    pub fn new(is_compressed: bool, recipients: Vec<Recipient>) -> Result<Self, KeyError> {
        Ok(Packing { suffix: Layers::new(is_compressed, &recipients)?.suffix(), is_compressed, recipients })
    }

    fn fingerprint(&self) -> u64 {
        self.recipients.iter().map(|recipient| u64::from(recipient.fingerprint())).sum()
    }
}

impl Follower {
    /// Reads the indexes, and checks all files of the last round. `report` gets each damage, which the next round repairs.
    /// Without a rule, that of the last round applies.
    ///
    /// # Errors
    /// When the disk fails, a later version has written the directory, or its encryption would end.
    pub fn open(
        folder: Box<dyn FolderMut>,
        packing: Packing,
        keep: Option<Keep>,
        report: &mut dyn FnMut(Error),
    ) -> Result<Self, Error> {
        let names = Name::all(&*folder)?;
        let mut this = Follower {
            folder,
            packing,
            keep: Keep::default(),
            needs_full_copy: false,
            rounds: Vec::new(),
            lists: Lists::new(),
            damaged: BTreeSet::new(),
            next_number: names.last_key_value().map_or(1, |(name, _)| name.0 + 1),
            scrub: None,
        };
        for name in names.keys().filter(|name| name.1 == Kind::Round) {
            let round = Round::read(&*this.folder, name.0);
            if let Some(round) = unless_damaged(round, &mut |error| report(Error::Index(error.into())))? {
                this.push(round);
            }
        }
        this.keep = keep.or_else(|| Some(this.rounds.last()?.keep.clone())).unwrap_or_default();
        let Some(last) = this.rounds.last() else { return Ok(this) };
        if last.suffix.ends_with(".age") && this.packing.recipients.is_empty() {
            return Err(Error::Encrypted);
        }
        for name in names.keys().filter(|name| name.1 == Kind::List && last.needs(**name)) {
            this.lists.extend(unless_damaged(List::read(&*this.folder, name.0), report)?.map(|list| (name.0, list)));
        }
        if last.sum_of(&this.lists) != last.lists_sum {
            // One of the others may be foreign, and nothing tells which.
            report(Error::Damaged(format!("a list of round {}", last.number)));
            this.lists.clear();
        }
        this.check(u64::MAX, report)?;
        Ok(this)
    }

    /// Looks for missing files, and checks the next part of the others. `report` gets each damage.
    ///
    /// # Errors
    /// When the disk fails.
    pub fn scrub(&mut self, report: &mut dyn FnMut(Error)) -> Result<(), Error> {
        self.check(SCRUB_BYTES, report)
    }

    /// Returns what the next round need not bring.
    pub fn base(&self) -> Base {
        let Some(last) = self.last() else { return Base::default() };
        let fetched =
            self.lists.get(&last.number).into_iter().flat_map(|list| &list.groups).flat_map(|blobs| &blobs.sizes);
        // This spreads the rest of a large file over many rounds, and leaves an idle cluster alone.
        let mut budget = fetched.map(|(_, bytes)| bytes).sum::<u64>() / SPARSE;
        let wanted = (0..).zip(&last.groups).map(|(at, group)| {
            let mut held = locate(&self.lists, at, &group.live, |round| self.has(Name(round, Kind::Blobs(at))));
            self.give_up_sparse(at, &mut held, &mut budget);
            let wanted = group.live.without(held.iter().map(|blob| blob.index));
            let has_state = group.state_file(at).is_some_and(|name| self.has(name));
            if has_state { wanted } else { wanted.with_zero() }.widened_to(WANTED_RUNS_MAX)
        });
        Base { id: last.manifest.id, origin: last.origin.clone(), wanted: wanted.collect() }
    }

    /// Returns the round on which the next builds. After a change of keys there is none, so one key opens a whole round.
    fn last(&self) -> Option<&Round> {
        let packing = (self.packing.suffix, self.packing.fingerprint());
        self.rounds.last().filter(|last| (last.suffix, last.recipients) == packing && !self.needs_full_copy)
    }

    /// Returns whether the next round may use a file of an earlier one.
    fn has(&self, name: Name) -> bool {
        self.last().is_some_and(|last| last.needs(name))
            && !self.damaged.contains(&name)
            && (matches!(name.1, Kind::State(_)) || !self.damaged.contains(&Name(name.0, Kind::List)))
    }

    fn push(&mut self, round: Round) {
        self.rounds
            .last_mut()
            .into_iter()
            .flat_map(|last| &mut last.groups)
            .for_each(|group| group.live = Runs::default());
        self.rounds.push(round);
    }

    /// Takes blobs out of `held` whose files are mostly dead, as far as the budget of bytes allows.
    fn give_up_sparse(&self, group: u32, held: &mut Vec<Located>, budget: &mut u64) {
        let mut live = BTreeMap::<u64, u64>::new();
        held.iter().for_each(|blob| *live.entry(blob.round).or_default() += blob.bytes);
        live.retain(|round, live| {
            *live <= self.lists[round].sizes(group).iter().map(|(_, bytes)| bytes).sum::<u64>() / SPARSE
        });
        let mut count = 0;
        held.retain(|blob| {
            let stays = *budget == 0 || count == WANTED_RUNS_MAX / 2 || !live.contains_key(&blob.round);
            if !stays {
                (*budget, count) = (budget.saturating_sub(blob.bytes), count + 1);
            }
            stays
        });
    }

    fn check(&mut self, mut budget: u64, report: &mut dyn FnMut(Error)) -> Result<(), Error> {
        let Some(last) = self.rounds.last() else { return Ok(()) };
        let (names, mut files) = (Name::all(&*self.folder)?, last.files(&self.lists));
        files.retain(|name, _| {
            if !names.contains_key(name) && self.damaged.insert(*name) {
                report(Error::Missing(name.text(last.suffix)));
            }
            !self.damaged.contains(name)
        });
        let (from, mut unfinished) = self.scrub.take().unwrap_or((Name(0, Kind::Round), None));
        for (name, wanted) in files.range(from..) {
            let begun = unfinished.take().filter(|_| *name == from);
            let scrub = begun.map_or_else(|| Scrub::open(&*self.folder, name.text(last.suffix), *wanted), Ok);
            match unless_damaged(scrub.and_then(|mut scrub| Ok((scrub.advance(&mut budget)?, scrub))), report)? {
                None => drop(self.damaged.insert(*name)),
                Some((true, _)) => {}
                Some((false, scrub)) => {
                    self.scrub = Some((*name, Some(scrub)));
                    break;
                }
            }
        }
        Ok(())
    }
}

fn unless_damaged<T>(result: Result<T, Error>, report: &mut dyn FnMut(Error)) -> Result<Option<T>, Error> {
    match result {
        Err(error) if error.is_damage() => {
            report(error);
            Ok(None)
        }
        other => other.map(Some),
    }
}
