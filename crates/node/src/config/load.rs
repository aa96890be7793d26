//! Settings from the file, from variables and from flags, one over the other.

use anyhow::{Context, bail};
use toml::{Table, Value};

use super::{Config, file, rabbitmq_variables, values, variables};
use crate::keys::{Flags, Given, flag, variable};

/// Lists for which an empty variable has a meaning: no user is kept to this machine.
const EMPTY_COUNTS: &str = "defaults.loopback_users";

impl Config {
    /// Reads the file, if one is named, and lays variables and flags over it.
    pub(crate) fn load(flags: &Flags) -> anyhow::Result<Self> {
        let defaults = Table::try_from(Config::default()).context("the defaults are a table")?;
        let mut table = match &flags.config {
            Some(path) => file::read(path, &defaults)?,
            None => Table::new(),
        };
        let empty_file = flags.config.as_ref().filter(|_| table.is_empty());
        for given in &flags.given {
            if counts(given, &table) {
                lay_over(&mut table, &defaults, given)?;
            }
        }
        let mut notes = notes(flags, &defaults, &table)?;
        let findings = rabbitmq_variables::apply(&flags.rabbitmq, &mut table);
        notes.extend(findings.notes);
        let mut config = Config::from_settings(table)?;
        (config.notes, config.first_start_errors) = (notes, findings.errors);
        config.warnings.extend(empty_file.map(|path| format!("{} has no settings", path.display())));
        config.warnings.extend(config.management.warnings());
        config.warnings.extend(config.secret_warning());
        config.check_names();
        Ok(config)
    }

    /// Makes and checks the configuration from settings that have their types.
    pub(super) fn from_settings(settings: Table) -> anyhow::Result<Self> {
        let is_set = ["product.name", "product.version"].map(|name| value_of(&settings, name).is_some());
        let has_peer_listener = value_of(&settings, "listen.peer").is_some();
        let mut config: Config = settings.try_into().context("flags or variables are not valid")?;
        [config.product.is_name_set, config.product.is_version_set] = is_set;
        if !has_peer_listener {
            config.open_peer_port()?;
        }
        config.fill_in();
        config.check()?;
        Ok(config)
    }
}

/// Whether it sets something. An empty variable does not: that is how files for containers pass on what nobody has set.
fn counts(given: &Given, table: &Table) -> bool {
    // The password of a user of its own was forgotten: nobody can log in as that user, rather than everybody who knows the default.
    let is_forgotten = || {
        let is_own = value_of(table, "defaults.user").is_some_and(|user| user.as_str() != Some("guest"));
        given.name == "defaults.password" && is_own && value_of(table, given.name).is_none()
    };
    !is_unset(given) || given.name == EMPTY_COUNTS || is_forgotten()
}

/// Whether it is an empty variable.
fn is_unset(given: &Given) -> bool {
    given.is_variable && given.text.trim().is_empty()
}

/// Lays one setting over the others.
fn lay_over(table: &mut Table, defaults: &Table, given: &Given) -> anyhow::Result<()> {
    let Given { name, text, .. } = given;
    let (section, key) = name.split_once('.').context("a key has a section")?;
    let default = value_of(defaults, name).context("a key has a default")?;
    // What reads a file of Windows leaves the end of its lines.
    let text = Value::String(text.trim_end_matches(['\r', '\n']).to_owned());
    let value = values::typed(name, default, text)
        .with_context(|| format!("--{} or {} cannot be used", flag(name), variable(name)))?;
    let section = table.entry(section).or_insert_with(|| Value::Table(Table::new()));
    let Value::Table(section) = section else { bail!("{name}: its section is not a table in the configuration file") };
    section.insert(key.to_owned(), value);
    Ok(())
}

fn value_of<'a>(table: &'a Table, name: &str) -> Option<&'a Value> {
    let (section, key) = name.split_once('.')?;
    table.get(section)?.get(key)
}

/// What is to be told about variables, once there is a log.
fn notes(flags: &Flags, defaults: &Table, table: &Table) -> anyhow::Result<Vec<String>> {
    let is_given = |name: &str| value_of(table, name).is_some();
    // Rightly spelled it would change nothing: it was given once more, or is what the file says.
    let is_moot = |name: &str, text: &str| {
        let typed = |default| values::typed(name, default, Value::String(text.to_owned())).ok();
        flags.given.iter().any(|given| given.name == name && !is_unset(given))
            || (is_given(name) && value_of(defaults, name).and_then(typed).as_ref() == value_of(table, name))
    };
    let judged = variables::judge(&flags.strangers, is_moot);
    if !judged.refused.is_empty() {
        let all =
            judged.refused.iter().map(|(wrong, right)| format!("{wrong} is not a setting, did you mean {right}?"));
        bail!("{}", all.collect::<Vec<_>>().join("; "));
    }
    let mut notes = Vec::new();
    if !judged.unknown.is_empty() {
        notes.push(format!("these variables are not settings and are ignored: {}", judged.unknown.join(", ")));
    }
    let is_empty = |name: &str| flags.given.iter().any(|given| given.name == name && is_unset(given));
    if is_empty(EMPTY_COUNTS) {
        notes
            .push(format!("{} is empty: all users, including guest, can log in from any host", variable(EMPTY_COUNTS)));
    }
    if is_empty("defaults.password")
        && value_of(table, "defaults.password").is_some_and(|text| text.as_str() == Some(""))
    {
        notes.push(format!(
            "{} is empty: nobody can log in as the first user of a new cluster",
            variable("defaults.password")
        ));
    }
    Ok(notes)
}

#[cfg(test)]
mod tests {
    use std::{fs, path::PathBuf};

    use super::*;

    fn variable_of(name: &'static str, text: &str) -> Given {
        Given { name, text: text.to_owned(), is_variable: true }
    }

    fn flag_of(name: &'static str, text: &str) -> Given {
        Given { is_variable: false, ..variable_of(name, text) }
    }

    fn load(given: Vec<Given>) -> anyhow::Result<Config> {
        Config::load(&Flags { given, ..Flags::default() })
    }

    #[test]
    fn without_a_file_a_node_is_a_cluster_of_its_own() {
        let config = Config::load(&Flags::default()).unwrap();
        assert_eq!(config.cluster.nodes.len(), 1);
        assert_eq!(config.cluster.nodes[0].name, config.node.name);
    }

    #[test]
    fn flags_win_over_the_file() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("quorate.toml");
        fs::write(&file, "[node]\nname = \"a\"\n[listen]\namqp = \"127.0.0.1:1\"\n").unwrap();
        let flags = Flags { config: Some(file), given: vec![flag_of("node.name", "b")], ..Flags::default() };
        let config = Config::load(&flags).unwrap();
        assert_eq!((config.node.name.as_str(), config.listen.amqp.as_str()), ("b", "127.0.0.1:1"));
    }

    #[test]
    fn an_empty_variable_counts_as_not_set() {
        let empty =
            crate::keys::KEYS.iter().map(|key| variable_of(key.name, " ")).filter(|given| given.name != EMPTY_COUNTS);
        let (config, default) = (load(empty.collect()).unwrap(), Config::load(&Flags::default()).unwrap());
        assert_eq!(Table::try_from(config).unwrap(), Table::try_from(default).unwrap());
    }

    #[test]
    fn empty_users_and_passwords_open_no_door() {
        let users = |config: &Config| config.defaults.loopback_users.len();
        let config = load(vec![variable_of(EMPTY_COUNTS, "")]).unwrap();
        assert_eq!((users(&config), config.notes.len()), (0, 1), "what was asked for is done, and told");
        let own = load(vec![variable_of("defaults.user", "admin"), variable_of("defaults.password", "")]).unwrap();
        assert_eq!((own.defaults.password.as_str(), own.notes.len()), ("", 1), "not the password that everybody knows");
        let guest = load(vec![variable_of("defaults.user", "guest"), variable_of("defaults.password", "")]).unwrap();
        assert_eq!((guest.defaults.password.as_str(), guest.notes.len()), ("guest", 0));
    }

    #[test]
    fn a_value_of_another_type_is_refused_by_flag_and_variable() {
        let error = format!("{:#}", load(vec![flag_of("limits.frame_max", "much")]).unwrap_err());
        assert!(error.contains("--limits-frame-max") && error.contains("QUORATE_LIMITS_FRAME_MAX"), "{error}");
    }

    #[test]
    fn misspelt_variables_are_refused_and_others_are_told() {
        let load = |name: &str| {
            let strangers = vec![(name.to_owned(), "1".to_owned())];
            Config::load(&Flags { strangers, ..Flags::default() })
        };
        let error = load("QUORATE_CLUSTER_NODE").unwrap_err().to_string();
        assert_eq!(error, "QUORATE_CLUSTER_NODE is not a setting, did you mean QUORATE_CLUSTER_NODES?");
        assert!(load("QUORATE_VERSION").unwrap().notes[0].contains("QUORATE_VERSION"));
        assert!(load("QUORATE_SERVICE_HOST").unwrap().notes.is_empty());
    }

    #[test]
    fn a_file_without_settings_causes_a_warning() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let config = Config::load(&Flags { config: Some(file.path().to_owned()), ..Flags::default() }).unwrap();
        assert!(config.warnings[0].ends_with("has no settings"));
    }

    #[test]
    fn a_file_that_is_not_there_is_named() {
        let flags = Flags { config: Some(PathBuf::from("/nowhere.toml")), ..Flags::default() };
        assert!(Config::load(&flags).unwrap_err().to_string().contains("/nowhere.toml"));
    }
}
