//! Converts the chain `auth_backends` into the file of login back ends.

use std::collections::BTreeMap;

use identity::Chain;
use toml::{Table, Value};

use super::{conversion::Conversion, ldap, oauth2, source::Source};

const INTERNAL: &str = "internal";
const HTTP: &str = "http";
/// RabbitMQ's default of `auth_cache.cache_ttl`. Unit: milliseconds.
const CACHE_TTL_MS: u32 = 15_000;

/// The back ends of one position in RabbitMQ's chain.
#[derive(Debug)]
struct Link {
    authenticates: String,
    authorizes: String,
}

/// Returns the text of the file, or `None` if there are only internal users.
pub(super) fn convert(conversion: &mut Conversion) -> anyhow::Result<Option<String>> {
    let mut file = Table::new();
    let chain = chain(conversion, &mut file);
    if !chain.is_empty() && !chain.contains_key(INTERNAL) {
        conversion.check("internal users can always log in: delete those that should not, such as guest");
    }
    if chain.get(INTERNAL).is_some_and(|authorizes| authorizes == HTTP) {
        file.insert(
            INTERNAL.to_owned(),
            Value::from(Table::from_iter([("authorize_by".to_owned(), Value::from(HTTP))])),
        );
    }
    for kind in ["oauth2", "ldap", HTTP] {
        let authorizes = chain.get(kind).map(String::as_str);
        let authorize_by = authorizes.filter(|authorizes| *authorizes != kind);
        let mut sections = match (kind, authorizes) {
            ("oauth2", Some(_)) => oauth2::sections(conversion, &mut file),
            ("ldap", Some(_)) => vec![ldap::section(conversion, &mut file, authorize_by.is_none())],
            (HTTP, _) if authorizes.is_some() || chain.values().any(|authorizes| authorizes == HTTP) => {
                vec![http(conversion, &mut file, authorizes.is_some())]
            }
            _ => continue,
        };
        for section in &mut sections {
            insert(section, "authorize_by", authorize_by);
        }
        insert(&mut file, kind, Some(sections).filter(|sections| !sections.is_empty()));
    }
    if !["oauth2", "ldap", HTTP].iter().any(|kind| file.contains_key(*kind)) {
        return Ok(None);
    }
    let text = format!("# Login back ends, converted from RabbitMQ's configuration.\n{}", toml::to_string(&file)?);
    if let Err(why) = Chain::parse(&text) {
        conversion.check(format!("a node on this machine could not use the back ends' file: {why}"));
    }
    conversion.check("the node's user must be able to read auth.backends_file, and the files that it names");
    if !file.contains_key("cache_s") {
        conversion.check("logins through back ends are cached: cache_s in the back ends' file sets for how long");
    }
    Ok(Some(text))
}

/// Returns the back end that authorizes for each one that authenticates.
fn chain(conversion: &mut Conversion, file: &mut Table) -> BTreeMap<String, String> {
    let mut chain: BTreeMap<String, String> = BTreeMap::new();
    for position in conversion.source.children("auth_backends") {
        let (source, key) = (&mut conversion.source, format!("auth_backends.{position}"));
        let Some(mut found) = link(source, &key) else { continue };
        if (found.authenticates == "cache" || found.authorizes == "cache")
            && let Some(cached) = link(source, "auth_cache.cached_backend")
        {
            let resolved = |own: String, cached: String| if own == "cache" { cached } else { own };
            found = Link {
                authenticates: resolved(found.authenticates, cached.authenticates),
                authorizes: resolved(found.authorizes, cached.authorizes),
            };
            let ttl_ms = source.parse("auth_cache.cache_ttl", "a number of milliseconds").unwrap_or(CACHE_TTL_MS);
            insert(file, "cache_s", Some(seconds(ttl_ms)));
        }
        let Link { authenticates, authorizes } = found;
        let problem = if ![INTERNAL, HTTP, "oauth2", "ldap"].contains(&authenticates.as_str()) {
            format!("there is no back end {authenticates}")
        } else if ![INTERNAL, HTTP, authenticates.as_str()].contains(&authorizes.as_str()) {
            format!("{authorizes} cannot authorize the users of {authenticates}; only internal and http can")
        } else if chain.get(&authenticates).is_some_and(|first| *first != authorizes) {
            format!("{authenticates} is earlier in the chain with other authorization")
        } else {
            chain.insert(authenticates, authorizes);
            continue;
        };
        for suffix in ["", ".authn", ".authz"] {
            source.reject(&format!("{key}{suffix}"), problem.as_str());
        }
    }
    chain
}

/// Takes `KEY`, or `KEY.authn` and `KEY.authz`. If only one of those is set, it does both.
fn link(source: &mut Source, key: &str) -> Option<Link> {
    let [both, authenticates, authorizes] = ["", ".authn", ".authz"].map(|suffix| {
        let module = source.take(&format!("{key}{suffix}"))?;
        let name = module.trim_start_matches("rabbit_auth_backend_");
        Some(if name == "oauth" { "oauth2" } else { name }.to_owned())
    });
    let authorizes = authorizes.or_else(|| both.clone());
    let authenticates = authenticates.or(both).or_else(|| authorizes.clone())?;
    Some(Link { authorizes: authorizes.unwrap_or_else(|| authenticates.clone()), authenticates })
}

/// Returns `[[http]]`. Without `user_path`, it only authorizes.
fn http(conversion: &mut Conversion, file: &mut Table, authenticates: bool) -> Table {
    let mut section = named(HTTP);
    let method = conversion.source.take("auth_http.http_method").map(|method| method.to_ascii_lowercase());
    insert(&mut section, "http_method", Some(method.as_deref().unwrap_or("get")));
    for key in ["user_path", "vhost_path", "resource_path", "topic_path"] {
        let url = conversion.source.take(&format!("auth_http.{key}")).filter(|_| authenticates || key != "user_path");
        insert_url(conversion, file, &mut section, key, url);
    }
    take_timeout(&mut conversion.source, file, "auth_http.request_timeout");
    take_ca(&mut conversion.source, file, "auth_http.ssl_options");
    section
}

/// Returns a section with only its name.
pub(super) fn named(name: &str) -> Table {
    Table::from_iter([("name".to_owned(), Value::from(name))])
}

/// Inserts a value, if there is one.
pub(super) fn insert(table: &mut Table, key: &str, value: Option<impl Into<Value>>) {
    if let Some(value) = value {
        table.insert(key.to_owned(), value.into());
    }
}

/// Inserts a URL, and allows `http://` if it has no TLS.
pub(super) fn insert_url(
    conversion: &mut Conversion,
    file: &mut Table,
    section: &mut Table,
    key: &str,
    url: Option<String>,
) {
    if url.as_ref().is_some_and(|url| url.starts_with("http://")) && !file.contains_key("allow_plain_http") {
        insert(file, "allow_plain_http", Some(true));
        conversion.check("allow_plain_http is set in the back ends' file, because a back end is reached without TLS");
    }
    insert(section, key, url);
}

/// Takes a timeout in milliseconds. The back ends share the longest one.
pub(super) fn take_timeout(source: &mut Source, file: &mut Table, key: &str) {
    let Some(ms) = source.parse(key, "a number of milliseconds") else { return };
    let before = file.get("timeout_s").and_then(Value::as_integer).unwrap_or_default();
    insert(file, "timeout_s", Some(before.max(i64::from(seconds(ms)))));
}

/// Takes the CA file of a back end's TLS options, which all HTTP back ends share.
pub(super) fn take_ca(source: &mut Source, file: &mut Table, options: &str) {
    take_verification(source, options);
    let key = format!("{options}.cacertfile");
    let Some(path) = source.take(&key) else { return };
    if file.get("ca").is_some_and(|first| first.as_str() != Some(path.as_str())) {
        source.reject(&key, "the back ends share one CA file: append this file to the one in ca");
    } else {
        insert(file, "ca", Some(path));
    }
}

/// Takes the options that turn the verification of a back end's certificate on or off.
pub(super) fn take_verification(source: &mut Source, options: &str) {
    for option in ["verify", "peer_verification"] {
        let key = format!("{options}.{option}");
        if !source.take_if(&key, "verify_peer") {
            source.reject(&key, "a back end's certificate is always verified: name its CA in ca");
        }
    }
}

fn seconds(ms: u32) -> u32 {
    ms.div_ceil(1000).max(1)
}
