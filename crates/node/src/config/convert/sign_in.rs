//! Converts `management.oauth_*` and `management.disable_basic_auth`.

use identity::Chain;
use toml::{Table, Value};

use super::{
    backends::insert,
    conversion::Conversion,
    source::{Source, unescaped},
};

const ROOT: &str = "management";
const ENABLED: &str = "management.oauth_enabled";
const SERVERS: &str = "management.oauth_resource_servers";
const NO_PASSWORDS: &str = "management.disable_basic_auth";
const NO_PASSWORD_FORM: &str = "management.oauth_disable_basic_auth";

/// The settings of a provider whose names and values stay the same.
const TEXTS: [&str; 5] = [
    "management.oauth_client_id",
    "management.oauth_client_secret",
    "management.oauth_scopes",
    "management.oauth_provider_url",
    "management.oauth_metadata_url",
];

/// Those that have a key for each parameter in RabbitMQ, and are a URL query here.
const QUERIES: [&str; 2] = ["management.oauth_authorization_endpoint_params", "management.oauth_token_endpoint_params"];

/// Settings of which only one value is supported: key, value, and the reason for rejecting others.
const FIXED: [(&str, &str, &str); 2] = [
    ("oauth_response_type", "code", "the UI always uses the authorization code flow with PKCE"),
    ("oauth_initiated_logon_type", "sp_initiated", "a sign-in starts in the UI: link to it from the provider's portal"),
];

/// Converts the settings of this module, given the converted file of back ends.
pub(super) fn convert(conversion: &mut Conversion, backends: &str) -> anyhow::Result<()> {
    if conversion.source.switch(NO_PASSWORDS) == Some(true) {
        conversion.set(NO_PASSWORDS, true);
    }
    if conversion.source.switch(ENABLED) != Some(true) {
        return Ok(());
    }
    let file: Table = toml::from_str(backends)?;
    let sections = file.get("oauth2").and_then(Value::as_array).map(Vec::as_slice).unwrap_or_default();
    let providers: Vec<Table> = sections.iter().filter_map(|section| provider(conversion, section)).collect();
    match providers.as_slice() {
        [] => {
            let reason = "no OAuth 2.0 back end has both a client id and an issuer, so there is no single sign-on";
            conversion.source.reject(ENABLED, reason);
            if conversion.load()?.management.disable_basic_auth {
                conversion
                    .check("nobody can log in to the UI until you set up single sign-on, or remove disable_basic_auth");
            }
            return Ok(());
        }
        [only] if sections.len() == 1 && !only.contains_key("label") => {
            for name in TEXTS.into_iter().chain(QUERIES) {
                if let Some(value) = only.get(key_of(name)) {
                    conversion.set(name, value.clone());
                }
            }
        }
        _ => conversion.set(SERVERS, providers),
    }
    conversion.set(ENABLED, true);
    if let Some(is_hidden) = conversion.source.switch(NO_PASSWORD_FORM) {
        conversion.set(NO_PASSWORD_FORM, is_hidden);
    }
    conversion.check(
        "register the UI's own URL, with its final slash, as a redirect URI for sign-in and sign-out at the OpenID provider",
    );
    conversion.check("if the provider needs audience or resource, set it in oauth_authorization_endpoint_params");
    // A file of back ends that does not load is in the report already.
    if let Ok(chain) = Chain::parse(backends)
        && let Err(error) = conversion.load()?.management.login_methods(&chain)
    {
        conversion.check(format!("a node would refuse to start: {error}"));
    }
    Ok(())
}

/// Returns the entry of `oauth_resource_servers` for an `[[oauth2]]` section, if users can sign in there.
fn provider(conversion: &mut Conversion, section: &Value) -> Option<Table> {
    let id = section.get("resource_server_id")?.as_str()?;
    let source = &mut conversion.source;
    let mut entry = Table::new();
    insert(&mut entry, "name", section.get("name").cloned());
    let own = prefix_of(source, id);
    if let Some(prefix) = &own {
        if source.switch(&format!("{prefix}.disabled")) == Some(true) {
            return None;
        }
        insert(&mut entry, "label", source.take(&format!("{prefix}.label")).or_else(|| Some(id.to_owned())));
    }
    let mut starts_in_portal = take_settings(source, ROOT, &mut entry);
    if let Some(prefix) = &own {
        if source.has(&format!("{prefix}.oauth_client_id")) {
            // The common secret belongs to another client.
            entry.remove("oauth_client_secret");
        }
        starts_in_portal |= take_settings(source, prefix, &mut entry);
    }
    if starts_in_portal {
        // RabbitMQ's setting then names that portal.
        entry.remove("oauth_provider_url");
    }
    let has_issuer = section.get("issuer").is_some() || entry.contains_key("oauth_provider_url");
    if !has_issuer || !entry.contains_key("oauth_client_id") {
        conversion.check(format!("the UI offers no sign-in for {id}, which lacks an oauth_client_id or an issuer"));
        return None;
    }
    Some(entry)
}

/// Returns the start of the keys that apply only to the resource server with this id.
fn prefix_of(source: &mut Source, id: &str) -> Option<String> {
    for name in source.children(SERVERS) {
        let key = format!("{SERVERS}.{name}.id");
        if source.take_if(&key, id) || (!source.has(&key) && unescaped(&name) == id) {
            return Some(format!("{SERVERS}.{name}"));
        }
    }
    None
}

/// Lays the settings below `prefix` over those in `entry`. Returns whether they let a sign-in start in a portal.
fn take_settings(source: &mut Source, prefix: &str, entry: &mut Table) -> bool {
    let mut starts_in_portal = false;
    for key in TEXTS.map(key_of) {
        insert(entry, key, source.take(&format!("{prefix}.{key}")));
    }
    for key in QUERIES.map(key_of) {
        insert(entry, key, take_query(source, &format!("{prefix}.{key}")));
    }
    for (key, supported, reason) in FIXED {
        let key = format!("{prefix}.{key}");
        if !source.take_if(&key, supported) {
            starts_in_portal |= supported == "sp_initiated" && source.has(&key);
            source.reject(&key, reason);
        }
    }
    starts_in_portal
}

/// Takes the parameters `PREFIX.NAME`. Escapes only what would change their meaning, so that URLs stay readable.
fn take_query(source: &mut Source, prefix: &str) -> Option<String> {
    let mut pairs = Vec::new();
    for name in source.children(prefix) {
        if let Some(value) = source.take(&format!("{prefix}.{name}")) {
            let value = value.replace('%', "%25").replace('&', "%26").replace('+', "%2B");
            pairs.push(format!("{}={value}", unescaped(&name)));
        }
    }
    (!pairs.is_empty()).then(|| pairs.join("&"))
}

fn key_of(setting: &str) -> &str {
    setting.trim_start_matches("management.")
}
