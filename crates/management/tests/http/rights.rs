//! Who may use which route: one table over all routes, tried with every kind of caller.
//!
//! The expected answers are RabbitMQ's (`rabbit_mgmt_wm_*:is_authorized` and the permissions that the AMQP method of the same effect
//! needs), but that administrators need no permissions to change exchanges and queues.

#[expect(dead_code, reason = "the broker's own tests use the rest")]
#[path = "../../../broker/tests/broker/fake.rs"]
pub(crate) mod fake;

use std::{collections::BTreeSet, sync::Arc};

use base64::{Engine, engine::general_purpose::STANDARD};
use management::Access::{
    self, Administrator, Backup, Everybody, Monitoring, Permitted, Policymaker, User, Vhost, VhostOrMonitoring,
};
use metadata::{Command, DeclareExchange, Permissions, PutUser, PutVhost, SetPermissions};
use serde_json::{Value, json};
use types::ShortStr;

use self::fake::{Fake, password};
use crate::{Server, send, start_broker};

/// Users by name with their tags. Each exists three times: without permissions, with all in `/`, and with all in `other`.
const USERS: [(&str, &[&str]); 6] = [
    ("none", &[]),
    ("backup", &["quorate-backup"]),
    ("management", &["management"]),
    ("policymaker", &["policymaker"]),
    ("monitoring", &["monitoring"]),
    ("administrator", &["administrator"]),
];
const PLACES: [&str; 3] = ["nowhere", "/", "other"];

/// The routes of each kind of access, as `METHOD path`, and which users without a tag more may use them.
const TABLE: &[(Access, &[&str])] = &[
    (
        Everybody,
        &[
            "GET /health/live",
            "GET /health/ready",
            "GET /.well-known/jwks.json",
            "GET /healthz/startup",
            "GET /healthz/ready",
            "GET /healthz/live",
            "GET /metrics",
            "GET /metrics/memory-breakdown",
            "GET /api/health/checks/reached-target-cluster-size",
            "GET /api/health/checks/is-in-service",
            "GET /api/health/checks/below-node-connection-limit",
            "GET /api/health/checks/ready-to-serve-clients",
            "GET /",
            "GET /index.html",
            "GET /icon.svg",
            "GET /assets/{*file}",
            "GET /api",
            "GET /api/index.html",
            "GET /cli",
            "GET /cli/index.html",
            "GET /cli/rabbitmqadmin",
            "POST /api/login",
            "DELETE /api/login",
            "GET /api/auth",
            "GET /api/quorate/sign-in",
            "POST /api/quorate/sign-in/token",
            "POST /api/quorate/sign-in/revoke",
            "GET /api/version",
        ],
    ),
    (
        User,
        &[
            "GET /api/overview",
            "GET /api/quorate/problems",
            "GET /api/whoami",
            "GET /api/quorate/links",
            "GET /api/health/checks/alarms",
            "GET /api/health/checks/local-alarms",
            "GET /api/health/checks/certificate-expiration/{within}/{unit}",
            "GET /api/health/checks/metadata-store/initialized",
            "GET /api/health/checks/metadata-store/initialized/with-data",
            "GET /api/health/checks/virtual-hosts",
            "GET /api/health/checks/port-listener/{port}",
            "GET /api/health/checks/protocol-listener/{protocols}",
            "GET /api/health/checks/node-is-quorum-critical",
            "GET /api/health/checks/node-is-mirror-sync-critical",
            "GET /api/health/checks/quorum-queues-without-elected-leaders/all-vhosts",
            "GET /api/health/checks/quorum-queues-without-elected-leaders/all-vhosts/pattern/{pattern}",
            "GET /api/healthchecks/node",
            "GET /api/healthchecks/node/{node}",
            "GET /api/cluster-name",
            "GET /api/vhosts",
            "GET /api/vhost-limits",
            "GET /api/user-limits",
            "GET /api/quorate/limits",
            "GET /api/extensions",
            "GET /api/policies",
            "GET /api/operator-policies",
            "GET /api/exchanges",
            "GET /api/bindings",
            "GET /api/queues",
            "GET /api/queues/detailed",
            "GET /api/connections",
            "GET /api/connections/{name}",
            "DELETE /api/connections/{name}",
            "GET /api/connections/{name}/channels",
            "GET /api/connections/{name}/sessions",
            "GET /api/channels",
            "GET /api/channels/{name}",
            "GET /api/consumers",
            "POST /api/quorate/may",
            "GET /api/consumers/{vhost}",
            "GET /api/stream/connections",
            "GET /api/stream/publishers",
            "GET /api/stream/consumers",
        ],
    ),
    (
        Vhost,
        &[
            "DELETE /api/quorate/mqtt/{vhost}/sessions/{client_id}/connection",
            "GET /api/aliveness-test/{vhost}",
            "GET /api/vhosts/{vhost}",
            "GET /api/vhosts/{vhost}/connections",
            "GET /api/vhosts/{vhost}/channels",
            "GET /api/policies/{vhost}",
            "GET /api/operator-policies/{vhost}",
            "GET /api/exchanges/{vhost}",
            "GET /api/exchanges/{vhost}/{name}",
            "GET /api/bindings/{vhost}",
            "GET /api/queues/{vhost}",
            "GET /api/queues/{vhost}/{name}",
            "POST /api/quorate/trace",
            "GET /api/stream/{vhost}/{name}/tracking",
            "GET /api/stream/super-streams/{vhost}/{name}",
            "GET /api/quorate/streams/{vhost}/{name}/offsets",
            "GET /api/quorate/streams/{vhost}/{name}/publishing-ids",
            "GET /api/queues/{vhost}/{name}/bindings",
            "GET /api/quorate/queues/{vhost}/{name}/progress",
            "GET /api/queues/quorum/{vhost}/{name}/status",
            "GET /api/exchanges/{vhost}/{name}/bindings/source",
            "GET /api/exchanges/{vhost}/{name}/bindings/destination",
            "GET /api/bindings/{vhost}/e/{source}/q/{destination}",
            "GET /api/bindings/{vhost}/e/{source}/e/{destination}",
            "GET /api/bindings/{vhost}/e/{source}/q/{destination}/{properties_key}",
            "GET /api/bindings/{vhost}/e/{source}/e/{destination}/{properties_key}",
        ],
    ),
    (
        VhostOrMonitoring,
        &[
            "GET /api/quorate/mqtt/{vhost}/sessions",
            "GET /api/quorate/mqtt/{vhost}/sessions/{client_id}",
            "GET /api/health/checks/quorum-queues-without-elected-leaders/vhost/{vhost}",
            "GET /api/health/checks/quorum-queues-without-elected-leaders/vhost/{vhost}/pattern/{pattern}",
            "GET /api/vhost-limits/{vhost}",
            "GET /api/quorate/vhost-limits/{vhost}",
            "GET /api/stream/connections/{vhost}",
            "GET /api/stream/connections/{vhost}/{name}",
            "GET /api/stream/publishers/{vhost}",
            "GET /api/stream/publishers/{vhost}/{name}",
            "GET /api/stream/consumers/{vhost}",
            "GET /api/stream/consumers/{vhost}/{name}",
            "DELETE /api/stream/connections/{vhost}/{name}",
            "GET /api/stream/connections/{vhost}/{name}/publishers",
            "GET /api/stream/connections/{vhost}/{name}/consumers",
        ],
    ),
    (
        Permitted,
        &[
            "DELETE /api/quorate/mqtt/{vhost}/sessions/{client_id}",
            "GET /api/quorate/mqtt/{vhost}/retained",
            "DELETE /api/quorate/mqtt/{vhost}/retained",
            "PUT /api/exchanges/{vhost}/{name}",
            "DELETE /api/exchanges/{vhost}/{name}",
            "PUT /api/queues/{vhost}/{name}",
            "DELETE /api/queues/{vhost}/{name}",
            "DELETE /api/queues/{vhost}/{name}/contents",
            "DELETE /api/quorate/queues/{vhost}/{name}/keys",
            "POST /api/queues/{vhost}/{name}/actions",
            "POST /api/queues/{vhost}/{name}/get",
            "POST /api/exchanges/{vhost}/{name}/publish",
            "POST /api/bindings/{vhost}/e/{source}/q/{destination}",
            "POST /api/bindings/{vhost}/e/{source}/e/{destination}",
            "DELETE /api/bindings/{vhost}/e/{source}/q/{destination}/{properties_key}",
            "DELETE /api/bindings/{vhost}/e/{source}/e/{destination}/{properties_key}",
            "GET /api/quorate/queues/{vhost}/{name}/messages",
            "POST /api/quorate/queues/{vhost}/{name}/move",
            "GET /api/quorate/queues/{vhost}/{name}/messages/search",
            "POST /api/quorate/queues/{vhost}/{name}/messages/delete",
            "POST /api/quorate/queues/{vhost}/{name}/messages/move",
            "POST /api/quorate/queues/{vhost}/{name}/messages/return",
            "GET /api/quorate/exchanges/{vhost}/{name}/messages/search",
            "POST /api/quorate/exchanges/{vhost}/{name}/messages/delete",
            "POST /api/quorate/exchanges/{vhost}/{name}/messages/move",
            "PUT /api/queues/{vhost}/{name}/pause",
            "PUT /api/queues/{vhost}/{name}/resume",
            "PUT /api/stream/super-streams/{vhost}/{name}",
            "DELETE /api/stream/super-streams/{vhost}/{name}",
            "PUT /api/quorate/streams/{vhost}/{name}/offsets/{reference}",
            "DELETE /api/quorate/streams/{vhost}/{name}/offsets/{reference}",
            "DELETE /api/quorate/streams/{vhost}/{name}/publishing-ids/{reference}",
        ],
    ),
    (
        Policymaker,
        &[
            "PUT /api/policies/{vhost}/{name}",
            "DELETE /api/policies/{vhost}/{name}",
            "POST /api/quorate/policies/preview",
            "GET /api/policies/{vhost}/{name}",
            "GET /api/parameters/{component}",
            "GET /api/parameters/{component}/{vhost}",
            "GET /api/global-parameters",
            "GET /api/global-parameters/{name}",
            "GET /api/parameters",
            "GET /api/parameters/{component}/{vhost}/{name}",
            "PUT /api/parameters/{component}/{vhost}/{name}",
            "DELETE /api/parameters/{component}/{vhost}/{name}",
            "DELETE /api/shovels/vhost/{vhost}/{name}",
            "DELETE /api/shovels/vhost/{vhost}/{name}/restart",
            "DELETE /api/federation-links/vhost/{vhost}/{id}/{node}/restart",
            "POST /api/quorate/links/{component}/{vhost}/{name}/start",
            "POST /api/quorate/links/{component}/{vhost}/{name}/stop",
        ],
    ),
    (
        Monitoring,
        &[
            "GET /metrics/per-object",
            "GET /metrics/detailed",
            "GET /quorate/v1/cluster",
            "GET /quorate/v1/queues/{vhost}/{name}",
            "GET /api/connections/username/{user}",
            "GET /api/nodes",
            "GET /api/nodes/{node}",
            "GET /api/nodes/{node}/memory",
            "GET /api/nodes/{node}/memory/relative",
            "GET /api/nodes/{node}/memory/ets",
            "GET /api/nodes/{node}/memory/ets/{filter}",
            "GET /api/nodes/{node}/memory/ets/relative",
            "GET /api/resource-limits",
            "GET /api/user-limits/{user}",
            "GET /api/quorate/user-limits/{user}",
            "GET /api/cluster",
            "GET /api/cluster/shards",
            "GET /api/cluster/moves",
            "GET /api/cluster/disks",
            "GET /api/cluster/rebalance",
            "GET /api/shovels",
            "GET /api/shovels/{vhost}",
            "GET /api/federation-links",
            "GET /api/federation-links/{vhost}",
            "GET /api/federation-links/state/down",
            "GET /api/federation-links/{vhost}/state/down",
            "GET /api/shovels/vhost/{vhost}/{name}",
            "GET /api/quorate/events",
            "GET /api/quorate/backup/follower",
            "GET /api/feature-flags",
            "GET /api/upgrade",
            "GET /api/deprecated-features",
            "GET /api/deprecated-features/used",
            "GET /api/auth/attempts/{node}",
            "DELETE /api/auth/attempts/{node}",
            "GET /api/auth/attempts/{node}/source",
            "DELETE /api/auth/attempts/{node}/source",
        ],
    ),
    (Backup, &["POST /api/quorate/backup", "POST /api/quorate/backup/round", "PUT /api/quorate/backup/follower"]),
    (
        Administrator,
        &[
            "GET /api/cluster/secret",
            "PUT /api/global-parameters/{name}",
            "DELETE /api/global-parameters/{name}",
            "GET /api/quorate/keys",
            "POST /api/quorate/keys",
            "DELETE /api/quorate/keys/{name}",
            "GET /api/quorate/audit",
            "DELETE /api/quorate/backup/follower",
            "POST /api/quorate/restore/{vhost}/{name}",
            "DELETE /api/connections/username/{user}",
            "PUT /api/resource-limits",
            "GET /api/quorate/log-level",
            "PUT /api/quorate/log-level",
            "DELETE /api/quorate/log-level",
            "GET /api/quorate/replicas",
            "POST /api/queues/quorum/{vhost}/{name}/replicas/add",
            "DELETE /api/queues/quorum/{vhost}/{name}/replicas/delete",
            "POST /api/queues/quorum/replicas/on/{node}/grow",
            "DELETE /api/queues/quorum/replicas/on/{node}/shrink",
            "GET /api/definitions",
            "POST /api/definitions",
            "POST /api/definitions-check",
            "GET /api/definitions/{vhost}",
            "POST /api/definitions/{vhost}",
            "GET /api/all-configuration",
            "POST /api/all-configuration",
            "GET /api/auth/hash_password/{password}",
            "PUT /api/feature-flags/{name}/enable",
            "PUT /api/upgrade/hold",
            "POST /api/upgrade/finish",
            "POST /api/rebalance/queues",
            "POST /api/rebalance/queues/",
            "DELETE /api/reset",
            "DELETE /api/reset/{node}",
            "GET /api/config/effective",
            "POST /api/cluster/nodes/{node}/{order}",
            "POST /api/cluster/rebalance",
            "PUT /api/cluster/shards",
            "PUT /api/queues/{vhost}/{name}/type",
            "POST /api/queues/{vhost}/{name}/move",
            "DELETE /api/queues/{vhost}/{name}/move",
            "POST /api/cluster/disks/scrub",
            "GET /api/cluster/recovery",
            "POST /api/cluster/recovery",
            "DELETE /api/queues/{vhost}/{name}/lost",
            "PUT /api/cluster/groups/{group}/leader",
            "PUT /api/cluster-name",
            "PUT /api/vhosts/{vhost}",
            "DELETE /api/vhosts/{vhost}",
            "GET /api/vhosts/{vhost}/deletion/protection",
            "POST /api/vhosts/{vhost}/deletion/protection",
            "DELETE /api/vhosts/{vhost}/deletion/protection",
            "POST /api/vhosts/{vhost}/start/{node}",
            "GET /api/vhosts/{vhost}/permissions",
            "GET /api/vhosts/{vhost}/topic-permissions",
            "GET /api/users",
            "GET /api/users/without-permissions",
            "POST /api/users/bulk-delete",
            "GET /api/users/{user}",
            "PUT /api/users/{user}",
            "DELETE /api/users/{user}",
            "GET /api/users/{user}/permissions",
            "GET /api/users/{user}/topic-permissions",
            "GET /api/permissions",
            "GET /api/permissions/{vhost}/{user}",
            "PUT /api/permissions/{vhost}/{user}",
            "DELETE /api/permissions/{vhost}/{user}",
            "GET /api/topic-permissions",
            "GET /api/topic-permissions/{vhost}/{user}",
            "PUT /api/topic-permissions/{vhost}/{user}",
            "DELETE /api/topic-permissions/{vhost}/{user}",
            "DELETE /api/topic-permissions/{vhost}/{user}/{exchange}",
            "PUT /api/operator-policies/{vhost}/{name}",
            "DELETE /api/operator-policies/{vhost}/{name}",
            "GET /api/operator-policies/{vhost}/{name}",
            "PUT /api/vhost-limits/{vhost}/{name}",
            "DELETE /api/vhost-limits/{vhost}/{name}",
            "PUT /api/user-limits/{user}/{name}",
            "DELETE /api/user-limits/{user}/{name}",
        ],
    ),
];
/// Something for every route: what one does not know, it passes over.
const BODY: &str = r#"{"users": [], "value": 1, "name": "x", "node": "x", "type": "direct", "exchange": "x", "configure": "", "write": "",
    "read": "", "pattern": "x", "definition": {}, "tags": "", "memory_high_watermark": 0.4, "vhost": "/", "kind": "queue",
    "ackmode": "ack_requeue_true", "encoding": "auto", "routing_key": "x", "properties": {}, "payload": "x",
    "payload_encoding": "string", "to": "x", "action": "sync"}"#;

fn short(text: &str) -> ShortStr {
    ShortStr::copy_from(text).unwrap()
}

pub(crate) fn put_user(fake: &Fake, name: &str, tags: &[&str]) {
    let tags = tags.iter().map(|tag| short(tag)).collect();
    fake.change(Command::PutUser(PutUser { user: short(name), password: Some(password("pw")), tags }));
}

pub(crate) fn permit(fake: &Fake, user: &str, vhost: &str, [configure, write, read]: [&str; 3]) {
    let permissions = Permissions { configure: configure.into(), write: write.into(), read: read.into() };
    fake.change(Command::SetPermissions(SetPermissions { user: short(user), vhost: short(vhost), permissions }));
}

/// A node with [`USERS`] in all their [`PLACES`], and the exchange and vhost `x`.
pub(crate) async fn site() -> (Arc<Fake>, Server) {
    site_in(capabilities::DataFormat::LATEST).await
}

/// The same in a cluster that has not switched beyond this data format.
pub(crate) async fn site_in(format: capabilities::DataFormat) -> (Arc<Fake>, Server) {
    let (fake, broker) = Fake::start_in(format);
    for vhost in ["other", "x"] {
        fake.change(Command::PutVhost(PutVhost { vhost: short(vhost), ..PutVhost::default() }));
    }
    for (name, tags) in USERS {
        for place in PLACES {
            let user = format!("{name} {place}");
            put_user(&fake, &user, tags);
            if place != "nowhere" {
                permit(&fake, &user, place, [".*", ".*", ".*"]);
            }
        }
    }
    (fake, start_broker(broker).await)
}

/// Sends a request of that user (`None`: without a login), and returns the status and the body.
pub(crate) async fn ask(server: &Server, user: Option<(&str, &str)>, route: &str, body: &str) -> (u16, String) {
    let login = user.map_or_else(String::new, |(name, password)| {
        format!("authorization: Basic {}\r\n", STANDARD.encode(format!("{name}:{password}")))
    });
    let head = format!("{route} HTTP/1.1\r\nhost: localhost\r\n{login}content-type: application/json\r\n");
    let (status, _, body) = send(server, &format!("{head}content-length: {}\r\n\r\n{body}", body.len())).await;
    (status, body)
}

/// The route with something for what its path leaves open.
fn example(route: &str) -> String {
    let part = |part: &str| match part {
        "{vhost}" => "%2F".to_owned(),
        "{order}" => "undrain".to_owned(),
        "{group}" | "{within}" => "1".to_owned(),
        "{unit}" => "days".to_owned(),
        open if open.starts_with('{') => "x".to_owned(),
        fixed => fixed.to_owned(),
    };
    route.split('/').map(part).collect::<Vec<_>>().join("/")
}

/// Whether a user with that tag, and all permissions in that place, may use a route of `/`.
fn is_let_in(access: Access, tag: &str, place: &str) -> bool {
    let is_here = place == "/";
    match (access, tag) {
        (Everybody, _) | (Backup, "backup") => true,
        (_, "none" | "backup") => false,
        (User, _) | (_, "administrator") => true,
        (VhostOrMonitoring | Monitoring, "monitoring") => true,
        (Vhost | VhostOrMonitoring | Permitted, _) => is_here,
        (Policymaker, "policymaker") => is_here,
        (Policymaker | Monitoring | Backup | Administrator, _) => false,
    }
}

#[test]
fn the_table_has_every_route() {
    let listed: BTreeSet<(String, String)> = TABLE
        .iter()
        .flat_map(|(access, routes)| routes.iter().map(|route| ((*route).to_owned(), access.word().to_owned())))
        .collect();
    let served: BTreeSet<(String, String)> = management::routes()
        .into_iter()
        .map(|route| (format!("{} {}", route.method, route.path), route.access.word().to_owned()))
        .collect();
    let missing: Vec<_> = served.symmetric_difference(&listed).collect();
    assert!(missing.is_empty(), "{missing:#?}");
}

#[tokio::test]
async fn each_route_lets_in_whom_it_should_and_nobody_else() {
    for (access, routes) in TABLE {
        // What one route deletes, the next one may need.
        let (_fake, server) = site().await;
        for route in *routes {
            let path = example(route);
            // Other destructive routes refuse a count, before their handlers check anything.
            let document =
                if route.ends_with("/get") { BODY.replacen('{', r#"{"count": 1, "#, 1) } else { BODY.to_owned() };
            // Metrics without a login are totals. Whoever sends one asks for all of them.
            let with_login = if route.starts_with("GET /metrics") { Monitoring } else { *access };
            for login in [None, Some(("administrator /", "wrong")), Some(("nobody", "pw"))] {
                let expected = if login.map_or(*access, |_| with_login) == Everybody { "in" } else { "out" };
                let (status, body) = ask(&server, login, &path, &document).await;
                assert_eq!(if status == 401 { "out" } else { "in" }, expected, "{route} as {login:?}: {status} {body}");
            }
            for (tag, _) in USERS {
                for place in PLACES {
                    let is_let_in = is_let_in(with_login, tag, place);
                    // Asked as an administrator, it would be done.
                    if is_let_in && *access == Administrator {
                        continue;
                    }
                    // A parameter list shows what the caller may see, and is for all who set policies. So are global parameters.
                    let is_list = route.starts_with("GET")
                        && !route.contains("{vhost}")
                        && *access == Policymaker
                        && tag == "policymaker";
                    let (status, body) = ask(&server, Some((&format!("{tag} {place}"), "pw")), &path, &document).await;
                    assert_eq!(status != 401, is_let_in || is_list, "{route} as {tag} in {place}: {status} {body}");
                    assert!(![405, 415, 422, 500].contains(&status), "{route} as {tag} in {place}: {status} {body}");
                }
            }
        }
    }
}

#[tokio::test]
async fn who_is_not_let_in_is_refused_before_the_query_or_the_body_is_read() {
    let (_fake, server) = site().await;
    for (access, routes) in TABLE.iter().filter(|(access, _)| *access != Everybody) {
        // These name their vhost in the body.
        for route in routes.iter().filter(|route| !route.ends_with("/quorate/trace")) {
            let outsider = if *access == User { "none /" } else { "management other" };
            let login = format!("authorization: Basic {}\r\n", STANDARD.encode(format!("{outsider}:pw")));
            for login in ["", &login] {
                // The query is invalid, and the body never comes.
                let target = format!("{}?page=x&limit=x&columns={}", example(route), "a.".repeat(100));
                let request = format!("{target} HTTP/1.1\r\nhost: localhost\r\n{login}content-length: 10\r\n\r\n");
                assert_eq!(send(&server, &request).await.0, 401, "{route} {login}");
            }
        }
    }
}

#[tokio::test]
async fn a_malformed_or_missing_vhost_is_refused_as_its_route_words_it() {
    let (_fake, server) = site().await;
    let long = "v".repeat(256);
    for (route, status, reason) in [
        ("GET /api/vhosts/%ff".to_owned(), 400, "Invalid URL: Invalid UTF-8 in `vhost`"),
        (format!("GET /api/vhosts/{long}"), 404, "Not Found"),
        ("GET /api/queues/%ff".to_owned(), 404, "Not Found"),
        (format!("GET /api/queues/{long}"), 400, "a name is longer than 255 bytes"),
        ("PUT /api/exchanges/none/x".to_owned(), 404, "vhost_not_found"),
        ("PUT /api/policies/none/x".to_owned(), 404, "Not Found"),
        ("GET /api/parameters/other/none".to_owned(), 404, "Not Found"),
    ] {
        let (answered, body) = ask(&server, Some(("administrator /", "pw")), &route, BODY).await;
        assert!(answered == status && body.contains(reason), "{route}: {answered} {body}");
    }
}

#[tokio::test]
async fn queues_and_exchanges_need_the_permissions_that_amqp_needs() {
    let queue = "PUT /api/queues/%2F/new";
    let exchange = "PUT /api/exchanges/%2F/new";
    let dead_letters = r#"{"arguments": {"x-dead-letter-exchange": "next"}}"#;
    let alternate = r#"{"type": "fanout", "arguments": {"alternate-exchange": "next"}}"#;
    for (route, body, rights, status) in [
        (queue, "{}", ["^new$", "", ""], 201),
        (queue, "{}", ["^old$", ".*", ".*"], 401),
        (queue, dead_letters, ["^new$", "^next$", "^new$"], 201),
        (queue, dead_letters, ["^new$", "^old$", "^new$"], 401),
        (queue, dead_letters, ["^new$", "^next$", ""], 401),
        (exchange, r#"{"type": "fanout"}"#, ["^new$", "", ""], 201),
        (exchange, r#"{"type": "fanout"}"#, ["", ".*", ".*"], 401),
        (exchange, alternate, ["^new$", "^next$", "^new$"], 201),
        (exchange, alternate, ["^new$", "", "^new$"], 401),
        (exchange, alternate, ["^new$", "^next$", ""], 401),
        ("DELETE /api/exchanges/%2F/x", "", ["^x$", "", ""], 204),
        ("DELETE /api/exchanges/%2F/x", "", ["", ".*", ".*"], 401),
        ("DELETE /api/queues/%2F/none", "", ["^none$", "", ""], 404),
        ("DELETE /api/queues/%2F/none", "", ["", ".*", ".*"], 401),
        ("DELETE /api/queues/%2F/none/contents", "", ["", "", "^none$"], 404),
        ("DELETE /api/queues/%2F/none/contents", "", [".*", ".*", ""], 401),
    ] {
        let (fake, server) = site().await;
        fake.change(Command::DeclareExchange(DeclareExchange {
            vhost: short("/"),
            name: short("x"),
            kind: short("direct"),
            durable: true,
            auto_delete: false,
            internal: false,
            arguments: types::FieldTable::default(),
            history: None,
        }));
        permit(&fake, "management /", "/", rights);
        let (answered, text) = ask(&server, Some(("management /", "pw")), route, body).await;
        assert_eq!(answered, status, "{route} {body} with {rights:?}: {text}");
        if status == 401 {
            assert_eq!(text, r#"{"error":"not_authorised","reason":"Access refused."}"#);
        }
    }
}

#[tokio::test]
async fn lists_show_nothing_of_other_vhosts() {
    let (_fake, server) = site().await;
    let admin = Some(("administrator /", "pw"));
    for (route, body) in [
        ("PUT /api/queues/%2F/hidden", "{}"),
        ("PUT /api/exchanges/%2F/hidden", r#"{"type": "fanout"}"#),
        ("PUT /api/policies/%2F/hidden", r#"{"pattern": "x", "definition": {"max-length": 1}}"#),
        ("PUT /api/operator-policies/%2F/hidden", r#"{"pattern": "x", "definition": {"max-length": 1}}"#),
        ("PUT /api/parameters/federation-upstream-set/%2F/hidden", r#"{"value": []}"#),
    ] {
        let (status, text) = ask(&server, admin, route, body).await;
        assert_eq!(status, 201, "{route}: {text}");
    }
    for list in ["queues", "exchanges", "bindings", "policies", "operator-policies", "parameters"] {
        let route = format!("GET /api/{list}");
        let (_, all) = ask(&server, admin, &route, "").await;
        assert!(all.contains("hidden"), "{list}: {all}");
        let (status, seen) = ask(&server, Some(("policymaker other", "pw")), &route, "").await;
        assert!(status == 200 && !seen.contains("hidden"), "{list}: {status} {seen}");
    }
    let (_, vhosts) = ask(&server, Some(("management other", "pw")), "GET /api/vhosts", "").await;
    let vhosts: Vec<Value> = serde_json::from_str(&vhosts).unwrap();
    assert_eq!(vhosts.iter().map(|vhost| vhost["name"].clone()).collect::<Vec<_>>(), ["other"]);
}

#[tokio::test]
async fn a_limit_holds_on_each_way_in() {
    let (_fake, server) = site().await;
    let admin = Some(("administrator /", "pw"));
    assert_eq!(ask(&server, admin, "PUT /api/vhost-limits/%2F/max-queues", r#"{"value": 1}"#).await.0, 204);
    assert_eq!(ask(&server, admin, "PUT /api/queues/%2F/first", "{}").await.0, 201);
    let (status, text) = ask(&server, admin, "PUT /api/queues/%2F/second", "{}").await;
    assert!(status == 400 && text.contains("queue limit"), "{status} {text}");
    let queue = r#"{"name": "third", "vhost": "/", "durable": true, "auto_delete": false, "arguments": {}}"#;
    let (status, text) = ask(&server, admin, "POST /api/definitions", &format!(r#"{{"queues": [{queue}]}}"#)).await;
    assert!(status == 400 && text.contains("queue limit"), "{status} {text}");
    let (_, queues) = ask(&server, admin, "GET /api/queues", "").await;
    assert!(queues.contains("first") && !queues.contains("second") && !queues.contains("third"), "{queues}");
}

#[tokio::test]
async fn names_are_answered_as_data_and_never_as_a_page() {
    let (_fake, server) = site().await;
    let admin = STANDARD.encode("administrator /:pw");
    let name = "%3Cscript%3Ealert(1)%3C%2Fscript%3E";
    for method in ["PUT", "GET"] {
        let head =
            format!("{method} /api/queues/%2F/{name} HTTP/1.1\r\nhost: localhost\r\nauthorization: Basic {admin}\r\n");
        let (status, head, body) = send(&server, &format!("{head}content-length: 0\r\n\r\n")).await;
        assert!(status < 300, "{status} {body}");
        assert!(body.is_empty() || head.contains("content-type: application/json"), "{head}");
    }
    for path in [format!("/{name}"), format!("/api/{name}"), format!("/quorate/v1/queues/x/{name}")] {
        let (status, head, _) =
            send(&server, &format!("GET {path} HTTP/1.0\r\nauthorization: Basic {admin}\r\n\r\n")).await;
        assert!(status == 404 && head.contains("content-type: application/json"), "{path}: {head}");
    }
}

#[tokio::test]
async fn a_request_with_too_many_headers_is_refused() {
    let (_fake, server) = site().await;
    let head = format!("GET /health/live HTTP/1.1\r\nhost: localhost\r\n{}\r\n", "a: b\r\n".repeat(200));
    assert_eq!(send(&server, &head).await.0, 431);
}

#[tokio::test]
async fn the_default_password_is_refused_through_a_proxy_and_for_another_site() {
    let (fake, server) = site().await;
    let tags = vec![short("administrator")];
    fake.change(Command::PutUser(PutUser { user: short("first"), password: Some(password("guest")), tags }));
    for (login, is_local_only) in [("guest:guest", true), ("first:guest", true), ("administrator /:pw", false)] {
        for (headers, is_relayed) in [
            ("host: localhost", false),
            ("host: localhost\r\nx-forwarded-for: 203.0.113.7", true),
            ("host: page.example", true),
        ] {
            let encoded = STANDARD.encode(login);
            let request = format!("GET /api/whoami HTTP/1.1\r\n{headers}\r\nauthorization: Basic {encoded}\r\n\r\n");
            let expected = if is_local_only && is_relayed { 401 } else { 200 };
            assert_eq!(send(&server, &request).await.0, expected, "{login} with {headers}");
        }
        let request = format!(
            "GET http://page.example/api/whoami HTTP/1.0\r\nauthorization: Basic {}\r\n\r\n",
            STANDARD.encode(login)
        );
        assert_eq!(send(&server, &request).await.0 == 401, is_local_only, "{login}");
    }
}

#[tokio::test]
async fn only_the_nodes_token_changes_a_protected_user() {
    let (fake, server) = site().await;
    let admin = Some(("administrator /", "pw"));
    put_user(&fake, "kept", &["protected"]);
    assert_eq!(ask(&server, admin, "PUT /api/users/kept", r#"{"password": "new", "tags": ""}"#).await.0, 400);
    assert_eq!(ask(&server, admin, "DELETE /api/users/kept", "").await.0, 400);
    assert_eq!(ask(&server, admin, "POST /api/users/bulk-delete", r#"{"users": ["kept"]}"#).await.0, 204);
    assert_eq!(send(&server, "DELETE /api/users/kept HTTP/1.0\r\nauthorization: Bearer secret\r\n\r\n").await.0, 204);
}

#[tokio::test]
async fn a_topic_permission_that_an_import_refuses_opens_no_topic() {
    let (fake, server) = site().await;
    let admin = Some(("administrator /", "pw"));
    let may = async |user: &str| {
        let asked = json!({"user": user, "vhost": "/", "kind": "topic", "name": "amq.topic", "routing_key": "a"});
        let (_, answer) = ask(&server, admin, "POST /api/quorate/may", &asked.to_string()).await;
        serde_json::from_str::<Value>(&answer).unwrap()["read"]["allowed"] == true
    };
    for (user, exchange, read, is_allowed) in [
        ("valid", json!("amq.topic"), json!("^a"), true),
        ("bad pattern", json!("amq.topic"), json!("("), false),
        ("no text", json!("amq.topic"), json!([]), false),
        ("bad exchange", json!([]), json!("^a"), false),
    ] {
        put_user(&fake, user, &[]);
        let definitions = json!({
            "permissions": [{"user": user, "vhost": "/", "configure": ".*", "write": ".*", "read": ".*"}],
            "topic_permissions": [{"user": user, "vhost": "/", "exchange": exchange, "write": "^a", "read": read}],
        });
        ask(&server, admin, "POST /api/definitions", &definitions.to_string()).await;
        assert_eq!(may(user).await, is_allowed, "{user}");
    }
    for (user, topic_user, vhost) in [("a", "a", json!("misspelled")), ("b", "misspelled", json!("/"))] {
        put_user(&fake, user, &[]);
        let definitions = json!({
            "permissions": [{"user": user, "vhost": "/", "configure": ".*", "write": ".*", "read": ".*"}],
            "topic_permissions": [{"user": topic_user, "vhost": vhost, "exchange": "amq.topic", "write": "^b", "read": "^b"}],
        });
        assert_eq!(ask(&server, admin, "POST /api/definitions", &definitions.to_string()).await.0, 400);
        assert!(!may(user).await, "{user}");
    }
}
