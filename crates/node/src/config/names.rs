//! Checks for names that are empty, usually because a template had no value for them.
//!
//! A node keeps the names with which its data was created, so nothing here stops a node that has data.

use anyhow::bail;

use super::Config;

impl Config {
    /// Records the names that are empty.
    pub(super) fn check_names(&mut self) {
        if self.node.name.trim().is_empty() {
            self.first_start_errors.push("node.name is empty: give each node a name, such as node1".to_owned());
        }
        // A new node has to repeat the cluster's settings, even these.
        for (setting, value) in [
            ("cluster.name", &self.cluster.name),
            ("defaults.user", &self.defaults.user),
            ("defaults.vhost", &self.defaults.vhost),
        ] {
            if value.trim().is_empty() {
                self.warnings.push(format!("{setting} is empty, which is used as the name and not as the default"));
            }
        }
        if self.node.data_dir.as_os_str().is_empty() {
            self.warnings.push("node.data_dir is empty: the data is stored in the working directory".to_owned());
        }
    }

    /// Refuses a node's first start with settings that could not be corrected later. If the node has data, they become
    /// warnings.
    pub(crate) fn check_first_start(&mut self, has_data: bool) -> anyhow::Result<()> {
        if !has_data && !self.first_start_errors.is_empty() {
            bail!("{}", self.first_start_errors.join("; "));
        }
        self.warnings.append(&mut self.first_start_errors);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::keys::{Flags, Given};

    fn with_empty(name: &'static str) -> Config {
        let given = vec![Given { name, text: String::new(), is_variable: false }];
        Config::load(&Flags { given, ..Flags::default() }).unwrap()
    }

    #[test]
    fn an_empty_node_name_is_refused_unless_the_node_has_data() {
        let mut config = with_empty("node.name");
        assert!(config.check_first_start(false).unwrap_err().to_string().contains("node.name is empty"));
        config.check_first_start(true).unwrap();
        assert!(config.warnings[0].contains("node.name is empty"));
    }

    #[test]
    fn other_empty_names_cause_a_warning() {
        for name in ["cluster.name", "defaults.user", "defaults.vhost", "node.data_dir"] {
            let mut config = with_empty(name);
            config.check_first_start(false).unwrap();
            assert!(matches!(&config.warnings[..], [warning] if warning.starts_with(name)), "{:?}", config.warnings);
        }
    }
}
