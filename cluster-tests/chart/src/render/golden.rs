//! Compares a few renderings with what they were when somebody last looked at them.

use std::{fs, path::Path};

use anyhow::{Context, Result};
use serde_json::Value;

use super::{cases::Rendering, checks::Checks};

/// The cases that have a snapshot.
const SNAPSHOTS: [&str; 6] = ["default", "one-node", "everything", "tls-cert-manager", "tls-existing-secret", "gitops"];
/// Stands for the version, so that a release changes no snapshot.
const VERSION: &str = "VERSION";

/// Compares the snapshots in the folder with the renderings, or writes them.
pub(super) fn check(folder: &Path, renderings: &[Rendering], write: bool) -> Result<Checks> {
    let mut checks = Checks::default();
    for name in SNAPSHOTS {
        // One that Helm has refused is told already.
        let Some(rendering) = renderings.iter().find(|rendering| rendering.case.name == name) else { continue };
        let now = snapshot(&rendering.objects)?;
        let file = folder.join(format!("{name}.yaml"));
        if write {
            fs::write(&file, now).with_context(|| format!("cannot write {}", file.display()))?;
            continue;
        }
        let then = fs::read_to_string(&file).unwrap_or_default();
        let difference = difference(&then, &now);
        checks.expect(&format!("golden/{name}.yaml"), difference.is_none(), || {
            let what = difference.unwrap_or_default();
            format!("{what}; if it should be so: cargo run --profile test -p chart -- render --write")
        });
    }
    Ok(checks)
}

/// The objects as text. Nothing but the version is hidden, so a rendering that differs each time matches no snapshot.
fn snapshot(objects: &[Value]) -> Result<String> {
    let mut text = String::new();
    for mut object in objects.iter().cloned() {
        hide_version(&mut object);
        text.push_str("---\n");
        text.push_str(&serde_saphyr::to_string(&object).context("an object cannot be written")?);
    }
    Ok(text)
}

fn hide_version(object: &mut Value) {
    let labels = &mut object["metadata"]["labels"];
    for (label, hidden) in
        [("app.kubernetes.io/version", VERSION.to_owned()), ("helm.sh/chart", format!("quorate-{VERSION}"))]
    {
        if !labels[label].is_null() {
            labels[label] = hidden.into();
        }
    }
}

/// The first line that is not as it was.
fn difference(then: &str, now: &str) -> Option<String> {
    if then == now {
        return None;
    }
    let (mut then, mut now) = (then.lines(), now.lines());
    for number in 1_usize.. {
        match (then.next(), now.next()) {
            (None, None) => return Some("the end has changed".to_owned()),
            (one, other) if one == other => {}
            (one, other) => {
                let shown =
                    |line: Option<&str>| line.map_or_else(|| "nothing".to_owned(), |line| format!("`{}`", line.trim()));
                return Some(format!("line {number} was {} and is {}", shown(one), shown(other)));
            }
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::manifest;

    #[test]
    fn the_version_is_hidden() {
        let text = snapshot(&[json!({"metadata": {"labels": {"helm.sh/chart": "quorate-1"}}})]).unwrap();
        assert!(text.contains("quorate-VERSION"), "{text}");
        assert_eq!(manifest::read(&text).unwrap().len(), 1);
    }

    #[test]
    fn the_first_line_that_differs_is_told() {
        assert_eq!(difference("a\nb\n", "a\nb\n"), None);
        assert_eq!(difference("a\n  b\n", "a\n  c\n").unwrap(), "line 2 was `b` and is `c`");
        assert_eq!(difference("", "a\n").unwrap(), "line 1 was nothing and is `a`");
        assert_eq!(difference("a", "a\n").unwrap(), "the end has changed");
    }
}
