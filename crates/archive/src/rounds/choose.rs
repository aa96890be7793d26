//! Lists the rounds of a directory, and chooses the one that is to be restored.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    io::{self, Read},
    rc::Rc,
};

use super::{
    Error, Folder, Summary,
    index::{Check, Kind, List, Lists, Name, Round, locate},
    join::{Files, Joined},
    scrub::Scrub,
};
use crate::{Manifest, Origin, packing::Identity, runs::length_of};

/// Says which rounds will do.
#[derive(Clone, Copy, Debug, Default)]
pub struct Choice {
    /// The latest time. Unit: milliseconds since 1970.
    pub at_ms: Option<u64>,
    /// Set if any round will do whose metadata can be read.
    pub accepts_partial: bool,
}

/// A round whose files have been compared with their checksums.
#[derive(Debug)]
pub struct Chosen {
    files: Rc<Files>,
    summary: Summary,
    damage: Vec<Error>,
}

/// Checks rounds, and remembers the files that they share.
struct Checker<'a> {
    folder: &'a dyn Folder,
    lists: Lists,
    /// Whether each file has matched a checksum.
    checked: BTreeMap<Name, (Check, bool)>,
}

/// Returns the number of each round, ascending, with its summary or the damage of its index. No other file is checked.
///
/// # Errors
/// When the directory cannot be read.
pub fn list(folder: &dyn Folder) -> io::Result<Vec<(u64, Result<Summary, Error>)>> {
    let numbers = Name::all(folder)?.into_keys().filter(|name| name.1 == Kind::Round).map(|name| name.0);
    Ok(numbers.map(|number| (number, Round::read(folder, number).map(|round| round.summary()))).collect())
}

impl Chosen {
    /// Chooses the last round that will do. `report` gets the number of each later one that might have, and why it does not.
    ///
    /// # Errors
    /// When there is none, the directory cannot be read, or a later version has written it. Without a time, also when it
    /// has rounds of several clusters.
    pub fn choose(
        folder: Box<dyn Folder>,
        identities: Vec<Identity>,
        choice: Choice,
        report: &mut dyn FnMut(u64, Error),
    ) -> Result<Chosen, Error> {
        let last = Name::all(&*folder)?.last_key_value().ok_or(Error::Empty)?.0.0;
        let rounds = list(&*folder)?;
        let generation = highest_generation(&rounds, choice)?;
        let mut checker = Checker { folder: &*folder, lists: Lists::new(), checked: BTreeMap::new() };
        let (mut later, mut failure) = (last + 1, Error::NoRound);
        let at_ms = choice.at_ms.unwrap_or(u64::MAX);
        for (number, summary) in rounds.into_iter().rev() {
            let follows_at_once = std::mem::replace(&mut later, number) == number + 1;
            let time_ms = summary.as_ref().map_or(0, |summary| summary.manifest.time_ms);
            if time_ms > at_ms {
                continue;
            }
            if !follows_at_once && time_ms < at_ms {
                report(number + 1, Error::Missing(Name(number + 1, Kind::Round).text("")));
            }
            match summary.and_then(|_| checker.check(number, choice)) {
                Ok((round, damage)) => {
                    let lists = checker.lists;
                    return Ok(Chosen::new(Files::new(folder, identities, round, lists), damage, generation));
                }
                Err(error) if error.is_damage() || matches!(error, Error::Partial(_)) => report(number, error),
                Err(error) => return Err(error),
            }
            if !choice.accepts_partial {
                failure = Error::NoWholeRound;
            }
        }
        Err(failure)
    }

    fn new(mut files: Files, damage: BTreeMap<Name, Error>, generation: u64) -> Chosen {
        let mut summary = files.round.summary();
        let Manifest { origin, left_out, .. } = &mut summary.manifest;
        *origin = Some(Origin { generation, ..files.round.origin.clone() });
        left_out.extend(damage.keys().filter_map(|name| match name.1 {
            Kind::State(group) => Some(group),
            Kind::Round | Kind::List | Kind::Blobs(_) => None,
        }));
        left_out.sort_unstable();
        left_out.dedup();
        files.damaged = damage.keys().copied().collect();
        Chosen { files: Rc::new(files), summary, damage: damage.into_values().collect() }
    }

    /// Returns its description. The generation is the highest in the directory, and groups with a damaged state are left out.
    pub fn summary(&self) -> &Summary {
        &self.summary
    }

    /// Returns the damage of its files, which only a partial round has.
    pub fn damage(&self) -> &[Error] {
        &self.damage
    }

    /// Returns its archive. That of a partial round lacks the states and blobs that cannot be read.
    pub fn read(&self) -> Box<dyn Read> {
        Box::new(Joined::new(Rc::clone(&self.files), &self.summary.manifest))
    }
}

/// Returns the highest generation of all rounds, since each may have given out offsets.
fn highest_generation(rounds: &[(u64, Result<Summary, Error>)], choice: Choice) -> Result<u64, Error> {
    let (mut generation, mut last_id) = (0, None);
    for (number, summary) in rounds.iter().rev() {
        let Ok(Summary { manifest: Manifest { origin: Some(origin), .. }, .. }) = summary else { continue };
        if *last_id.get_or_insert(&origin.cluster_id) != &origin.cluster_id && choice.at_ms.is_none() {
            return Err(Error::OtherCluster(*number));
        }
        generation = origin.generation.max(generation);
    }
    Ok(generation)
}

impl Checker<'_> {
    /// Returns a round that will do, with its damaged files.
    fn check(&mut self, number: u64, choice: Choice) -> Result<(Round, BTreeMap<Name, Error>), Error> {
        let round = Round::read(self.folder, number)?;
        if let Some(gap) = round.gaps().first().filter(|_| !choice.accepts_partial) {
            return Err(Error::Partial(*gap));
        }
        let mut damage = BTreeMap::new();
        let mut accept = |name: Name, result: Result<(), Error>| match result {
            Err(error) if error.is_damage() && choice.accepts_partial && name.1 != Kind::State(0) => {
                damage.insert(name, error);
                Ok(false)
            }
            other => other.map(|()| true),
        };
        let mut has_lists = true;
        // A damaged index may name more rounds than can be visited.
        let mut budget = Name::all(self.folder)?.len();
        for number in round.groups.iter().flat_map(|group| group.blobs_in.numbers()) {
            if !accept(Name(number, Kind::List), self.read_list(number))? {
                has_lists = false;
                budget = budget.checked_sub(1).ok_or_else(|| Error::Missing(Name(number, Kind::List).text("")))?;
            }
        }
        if has_lists {
            self.check_lists(&round)?;
        }
        for (name, wanted) in round.files(&self.lists) {
            accept(name, self.check_file(name, round.suffix, wanted))?;
        }
        Ok((round, damage))
    }

    fn read_list(&mut self, number: u64) -> Result<(), Error> {
        if let Entry::Vacant(place) = self.lists.entry(number) {
            place.insert(List::read(self.folder, number)?);
        }
        Ok(())
    }

    fn check_lists(&self, round: &Round) -> Result<(), Error> {
        for (at, group) in (0..).zip(&round.groups) {
            let found = locate(&self.lists, at, &group.live, |number| group.blobs_in.contains(number));
            if group.live.count() - length_of(&found) != group.lacking {
                return Err(Error::Incomplete(at));
            }
        }
        if round.sum_of(&self.lists) != round.lists_sum {
            return Err(Error::Damaged("one of its lists".to_owned()));
        }
        Ok(())
    }

    fn check_file(&mut self, name: Name, suffix: &str, wanted: Check) -> Result<(), Error> {
        let text = name.text(suffix);
        match self.checked.get(&name).filter(|(check, _)| *check == wanted) {
            Some((_, true)) => Ok(()),
            Some((_, false)) => Err(Error::Damaged(text)),
            None => {
                let mut budget = u64::MAX;
                let result = Scrub::open(self.folder, text, wanted)?.advance(&mut budget);
                self.checked.insert(name, (wanted, result.is_ok()));
                result.map(drop)
            }
        }
    }
}
