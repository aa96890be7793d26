//! Converts `auth_oauth2` into one `[[oauth2]]` for each resource server.

use toml::Table;

use super::{
    backends::{insert, insert_url, named, take_ca},
    conversion::Conversion,
    source::{Source, unescaped},
};

const ROOT: &str = "auth_oauth2";

/// Returns the sections of the main resource server and of those in `resource_servers`.
pub(super) fn sections(conversion: &mut Conversion, file: &mut Table) -> Vec<Table> {
    let source = &mut conversion.source;
    let main = source.take("auth_oauth2.resource_server_id");
    let mut servers: Vec<_> = main.map(|id| ("oauth2".to_owned(), id, ROOT.to_owned())).into_iter().collect();
    for name in source.children("auth_oauth2.resource_servers") {
        let prefix = format!("auth_oauth2.resource_servers.{name}");
        let id = source.take(&format!("{prefix}.id")).unwrap_or_else(|| unescaped(&name));
        servers.push((format!("oauth2-{}", unescaped(&name)), id, prefix));
    }
    if servers.is_empty() {
        conversion.check("OAuth 2.0 was not converted, because auth_oauth2.resource_server_id is missing");
    }
    let mut sections = Vec::new();
    for (name, id, prefix) in servers {
        let mut section = named(&name);
        insert(&mut section, "resource_server_id", Some(id));
        resource_server(&mut conversion.source, &mut section, &prefix);
        let provider = conversion.source.take(&format!("{prefix}.oauth_provider_id"));
        let provider = provider.or_else(|| conversion.source.take("auth_oauth2.default_oauth_provider"));
        let provider = provider.map_or_else(|| ROOT.to_owned(), |id| format!("auth_oauth2.oauth_providers.{id}"));
        keys(conversion, file, &mut section, &provider);
        sections.push(section);
    }
    if sections.windows(2).any(|pair| pair[0].get("issuer") != pair[1].get("issuer")) {
        conversion.check("set a username_prefix for each issuer, or one can impersonate the users of another");
    }
    if sections.iter().any(|section| section.contains_key("issuer")) {
        conversion
            .check("a token's iss must equal issuer: list other values in accepted_issuers in the back ends' file");
    }
    sections
}

/// Adds the settings for scopes and claims. A resource server inherits those that it does not set.
fn resource_server(source: &mut Source, section: &mut Table, prefix: &str) {
    let inherited = |source: &Source, key: &str| {
        let own = format!("{prefix}.{key}");
        if source.has(&own) || !source.children(&own).is_empty() { own } else { format!("{ROOT}.{key}") }
    };
    for key in ["scope_prefix", "additional_scopes_key"] {
        let theirs = inherited(source, key);
        insert(section, key, source.take(&theirs));
    }
    let theirs = inherited(source, "verify_aud");
    insert(section, "verify_aud", source.switch(&theirs));
    let theirs = inherited(source, "preferred_username_claims");
    let claims: Vec<_> = source.list(&theirs).into_iter().map(|(_, claim)| claim).collect();
    insert(section, "preferred_username_claims", Some(claims).filter(|claims| !claims.is_empty()));

    let (theirs, mut aliases) = (inherited(source, "scope_aliases"), Table::new());
    for name in source.children(&theirs) {
        let key = format!("{theirs}.{name}");
        match source.take(&format!("{key}.alias")) {
            Some(alias) => insert(&mut aliases, &alias, source.take(&format!("{key}.scope"))),
            None => insert(&mut aliases, &unescaped(&name), source.take(&key)),
        }
    }
    insert(section, "scope_aliases", Some(aliases).filter(|aliases| !aliases.is_empty()));
}

/// Adds the issuer, its keys and their algorithms.
fn keys(conversion: &mut Conversion, file: &mut Table, section: &mut Table, provider: &str) {
    for (theirs, ours) in [("issuer", "issuer"), ("jwks_url", "jwks_uri"), ("jwks_uri", "jwks_uri")] {
        let url = conversion.source.take(&format!("{provider}.{theirs}"));
        insert_url(conversion, file, section, ours, url);
    }
    let source = &mut conversion.source;
    take_ca(source, file, &format!("{provider}.https"));
    let (prefix, mut signing_keys) = (format!("{provider}.signing_keys"), Table::new());
    for id in source.children(&prefix) {
        insert(&mut signing_keys, &unescaped(&id), source.take(&format!("{prefix}.{id}")));
    }
    insert(section, "signing_keys", Some(signing_keys).filter(|keys| !keys.is_empty()));
    source.take(&format!("{provider}.default_key"));

    let prefix = format!("{provider}.algorithms");
    let mut algorithms = Vec::new();
    for (key, algorithm) in source.list(&prefix) {
        if algorithm.starts_with("HS") {
            source.reject(&key, "tokens that are signed with a shared secret are not supported");
        } else {
            algorithms.push(algorithm);
        }
    }
    insert(section, "algorithms", (!source.children(&prefix).is_empty()).then_some(algorithms));
}
