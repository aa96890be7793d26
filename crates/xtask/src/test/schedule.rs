//! Decides which step starts next. It runs nothing itself.
//!
//! Tests against real nodes mostly wait, so there are two slots for them per core. Steps without timeouts take the CPU time that
//! those leave. Of the steps that may start, the one with the longest chain of recorded durations behind it goes first.

use std::{cmp::Reverse, collections::BTreeMap};

use super::{
    costs::Costs,
    step::{Kind, Step},
};

const SLOTS_PER_CORE: usize = 2;

/// The steps of a run that have not passed yet.
pub(super) struct Schedule<'a> {
    /// In the order of their priority.
    waiting: Vec<&'a Step>,
    running: Vec<&'a Step>,
    failed: Vec<&'a Step>,
    cores: usize,
}

impl<'a> Schedule<'a> {
    pub(super) fn new(steps: &'a [Step], costs: &Costs, cores: usize) -> Self {
        let mut chains: BTreeMap<&str, u64> = BTreeMap::new();
        for step in steps.iter().rev() {
            let followers = steps.iter().filter(|later| later.after.contains(&&*step.name));
            let longest = followers.filter_map(|later| chains.get(&*later.name)).max().copied().unwrap_or(0);
            chains.insert(&step.name, longest + costs.of(step).map_or(0, |cost| cost.seconds));
        }
        let mut waiting: Vec<&Step> = steps.iter().collect();
        // A timed step would keep all others waiting.
        waiting.sort_by_key(|step| (step.kind == Kind::Timed, Reverse(chains[&*step.name])));
        Schedule { waiting, running: Vec::new(), failed: Vec::new(), cores }
    }

    /// Returns a step that may start now, and counts it as running.
    pub(super) fn start(&mut self) -> Option<&'a Step> {
        let at = self.waiting.iter().position(|step| self.is_ready(step) && self.has_room(step))?;
        let step = self.waiting.remove(at);
        self.running.push(step);
        Some(step)
    }

    /// Notes the end of a step. Those that wait for a failed one never start.
    pub(super) fn end(&mut self, step: &'a Step, has_passed: bool) {
        self.running.retain(|other| other.name != step.name);
        self.failed.extend((!has_passed).then_some(step));
    }

    /// Starts no further step.
    pub(super) fn stop(&mut self) {
        self.waiting.clear();
    }

    pub(super) fn running(&self) -> usize {
        self.running.len()
    }

    fn is_ready(&self, step: &Step) -> bool {
        let mut unfinished = self.waiting.iter().chain(&self.running).chain(&self.failed);
        let mut held = self.running.iter().flat_map(|other| &other.holds);
        !unfinished.any(|other| step.after.contains(&&*other.name)) && !held.any(|what| step.holds.contains(what))
    }

    fn has_room(&self, step: &Step) -> bool {
        if self.running.iter().any(|other| other.kind == Kind::Timed) {
            return false;
        }
        let slots = |step: &&Step| if let Kind::Waits(slots) = step.kind { slots } else { 0 };
        let taken: usize = self.running.iter().map(slots).sum();
        match step.kind {
            Kind::Timed => self.running.is_empty(),
            Kind::Waits(own) => taken == 0 || taken + own <= SLOTS_PER_CORE * self.cores,
            Kind::Build | Kind::Computes => {
                self.running.iter().filter(|other| other.is_background()).count() < self.cores
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn step(name: &str, kind: Kind) -> Step {
        Step::new(name, kind, |_| Ok(()))
    }

    /// Returns the steps that start together, if each such batch ends at once. Those whose name is `fails` fail.
    fn batches(steps: &[Step], costs: &str) -> Vec<String> {
        let (mut schedule, mut batches) = (Schedule::new(steps, &Costs::parse(costs).unwrap(), 2), Vec::new());
        loop {
            let batch: Vec<&Step> = std::iter::from_fn(|| schedule.start()).collect();
            if batch.is_empty() {
                return batches;
            }
            batches.push(batch.iter().map(|step| &*step.name).collect::<Vec<_>>().join(" "));
            batch.into_iter().for_each(|step| schedule.end(step, step.name != "fails"));
        }
    }

    #[test]
    fn a_timed_step_runs_alone() {
        let steps =
            [step("t1", Kind::Timed), step("t2", Kind::Timed), step("a", Kind::Waits(1)), step("b", Kind::Build)];
        assert_eq!(batches(&steps, ""), ["a b", "t1", "t2"]);
    }

    #[test]
    fn a_step_waits_for_those_before_it_that_are_in_the_run_and_never_follows_a_failure() {
        let steps = [
            step("build", Kind::Build),
            step("fails", Kind::Waits(1)).after(&["build", "not chosen"]),
            step("child", Kind::Waits(1)).after(&["fails"]),
            step("grandchild", Kind::Timed).after(&["child"]),
            step("other", Kind::Timed).after(&["build"]),
        ];
        assert_eq!(batches(&steps, ""), ["build", "fails", "other"]);
    }

    #[test]
    fn steps_share_the_slots_and_the_cores_but_not_what_they_hold() {
        let waiting = [("a", 3), ("b", 2), ("c", 1), ("wide", 9)].map(|(name, slots)| step(name, Kind::Waits(slots)));
        assert_eq!(batches(&waiting, ""), ["a c", "b", "wide"]);
        assert_eq!(batches(&["a", "b", "c"].map(|name| step(name, Kind::Computes)), ""), ["a b", "c"]);
        assert_eq!(batches(&["a", "b"].map(|name| step(name, Kind::Waits(1)).holding("cache")), ""), ["a", "b"]);
    }

    #[test]
    fn the_longest_chain_starts_first() {
        let steps = ["long", "short", "follower"].map(|name| step(name, Kind::Waits(4)));
        let steps = steps.map(|step| if step.name == "follower" { step.after(&["short"]) } else { step });
        assert_eq!(batches(&steps, "0\t50\tlong\n0\t20\tshort\n0\t40\tfollower"), ["short", "long", "follower"]);
    }
}
