//! Records the steps that need not run again. One that names its inputs has passed for those files. With `--full`, any other
//! has passed for the whole tree, so that a later run resumes after it.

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

use super::{plan::Step, runner::Outcome, tally::Tally};
use crate::{git, paths, shell};

/// The prefixes of the variables that choose or shrink a step's tests. A pass with one of them is not a whole one.
const NARROWING: [&str; 5] = ["AMQP10_", "CONFORMANCE_", "FAULTS_", "PROPTEST_CASES", "PYTEST_ADDOPTS"];

/// The machine's tools that the steps with inputs use, and how to ask each for its version.
const TOOLS: [[&str; 2]; 4] =
    [["rustc", "--version"], ["python3", "--version"], ["node", "--version"], ["go", "version"]];

/// The steps that have passed for the checkout's tree, in any clone on this machine.
#[derive(Debug)]
pub(super) struct Passed {
    root: PathBuf,
    tree: String,
    /// What [`TOOLS`] say about their versions. A newer one may find what an older one let pass.
    tools: Vec<Option<String>>,
    /// Has a folder for each tree and each set of inputs, with a file for each step.
    records: PathBuf,
    /// Whether steps without inputs are recorded.
    is_full: bool,
    /// The files as they were when `tree` was computed. After any edit, a step may have used other files or their build.
    change_times: BTreeMap<String, (i64, i64)>,
}

/// The counts and duration of a step that has passed.
#[derive(Debug, Deserialize, Serialize)]
struct Record {
    tally: Tally,
    elapsed: Duration,
}

impl Passed {
    /// Opens the records of the checkout's tree. Prints the reason and returns `None` if this run cannot have any.
    pub(super) fn open(root: &Path, is_full: bool) -> Result<Option<Self>> {
        let mut variables = env::vars_os().map(|(name, _)| name.to_string_lossy().into_owned());
        if let Some(name) = variables.find(|name| NARROWING.iter().any(|prefix| name.starts_with(prefix))) {
            println!("{name} changes what is tested, so this run neither resumes nor records its steps");
            return Ok(None);
        }
        if !root.join(".git").exists() {
            println!("this is not a git checkout, so this run neither resumes nor records its steps");
            return Ok(None);
        }
        Self::open_in(root, &paths::cache()?.join("passed"), is_full).map(Some)
    }

    fn open_in(root: &Path, records: &Path, is_full: bool) -> Result<Self> {
        let change_times = git::change_times(root)?;
        let tree = git::working_tree(root)?;
        let version = |[tool, flag]: [&str; 2]| shell::capture(Command::new(tool).arg(flag)).ok();
        let tools = TOOLS.map(version).to_vec();
        Ok(Passed { root: root.to_owned(), tree, tools, records: records.to_owned(), is_full, change_times })
    }

    /// Returns the outcome with which a step has passed earlier.
    pub(super) fn get(&self, step: &Step) -> Result<Option<Outcome>> {
        let Some(file) = self.file(step)? else { return Ok(None) };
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
        let Some(file) = self.file(step)? else { return Ok(()) };
        if git::change_times(&self.root)? != self.change_times {
            println!("== {}: not recorded, since files have changed during the run", step.name);
            return Ok(());
        }
        if step.tests_last_commit && git::resolve(&self.root, "HEAD^{tree}")? != self.tree {
            return Ok(());
        }
        let written = if outcome.error.is_none() && outcome.tally.missing.is_empty() {
            let record = Record { tally: outcome.tally.clone(), elapsed: outcome.elapsed };
            fs::write(&file, serde_json::to_vec(&record)?)
        } else if file.exists() {
            fs::remove_file(&file)
        } else {
            Ok(())
        };
        written.with_context(|| format!("cannot write {}", file.display()))
    }

    /// Returns the file of a step's record, and makes its folder; `None` if the step always runs.
    fn file(&self, step: &Step) -> Result<Option<PathBuf>> {
        let key = if !step.inputs.is_empty() {
            let mut hasher = DefaultHasher::new();
            git::entries(&self.root, &self.tree, &step.inputs)?.hash(&mut hasher);
            self.tools.hash(&mut hasher);
            format!("inputs-{:016x}", hasher.finish())
        } else if self.is_full {
            self.tree.clone()
        } else {
            return Ok(None);
        };
        let folder = self.records.join(key);
        fs::create_dir_all(&folder).with_context(|| format!("cannot make {}", folder.display()))?;
        Ok(Some(folder.join(step.file_name("json"))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{git::Sample, test::plan};

    fn step(name: &str) -> Step {
        plan::stages(true, &[]).into_iter().flatten().flatten().find(|step| step.name == name).unwrap()
    }

    fn outcome(line: &str, error: Option<&str>) -> Outcome {
        let mut outcome = Outcome { error: error.map(str::to_owned), ..Outcome::default() };
        outcome.tally.add(line);
        outcome
    }

    #[test]
    fn a_pass_holds_for_its_tree_whether_that_is_committed_or_not() {
        let (sample, records) = (Sample::new(), tempfile::tempdir().unwrap());
        let open = || Passed::open_in(sample.root(), records.path(), true).unwrap();
        sample.write("edited", "one");
        open().set(&step("faults"), &outcome("ok - a", None)).unwrap();
        sample.commit();
        assert_eq!(open().get(&step("faults")).unwrap().unwrap().tally.passed, 1);
        assert!(open().get(&step("tidy")).unwrap().is_none());
        sample.write("edited", "two");
        assert!(open().get(&step("faults")).unwrap().is_none());
    }

    #[test]
    fn without_full_only_a_step_with_inputs_is_recorded_and_only_they_count() {
        let (sample, records) = (Sample::new(), tempfile::tempdir().unwrap());
        let open = || Passed::open_in(sample.root(), records.path(), false).unwrap();
        let mut reader = step("Go lints");
        reader.inputs = vec!["edited", "new"];
        for step in [&reader, &step("faults")] {
            open().set(step, &outcome("ok - a", None)).unwrap();
        }
        assert!(open().get(&step("faults")).unwrap().is_none());
        sample.write("kept", "other");
        assert!(open().get(&reader).unwrap().is_some());
        for path in ["edited", "new"] {
            open().set(&reader, &outcome("ok - a", None)).unwrap();
            sample.write(path, "other");
            assert!(open().get(&reader).unwrap().is_none(), "{path}");
        }
    }

    #[test]
    fn a_failure_or_a_missing_tool_withdraws_a_pass() {
        let (sample, records) = (Sample::new(), tempfile::tempdir().unwrap());
        let passed = Passed::open_in(sample.root(), records.path(), true).unwrap();
        for later in [outcome("ok - a", Some("exit 1")), outcome("skipped: no helm", None)] {
            passed.set(&step("faults"), &outcome("ok - a", None)).unwrap();
            passed.set(&step("faults"), &later).unwrap();
            assert!(passed.get(&step("faults")).unwrap().is_none());
        }
    }

    #[test]
    fn nothing_is_recorded_after_an_edit_during_the_run_even_if_that_is_undone() {
        let (sample, records) = (Sample::new(), tempfile::tempdir().unwrap());
        let passed = Passed::open_in(sample.root(), records.path(), true).unwrap();
        // File times advance in ticks of some milliseconds.
        while git::change_times(sample.root()).unwrap() == passed.change_times {
            sample.write("edited", "other");
        }
        sample.write("edited", "edited");
        passed.set(&step("faults"), &outcome("ok - a", None)).unwrap();
        assert!(passed.get(&step("faults")).unwrap().is_none());
    }

    #[test]
    fn a_step_that_tests_the_last_commit_does_not_vouch_for_uncommitted_changes() {
        let (sample, records) = (Sample::new(), tempfile::tempdir().unwrap());
        let install = step("cargo install --git");
        sample.write("edited", "one");
        let passed = Passed::open_in(sample.root(), records.path(), true).unwrap();
        passed.set(&install, &outcome("ok - a", None)).unwrap();
        assert!(passed.get(&install).unwrap().is_none());
        sample.commit();
        passed.set(&install, &outcome("ok - a", None)).unwrap();
        assert!(passed.get(&install).unwrap().is_some());
    }
}
