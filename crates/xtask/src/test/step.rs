//! One step of a test run: its work, what it waits for, what may run beside it, and what it reads.

use std::path::Path;

use anyhow::Result;

use super::costs;

/// The paths that decide how any step is run.
const TASK_INPUTS: [&str; 3] = ["crates/xtask", "cluster-tests/harness", "Cargo.lock"];

/// How a step uses the machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// It compiles at the lowest priority, and also runs whenever a chosen step needs its output.
    Build,
    /// It has no timeouts, and runs at the lowest priority.
    Computes,
    /// It has timeouts, and takes this many of the [slots](super::schedule) for such steps.
    Waits(usize),
    /// It checks time bounds, and runs alone.
    Timed,
}

/// The files on which a step's result depends, as prefixes of their paths.
#[derive(Clone, Debug, Default)]
pub(super) struct Inputs {
    /// All but prose, if this is empty.
    pub(super) code: Vec<&'static str>,
    pub(super) prose: Vec<&'static str>,
}

impl Inputs {
    pub(super) fn has(&self, path: &str) -> bool {
        let is_among = |prefixes: &[&str]| prefixes.iter().any(|prefix| path.starts_with(prefix));
        if path.ends_with(".md") || path == costs::FILE {
            is_among(&self.prose)
        } else {
            self.code.is_empty() || is_among(&self.code)
        }
    }
}

/// A row of the final table. A name stands for the same work in every kind of run.
pub(super) struct Step {
    pub(super) name: String,
    pub(super) kind: Kind,
    /// Set for the steps of the first level, which a contributor runs before each commit.
    pub(super) is_quick: bool,
    /// The steps that must pass first, if they are in the run.
    pub(super) after: Vec<&'static str>,
    /// The files or caches that no other step may use meanwhile.
    pub(super) holds: Vec<&'static str>,
    pub(super) inputs: Inputs,
    work: Work,
}

type Work = Box<dyn Fn(&Path) -> Result<()> + Sync>;

impl Step {
    pub(super) fn new(name: &str, kind: Kind, work: impl Fn(&Path) -> Result<()> + Sync + 'static) -> Self {
        let (after, holds, inputs) = (Vec::new(), Vec::new(), Inputs::default());
        Step { name: name.to_owned(), kind, is_quick: false, after, holds, inputs, work: Box::new(work) }
    }

    pub(super) fn run(&self, root: &Path) -> Result<()> {
        (self.work)(root)
    }

    /// Returns the name of a file that belongs to this step, such as its log.
    pub(super) fn file_name(&self, extension: &str) -> String {
        let words: Vec<_> = self.name.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty()).collect();
        format!("{}.{extension}", words.join("-").to_lowercase())
    }

    pub(super) fn is_background(&self) -> bool {
        matches!(self.kind, Kind::Build | Kind::Computes)
    }

    pub(super) fn quick(self) -> Self {
        Step { is_quick: true, ..self }
    }

    pub(super) fn after(mut self, names: &[&'static str]) -> Self {
        self.after.extend(names);
        self
    }

    pub(super) fn holding(mut self, what: &'static str) -> Self {
        self.holds.push(what);
        self
    }

    /// Names all code that a step reads, which must not run the broker.
    pub(super) fn reading_only(mut self, paths: &[&'static str]) -> Self {
        self.inputs.code = [paths, &TASK_INPUTS].concat();
        self
    }

    /// Names the pages that a step reads.
    pub(super) fn reading(mut self, pages: &[&'static str]) -> Self {
        self.inputs.prose.extend(pages);
        self
    }
}

/// Keeps the chosen steps, and the builds that they need. A step must stand behind those that it waits for.
pub(super) fn select(steps: Vec<Step>, is_chosen: impl Fn(&Step) -> bool) -> Vec<Step> {
    let mut kept: Vec<Step> = Vec::new();
    for step in steps.into_iter().rev() {
        let is_needed = step.kind == Kind::Build && kept.iter().any(|later| later.after.contains(&&*step.name));
        if is_needed || is_chosen(&step) {
            kept.push(step);
        }
    }
    kept.reverse();
    kept
}
