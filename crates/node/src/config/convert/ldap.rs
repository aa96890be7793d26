//! Converts `auth_ldap` into `[[ldap]]`.

use toml::{Table, Value};

use super::{
    backends::{insert, named, take_timeout, take_verification},
    conversion::Conversion,
    listeners,
    source::Source,
};

/// The part of a DN that the operator has to replace. It matches no entry, so it lets nobody in.
const PLACEHOLDER: &str = "dc=REPLACE-ME";

/// Returns the section. `authorizes` is set if LDAP also decides what its users may do.
pub(super) fn section(conversion: &mut Conversion, file: &mut Table, authorizes: bool) -> Table {
    let mut section = named("ldap");
    servers(conversion, file, &mut section);
    users(conversion, &mut section);
    if let Some(base) = conversion.source.take("auth_ldap.group_lookup_base") {
        insert(&mut section, "group_base", Some(base));
        insert(&mut section, "nested_groups", Some(true));
    }
    // RabbitMQ's queries are usually in advanced.config, so their absence does not mean that everything is allowed.
    if authorizes {
        let group = format!("cn=messaging,{PLACEHOLDER}");
        let rule = [("group", group.as_str()), ("vhost", "*"), ("configure", ".*"), ("write", ".*"), ("read", ".*")];
        let rule: Table = rule.into_iter().map(|(key, value)| (key.to_owned(), Value::from(value))).collect();
        insert(&mut section, "rule", Some(vec![rule]));
        conversion.check(
            "no LDAP user can log in until you complete [[ldap.rule]] in the back ends' file, which replaces the queries",
        );
    }
    section
}

fn servers(conversion: &mut Conversion, file: &mut Table, section: &mut Table) {
    let source = &mut conversion.source;
    let port = source.parse("auth_ldap.port", "a port").unwrap_or(389);
    let has_tls = source.switch("auth_ldap.use_ssl") == Some(true);
    let has_starttls = source.switch("auth_ldap.use_starttls") == Some(true) && !has_tls;
    let mut servers = Vec::new();
    for (key, host) in source.list("auth_ldap.servers") {
        match listeners::join(&host, port) {
            Some(address) => servers.push(format!("{}://{address}", if has_tls { "ldaps" } else { "ldap" })),
            None => source.reject(&key, "it must be a host name or an IP address"),
        }
    }
    insert(section, "servers", Some(servers));
    insert(section, "starttls", has_starttls.then_some(true));
    for (theirs, ours) in [("cacertfile", "ca"), ("certfile", "certificate"), ("keyfile", "key")] {
        let path = source.take(&format!("auth_ldap.ssl_options.{theirs}"));
        insert(section, ours, path.filter(|_| has_tls || has_starttls));
    }
    take_verification(source, "auth_ldap.ssl_options");
    take_timeout(source, file, "auth_ldap.timeout");
    if !has_tls && !has_starttls {
        insert(file, "allow_plain_ldap", Some(true));
        conversion.check("allow_plain_ldap is set in the back ends' file: passwords are sent to LDAP without TLS");
    }
}

/// Adds how a user's entry is found, and the account that searches.
fn users(conversion: &mut Conversion, section: &mut Table) {
    let source = &mut conversion.source;
    let (mut base, mut attribute) =
        (source.take("auth_ldap.dn_lookup_base"), source.take("auth_ldap.dn_lookup_attribute"));
    let (lookup, other) = (account(source, "auth_ldap.dn_lookup_bind"), account(source, "auth_ldap.other_bind"));
    source.take("auth_ldap.other_bind");
    let is_anonymous = source.take("auth_ldap.dn_lookup_bind").is_some_and(|bind| bind == "anon");
    let searches_first = base.is_some() && attribute.is_some() && (lookup.is_some() || is_anonymous);
    if lookup.is_some() && other.is_some() && lookup != other {
        source.reject("auth_ldap.other_bind.user_dn", "all searches use one account, which is that of dn_lookup_bind");
    }
    if let Some((dn, password)) = lookup.or(other) {
        insert(section, "bind_dn", Some(dn));
        insert(section, "bind_password", Some(password.unwrap_or_else(|| "REPLACE-ME".to_owned())));
    }

    let mut pattern = "{username}".to_owned();
    for key in ["auth_ldap.user_dn_pattern", "auth_ldap.user_bind_pattern"] {
        match source.take(key).map(|theirs| theirs.replace("${username}", "{username}")) {
            Some(ours) if ours.contains("${") => source.reject(key, "only ${username} is supported in a pattern"),
            Some(ours) => pattern = ours,
            None => {}
        }
    }
    if !searches_first && !pattern.contains("={username},") && (base.is_none() || attribute.is_none()) {
        conversion
            .check("complete user_base and user_attribute in the back ends' file, which find a user's LDAP entry");
        base.get_or_insert_with(|| PLACEHOLDER.to_owned());
        attribute.get_or_insert_with(|| "sAMAccountName".to_owned());
    }
    insert(section, "user_dn_pattern", (!searches_first).then_some(pattern));
    insert(section, "user_base", base);
    insert(section, "user_attribute", attribute);
}

/// Takes the DN of an account, and its password if that can be used.
fn account(source: &mut Source, prefix: &str) -> Option<(String, Option<String>)> {
    Some((source.take(&format!("{prefix}.user_dn"))?, source.take(&format!("{prefix}.password"))))
}
