//! Virtual hosts, users, permissions, limits, parameters, policies and definitions, as RabbitMQ's clients use them.

use base64::{Engine, engine::general_purpose::STANDARD};
use serde_json::{Value, json};

use crate::{
    Server,
    rights::{ask, site},
    send,
};

const ADMIN: &str = "administrator /";

/// Sends a request of an administrator, and returns the status and the answer; an empty one is null.
async fn admin(server: &Server, route: &str, body: &str) -> (u16, Value) {
    let (status, text) = ask(server, Some((ADMIN, "pw")), route, body).await;
    let answer = if text.is_empty() { Value::Null } else { serde_json::from_str(&text).unwrap_or(Value::String(text)) };
    (status, answer)
}

/// Checks the statuses of some requests, which are made one after the other.
async fn check(server: &Server, requests: &[(&str, &str, u16)]) {
    for (route, body, status) in requests {
        let (answered, answer) = admin(server, route, body).await;
        assert_eq!(answered, *status, "{route} {body}: {answer}");
    }
}

#[tokio::test]
async fn who_creates_a_vhost_has_all_permissions_there() {
    let (_fake, server) = site().await;
    check(&server, &[("PUT /api/vhosts/new", "", 201), ("PUT /api/vhosts/new", "{}", 204)]).await;
    let all = json!({"user": ADMIN, "vhost": "new", "configure": ".*", "write": ".*", "read": ".*"});
    assert_eq!(admin(&server, "GET /api/vhosts/new/permissions", "").await, (200, json!([all])));
    check(
        &server,
        &[
            ("DELETE /api/permissions/new/administrator%20%2F", "", 204),
            // Whoever changes it gets nothing.
            ("PUT /api/vhosts/new", r#"{"tracing": "true", "tags": "a, b", "description": "d"}"#, 204),
        ],
    )
    .await;
    assert_eq!(admin(&server, "GET /api/vhosts/new/permissions", "").await.1, json!([]));
    let (_, vhost) = admin(&server, "GET /api/vhosts/new", "").await;
    assert_eq!((&vhost["tracing"], &vhost["tags"]), (&json!(true), &json!(["a", "b"])));
    assert_eq!(
        (&vhost["default_queue_type"], &vhost["metadata"]["default_queue_type"]),
        (&json!("classic"), &json!("classic"))
    );
    assert_eq!((&vhost["cluster_state"], &vhost["messages"]), (&json!({"node1": "running"}), &json!(0)));
    assert!(vhost["message_stats"]["publish_details"]["rate"].is_number(), "{vhost}");
    let (_, bare) = admin(&server, "GET /api/vhosts/new?disable_stats=true", "").await;
    assert!(bare["message_stats"].is_null() && bare["name"] == "new", "{bare}");
}

#[tokio::test]
async fn a_protected_vhost_stays() {
    let (_fake, server) = site().await;
    check(
        &server,
        &[
            ("POST /api/vhosts/x/deletion/protection", "", 204),
            ("DELETE /api/vhosts/x", "", 412),
            ("DELETE /api/vhosts/x/deletion/protection", "", 204),
            ("POST /api/vhosts/x/start/node1", "", 204),
            ("POST /api/vhosts/x/start/node9", "", 400),
            ("DELETE /api/vhosts/x", "", 204),
            ("DELETE /api/vhosts/x", "", 404),
            ("POST /api/vhosts/x/deletion/protection", "", 404),
            ("POST /api/vhosts/x/start/node1", "", 400),
            ("PUT /api/vhosts/y", r#"{"protected_from_deletion": true, "defaultqueuetype": "quorum"}"#, 201),
            ("DELETE /api/vhosts/y", "", 412),
            ("PUT /api/vhosts/z", r#"{"default_queue_type": "round"}"#, 400),
            ("PUT /api/vhosts/z", "{", 400),
        ],
    )
    .await;
    assert_eq!(admin(&server, "GET /api/vhosts/y", "").await.1["default_queue_type"], "quorum");
}

#[tokio::test]
async fn users_have_a_password_or_a_hash_or_neither() {
    let (_fake, server) = site().await;
    let (_, hashed) = admin(&server, "GET /api/auth/hash_password/s3cret%2F", "").await;
    let with_hash = json!({"tags": ["management"], "password_hash": hashed["ok"]}).to_string();
    for (body, status, reason) in [
        (r#"{"password": "x"}"#, 400, "tags_not_present"),
        (r#"{"tags": "", "password": "x", "password_hash": "y"}"#, 400, "both_password_and_password_hash_are_provided"),
        (r#"{"tags": "", "password_hash": "not_hash"}"#, 400, "password hash is not base64"),
        (
            r#"{"tags": "", "limits": {"max-cows": 1}}"#,
            400,
            r#"Unrecognised terms [{<<"max-cows">>,1}] in user-limits"#,
        ),
        (
            r#"{"tags": "", "permissions": {"none": {"configure": "", "write": "", "read": ""}}}"#,
            400,
            "vhost none not found",
        ),
        ("not json", 400, "not_json"),
    ] {
        let expected = json!({"error": "bad_request", "reason": reason});
        assert_eq!(admin(&server, "PUT /api/users/new", body).await, (status, expected), "{body}");
    }
    check(&server, &[("GET /api/users/new", "", 404), ("PUT /api/users/new", &with_hash, 201)]).await;
    let who = ask(&server, Some(("new", "s3cret/")), "GET /api/whoami", "").await;
    assert_eq!(who.0, 200, "{}", who.1);
    for cleared in [r#"{"tags": "management", "password_hash": ""}"#, r#"{"tags": "management"}"#] {
        check(&server, &[("PUT /api/users/new", &with_hash, 204), ("PUT /api/users/new", cleared, 204)]).await;
        assert_eq!(admin(&server, "GET /api/users/new", "").await.1["password_hash"], "");
        assert_eq!(ask(&server, Some(("new", "s3cret/")), "GET /api/whoami", "").await.0, 401);
    }
    check(&server, &[("PUT /api/users/old", r#"{"administrator": "true", "password": "x"}"#, 201)]).await;
    assert_eq!(admin(&server, "GET /api/users/old", "").await.1["tags"], json!(["administrator"]));
}

#[tokio::test]
async fn a_new_user_comes_with_limits_and_permissions() {
    let (_fake, server) = site().await;
    let body = r#"{"tags": "", "password": "x", "limits": {"max-channels": "7"},
        "permissions": {"other": {"configure": "a", "write": "b", "read": "c"}}}"#;
    check(&server, &[("PUT /api/users/new", body, 201), ("PUT /api/users/alone", r#"{"tags": ""}"#, 201)]).await;
    assert_eq!(admin(&server, "GET /api/users/new", "").await.1["limits"], json!({"max-channels": 7}));
    let permissions = json!([{"user": "new", "vhost": "other", "configure": "a", "write": "b", "read": "c"}]);
    assert_eq!(admin(&server, "GET /api/users/new/permissions", "").await.1, permissions);
    let (_, without) = admin(&server, "GET /api/users/without-permissions?columns=name&page=1&name=alone", "").await;
    assert_eq!(without["items"], json!([{"name": "alone"}]));
    check(
        &server,
        &[
            ("POST /api/users/bulk-delete", r#"{"users": ["new", "nobody", "alone"]}"#, 204),
            ("GET /api/users/new", "", 404),
            ("GET /api/users/alone", "", 404),
            ("POST /api/users/bulk-delete", "{}", 400),
        ],
    )
    .await;
}

#[tokio::test]
async fn permissions_need_a_user_and_a_vhost() {
    let (_fake, server) = site().await;
    let all = r#"{"configure": ".*", "write": ".*", "read": ".*"}"#;
    let topic = |exchange| json!({"exchange": exchange, "write": "^a", "read": "^b"}).to_string();
    let missing = json!({"error": "bad_request", "reason": "vhost_or_user_not_found"});
    for route in ["PUT /api/permissions/none/none%20%2F", "PUT /api/permissions/x/nobody"] {
        assert_eq!(admin(&server, route, all).await, (400, missing.clone()), "{route}");
    }
    check(
        &server,
        &[
            ("PUT /api/permissions/x/none%20%2F", r#"{"configure": "(", "write": "", "read": ""}"#, 400),
            ("PUT /api/permissions/x/none%20%2F", r#"{"configure": ""}"#, 400),
            ("PUT /api/permissions/x/none%20%2F", all, 201),
            ("DELETE /api/permissions/x/none%20%2F", "", 204),
            ("DELETE /api/permissions/x/none%20%2F", "", 404),
            ("DELETE /api/permissions/none/none%20%2F", "", 404),
            ("GET /api/permissions/x/none%20%2F", "", 404),
            ("GET /api/users/nobody/permissions", "", 404),
            ("GET /api/vhosts/none/permissions", "", 404),
            ("PUT /api/topic-permissions/none/none%20%2F", &topic("t"), 400),
            ("PUT /api/topic-permissions/x/none%20%2F", &topic("amq.topic"), 201),
            ("PUT /api/topic-permissions/x/none%20%2F", &topic(""), 201),
            ("DELETE /api/topic-permissions/x/none%20%2F/amq.topic", "", 204),
            // There are others.
            ("DELETE /api/topic-permissions/x/none%20%2F/amq.topic", "", 204),
        ],
    )
    .await;
    let (_, left) = admin(&server, "GET /api/topic-permissions/x/none%20%2F", "").await;
    assert_eq!(left, json!([{"user": "none /", "vhost": "x", "exchange": "", "write": "^a", "read": "^b"}]));
    let last = "DELETE /api/topic-permissions/x/none%20%2F/amq.default";
    check(&server, &[(last, "", 204), (last, "", 404)]).await;
}

#[tokio::test]
async fn limits_are_also_a_parameter() {
    let (_fake, server) = site().await;
    let limits = |set: Value| json!([{"vhost": "x", "value": set}]);
    check(
        &server,
        &[
            ("PUT /api/vhost-limits/x/max-queues", r#"{"value": "5"}"#, 204),
            ("PUT /api/vhost-limits/x/max-cows", r#"{"value": 5}"#, 400),
            ("PUT /api/vhost-limits/x/max-queues", "{}", 400),
            ("PUT /api/vhost-limits/none/max-queues", r#"{"value": 5}"#, 404),
            ("GET /api/vhost-limits/none", "", 404),
            ("GET /api/user-limits/nobody", "", 404),
            ("PUT /api/user-limits/nobody/max-channels", r#"{"value": 5}"#, 400),
            ("DELETE /api/user-limits/nobody/max-channels", "", 404),
            ("PUT /api/user-limits/none%20%2F/max-channels", r#"{"value": 5}"#, 204),
        ],
    )
    .await;
    assert_eq!(admin(&server, "GET /api/vhost-limits", "").await.1, limits(json!({"max-queues": 5})));
    let parameter = json!({"vhost": "x", "component": "vhost-limits", "name": "limits", "value": {"max-queues": 5}});
    assert_eq!(admin(&server, "GET /api/parameters/vhost-limits/x/limits", "").await.1, parameter);
    check(&server, &[("PUT /api/parameters/vhost-limits/x/limits", r#"{"value": {"max-connections": 7}}"#, 204)]).await;
    assert_eq!(admin(&server, "GET /api/vhost-limits/x", "").await.1, limits(json!({"max-connections": 7})));
    check(
        &server,
        &[
            ("DELETE /api/parameters/vhost-limits/x/limits", "", 204),
            ("DELETE /api/parameters/vhost-limits/x/limits", "", 404),
            ("PUT /api/parameters/vhost-limits/x/limits", r#"{"value": {"max-cows": 7}}"#, 400),
        ],
    )
    .await;
    assert_eq!(admin(&server, "GET /api/vhost-limits/x", "").await.1, json!([]));
}

#[tokio::test]
async fn parameters_are_those_of_known_components() {
    let (_fake, server) = site().await;
    let (status, answer) = admin(&server, "PUT /api/parameters/cows/x/p", r#"{"value": 1}"#).await;
    assert_eq!((status, &answer["reason"]), (400, &json!("Validation failed\n\ncomponent cows not found\n")));
    check(
        &server,
        &[
            ("PUT /api/parameters/federation-upstream/x/p", r#"{"value": {}}"#, 400),
            ("PUT /api/parameters/federation-upstream/x/p", r#"{"value": {"uri": ["amqp://a"]}}"#, 201),
            ("PUT /api/parameters/shovel/none/p", r#"{"value": 1}"#, 404),
            ("PUT /api/parameters/shovel/x/p", "{}", 400),
            ("PUT /api/parameters/policy/x/p", r#"{"value": 1}"#, 400),
            ("DELETE /api/parameters/policy/x/p", "", 400),
            ("GET /api/parameters/shovel/none", "", 404),
            ("PUT /api/policies/x/p", r#"{"pattern": "^a", "definition": {"max-length": 1}, "priority": "9"}"#, 201),
            ("PUT /api/policies/x/first", r#"{"pattern": "^b", "definition": {"max-length": 2}}"#, 201),
            ("PUT /api/policies/none/p", r#"{"pattern": "", "definition": {"max-length": 1}}"#, 404),
            ("PUT /api/policies/x/p", r#"{"definition": {}}"#, 400),
        ],
    )
    .await;
    let parameter =
        json!([{"vhost": "x", "component": "federation-upstream", "name": "p", "value": {"uri": ["amqp://a"]}}]);
    for (list, expected) in [
        ("", &parameter),
        ("/federation-upstream", &parameter),
        ("/federation-upstream/x", &parameter),
        ("/cows", &json!([])),
    ] {
        assert_eq!(admin(&server, &format!("GET /api/parameters{list}"), "").await, (200, expected.clone()), "{list}");
    }
    let (_, policies) = admin(&server, "GET /api/policies?columns=name,priority", "").await;
    assert_eq!(policies, json!([{"name": "first", "priority": 0}, {"name": "p", "priority": 9}]));
    let (_, policy) = admin(&server, "GET /api/parameters/policy/x/p", "").await;
    assert_eq!(policy["value"]["pattern"], "^a");
}

#[tokio::test]
async fn what_limits_the_cluster_is_for_administrators() {
    let (_fake, server) = site().await;
    let maker = Some(("policymaker /", "pw"));
    for (route, status) in [
        ("PUT /api/global-parameters/mine", 401),
        ("GET /api/global-parameters/mine", 404),
        ("PUT /api/global-parameters/cluster_queue_limit", 401),
        ("DELETE /api/global-parameters/internal_cluster_id", 401),
    ] {
        assert_eq!(ask(&server, maker, route, r#"{"value": {"a": 1}}"#).await.0, status, "{route}");
    }
    check(&server, &[("PUT /api/global-parameters/cluster_queue_limit", r#"{"value": 9}"#, 201)]).await;
    let (_, seen) = ask(&server, maker, "GET /api/global-parameters", "").await;
    assert!(seen.contains("cluster_queue_limit"), "{seen}");
}

#[tokio::test]
async fn names_may_have_any_characters_in_them() {
    let (_fake, server) = site().await;
    let longest = "n".repeat(255);
    for name in ["a%2Fb", "%20", "%22%27%3C", "%C3%BC%00", ".", "a.b", longest.as_str()] {
        for kind in ["vhosts", "users"] {
            let (put, get) = (format!("PUT /api/{kind}/{name}"), format!("GET /api/{kind}/{name}"));
            check(&server, &[(&put, r#"{"tags": ""}"#, 201), (&get, "", 200)]).await;
            let (_, answer) = admin(&server, &get, "").await;
            assert_eq!(answer["name"].as_str().map(str::len), Some(percent_decoded(name)), "{answer}");
        }
    }
    let long = format!("PUT /api/vhosts/{longest}n");
    check(&server, &[(&long, "", 400), ("PUT /api/vhosts/%FF", "", 400), ("GET /api/vhosts/%FF", "", 400)]).await;
}

/// How many bytes a name has whose bytes may be percent-encoded.
fn percent_decoded(name: &str) -> usize {
    name.len() - 2 * name.matches('%').count()
}

/// Sends a document as a form, and returns the status.
async fn upload(server: &Server, headers: &str, field: &str, document: &str) -> u16 {
    let body = format!(
        "--XX\r\ncontent-disposition: form-data; name=\"{field}\"; filename=\"d.json\"\r\n\
         content-type: application/octet-stream\r\n\r\n{document}\r\n--XX--\r\n"
    );
    let login = STANDARD.encode(format!("{ADMIN}:pw"));
    let head = format!(
        "POST /api/definitions HTTP/1.1\r\nhost: localhost\r\nauthorization: Basic {login}\r\n{headers}\
         content-type: multipart/form-data; boundary=XX\r\ncontent-length: {}\r\n\r\n",
        body.len()
    );
    send(server, &(head + &body)).await.0
}

#[tokio::test]
async fn definitions_come_as_json_or_as_a_form() {
    let (_fake, server) = site().await;
    let vhost = |name: &str| json!({"vhosts": [{"name": name}]}).to_string();
    assert_eq!(upload(&server, "", "file", &vhost("by form")).await, 204);
    assert_eq!(upload(&server, "origin: http://localhost\r\n", "file", &vhost("by form")).await, 204);
    assert_eq!(upload(&server, "origin: http://y\r\n", "file", &vhost("by form")).await, 401);
    assert_eq!(upload(&server, "", "other", &vhost("by form")).await, 400);
    check(
        &server,
        &[
            ("GET /api/vhosts/by%20form", "", 200),
            ("POST /api/all-configuration", &vhost("by json"), 204),
            ("GET /api/vhosts/by%20json", "", 200),
            ("POST /api/definitions", "{", 400),
            ("POST /api/definitions", "", 400),
            ("POST /api/definitions", "{}", 400),
            ("GET /api/definitions/none", "", 400),
            ("POST /api/definitions/none", "{}", 404),
        ],
    )
    .await;
    let login = STANDARD.encode(format!("{ADMIN}:pw"));
    let head = format!(
        "GET /api/definitions?download=all.json HTTP/1.1\r\nhost: localhost\r\nauthorization: Basic {login}\r\n"
    );
    let (status, head, body) = send(&server, &(head + "\r\n")).await;
    assert!(status == 200 && head.contains("content-disposition: attachment; filename=\"all.json\""), "{head}");
    let all: Value = serde_json::from_str(&body).unwrap();
    assert!(all["rabbit_version"].as_str().unwrap().starts_with("4."), "{}", all["rabbit_version"]);
    assert!(all["original_cluster_name"].is_string() && all["explanation"].is_string());
}

#[tokio::test]
async fn definitions_of_a_vhost_go_into_another() {
    let (_fake, server) = site().await;
    check(
        &server,
        &[
            ("PUT /api/vhosts/x", r#"{"description": "shop"}"#, 204),
            ("PUT /api/vhost-limits/x/max-queues", r#"{"value": 5}"#, 204),
            ("PUT /api/queues/x/q", r#"{"durable": true}"#, 201),
            ("PUT /api/policies/x/p", r#"{"pattern": "", "definition": {"max-length": 1}}"#, 201),
        ],
    )
    .await;
    let (_, exported) = admin(&server, "GET /api/definitions/x", "").await;
    assert_eq!((&exported["description"], &exported["limits"]), (&json!("shop"), &json!({"max-queues": 5})));
    for list in ["queues", "policies", "parameters"] {
        let items = exported[list].as_array().unwrap();
        assert!(!items.is_empty() && items.iter().all(|item| item["vhost"] == "x"), "{list}: {items:?}");
    }
    check(
        &server,
        &[
            ("POST /api/definitions/other", &exported.to_string(), 204),
            ("GET /api/queues/other/q", "", 200),
            ("GET /api/policies/other/p", "", 200),
            ("GET /api/parameters/vhost-limits/other/limits", "", 200),
        ],
    )
    .await;
}

#[tokio::test]
async fn tools_learn_what_they_ask_first() {
    // In the previous format, so that there is a flag to enable.
    let (_fake, server) = crate::rights::site_in(capabilities::DataFormat::PREVIOUS).await;
    for (route, expected) in [
        ("GET /api/version", json!("4.3.0")),
        ("GET /api/auth", json!({"oauth_enabled": false})),
        ("GET /api/extensions", json!([])),
        ("GET /api/deprecated-features/used", json!([])),
    ] {
        assert_eq!(admin(&server, route, "").await, (200, expected), "{route}");
    }
    check(&server, &[("PUT /api/queues/%2F/transient", r#"{"durable": false}"#, 201)]).await;
    let (_, used) = admin(&server, "GET /api/deprecated-features/used?columns=name", "").await;
    assert_eq!(used, json!([{"name": "transient_nonexcl_queues"}]));
    let (_, flags) = admin(&server, "GET /api/feature-flags", "").await;
    for flag in flags.as_array().unwrap() {
        // Only a node's own start switches the data format by itself.
        let is_format = flag["name"] == "data_format_6";
        assert_eq!(flag["state"], if is_format { "disabled" } else { "enabled" }, "{flag}");
        let route = format!("PUT /api/feature-flags/{}/enable", flag["name"].as_str().unwrap());
        check(&server, &[(&route, "{}", 204)]).await;
    }
    let (_, flags) = admin(&server, "GET /api/feature-flags", "").await;
    assert!(flags.as_array().unwrap().iter().all(|flag| flag["state"] == "enabled"), "{flags}");
    check(
        &server,
        &[
            ("PUT /api/feature-flags/cows/enable", "{}", 400),
            ("POST /api/rebalance/queues", "", 204),
            ("POST /api/rebalance/queues/", "", 204),
            ("DELETE /api/reset", "", 204),
            ("DELETE /api/reset/node1", "", 204),
            ("DELETE /api/reset/node9", "", 404),
        ],
    )
    .await;
}

#[tokio::test]
async fn logins_are_checked_and_counted() {
    let (_fake, server) = site().await;
    let login = |form: &str| {
        let head = "POST /api/login HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/x-www-form-urlencoded\r\n";
        format!("{head}content-length: {}\r\n\r\n{form}", form.len())
    };
    check(&server, &[("DELETE /api/auth/attempts/node1", "", 204)]).await;
    let (status, _, body) = send(&server, &login("username=management+%2F&password=pw")).await;
    let body: Value = serde_json::from_str(&body).unwrap();
    let token = json!({"type": "basic", "value": STANDARD.encode("management /:pw")});
    assert_eq!((status, &body["token"], &body["user"]["tags"]), (200, &token, &json!(["management"])));
    assert_eq!(send(&server, &login("username=management+%2F&password=wrong")).await.0, 401);
    let counts = |all: u64, failed: u64| json!({"protocol": "http", "auth_attempts": all, "auth_attempts_failed": failed, "auth_attempts_succeeded": all - failed});
    // The request that asks is a login, too.
    let (_, counted) = admin(&server, "GET /api/auth/attempts/node1", "").await;
    assert_eq!(counted[1], counts(3, 1));
    let mut source = counts(2, 1);
    source["remote_address"] = json!("127.0.0.1");
    source["username"] = json!("management /");
    let (_, sources) = admin(&server, "GET /api/auth/attempts/node1/source", "").await;
    assert!(sources.as_array().unwrap().contains(&source), "{sources}");
    assert_eq!(admin(&server, "GET /api/auth/attempts/node9", "").await.0, 404);
}
