//! Values that Helm must refuse, with a message that names them. They are listed in `schemas/refused.yaml`.

use std::{fs, path::Path};

use anyhow::{Context, Result, ensure};

use super::{checks::Checks, one_line, side_by_side};
use crate::{
    helm::{Helm, RELEASE},
    manifest::{self, items, text},
};

const FILE: &str = "schemas/refused.yaml";

pub(super) fn check(helm: &Helm, folder: &Path) -> Result<Checks> {
    let list = fs::read_to_string(folder.join(FILE)).with_context(|| format!("cannot read {FILE}"))?;
    let list = manifest::read(&list)?.into_iter().next().unwrap_or_default();
    ensure!(!items(&list).is_empty(), "{FILE} has no list");
    let answers = side_by_side(items(&list), |case| {
        helm.text_of(RELEASE, &case["values"], &items(&case["arguments"]).iter().map(text).collect::<Vec<_>>())
    });
    let mut checks = Checks::default();
    for (case, answer) in items(&list).iter().zip(answers) {
        let wrong = wrong(answer, text(&case["says"]));
        checks.expect("values.schema.json", wrong.is_none(), || {
            format!("{}: {}", case["values"], wrong.unwrap_or_default())
        });
    }
    Ok(checks)
}

/// What is wrong with Helm's answer to values that it should refuse.
fn wrong(answer: Result<String>, says: &str) -> Option<String> {
    let Err(refusal) = answer else { return Some("is not refused".to_owned()) };
    let refusal = one_line(&format!("{refusal:#}"));
    (says.is_empty() || !refusal.contains(says)).then(|| format!("the refusal does not say {says:?}: {refusal}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_names_the_value() {
        let refused = |text: &str| Err(anyhow::anyhow!("{text}"));
        assert_eq!(wrong(refused("at '/replicas':\n got string"), "replicas"), None);
        assert!(wrong(refused("invalid"), "replicas").unwrap().contains("does not say \"replicas\""));
        assert!(wrong(refused("invalid"), "").is_some(), "a case has to tell what it expects");
        assert_eq!(wrong(Ok("---".to_owned()), "replicas").unwrap(), "is not refused");
    }
}
