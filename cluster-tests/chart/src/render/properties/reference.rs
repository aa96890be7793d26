//! What the reference says that the binary knows: its settings and its metrics.

use std::{collections::BTreeSet, fs, path::Path};

use anyhow::{Context, Result, ensure};

/// The folder of the reference.
const PAGES: &str = "docs/reference";
/// Variables that are in no table: the name of the configuration file, and those of commands that only the chart runs.
const OTHERS: [&str; 3] = ["QUORATE_CONFIG", "QUORATE_SCALE_DOWN_STATEFUL_SET", "QUORATE_TEST_AMQP"];

/// Names from the tables of the reference.
#[derive(Clone, Debug, Default)]
pub(in crate::render) struct Reference {
    /// `section.key`.
    pub(in crate::render) settings: BTreeSet<String>,
    /// All variables, those of the settings included.
    pub(super) variables: BTreeSet<String>,
    pub(super) metrics: BTreeSet<String>,
}

impl Reference {
    /// Reads the pages.
    pub(in crate::render) fn read(root: &Path) -> Result<Self> {
        let mut reference = Reference::default();
        for entry in fs::read_dir(root.join(PAGES)).with_context(|| format!("cannot read {PAGES}"))? {
            let path = entry?.path();
            let text = fs::read_to_string(&path).with_context(|| format!("cannot read {}", path.display()))?;
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            reference.take(&name, &text);
        }
        let found = !reference.settings.is_empty() && !reference.metrics.is_empty();
        ensure!(found, "{PAGES} has no tables of settings and metrics any more");
        Ok(reference)
    }

    /// Takes the names that stand in the tables of a page.
    pub(in crate::render) fn take(&mut self, page: &str, text: &str) {
        self.variables.extend(OTHERS.map(str::to_owned));
        for row in text.lines().filter(|line| line.starts_with('|')) {
            let mut quoted = row.split('`').skip(1).step_by(2);
            match (page, quoted.clone().next()) {
                ("appendix-settings.md", Some(key)) if row.starts_with("| `") && key.contains('.') => {
                    self.settings.insert(key.to_owned());
                    self.variables.insert(format!("QUORATE_{}", key.replace('.', "_").to_uppercase()));
                }
                ("metrics.md", Some(name)) if name.starts_with("quorate_") => {
                    self.metrics.insert(name.to_owned());
                }
                _ => self.variables.extend(quoted.find(|name| name.starts_with("QUORATE_")).map(str::to_owned)),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_read_from_the_tables() {
        let mut reference = Reference::default();
        reference.take("appendix-settings.md", "| Key |\n| `node.data_dir` | \"data\" |\nnot `QUORATE_NODENAME`\n");
        reference.take("metrics.md", "| `quorate_x_total` | counter | `reason` |\n");
        reference.take("ctl.md", "| Node | `--node ADDRESS` | `QUORATE_CTL_NODE` | `127.0.0.1:15672` |\n");
        assert!(reference.settings.contains("node.data_dir") && reference.metrics.contains("quorate_x_total"));
        assert_eq!(
            reference.variables.iter().collect::<Vec<_>>(),
            [
                "QUORATE_CONFIG",
                "QUORATE_CTL_NODE",
                "QUORATE_NODE_DATA_DIR",
                "QUORATE_SCALE_DOWN_STATEFUL_SET",
                "QUORATE_TEST_AMQP"
            ]
        );
    }

    #[test]
    fn the_reference_of_the_checkout_has_names() {
        let reference = Reference::read(&xtask::paths::root().unwrap()).unwrap();
        assert!(reference.settings.len() > 50 && reference.metrics.len() > 40 && reference.variables.len() > 55);
    }
}
