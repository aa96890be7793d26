//! Logs and errors for people: to standard error, one line each; and the audit log, to a file of its own if one is set. The last
//! lines that matter stay in memory.

mod audit_file;
mod events;

use std::io::IsTerminal;

use anyhow::{Context, bail};
use tracing::Subscriber;
use tracing_subscriber::{
    EnvFilter, Layer,
    filter::{FilterExt, FilterFn, LevelFilter, filter_fn},
    layer::{Filter, SubscriberExt},
    registry::LookupSpan,
    reload,
    util::SubscriberInitExt,
};

use self::audit_file::AuditFile;
use crate::config::{self, LogSection};

/// Words of other programs for levels, and ours.
const LEVELS: [(&str, &str); 10] = [
    ("alert", "error"),
    ("emergency", "error"),
    ("warning", "warn"),
    ("err", "error"),
    ("critical", "error"),
    ("fatal", "error"),
    ("notice", "info"),
    ("information", "info"),
    ("verbose", "debug"),
    ("none", "off"),
];
/// These libraries log every frame between nodes at `debug`.
const QUIET_LIBRARIES: &str = "h2=info,hyper=info,tonic=info,tower=info";
/// What logs: our parts, and the libraries that may have something to say.
const TARGETS: [&str; 62] = [
    "allocator",
    "amqp091_client",
    "amqp10_client",
    "amqp10_codec",
    "amqp10_connection",
    "amqp_codec",
    "amqp_connection",
    "amqp_server",
    telemetry::audit::TARGET,
    "api_documents",
    "archive",
    "auth",
    "axum",
    "broker",
    "broker_core",
    "capabilities",
    "certs",
    "ctl",
    "filter",
    "h2",
    "hyper",
    "hyper_util",
    "identity",
    "kubernetes",
    "links",
    "management",
    "message",
    "metadata",
    "mio",
    "mqtt_codec",
    "openraft",
    "origin",
    "packaging",
    "page",
    "patterns",
    "perf",
    "proto",
    "protocol_amqp091",
    "protocol_amqp10",
    "protocol_mqtt",
    "protocol_stomp",
    "protocol_stream",
    "protocol_zeromq",
    "queue",
    "quorate",
    "replication",
    "replication_core",
    "routing",
    "stomp_codec",
    "storage",
    "stream",
    "stream_codec",
    "telemetry",
    "test_streams",
    "test_support",
    "tls",
    "tokio",
    "tonic",
    "tower",
    "types",
    "xtask",
    "zmtp_codec",
];

/// Starts logging at the configured level (`info`, or a filter such as `info,replication=debug`).
pub(crate) fn start(filter: &str, json: bool) -> anyhow::Result<()> {
    let filter = parse(filter)?;
    let builder = tracing_subscriber::fmt().with_env_filter(filter).with_writer(std::io::stderr);
    if json {
        builder.json().init();
    } else {
        builder.with_ansi(std::io::stderr().is_terminal()).init();
    }
    Ok(())
}

/// Starts a node's logs as its settings say.
pub(crate) fn start_node(log: &LogSection) -> anyhow::Result<()> {
    let filter = changeable(&log.filter)?;
    let audit = match log.audit.as_os_str().is_empty() {
        true => None,
        false => {
            let file = AuditFile::open(&log.audit);
            let file = file.with_context(|| format!("log.audit: cannot write to '{}'", log.audit.display()))?;
            Some(audit_layer(file, log.json))
        }
    };
    let stderr = tracing_subscriber::fmt::layer().with_writer(std::io::stderr);
    let stderr = if log.json {
        stderr.json().with_filter(filter).boxed()
    } else {
        stderr.with_ansi(std::io::stderr().is_terminal()).with_filter(filter).boxed()
    };
    tracing_subscriber::registry().with(stderr).with(audit).with(events::layer()).init();
    Ok(())
}

/// Returns the filter of the node's log, and lets administrators change it. The entries of the audit log keep the configured
/// filter, so that nobody can turn them off through the API.
fn changeable<S: Subscriber>(configured: &str) -> anyhow::Result<impl Filter<S> + use<S>> {
    let (current, handle) = reload::Layer::<_, S>::new(parse(configured)?);
    let at_start = configured.to_owned();
    telemetry::log_filter::install(configured, move |wanted| {
        let wanted = completed(wanted, &at_start);
        handle.reload(parse(&wanted).map_err(|error| format!("{error:#}"))?).map_err(|error| error.to_string())?;
        Ok(wanted)
    });
    let of_audit = |is_wanted: bool| {
        // Without a hint, the levels that no filter wants would not be skipped early.
        filter_fn(move |metadata| (metadata.target() == telemetry::audit::TARGET) == is_wanted)
            .with_max_level_hint(LevelFilter::TRACE)
    };
    Ok(current.and(of_audit(false)).or(parse(configured)?.and(of_audit(true))))
}

/// Adds the configured levels that a filter does not replace, so that naming one module silences no other. Keeps libraries
/// from flooding the log.
fn completed(wanted: &str, configured: &str) -> String {
    /// A mere level is that of all modules.
    fn target(part: &str) -> &str {
        if level(part).is_some() { "" } else { part.rsplit_once('=').map_or(part, |(target, _)| target.trim()) }
    }
    if wanted == configured {
        return wanted.to_owned();
    }
    let mut all: Vec<&str> = parts(wanted).collect();
    let is_verbose = all.iter().any(|part| part.parse().is_ok_and(|level: LevelFilter| level > LevelFilter::INFO));
    for part in parts(configured).chain(parts(QUIET_LIBRARIES).filter(|_| is_verbose)) {
        if !all.iter().any(|known| target(known) == target(part)) {
            all.push(part);
        }
    }
    all.join(",")
}

/// Splits a filter, and gives a mere level the library's word.
fn parts(filter: &str) -> impl Iterator<Item = &str> {
    filter.split([',', ';']).map(str::trim).filter(|part| !part.is_empty()).map(|part| level(part).unwrap_or(part))
}

/// Writes the entries of the audit log to its file, whatever the filter of the node's log is.
fn audit_layer<S>(file: AuditFile, json: bool) -> Box<dyn Layer<S> + Send + Sync>
where
    S: Subscriber + for<'a> LookupSpan<'a>,
{
    let is_audit: FilterFn = filter_fn(|metadata| metadata.target() == telemetry::audit::TARGET);
    let layer = tracing_subscriber::fmt::layer().with_writer(file).with_ansi(false);
    if json { layer.json().with_filter(is_audit).boxed() } else { layer.with_filter(is_audit).boxed() }
}

fn parse(filter: &str) -> anyhow::Result<EnvFilter> {
    let understood = understood(filter).with_context(|| format!("invalid log filter '{filter}'"))?;
    let parsed = EnvFilter::try_new(understood).with_context(|| format!("invalid log filter '{filter}'"))?;
    // At its lower levels the HTTP client logs URLs and requests, with the passwords and tokens in them.
    // The LDAP client repeats every failure that its back end reports, without naming the server.
    Ok(parsed.add_directive("ureq=off".parse()?).add_directive("ldap3=off".parse()?))
}

/// The filter in the words of the library. It would take a word that it does not know for a part of the program that logs alone, so that
/// all others say nothing.
fn understood(filter: &str) -> anyhow::Result<String> {
    // Filters by spans have a syntax of their own.
    if filter.contains(['[', '{']) {
        return Ok(filter.to_owned());
    }
    let parts: Vec<_> = parts(filter).map(directive).collect::<anyhow::Result<_>>()?;
    Ok(parts.into_iter().flat_map(with_moved_modules).collect::<Vec<_>>().join(","))
}

/// Applies a directive for a module of `broker` or `replication` to where that module is. These targets alone are prefixes of
/// `broker_core` and `replication_core`, and need no translation.
fn with_moved_modules(directive: String) -> Vec<String> {
    if let Some(module) = directive.strip_prefix("replication::") {
        let moved = match module.strip_prefix("node") {
            Some(rest) => format!("replication_core::host{rest}"),
            None => format!("replication_core::{module}"),
        };
        return vec![directive, moved];
    }
    let Some(module) = directive.strip_prefix("broker::") else { return vec![directive] };
    match module.strip_prefix("connection") {
        Some(rest) => vec![format!("broker_core::client{rest}"), format!("broker_core::session{rest}")],
        None => vec![format!("broker_core::{module}")],
    }
}

fn directive(text: &str) -> anyhow::Result<String> {
    let Some((target, wanted)) = text.split_once('=') else {
        return match level(text) {
            Some(level) => Ok(level.to_owned()),
            None if text.contains("::") || TARGETS.contains(&text) => Ok(text.to_owned()),
            None => bail!(
                "'{text}' is not a log level; use off, error, warn, info, debug or trace, or set the level of one module, such as replication=debug"
            ),
        };
    };
    let level = level(wanted.trim())
        .with_context(|| format!("'{wanted}' is not a log level; use off, error, warn, info, debug or trace"))?;
    let target = target.trim().replace('-', "_");
    if let Some(known) = TARGETS.iter().find(|known| target != **known && config::is_slip(&target, known))
        && !TARGETS.contains(&target.as_str())
    {
        bail!("unknown log target '{target}', did you mean {known}?");
    }
    Ok(format!("{target}={level}"))
}

/// The library's word for a level.
fn level(word: &str) -> Option<&str> {
    let other = LEVELS.iter().find(|(other, _)| word.eq_ignore_ascii_case(other));
    other.map(|(_, level)| *level).or_else(|| word.parse::<LevelFilter>().is_ok().then_some(word))
}

/// Tells on standard error why the program ends.
#[expect(clippy::print_stderr, reason = "the last words of a command line tool")]
pub(crate) fn report(error: &anyhow::Error) {
    eprintln!("quorate: {error:#}");
}

#[cfg(test)]
mod tests {
    use std::{fs, path::Path};

    use telemetry::audit::{self, Who};

    use super::*;

    #[test]
    fn levels_are_taken_in_the_words_of_other_programs() {
        for (written, expected) in [
            ("warning", "warn"),
            ("WARNING", "warn"),
            ("info", "info"),
            ("None", "off"),
            ("info; replication = debug", "info,replication=debug"),
            ("info,amqp-server=critical", "info,amqp_server=error"),
            ("replication::node", "replication::node,replication_core::host"),
            ("replication::raft=debug", "replication::raft=debug,replication_core::raft=debug"),
            ("broker", "broker"),
            ("broker::dead_letter=debug", "broker_core::dead_letter=debug"),
            ("broker::connection::log=warn", "broker_core::client::log=warn,broker_core::session::log=warn"),
            ("info,broker[session{user=\"a\"}]=trace", "info,broker[session{user=\"a\"}]=trace"),
            ("", ""),
        ] {
            assert_eq!(understood(written).unwrap(), expected, "{written}");
        }
    }

    #[test]
    fn a_word_that_would_turn_the_log_off_is_refused() {
        for (written, said) in [
            ("quiet", "'quiet' is not a log level"),
            ("inof", "off, error, warn"),
            ("info,broker=lots", "'lots' is not a log level"),
            ("info,replicaton=debug", "did you mean replication"),
        ] {
            let error = understood(written).unwrap_err().to_string();
            assert!(error.contains(said), "{written}: {error}");
        }
    }

    #[test]
    fn a_change_keeps_the_configured_levels_that_it_does_not_name() {
        for (wanted, expected) in [
            ("replication=debug", "replication=debug,info,openraft=error"),
            ("warning", "warn,openraft=error"),
            ("error;openraft=info", "error,openraft=info"),
            ("debug,h2=trace", "debug,h2=trace,openraft=error,hyper=info,tonic=info,tower=info"),
            ("broker[session{a=1,b=2}]=trace", "broker[session{a=1,b=2}]=trace,info,openraft=error"),
        ] {
            assert_eq!(completed(wanted, "info,openraft=error"), expected);
        }
    }

    #[test]
    fn the_http_client_is_silent_even_at_the_level_trace() {
        tracing::subscriber::with_default(tracing_subscriber::registry().with(parse("trace").unwrap()), || {
            assert!(tracing::enabled!(target: "identity", tracing::Level::TRACE));
            assert!(!tracing::enabled!(target: "ureq_proto::util", tracing::Level::TRACE));
        });
    }

    #[test]
    fn a_changed_level_applies_at_once_but_not_to_the_audit_log() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("log");
        let layer = tracing_subscriber::fmt::layer().with_writer(AuditFile::open(&path).unwrap());
        let layer = layer.with_filter(changeable("info,openraft=error").unwrap());
        tracing::subscriber::with_default(tracing_subscriber::registry().with(layer), || {
            for (step, filter) in [("first", Some("debug")), ("second", Some("none")), ("third", None)] {
                telemetry::log_filter::set(filter).unwrap();
                telemetry::log_filter::set(Some("inof")).unwrap_err();
                tracing::debug!(target: "broker_core", step, "detail");
                tracing::info!(target: "broker_core", step, "news");
                tracing::info!(target: "openraft", step, "noise");
                tracing::debug!(target: "h2::codec", step, "noise");
                audit::changed(&Who::node(), "change", step, Ok(()));
            }
        });
        let text = fs::read_to_string(path).unwrap();
        let counts = ["first", "second", "third", "noise"].map(|word| text.matches(word).count());
        assert_eq!(counts, [3, 1, 2, 0], "{text}");
    }

    #[test]
    fn all_parts_of_the_program_can_be_named() {
        for part in fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("..")).unwrap() {
            let name = part.unwrap().file_name().into_string().unwrap().replace('-', "_");
            assert!(name == "node" || TARGETS.contains(&name.as_str()), "{name}");
        }
    }

    /// Writes one entry and one line of the ordinary log, and returns the file's content.
    fn written(path: &Path, json: bool) -> String {
        let subscriber = tracing_subscriber::registry().with(audit_layer(AuditFile::open(path).unwrap(), json));
        tracing::subscriber::with_default(subscriber, || {
            let who = Who::http(b"eve\n2026-01-01T00:00:00Z  INFO audit: forged", "10.0.0.7:1".parse().unwrap());
            audit::changed(&who, "delete user", "bob", Ok(()));
            tracing::info!("something else");
        });
        fs::read_to_string(path).unwrap()
    }

    #[test]
    fn the_audit_logs_file_has_its_entries_alone_a_line_each() {
        let folder = tempfile::tempdir().unwrap();
        let text = written(&folder.path().join("text"), false);
        let entry = r#" INFO audit: change user="eve\n2026-01-01T00:00:00Z  INFO audit: forged" remote=10.0.0.7:1 protocol="http" action="delete user" detail="bob" outcome="ok""#;
        assert!(text.ends_with(&format!("{entry}\n")), "{text}");
        assert_eq!(text.lines().count(), 1, "{text}");

        let json = written(&folder.path().join("json"), true);
        let entry: serde_json::Value = serde_json::from_str(&json).unwrap();
        assert_eq!(json.lines().count(), 1, "{json}");
        assert_eq!(entry["target"], "audit");
        assert_eq!(entry["fields"]["user"], "eve\n2026-01-01T00:00:00Z  INFO audit: forged");
        assert_eq!(entry["fields"]["outcome"], "ok");
    }
}
