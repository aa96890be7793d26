//! RabbitMQ's environment variables. Those that name the first user and virtual host, and the cookie, apply unless our own
//! settings do. The others are reported with the setting that replaces them: they name addresses, directories and node names,
//! which must not change because RabbitMQ's environment happens to be present.

use std::path::Path;

use toml::{Table, Value};

use super::{text, variables::is_service_link};
use crate::keys;

/// The start of the variables' names.
pub(crate) const PREFIX: &str = "RABBITMQ_";

const USER: &str = "defaults.user";
const PASSWORD: &str = "defaults.password";
const VHOST: &str = "defaults.vhost";

/// The variables that apply, without the prefix, and their settings. With `_FILE`, a variable names a file with the value.
const APPLIED: [(&str, &str); 3] = [("DEFAULT_USER", USER), ("DEFAULT_PASS", PASSWORD), ("DEFAULT_VHOST", VHOST)];

/// The cookie's variables in the official and in Bitnami's image. They take `_FILE` too.
const COOKIES: [&str; 2] = ["ERLANG_COOKIE", "ERL_COOKIE"];

/// Settings, and the variables that they replace: RabbitMQ's own, and those of the official and Bitnami's image.
const REPLACED: &[(&str, &[&str])] = &[
    ("node.name", &["NODENAME", "NODE_NAME"]),
    ("node.data_dir", &["BASE", "DATA_DIR", "MNESIA_BASE", "MNESIA_DIR", "QUORUM_DIR", "STREAM_DIR"]),
    ("listen.amqp", &["NODE_IP_ADDRESS", "NODE_PORT", "NODE_PORT_NUMBER"]),
    ("listen.amqps", &["NODE_SSL_PORT_NUMBER"]),
    ("listen.http", &["MANAGEMENT_BIND_IP", "MANAGEMENT_PORT_NUMBER"]),
    ("listen.https", &["MANAGEMENT_SSL_PORT_NUMBER"]),
    ("listen.peer", &["DIST_PORT"]),
    ("tls.certificate", &["SSL_CERTFILE", "MANAGEMENT_SSL_CERTFILE"]),
    ("tls.key", &["SSL_KEYFILE", "MANAGEMENT_SSL_KEYFILE"]),
    ("tls.ca", &["SSL_CACERTFILE", "MANAGEMENT_SSL_CACERTFILE"]),
    ("tls.client_certificates", &["SSL_VERIFY", "SSL_FAIL_IF_NO_PEER_CERT"]),
    ("cluster.seeds", &["CLUSTER_NODE_NAME"]),
    ("cluster.secret", &COOKIES),
    ("storage.disk_free_limit_mb", &["DISK_FREE_ABSOLUTE_LIMIT", "DISK_FREE_RELATIVE_LIMIT"]),
    ("memory.high_watermark", &["VM_MEMORY_HIGH_WATERMARK"]),
    ("auth.backends_file", &["ENABLE_LDAP", "LDAP_SERVERS"]),
    (USER, &["USERNAME"]),
    (PASSWORD, &["PASSWORD", "DEFAULT_PASSWORD"]),
    (VHOST, &["VHOST"]),
    ("definitions.file", &["DEFINITIONS_FILE", "LOAD_DEFINITIONS"]),
    ("log.filter", &["LOG"]),
    ("product.name", &["PRODUCT_NAME"]),
    ("product.version", &["PRODUCT_VERSION"]),
];

/// The findings about RabbitMQ's variables. They never hold a user name or a password.
#[derive(Debug, Default)]
pub(super) struct Findings {
    /// Warnings for the log.
    pub notes: Vec<String>,
    /// Reasons why a new cluster would not get the user or virtual host that was asked for.
    pub errors: Vec<String>,
}

/// Returns the setting that replaces a variable, whose name is given without the prefix.
pub(super) fn replacement(name: &str) -> Option<&'static str> {
    REPLACED.iter().find(|(_, names)| names.contains(&name)).map(|(setting, _)| *setting)
}

/// Adds the values of RabbitMQ's variables to `settings`, which has those of the file, our variables and the flags.
pub(super) fn apply(variables: &[(String, String)], settings: &mut Table) -> Findings {
    let own = settings.get("defaults").and_then(Value::as_table).cloned().unwrap_or_default();
    let (mut defaults, mut findings, mut unknown) = (Table::new(), Findings::default(), Vec::new());
    let mut variables: Vec<_> = variables.iter().filter(|(name, value)| !is_service_link(name, value)).collect();
    // `X` sorts before `X_FILE`, and the first one counts.
    variables.sort();
    for (name, value) in variables.iter().filter(|(_, value)| !value.trim().is_empty()) {
        let short = name.strip_prefix(PREFIX).unwrap_or(name);
        let file_of = short.strip_suffix("_FILE");
        if COOKIES.contains(&file_of.unwrap_or(short)) {
            if !set_secret(settings, if file_of.is_some() { "secret_file" } else { "secret" }, value) {
                findings.notes.push(format!("{name} is ignored, because the cluster secret is set already"));
            }
            continue;
        }
        let Some((_, setting)) = APPLIED.iter().find(|(known, _)| *known == file_of.unwrap_or(short)) else {
            match advice(short) {
                Some(advice) => findings.notes.push(format!("{name} is ignored: {advice}")),
                None => unknown.push(name.as_str()),
            }
            continue;
        };
        // A user and a password belong together, so they come from the same source.
        let rivals =
            if *setting == VHOST { [VHOST, VHOST] } else { [*setting, if *setting == USER { PASSWORD } else { USER }] };
        if let Some(rival) = rivals.into_iter().find(|rival| own.contains_key(key(rival))) {
            let is_guest = *setting == PASSWORD && rival == USER;
            let result = if is_guest { ", so the first user of a new cluster has the password guest" } else { "" };
            findings.notes.push(format!("{name} is ignored, because {rival} is set{result}: use {setting} instead"));
        } else if defaults.contains_key(key(setting)) {
            findings.notes.push(format!("{name} is ignored, because the variable without _FILE is set"));
        } else {
            let read = if file_of.is_some() { read_file(value) } else { Ok(without_line_end(value)) };
            match read {
                Ok(value) => drop(defaults.insert(key(setting).to_owned(), Value::String(value))),
                Err(error) => findings.errors.push(format!("{name}: cannot use {value}: {error:#}")),
            }
        }
    }
    if !unknown.is_empty() {
        findings
            .notes
            .push(format!("these variables of RabbitMQ have no equivalent and are ignored: {}", unknown.join(", ")));
    }
    let has_password_variable = variables.iter().any(|(name, _)| name.starts_with("RABBITMQ_DEFAULT_PASS"));
    findings.notes.extend(check_login(&mut defaults, has_password_variable, own.contains_key("loopback_users")));
    if !defaults.is_empty() {
        defaults.extend(own);
        settings.insert("defaults".to_owned(), Value::Table(defaults));
    }
    findings
}

/// Sets a key of `[cluster]`, unless a secret is given. Returns whether it has.
fn set_secret(settings: &mut Table, key: &str, value: &str) -> bool {
    let Value::Table(cluster) = settings.entry("cluster").or_insert_with(|| Table::new().into()) else { return false };
    let is_free =
        ["secret", "secret_file"].iter().all(|key| cluster.get(*key).is_none_or(|set| set.as_str() == Some("")));
    if is_free {
        cluster.insert(key.to_owned(), without_line_end(value).into());
    }
    is_free
}

/// Returns a warning if the first user cannot log in as expected. A password that was meant to be set and is missing
/// becomes empty, which matches no login.
fn check_login(defaults: &mut Table, has_password_variable: bool, has_loopback_users: bool) -> Option<String> {
    let (user, has_password) = (defaults.get("user").and_then(Value::as_str), defaults.contains_key("password"));
    if user.is_none() && !has_password {
        return None;
    }
    if user.is_none_or(|user| user == "guest") {
        return (!has_loopback_users).then(|| {
            "guest can log in only from localhost, unlike in RabbitMQ's image: name another user in \
             RABBITMQ_DEFAULT_USER, or set QUORATE_DEFAULTS_LOOPBACK_USERS to an empty value"
                .to_owned()
        });
    }
    if has_password {
        return None;
    }
    if !has_password_variable {
        return Some(
            "RABBITMQ_DEFAULT_PASS is not set: the first user of a new cluster has the password guest, which works only from localhost".to_owned(),
        );
    }
    defaults.insert("password".to_owned(), Value::String(String::new()));
    Some("RABBITMQ_DEFAULT_PASS is empty: nobody can log in as the first user of a new cluster".to_owned())
}

fn advice(name: &str) -> Option<String> {
    if matches!(name, "CONFIG_FILE" | "CONFIG_FILES" | "CONF_ENV_FILE") {
        return Some(
            "convert the file with 'quorate config convert', and name the result in QUORATE_CONFIG".to_owned(),
        );
    }
    replacement(name).map(|setting| format!("set {setting} ({}) instead", keys::variable(setting)))
}

fn key(setting: &str) -> &str {
    setting.trim_start_matches("defaults.")
}

fn read_file(path: &str) -> anyhow::Result<String> {
    let value = without_line_end(&text::read(Path::new(&without_line_end(path)))?);
    anyhow::ensure!(!value.is_empty(), "the file is empty");
    anyhow::ensure!(!value.contains('\n'), "the file has more than one line");
    Ok(value)
}

fn without_line_end(text: &str) -> String {
    text.trim_end_matches(['\r', '\n']).to_owned()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::{
        config::Config,
        keys::{Flags, Given, KEYS},
    };

    fn load(variables: &[(&str, &str)], flags: &[(&'static str, &str)]) -> Config {
        let rabbitmq = variables.iter().map(|(name, value)| (format!("{PREFIX}{name}"), (*value).to_owned()));
        let given = flags.iter().map(|(name, text)| Given { name, text: (*text).to_owned(), is_variable: false });
        Config::load(&Flags { rabbitmq: rabbitmq.collect(), given: given.collect(), ..Flags::default() }).unwrap()
    }

    fn first(config: &Config) -> [&str; 3] {
        [&config.defaults.user, &config.defaults.password, &config.defaults.vhost].map(String::as_str)
    }

    const ALL: [(&str, &str); 3] = [("DEFAULT_USER", "app"), ("DEFAULT_PASS", "s3cret\r"), ("DEFAULT_VHOST", "shop")];

    #[test]
    fn the_first_user_and_virtual_host_come_from_the_variables() {
        let config = load(&ALL, &[("defaults.queue_type", "quorum")]);
        assert_eq!(first(&config), ["app", "s3cret", "shop"]);
        assert_eq!(config.defaults.queue_type, "quorum");
        assert!(config.notes.is_empty(), "{:?}", config.notes);
    }

    #[test]
    fn our_own_settings_win_and_a_login_is_never_mixed_from_both() {
        let config = load(&ALL, &[("defaults.password", "own")]);
        assert_eq!(first(&config), ["guest", "own", "shop"]);
        assert_eq!(config.notes.len(), 2);
        assert!(config.notes.iter().all(|note| note.contains("defaults.password is set") && !note.contains("s3cret")));
        let notes = load(&ALL, &[("defaults.user", "own")]).notes;
        assert_eq!(notes.iter().filter(|note| note.contains("has the password guest")).count(), 1, "{notes:?}");
        assert_eq!(first(&load(&ALL, &[("defaults.vhost", "own")])), ["app", "s3cret", "own"]);
    }

    #[test]
    fn the_cookie_is_the_cluster_secret_unless_that_is_set() {
        let cookie = [("ERLANG_COOKIE", "cookie")];
        assert_eq!(load(&cookie, &[]).cluster.secret, "cookie");
        assert_eq!(load(&[("ERL_COOKIE_FILE", "/run/cookie")], &[]).cluster.secret_file, Path::new("/run/cookie"));
        let own = load(&cookie, &[("cluster.secret_file", "/run/own")]);
        assert_eq!((own.cluster.secret.as_str(), own.notes.len()), ("", 1));
    }

    #[test]
    fn a_password_file_is_read_however_it_was_saved() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("password");
        let variables = [("DEFAULT_USER", "app"), ("DEFAULT_PASS_FILE", file.to_str().unwrap())];
        let missing = load(&variables, &[]);
        assert_eq!(missing.defaults.password, "");
        assert!(missing.first_start_errors[0].starts_with("RABBITMQ_DEFAULT_PASS_FILE: cannot use"));
        let utf16: Vec<u8> = "\u{feff}s3cret\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
        for saved in [b"s3cret\n".as_slice(), b"\xef\xbb\xbfs3cret".as_slice(), utf16.as_slice()] {
            fs::write(&file, saved).unwrap();
            assert_eq!(load(&variables, &[]).defaults.password, "s3cret");
        }
    }

    #[test]
    fn a_login_that_will_not_work_as_expected_is_reported() {
        for (variables, password, note) in [
            (&[("DEFAULT_USER", "app"), ("DEFAULT_PASS", "")][..], "", "nobody can log in"),
            (&[("DEFAULT_USER", "app")], "guest", "has the password guest"),
            (&[("DEFAULT_USER", "guest"), ("DEFAULT_PASS", "x")], "x", "only from localhost"),
        ] {
            let config = load(variables, &[]);
            assert_eq!(config.defaults.password, password);
            assert!(config.notes[0].contains(note), "{:?}", config.notes);
        }
    }

    #[test]
    fn other_variables_change_nothing_and_are_reported_without_their_values() {
        let config = load(&[("NODENAME", "rabbit@mq"), ("NODE_PORT", "5673"), ("PID_FILE", "/run/mq")], &[]);
        assert_eq!(Table::try_from(&config).unwrap(), Table::try_from(load(&[], &[])).unwrap());
        let expected = [
            "RABBITMQ_NODENAME is ignored: set node.name (QUORATE_NODE_NAME) instead",
            "RABBITMQ_NODE_PORT is ignored: set listen.amqp (QUORATE_LISTEN_AMQP) instead",
            "these variables of RabbitMQ have no equivalent and are ignored: RABBITMQ_PID_FILE",
        ];
        assert_eq!(config.notes, expected);
    }

    #[test]
    fn service_links_are_not_reported() {
        let links = [
            ("SERVICE_HOST", "10.0.0.1"),
            ("SERVICE_PORT_AMQP", "5672"),
            ("PORT", "tcp://10.0.0.1:5672"),
            ("NODE_PORT", "tcp://10.0.0.1:5672"),
            ("PORT_5672_TCP_ADDR", "10.0.0.1"),
        ];
        assert_eq!(load(&links, &[]).notes, Vec::<String>::new());
    }

    #[test]
    fn every_replacement_is_a_setting() {
        for (setting, _) in REPLACED {
            assert!(KEYS.iter().any(|key| key.name == *setting), "{setting}");
        }
    }
}
