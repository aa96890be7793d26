//! Has Python's kubernetes-validate look at the manifests, as an API server of each version would, and a parser of
//! PromQL at the queries in them.
//!
//! Objects that they must refuse go with the others each time, so that a validator that sees nothing is noticed.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result};
use serde_json::Value;
use xtask::{paths, python};

use super::{cases::Rendering, checks::Checks, one_line};
use crate::{
    helm,
    manifest::{self, items, text, title},
};

const PACKAGES: [&str; 2] = ["kubernetes-validate==1.37.0", "promql-parser==0.12.0"];
const SCRIPT: &str = "validate.py";
/// Objects with one fault each.
const WRONG: &str = "wrong.yaml";

/// Makes the Python environment ready, and returns its interpreter.
pub(super) fn python() -> Result<PathBuf> {
    python::environment(&paths::cache()?.join("chart-python"), &PACKAGES)
}

/// Validates all renderings with the schemas of Kubernetes, and with those in the folder.
pub(super) fn check(python: &Path, folder: &Path, renderings: &[Rendering]) -> Result<Checks> {
    let wrong = fs::read_to_string(folder.join(WRONG)).with_context(|| format!("cannot read {WRONG}"))?;
    let mut manifests: Vec<_> = renderings.iter().map(|one| (one.case.name.as_str(), one.text.as_str())).collect();
    manifests.push((WRONG, &wrong));
    let mut command = Command::new(python);
    let answer = helm::output(command.arg(folder.join(SCRIPT)), &serde_json::to_string(&manifests)?)?;
    let answer = serde_json::from_str(&answer).with_context(|| format!("{SCRIPT} did not write JSON"))?;
    let titles: Vec<_> = manifest::read(&wrong)?.iter().map(title).collect();
    Ok(read(&answer, &titles))
}

/// Reads what the script has found, and whether it found a fault in each of the wrong objects.
fn read(answer: &Value, wrong: &[String]) -> Checks {
    let mut checks = Checks::default();
    let mut refused = BTreeSet::new();
    for failure in items(&answer["failures"]) {
        let (place, complaint) = (text(&failure[0]), one_line(text(&failure[1])));
        if place == WRONG {
            refused.extend(wrong.iter().filter(|title| complaint.contains(title.as_str())));
        } else {
            checks.expect(place, false, || complaint);
        }
    }
    for title in wrong {
        checks.expect(WRONG, refused.contains(title), || format!("{title} is taken for right: see to {SCRIPT}"));
    }
    let count = answer["checks"].as_u64().and_then(|count| usize::try_from(count).ok());
    checks.passed(count.unwrap_or_default());
    checks
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn what_the_script_finds_fails_and_so_does_what_it_overlooks() {
        let wrong = ["Pod/a".to_owned(), "Pod/b".to_owned()];
        let answer =
            json!({"checks": 7, "failures": [["default", "Pod/x: no\n such key"], [WRONG, "Pod/a: is wrong"]]});
        let lines = read(&answer, &wrong).lines();
        assert_eq!(lines.len(), 2);
        assert!(lines.contains(&"default: Pod/x: no such key".to_owned()));
        assert!(lines.iter().any(|line| line.contains("Pod/b is taken for right")));
    }
}
