//! The recorded cost of each step. The schedule orders the steps by it, and `tidy` holds the release gate to its budget.

use std::{collections::BTreeMap, fmt::Write as _, fs, path::Path};

use anyhow::{Context, Result};

use super::step::{Kind, Step};

/// The file with the costs.
pub(super) const FILE: &str = "cluster-tests/costs.tsv";
/// Two cores that are 90 % busy need 150 minutes for this.
const GATE_CPU_MINUTES_MAX: u64 = 270;
/// The steps of the gate whose cost is not recorded, and so is missing from its budget. Every other step needs a row.
const UNMEASURED: [&str; 7] = [
    "OpenStack",
    "chart: kubelet",
    "chart: slow pods",
    "conformance of the package",
    "conformance: slow links",
    "faults: time bounds",
    "queue index at full size",
];
const HEADER: &str = "# CPU seconds, seconds, step. `cargo xtask test --record-costs` writes this; docs/dev/TESTING.md has the method.\n";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Cost {
    /// The user and system time of all the step's processes.
    pub(super) cpu_seconds: u64,
    pub(super) seconds: u64,
}

/// By the name of the step.
#[derive(Debug, Default)]
pub(super) struct Costs(BTreeMap<String, Cost>);

impl Costs {
    pub(super) fn read(root: &Path) -> Result<Self> {
        let text = fs::read_to_string(root.join(FILE)).map_err(Into::into);
        text.and_then(|text| Self::parse(&text)).with_context(|| format!("cannot read {FILE}"))
    }

    pub(super) fn parse(text: &str) -> Result<Self> {
        let row = |line: &str| {
            let (cpu_seconds, rest) = line.split_once('\t')?;
            let (seconds, name) = rest.split_once('\t')?;
            Some((name.to_owned(), Cost { cpu_seconds: cpu_seconds.parse().ok()?, seconds: seconds.parse().ok()? }))
        };
        let lines = text.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
        let rows =
            lines.map(|line| row(line).with_context(|| format!("{line:?} is not two numbers and a name, with tabs")));
        rows.collect::<Result<_>>().map(Costs)
    }

    pub(super) fn of(&self, step: &Step) -> Option<Cost> {
        self.0.get(&step.name).copied()
    }

    /// Replaces one step's row in the file.
    pub(super) fn record(root: &Path, name: &str, cost: Cost) -> Result<()> {
        let (Costs(mut costs), mut text) = (Self::read(root)?, HEADER.to_owned());
        costs.insert(name.to_owned(), cost);
        for (name, Cost { cpu_seconds, seconds }) in costs {
            writeln!(text, "{cpu_seconds}\t{seconds}\t{name}")?;
        }
        fs::write(root.join(FILE), text).with_context(|| format!("cannot write {FILE}"))
    }

    /// Says what these steps take together.
    pub(super) fn plan(&self, steps: &[Step]) -> String {
        let timed = steps.iter().filter(|step| step.kind == Kind::Timed).filter_map(|step| self.of(step));
        let alone = timed.map(|cost| cost.seconds).sum::<u64>().div_ceil(60);
        let text = format!(
            "{} steps are planned at {} CPU minutes from empty caches; the timed ones run alone for {alone} minutes",
            steps.len(),
            self.cpu_minutes(steps)
        );
        match steps.iter().filter(|step| self.of(step).is_none()).count() {
            0 => text,
            unknown => format!("{text}; {unknown} have no recorded cost"),
        }
    }

    /// Returns what is wrong with the costs of the gate's steps. `others` may have a cost too.
    pub(super) fn findings(&self, gate: &[Step], others: &[Step]) -> Vec<String> {
        let mut findings = Vec::new();
        for Step { name, .. } in
            gate.iter().filter(|step| self.of(step).is_none() && !UNMEASURED.contains(&&*step.name))
        {
            findings
                .push(format!("{FILE}: no cost; run cargo xtask test --full --fresh --record-costs --only '{name}'"));
        }
        for name in self.0.keys().filter(|name| gate.iter().chain(others).all(|step| step.name != **name)) {
            findings.push(format!("{FILE}: there is no step '{name}'; delete its row"));
        }
        let minutes = self.cpu_minutes(gate);
        if minutes > GATE_CPU_MINUTES_MAX {
            findings.push(format!(
                "{FILE}: the gate takes {minutes} of at most {GATE_CPU_MINUTES_MAX} CPU minutes; move work to cargo xtask long"
            ));
        }
        findings
    }

    fn cpu_minutes(&self, steps: &[Step]) -> u64 {
        steps.iter().filter_map(|step| self.of(step)).map(|cost| cost.cpu_seconds).sum::<u64>().div_ceil(60)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn steps() -> [Step; 2] {
        [("a", Kind::Computes), ("b, timed", Kind::Timed)].map(|(name, kind)| Step::new(name, kind, |_| Ok(())))
    }

    #[test]
    fn a_recorded_cost_replaces_its_own_row_only() {
        let root = tempfile::tempdir().unwrap();
        fs::create_dir(root.path().join("cluster-tests")).unwrap();
        fs::write(root.path().join(FILE), "# A comment\r\n60\t600\ta\r\n1\t1\tb, timed\r\n\r\n").unwrap();
        Costs::record(root.path(), "b, timed", Cost { cpu_seconds: 61, seconds: 120 }).unwrap();
        assert_eq!(
            Costs::read(root.path()).unwrap().plan(&steps()),
            "2 steps are planned at 3 CPU minutes from empty caches; the timed ones run alone for 2 minutes"
        );
        assert!(Costs::parse("60 600 a").unwrap_err().to_string().contains("with tabs"));
    }

    #[test]
    fn the_gate_needs_a_cost_for_each_step_and_keeps_its_budget() {
        let findings = |text| Costs::parse(text).unwrap().findings(&steps(), &[]).join("\n");
        assert_eq!(findings("16199\t1\ta\n1\t1\tb, timed"), "");
        assert!(findings("16200\t1\ta\n1\t1\tb, timed").contains("takes 271 of at most 270"));
        let renamed = findings("1\t1\ta\n1\t1\tb");
        assert!(renamed.contains("--only 'b, timed'") && renamed.contains("no step 'b'"), "{renamed}");
    }
}
