//! Deletes the rounds that the rule does not keep, and the files that only they need.

use std::collections::{BTreeMap, BTreeSet};

use super::Follower;
use crate::rounds::{
    Error,
    index::{Kind, Name, Round},
};

impl Follower {
    /// Deletes what is not kept. `now_ms` is the time of the follower's own clock, in milliseconds since 1970.
    ///
    /// # Errors
    /// When the disk fails.
    pub fn prune(&mut self, now_ms: u64) -> Result<(), Error> {
        let mut names = Name::all(&*self.folder)?;
        let last = self.rounds.last().map(|last| last.number);
        // The operator may have deleted an index.
        self.rounds.retain(|round| names.contains_key(&Name(round.number, Kind::Round)) || Some(round.number) == last);
        let is_known = |number| self.rounds.binary_search_by_key(&number, |round| round.number).is_ok();
        // A round whose index could not be read may be whole, and may need any earlier file.
        let unknown = names.keys().rfind(|name| name.1 == Kind::Round && !is_known(name.0)).map_or(0, |name| name.0);
        names.retain(|name, _| name.0 > unknown);
        let kept = self.kept(now_ms);
        for round in self.rounds.iter().filter(|round| !kept.contains(&round.number)) {
            self.folder.remove(&Name(round.number, Kind::Round).text(""))?;
        }
        self.rounds.retain(|round| kept.contains(&round.number));
        self.folder.sync()?;
        names.retain(|name, _| name.1 != Kind::Round && !self.rounds.iter().rev().any(|round| round.needs(*name)));
        names.values().try_for_each(|text| self.folder.remove(text))
    }

    /// Returns the numbers of the rounds that stay.
    ///
    /// The rule also applies to the whole rounds by themselves, so that partial ones never displace them. The last round of
    /// each cluster stays, since the cluster that has replaced it may be an empty one.
    fn kept(&self, now_ms: u64) -> BTreeSet<u64> {
        let all: Vec<&Round> = self.rounds.iter().collect();
        let whole = self.rounds.iter().filter(|round| round.gaps().is_empty()).collect();
        let mut kept = BTreeSet::new();
        for rounds in [all, whole] {
            let times_ms = Vec::from_iter(rounds.iter().map(|round| round.manifest.time_ms));
            let stays = self.keep.choose(&times_ms, now_ms);
            kept.extend(rounds.iter().zip(stays).filter(|(_, stays)| *stays).map(|(round, _)| round.number));
            let mut last_of_cluster = BTreeMap::new();
            for round in rounds {
                last_of_cluster.insert(&round.origin.cluster_id, round.number);
            }
            kept.extend(last_of_cluster.into_values());
        }
        kept
    }
}
