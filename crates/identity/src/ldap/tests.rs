//! Tests that need no directory. `clients/python/tests/test_ldap.py` logs in against OpenLDAP.

use auth::{Access, Kind, Variables};
use types::ShortStr;

use super::{directory::User, dn::Dn, *};
use crate::{Chain, Question};

const SERVER: &str = "[[ldap]]; name = 'dir'; servers = ['ldap://localhost']";
const PATTERN: &str = "user_dn_pattern = 'uid={username},dc=org'";

fn lines(text: &str) -> String {
    text.replace("; ", "\n")
}

fn granted(rule: &str, name: &str, groups: &[&str]) -> Granted {
    let rule: Rule = toml::from_str(&lines(rule)).unwrap();
    rule.check(false).unwrap();
    let user = User { name: name.to_owned(), groups: groups.iter().map(|group| Dn::parse(group).unwrap()).collect() };
    Granted::new(rule.grants(&user), &Arc::default())
}

fn reads(granted: &Granted, name: &str, vhost: &str, queue: &str) -> bool {
    let who = Variables { username: name.as_bytes(), vhost: vhost.as_bytes(), hosts: &[] };
    granted.allow(
        &who,
        &Question::Resource(Access::Read, Kind::Queue, ShortStr::truncated(queue)),
        auth::Spelling::Literal,
    )
}

#[test]
fn a_rule_needs_both_its_group_and_its_user() {
    let rule = "group = 'cn=ops,dc=org'; user = 'a*'; tags = 'monitoring'";
    for (name, group, applies) in
        [("ann", "cn=ops,dc=org", true), ("bob", "cn=ops,dc=org", false), ("ann", "cn=dev,dc=org", false)]
    {
        let granted = granted(rule, name, &[group]);
        assert_eq!(granted.tags().len(), usize::from(applies), "{name} in {group}");
        assert!(!reads(&granted, name, "/", "q"));
    }
}

#[test]
fn names_of_users_and_groups_are_literal_in_vhosts_and_patterns() {
    let own = granted("user = '*'; vhost = '{username}-*'; read = '^{username}$'", ".*", &[]);
    assert!(reads(&own, ".*", ".*-test", ".*"));
    assert!(!reads(&own, ".*", ".a-test", ".*") && !reads(&own, ".*", ".*-test", "other"));
    let groups = ["cn=mq-a,dc=org", "cn=mq-*,dc=org", "cn=b,dc=org"];
    let teams = granted("group = 'cn=mq-{vhost},dc=org'; read = '.*'", "ann", &groups);
    assert_eq!(["a", "*", "A", "b"].map(|vhost| reads(&teams, "ann", vhost, "q")), [true, true, false, false]);
}

#[test]
fn credentials_that_a_server_could_misread_are_not_sent() {
    let long = "p".repeat(PASSWORD_BYTES_MAX + 1);
    for (user, password, is_sent) in [
        ("ann lee", " p ", true),
        ("ann", "", false),
        ("ann", "\0", false),
        ("ann", long.as_str(), false),
        ("ann ", "p", false),
        ("ann\0x", "p", false),
    ] {
        let credentials = Credentials { user: ShortStr::truncated(user), password: password.to_owned().into() };
        assert_eq!(checked(&credentials).is_ok(), is_sent, "{user:?} with {password:?}");
    }
}

#[test]
fn wrong_settings_are_refused_with_their_cause() {
    let with = |more: &str| format!("{SERVER}; {PATTERN}; {more}");
    let at = |url: &str| with("authorize_by = 'internal'").replace("ldap://localhost", url);
    let rule = |more: &str| with(&format!("[[ldap.rule]]; {more}"));
    Chain::parse(&lines(&format!("allow_plain_ldap = true; {}", at("LDAP://ldap.example:389/")))).unwrap();
    for (text, said) in [
        (at("ldap://ldap.example"), "has no TLS"),
        (at("ldap.example"), "must be ldaps://HOST"),
        (at("ldaps://u:12345@ldap.example"), "must be ldaps://HOST"),
        (at("ldaps://ldap.example/dc=org"), "must be ldaps://HOST"),
        (at("ldaps://[::1]"), "use a host name"),
        (with("ca = 'ca.pem'"), "need TLS"),
        (SERVER.to_owned(), "set user_dn_pattern or user_base"),
        (format!("{SERVER}; user_dn_pattern = 'uid=ann,dc=org'"), "must contain {username}"),
        (format!("{SERVER}; user_dn_pattern = 'uid=${{username}},dc=org'"), "without $"),
        (format!("{SERVER}; user_dn_pattern = '{{username}}@example.org'"), "set user_base too"),
        (format!("{SERVER}; user_base = 'dc=org'"), "set user_attribute"),
        (with("user_filter = '(a=b'"), "not an LDAP filter"),
        (with("user_filter = '({username}=b)'"), "not an LDAP filter"),
        (with("bind_dn = 'cn=mq'"), "either bind_password or"),
        (with("bind_dn = 'cn=mq'; bind_password = ''"), "line 6: the value is empty"),
        (with("bind_dn = 'cn=mq'; bind_password = 12345"), "line 6: the value must be a string"),
        (with("nested_groups = true"), "need group_base"),
        (with("group_base = 'dc=org'; group_filter = '(objectClass=group)'"), "must contain {user_dn}"),
        (with("group_base = 'dc=org'; group_filter = '(member={dn})'"), "unknown variable"),
        (with(""), "nobody could log in"),
        (rule("vhost = '/'"), "rule 1: set a group"),
        (rule("group = 'ops'"), "must be a whole DN"),
        (rule("user = '*'"), "grants nothing"),
        (rule("user = '*'; read = '.*'"), "need a vhost"),
        (rule("user = '*'; vhost = '/'; read = '('"), "not a regular expression"),
        (rule("group = 'cn={vhost}'; vhost = '/'"), "remove vhost"),
        (with("authorize_by = 'internal'; [[ldap.rule]]; user = '*'; vhost = '/'"), "only admits users"),
    ] {
        let error = Chain::parse(&lines(&text)).unwrap_err();
        assert!(error.contains(said) && !error.contains("12345"), "{text}: {error}");
    }
}
