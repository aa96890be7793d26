//! What users want of the chart: a file of values for each, rendered as Helm does it for them.
//!
//! A file may say in its first lines `# release: NAME`, `# arguments: --is-upgrade ...` and, repeatedly, `# renders: TEXT`
//! and `# lacks: TEXT`.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use super::side_by_side;
use crate::{
    helm::{Helm, RELEASE},
    manifest::{self, text},
};

/// Added to the number of nodes, to see what changes with it.
pub(super) const MORE_NODES: u64 = 2;

/// A file of values.
#[derive(Clone, Debug, Default)]
pub(super) struct Case {
    /// The file's name without its ending: what the user wants.
    pub(super) name: String,
    pub(super) values: Value,
    release: String,
    arguments: Vec<String>,
    /// Texts that the output must contain.
    expected: Vec<String>,
    /// Texts that it must not contain.
    unexpected: Vec<String>,
}

/// What Helm made of a case.
#[derive(Clone, Debug, Default)]
pub(super) struct Rendering {
    pub(super) case: Case,
    pub(super) text: String,
    pub(super) objects: Vec<Value>,
    /// The objects when there are two nodes more.
    pub(super) scaled: Vec<Value>,
}

/// Reads all files of values, in the order of their names.
pub(super) fn read(folder: &Path) -> Result<Vec<Case>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).with_context(|| format!("cannot read {}", folder.display()))? {
        files.push(entry?.path());
    }
    files.retain(|file| file.extension().is_some_and(|ending| ending == "yaml"));
    files.sort();
    files.into_iter().map(read_file).collect()
}

fn read_file(file: PathBuf) -> Result<Case> {
    let text = fs::read_to_string(&file).with_context(|| format!("cannot read {}", file.display()))?;
    let values = manifest::read(&text).with_context(|| format!("{} is no YAML", file.display()))?.into_iter().next();
    let said = |what: &str| text.lines().find_map(|line| line.strip_prefix("# ")?.strip_prefix(what));
    let all = |prefix| text.lines().filter_map(|line| line.strip_prefix(prefix)).map(str::to_owned).collect();
    Ok(Case {
        name: file.file_stem().unwrap_or_default().to_string_lossy().into_owned(),
        values: values.unwrap_or_default(),
        release: said("release: ").unwrap_or(RELEASE).to_owned(),
        arguments: said("arguments: ").unwrap_or_default().split_whitespace().map(str::to_owned).collect(),
        expected: all("# renders: "),
        unexpected: all("# lacks: "),
    })
}

/// Renders all cases, several at a time.
pub(super) fn render(helm: &Helm, cases: &[Case]) -> Vec<Result<Rendering>> {
    side_by_side(cases, |case| case.render(helm).with_context(|| format!("{}: not rendered as expected", case.name)))
}

impl Case {
    /// Renders the case once, with these values in place of its own.
    pub(super) fn text(&self, helm: &Helm, values: &Value, further: &[&str]) -> Result<String> {
        let arguments: Vec<_> = self.arguments.iter().map(String::as_str).chain(further.iter().copied()).collect();
        helm.text_of(&self.release, values, &arguments)
    }

    fn render(&self, helm: &Helm) -> Result<Rendering> {
        let text = self.text(helm, &self.values, &[])?;
        for expected in &self.expected {
            ensure!(text.contains(expected.as_str()), "the output lacks `{expected}`");
        }
        for unexpected in &self.unexpected {
            ensure!(!text.contains(unexpected.as_str()), "the output has `{unexpected}`");
        }
        let objects = manifest::read(&text)?;
        let nodes = manifest::of_kind(&objects, "StatefulSet").find_map(|object| object["spec"]["replicas"].as_u64());
        let more = format!("replicas={}", nodes.unwrap_or_default() + MORE_NODES);
        let scaled = manifest::read(&self.text(helm, &self.values, &["--set", &more])?)?;
        Ok(Rendering { case: self.clone(), text, objects, scaled })
    }
}

impl Rendering {
    /// Whether an object is one that the user has added to those of the chart.
    pub(super) fn is_users(&self, object: &Value) -> bool {
        self.case.values["extraObjects"].to_string().contains(text(&object["metadata"]["name"]))
    }
}

#[cfg(test)]
impl Rendering {
    /// A rendering of these objects, which are the same when there are more nodes.
    pub(super) fn of(objects: &str) -> Self {
        let objects = manifest::read(objects).unwrap();
        Rendering { scaled: objects.clone(), objects, ..Rendering::default() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_says_what_else_helm_is_told() {
        let folder = tempfile::tempdir().unwrap();
        let write = |name: &str, text: &str| fs::write(folder.path().join(name), text).unwrap();
        write("b.yaml", "# What for.\n# release: other\n# arguments: --is-upgrade --no-hooks\nreplicas: 5\n");
        write("a.yaml", "# Nothing is set.\n");
        write("c.txt", "no values");
        let cases = read(folder.path()).unwrap();
        assert_eq!(cases.iter().map(|case| case.name.as_str()).collect::<Vec<_>>(), ["a", "b"]);
        assert!(cases[0].values.is_null() && cases[0].release == RELEASE && cases[0].arguments.is_empty());
        assert_eq!((cases[1].release.as_str(), cases[1].arguments.len()), ("other", 2));
        assert_eq!(cases[1].values["replicas"], 5);
    }
}
