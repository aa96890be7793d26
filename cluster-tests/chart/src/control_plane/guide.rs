//! Follows the guide as its reader does: runs its commands in a folder that has the chart and `my-values.yaml`.

pub(super) mod steps;

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result};
use serde_json::Value;
use xtask::{paths, shell};

use super::stage::Stage;
use crate::manifest::{self, entries, text};

const PAGE: &str = "docs/how-to/run-on-kubernetes.md";
const CHART: &str = "helm/quorate";
const VALUES: &str = "my-values.yaml";

/// The guide, and its reader's folder.
#[derive(Debug)]
struct Guide<'a> {
    stage: &'a Stage,
    page: String,
    folder: PathBuf,
}

impl<'a> Guide<'a> {
    /// Starts with the values that the guide shows.
    fn open(stage: &'a Stage) -> Result<Self> {
        let page = fs::read_to_string(paths::root()?.join(PAGE)).with_context(|| format!("cannot read {PAGE}"))?;
        let folder = stage.setup.folder.join("reader");
        fs::create_dir_all(folder.join("helm"))?;
        fs::write(folder.join(VALUES), block(&page, &format!("# {VALUES}"))?)?;
        Ok(Guide { stage, page, folder })
    }

    /// Takes the chart of a commit, or that of the checkout, and loads an image under the name that it asks for.
    fn take(&self, commit: Option<&str>, image: &Path) -> Result<String> {
        let (root, chart) = (paths::root()?, self.folder.join(CHART));
        if chart.exists() {
            fs::remove_dir_all(&chart)?;
        }
        if let Some(commit) = commit {
            let archive = self.folder.join("chart.tar");
            shell::quiet(Command::new("git").current_dir(root).args(["archive", commit, CHART, "-o"]).arg(archive))?;
            self.shell("tar -xf chart.tar")?;
        } else {
            shell::quiet(Command::new("cp").arg("-r").arg(root.join(CHART)).arg(&chart))?;
        }
        let (values, chart) = (read(&self.folder.join(VALUES))?, read(&chart.join("Chart.yaml"))?);
        let name = format!("{}/quorate:{}", text(&values["image"]["registry"]), text(&chart["appVersion"]));
        self.stage.containers()?.host.load(image, &name)?;
        Ok(name)
    }

    /// Replaces top-level values in the file.
    fn set(&self, changes: &Value) -> Result<()> {
        let mut values = read(&self.folder.join(VALUES))?;
        for (key, value) in entries(changes) {
            values[key] = value.clone();
        }
        Ok(fs::write(self.folder.join(VALUES), values.to_string())?)
    }

    /// Replaces top-level values, and upgrades with the guide's command.
    fn upgrade(&self, changes: &Value) -> Result<()> {
        self.set(changes)?;
        self.run("helm upgrade").map(drop)
    }

    /// Runs the guide's first block of commands that has this text. Returns its output.
    fn run(&self, text: &str) -> Result<String> {
        self.shell(block(&self.page, text)?)
    }

    fn shell(&self, script: &str) -> Result<String> {
        self.stage.shell(&self.folder, script)
    }
}

fn read(file: &Path) -> Result<Value> {
    manifest::read(&fs::read_to_string(file)?)?.pop().with_context(|| format!("{} is empty", file.display()))
}

/// The first fenced block that has this text.
fn block<'a>(page: &'a str, text: &str) -> Result<&'a str> {
    let mut blocks = page.split("```").skip(1).step_by(2).filter_map(|block| Some(block.split_once('\n')?.1));
    blocks.find(|block| block.contains(text)).with_context(|| format!("{PAGE} has no block with `{text}`"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_fenced_blocks_are_searched() {
        let page = "Run b:\n```yaml\na: 1\n```\nb or c\n```\nb\n```\n";
        assert_eq!((block(page, "a").unwrap(), block(page, "b").unwrap()), ("a: 1\n", "b\n"));
        assert!(block(page, "c").is_err());
    }
}
