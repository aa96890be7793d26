//! The verdicts in the two tables are those of RabbitMQ 4.2.5 for a publish with such a token and these settings.

use auth::Kind;
use serde_json::json;

use self::Verdict::{Allowed, NoVhost, Refused};
use super::*;

const SETTINGS: &str = r#"
additional_scopes_key = "roles a.b"
scope_aliases = { admin = "mq.write:*/q mq.tag:management", "mq.write:*/old" = "mq.write:*/new" }
"#;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verdict {
    Allowed,
    Refused,
    /// The client cannot open the virtual host.
    NoVhost,
}

/// Scope, virtual host, exchange, the routing key if it is a topic exchange, and the verdict.
const GRAMMAR: &[(&str, &str, &str, Option<&str>, Verdict)] = &[
    ("write:*/*", "/", "q", None, Allowed),
    ("write:*/*", "/", "x", Some("k"), Refused),
    ("write:*/*/*", "/", "x", Some("k"), Allowed),
    ("write:*/*/*", "/", "q", None, Allowed),
    ("write:*/x/", "/", "x", Some(""), Allowed),
    ("write:*/x/", "/", "x", Some("k"), Refused),
    ("write:*/x/a.*", "/", "x", Some("a.b"), Allowed),
    ("write:*/x/a.*", "/", "x", Some("ab"), Refused),
    ("write:*/x/a.#", "/", "x", Some("a.b"), Refused),
    ("write:*/q/%zz", "/", "q", None, Allowed),
    ("read:*/*", "/", "q", None, Refused),
    ("configure:*/*", "/", "q", None, Refused),
    ("WRITE:*/*", "/", "q", None, NoVhost),
    ("write:*", "/", "q", None, NoVhost),
    ("write:*/*/*/*", "/", "q", None, NoVhost),
    ("write:/*", "/", "q", None, NoVhost),
    ("write:*/", "/", "q", None, Refused),
    ("write:*/amq.default", "/", "", None, Allowed),
    ("write:*/", "/", "", None, Refused),
    ("write:%2F/a*c", "/", "abc", None, Allowed),
    ("write:%2f/a*c", "/", "abc", None, Allowed),
    ("write:%2F/a*c", "v", "abc", None, NoVhost),
    ("write:*/a%2A", "/", "ab", None, Refused),
    ("write:*/a%2A", "/", "a*", None, Allowed),
    ("write:*/a+b", "/", "a b", None, Allowed),
    ("write:*/a+b", "/", "a+b", None, Refused),
    ("write:*/a%2Bb", "/", "a+b", None, Allowed),
    ("write:*/a b", "/", "a b", None, Allowed),
    ("write:*/a%", "/", "a%", None, Refused),
    ("write:*/a%2", "/", "a%2", None, Refused),
    ("write:*/a%zz", "/", "a%zz", None, Refused),
    ("write:*/a%25", "/", "a%", None, Allowed),
    ("write:%/*", "/", "q", None, NoVhost),
    ("write:*/a:b", "/", "a:b", None, Allowed),
    ("write:*/ü", "/", "ü", None, Allowed),
    ("write:*/%C3%BC", "/", "ü", None, Allowed),
    ("write:*/a*", "/", "a", None, Allowed),
    ("write:*/a**", "/", "a", None, Refused),
    ("write:*/a**", "/", "ab", None, Allowed),
    ("write:*/a**c", "/", "ac", None, Allowed),
    ("write:*/*b", "/", "ab", None, Allowed),
    ("write:*/*b", "/", "bab", None, Refused),
    ("write:*/*b*b", "/", "abb", None, Allowed),
    ("write:*/a*a", "/", "a", None, Refused),
    ("write:*/*b*", "/", "bab", None, Allowed),
    ("write:*/*b*", "/", "ab", None, Allowed),
    ("write:*/{sub}-*", "/", "bob-1", None, Allowed),
    ("write:*/{sub}-*", "/", "eve-1", None, Refused),
    ("write:*/x/{sub}.*", "/", "x", Some("bob.1"), Allowed),
    ("write:*/x/{sub}.*", "/", "x", Some("eve.1"), Refused),
    ("write:*/{vhost}-q", "v", "v-q", None, Allowed),
    ("write:{vhost}/q", "v", "q", None, Allowed),
    ("write:*/{none}", "/", "none", None, Allowed),
    ("write:*/{none}", "/", "{none}", None, Refused),
    ("write:*/{n}", "/", "n", None, Allowed),
    ("write:*/{n}", "/", "7", None, Refused),
    ("write:*/{a.b}", "/", "{a.b}", None, NoVhost),
    ("write:*/{a*}", "/", "{a}", None, NoVhost),
    ("write:*/{{sub}}", "/", "{bob}", None, NoVhost),
    ("write:*/{sub", "/", "bob", None, Allowed),
    ("write:*/{sub", "/", "{sub", None, Refused),
    ("write:*/q{", "/", "q", None, Allowed),
    ("write:*/q{}", "/", "q", None, Allowed),
    ("write:*/q}", "/", "q}", None, Allowed),
    ("write:*/%7Bsub%7D", "/", "{sub}", None, Allowed),
];

/// Claims, and the verdict for the exchange `q`.
const PLACES: &[(&str, Verdict)] = &[
    (r#"{"scope": "a mq.write:*/q"}"#, Allowed),
    (r#"{"scope": "a  mq.write:*/q "}"#, Allowed),
    (r#"{"scope": "a\tmq.write:*/q"}"#, NoVhost),
    (r#"{"scope": "a\nmq.write:*/q"}"#, NoVhost),
    (r#"{"scope": ["a mq.write:*/q"]}"#, NoVhost),
    (r#"{"scope": [["mq.write:*/q"]]}"#, Allowed),
    (r#"{"scope": [1, "mq.write:*/q"]}"#, Allowed),
    (r#"{"scope": {"mq": ["write:*/q"]}}"#, NoVhost),
    (r#"{"scope": "write:*/q"}"#, NoVhost),
    (r#"{"scope": "xmq.write:*/q"}"#, NoVhost),
    (r#"{"roles": "a mq.write:*/q"}"#, Allowed),
    (r#"{"roles": ["mq.write:*/q"]}"#, Allowed),
    (r#"{"roles": ["a mq.write:*/q"]}"#, NoVhost),
    (r#"{"roles": [["mq.write:*/q"]]}"#, Allowed),
    (r#"{"roles": {"mq": ["write:*/q"]}}"#, Allowed),
    (r#"{"roles": {"mq": "a write:*/q"}}"#, Allowed),
    (r#"{"roles": {"mq": ["a write:*/q"]}}"#, NoVhost),
    (r#"{"roles": {"mq": ["mq.write:*/q"]}}"#, NoVhost),
    (r#"{"roles": {"other": ["write:*/q"]}}"#, NoVhost),
    (r#"{"roles": [{"mq": ["write:*/q"]}]}"#, NoVhost),
    (r#"{"a": {"b": "mq.write:*/q"}}"#, Allowed),
    (r#"{"a": {"b": ["a mq.write:*/q"]}}"#, NoVhost),
    (r#"{"a": [{"b": "a mq.write:*/q"}]}"#, Allowed),
    (r#"{"a": [{"b": ["a mq.write:*/q"]}]}"#, Allowed),
    (r#"{"a": [{"b": {"mq": "write:*/q"}}]}"#, NoVhost),
    (r#"{"a": [{"b": [{"mq": "write:*/q"}]}]}"#, Allowed),
    (r#"{"a": [[{"b": "mq.write:*/q"}]]}"#, NoVhost),
    (r#"{"a": "mq.write:*/q"}"#, NoVhost),
    (r#"{"a": ["mq.write:*/q"]}"#, NoVhost),
    (r#"{"authorization": {"permissions": [{"scopes": ["mq.write:*/q"]}]}}"#, Allowed),
    (r#"{"scope": "admin"}"#, Allowed),
    (r#"{"roles": ["admin"]}"#, Allowed),
    (r#"{"roles": ["not admin"]}"#, NoVhost),
    (r#"{"scope": "mq.admin"}"#, NoVhost),
    (r#"{"scope": "mq.tag:administrator"}"#, NoVhost),
];

fn scopes(settings: &str, claims: &Value) -> Result<(Scopes, Vec<ShortStr>), Error> {
    Scopes::of(&toml::from_str(&format!("name = 'o'\nresource_server_id = 'mq'\n{settings}")).unwrap(), claims)
}

fn publish(claims: &Value, vhost: &str, exchange: &str, key: Option<&str>) -> Verdict {
    let ((scopes, _), exchange) = (scopes(SETTINGS, claims).unwrap(), ShortStr::truncated(exchange));
    let allows = |question| scopes.allow(vhost.as_bytes(), &question, Spelling::Literal);
    if !allows(Question::Vhost([127, 0, 0, 1].into())) {
        return NoVhost;
    }
    let is_allowed = allows(Question::resource(Access::Write, Kind::Exchange, &exchange))
        && key.is_none_or(|key| allows(Question::Topic(Access::Write, exchange, ShortStr::truncated(key))));
    if is_allowed { Allowed } else { Refused }
}

#[test]
fn a_scope_allows_what_it_allows_in_rabbitmq() {
    for (scope, vhost, exchange, key, verdict) in GRAMMAR {
        let claims = json!({"scope": [format!("mq.{scope}")], "sub": "bob", "n": 7});
        assert_eq!(publish(&claims, vhost, exchange, *key), *verdict, "{scope}: {vhost} {exchange} {key:?}");
    }
}

#[test]
fn scopes_are_found_where_rabbitmq_finds_them() {
    for (claims, verdict) in PLACES {
        assert_eq!(publish(&serde_json::from_str(claims).unwrap(), "/", "q", None), *verdict, "{claims}");
    }
    let aliased = json!({"scope": "mq.write:*/old"});
    assert_eq!(["old", "new"].map(|name| publish(&aliased, "/", name, None)), [Allowed; 2]);
}

#[test]
fn a_scope_for_all_names_does_not_widen_one_for_routing_keys() {
    let claims = json!({"scope": "mq.write:*/* mq.write:*/x/{sub}.*", "sub": "bob"});
    assert_eq!(["bob.1", "eve.1"].map(|key| publish(&claims, "/", "x", Some(key))), [Allowed, Refused]);
}

#[test]
fn the_value_of_a_variable_is_literal_text() {
    for (scope, sub, vhost, exchange, verdict) in [
        ("*/{sub}", "a*", "/", "ab", Refused),
        ("*/{sub}", "a*", "/", "a*", Allowed),
        ("*/{sub}", "a+b", "/", "a b", Refused),
        ("*/{sub}", "{vhost}", "v", "v", Refused),
        ("*/{vhost}-{sub}", "*/*", "/", "/-*/*", Allowed),
        ("*/{vhost}", "", "*", "a", Refused),
    ] {
        let claims = json!({"scope": format!("mq.write:{scope}"), "sub": sub});
        assert_eq!(publish(&claims, vhost, exchange, None), verdict, "{scope} for {sub}");
    }
}

#[test]
fn tags_follow_the_prefix_and_the_names_of_claims() {
    for (settings, claims) in [
        ("", json!({"scope": ["openid", "mq.tag:t", "mq.tag:t"], "roles": "mq.tag:u"})),
        ("scope_prefix = ''", json!({"scope": "tag:t"})),
        ("additional_scopes_key = 'https://a.example/r'", json!({"https://a.example/r": "mq.tag:t"})),
    ] {
        assert_eq!(scopes(settings, &claims).unwrap().1, [ShortStr::from_static("t")], "{claims}");
    }
}

#[test]
fn a_token_cannot_multiply_its_size_with_variables() {
    let token = |uses| json!({"scope": format!("mq.read:*/{}", "{a}".repeat(uses)), "a": "x".repeat(20_000)});
    assert!(scopes("", &token(10)).is_ok());
    assert!(matches!(scopes("", &token(10_000)), Err(Error::Refused(why)) if why.contains("expand")));
}

#[test]
fn a_name_is_one_level_of_an_mqtt_topic_and_never_a_wildcard() {
    for (sub, key, spelling, is_allowed) in [
        ("a.b", "s.1.a/b", Spelling::Level, true),
        ("a.b", "s.1.a.b", Spelling::Level, false),
        ("a.b", "s.1.a.b", Spelling::Literal, true),
        ("a/b", "s.1.a/b", Spelling::Level, false),
        ("#", "s.1.#", Spelling::Both, false),
    ] {
        let (scopes, _) = scopes("", &json!({"scope": "mq.read:*/*/{site}.{sub}", "site": "s.1", "sub": sub})).unwrap();
        let question = Question::Topic(Access::Read, ShortStr::truncated("x"), ShortStr::truncated(key));
        assert_eq!(scopes.allow(b"/", &question, spelling), is_allowed, "{sub} {key}");
    }
}
