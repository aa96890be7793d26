//! Records the steps that have passed, each under a key of its inputs, so that a later run can leave them out.

use std::{
    collections::BTreeMap,
    env, fs,
    hash::{DefaultHasher, Hash, Hasher},
    io::ErrorKind,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};

use super::{runner::Outcome, step::Step, tally::Tally};
use crate::{git, paths, shell};

/// The prefixes of the variables that choose or shrink a step's tests. A pass with one of them is not a whole one.
const NARROWING: [&str; 10] = [
    "AMQP10_",
    "CONFORMANCE_",
    "DIFFERENTIAL_",
    "FAULTS_",
    "FUZZ_CHANGES",
    "PROPTEST_CASES",
    "PYTEST_ADDOPTS",
    "QUICK",
    "QUORATE_WRITE_GOLDEN",
    "WRITE_GOLDEN",
];

/// The machine's tools that most steps use, and how to ask each for its version.
const TOOLS: [[&str; 2]; 4] =
    [["rustc", "--version"], ["python3", "--version"], ["node", "--version"], ["go", "version"]];

/// The steps that have passed for the checkout's files, in any clone on this machine.
#[derive(Debug)]
pub(super) struct Passed {
    root: PathBuf,
    /// The hash of each file, by its path.
    files: BTreeMap<String, String>,
    /// What [`TOOLS`] say about their versions. A newer one may find what an older one let pass.
    tools: Vec<Option<String>>,
    /// Has a folder for each set of inputs, with a file for each step.
    records: PathBuf,
    /// The files as they were when they were hashed. After an edit, a step may have used other files or their build.
    change_times: BTreeMap<String, (i64, i64)>,
}

/// The counts and duration of a step that has passed.
#[derive(Debug, Deserialize, Serialize)]
struct Record {
    tally: Tally,
    elapsed: Duration,
}

impl Passed {
    /// Opens the records of the checkout's files. Prints the reason and returns `None` if this run cannot have any.
    pub(super) fn open(root: &Path) -> Result<Option<Self>> {
        let mut variables = env::vars_os().map(|(name, _)| name.to_string_lossy().into_owned());
        if let Some(name) = variables.find(|name| NARROWING.iter().any(|prefix| name.starts_with(prefix))) {
            println!("{name} changes what is tested, so this run neither resumes nor records its steps");
            return Ok(None);
        }
        if !root.join(".git").exists() {
            println!("this is not a git checkout, so this run neither resumes nor records its steps");
            return Ok(None);
        }
        Self::open_in(root, &paths::cache()?.join("passed")).map(Some)
    }

    fn open_in(root: &Path, records: &Path) -> Result<Self> {
        let change_times = git::change_times(root)?;
        let files = git::files(root, &git::working_tree(root)?)?;
        let version = |[tool, flag]: [&str; 2]| shell::capture(Command::new(tool).arg(flag)).ok();
        let tools = TOOLS.map(version).to_vec();
        Ok(Passed { root: root.to_owned(), files, tools, records: records.to_owned(), change_times })
    }

    /// Returns the outcome with which a step has passed earlier.
    pub(super) fn get(&self, step: &Step) -> Result<Option<Outcome>> {
        let file = self.file(step)?;
        let text = match fs::read_to_string(&file) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            read => read.with_context(|| format!("cannot read {}", file.display()))?,
        };
        // A run that was killed may have left half a record. The step then runs again.
        let Ok(Record { tally, elapsed }) = serde_json::from_str(&text) else { return Ok(None) };
        Ok(Some(Outcome { name: step.name.clone(), tally, elapsed, is_from_earlier_run: true, ..Outcome::default() }))
    }

    /// Records a step that has passed without skipping a test for lack of a tool. Any other outcome withdraws its record.
    pub(super) fn set(&self, step: &Step, outcome: &Outcome) -> Result<()> {
        let (file, now) = (self.file(step)?, git::change_times(&self.root)?);
        if inputs(step, &now).ne(inputs(step, &self.change_times)) {
            println!("== {}: not recorded, since its files have changed during the run", step.name);
            return Ok(());
        }
        let written = if outcome.is_complete() {
            let record = Record { tally: outcome.tally.clone(), elapsed: outcome.elapsed };
            fs::write(&file, serde_json::to_vec(&record)?)
        } else if file.exists() {
            fs::remove_file(&file)
        } else {
            Ok(())
        };
        written.with_context(|| format!("cannot write {}", file.display()))
    }

    /// Returns the file of a step's record, and makes its folder.
    fn file(&self, step: &Step) -> Result<PathBuf> {
        let mut hasher = DefaultHasher::new();
        inputs(step, &self.files).for_each(|file| file.hash(&mut hasher));
        self.tools.hash(&mut hasher);
        let folder = self.records.join(format!("{:016x}", hasher.finish()));
        fs::create_dir_all(&folder).with_context(|| format!("cannot make {}", folder.display()))?;
        Ok(folder.join(step.file_name("json")))
    }
}

fn inputs<'a, T>(step: &'a Step, files: &'a BTreeMap<String, T>) -> impl Iterator<Item = (&'a String, &'a T)> {
    files.iter().filter(|(path, _)| step.inputs.has(path))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{git::Sample, test::step::Kind};

    fn step(name: &str) -> Step {
        Step::new(name, Kind::Computes, |_| Ok(()))
    }

    fn outcome(line: &str, error: Option<&str>) -> Outcome {
        let mut outcome = Outcome { error: error.map(str::to_owned), ..Outcome::default() };
        outcome.tally.add(line);
        outcome
    }

    #[test]
    fn a_pass_holds_for_its_files_whether_they_are_committed_or_not() {
        let (sample, records) = (Sample::new(), tempfile::tempdir().unwrap());
        let open = || Passed::open_in(sample.root(), records.path()).unwrap();
        sample.write("edited", "one");
        open().set(&step("faults"), &outcome("ok - a", None)).unwrap();
        sample.commit();
        assert_eq!(open().get(&step("faults")).unwrap().unwrap().tally.passed, 1);
        assert!(open().get(&step("tidy")).unwrap().is_none());
        sample.write("edited", "two");
        assert!(open().get(&step("faults")).unwrap().is_none());
    }

    #[test]
    fn only_an_edit_of_a_step_s_inputs_ends_its_pass_and_prose_is_none_unless_it_is_named() {
        let (sample, records) = (Sample::new(), tempfile::tempdir().unwrap());
        let open = || Passed::open_in(sample.root(), records.path()).unwrap();
        let steps =
            [step("all code"), step("some code").reading_only(&["edited", "new"]), step("page").reading(&["a.md"])];
        for (path, kept) in [
            ("b.md", [true, true, true]),
            ("a.md", [true, true, false]),
            ("kept", [false, true, false]),
            ("edited", [false, false, false]),
            ("new", [false, false, false]),
        ] {
            let before = open();
            steps.iter().for_each(|step| before.set(step, &outcome("ok - a", None)).unwrap());
            sample.write(path, "other");
            let after = open();
            assert_eq!(steps.each_ref().map(|step| after.get(step).unwrap().is_some()), kept, "{path}");
        }
    }

    #[test]
    fn a_failure_or_a_missing_tool_withdraws_a_pass() {
        let (sample, records) = (Sample::new(), tempfile::tempdir().unwrap());
        let passed = Passed::open_in(sample.root(), records.path()).unwrap();
        for later in [outcome("ok - a", Some("exit 1")), outcome("skipped: no helm", None)] {
            passed.set(&step("faults"), &outcome("ok - a", None)).unwrap();
            passed.set(&step("faults"), &later).unwrap();
            assert!(passed.get(&step("faults")).unwrap().is_none());
        }
    }

    #[test]
    fn nothing_is_recorded_after_an_edit_during_the_run_even_if_that_is_undone() {
        let (sample, records) = (Sample::new(), tempfile::tempdir().unwrap());
        let passed = Passed::open_in(sample.root(), records.path()).unwrap();
        // File times advance in ticks of some milliseconds.
        while git::change_times(sample.root()).unwrap() == passed.change_times {
            sample.write("edited", "other");
        }
        sample.write("edited", "edited");
        passed.set(&step("faults"), &outcome("ok - a", None)).unwrap();
        assert!(passed.get(&step("faults")).unwrap().is_none());
    }
}
