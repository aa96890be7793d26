//! Commands that name another member, and those of the tools for plugins, queues and streams.

use super::*;

const CLUSTER: (u16, &str) = (
    200,
    r#"{"node":"a","nodes":[{"name":"a","address":"127.0.0.1:1","live":true},{"name":"b","address":"127.0.0.1:2","live":true},
        {"name":"c","address":"127.0.0.1:3","live":false}]}"#,
);
const OVERVIEW: (u16, &str) = (
    200,
    r#"{"node":"a","alarms":["memory alarm on node b"],"listeners":[{"node":"a","ip_address":"::","port":1,"protocol":"amqp"},
        {"node":"b","ip_address":"::","port":2,"protocol":"stream"}]}"#,
);

#[test]
fn an_order_goes_to_the_member_that_is_named() {
    let (_, requests) = run(&["-n", "rabbit@b", "revive"], &[CLUSTER, OVERVIEW, (200, "{}")]);
    assert_eq!(requests[2], "POST /api/cluster/nodes/b/undrain {}");
    let (_, requests) = run(&["-n", "rabbit@a", "drain"], &[CLUSTER, OVERVIEW, (200, "{}")]);
    assert_eq!(requests[2], r#"POST /api/cluster/nodes/a/drain {"until_restart":true}"#);
}

#[test]
fn a_member_that_is_unknown_or_down_or_needs_a_login_is_refused() {
    for (node, code, why) in [
        ("rabbit@d", UNAVAILABLE, "The members are: a, b, c"),
        ("rabbit@c", UNAVAILABLE, "it is down"),
        ("rabbit@b", 77, "a token is valid only on the node that wrote it"),
    ] {
        let (shown, requests) = run(&["-n", node, "drain"], &[CLUSTER]);
        let failure = shown.unwrap_err();
        assert!(failure.0 == code && failure.1.contains(why), "{node}: {failure:?}");
        assert_eq!(requests, ["GET /api/cluster"]);
    }
}

#[test]
fn a_probe_reaches_the_member_itself() {
    let (address, member) = serve(&[(200, "{}")]);
    let port = address.rsplit(':').next().unwrap();
    let overview =
        format!(r#"{{"listeners":[{{"node":"b","ip_address":"0.0.0.0","port":{port},"protocol":"http"}}]}}"#);
    assert!(run(&["-n", "rabbit@b", "ping"], &[CLUSTER, (200, &overview)]).0.is_ok());
    assert_eq!(member.join().unwrap(), ["GET /healthz/live"]);
}

#[test]
fn the_local_node_is_probed_while_it_cannot_list_members() {
    let (shown, requests) = run(&["-n", "rabbit@localhost", "ping"], &[(503, "{}"), (200, "{}")]);
    assert_eq!((shown.is_ok(), &*requests[1]), (true, "GET /healthz/live"));
}

#[test]
fn listeners_alarms_and_local_queues_are_those_of_one_node() {
    let own = "Interface: ::, port: 1, protocol: amqp, purpose: AMQP 0-9-1\n";
    assert_eq!(run(&["listeners"], &[OVERVIEW]).0.unwrap(), own);
    let other = "Interface: ::, port: 2, protocol: stream, purpose: stream\n";
    assert_eq!(run(&["-n", "b", "listeners"], &[CLUSTER, OVERVIEW]).0.unwrap(), other);
    assert!(run(&["check_local_alarms"], &[OVERVIEW]).0.is_ok());
    assert!(run(&["-n", "b", "check_local_alarms"], &[CLUSTER, OVERVIEW]).0.is_err());
    let queues = (200, r#"[{"name":"q1","node":"a"},{"name":"q2","node":"b"}]"#);
    assert_eq!(run(&["list_queues", "--local", "name"], &[queues, OVERVIEW]).0.unwrap(), "name\nq1\n");
}

#[test]
fn the_status_shows_that_a_member_is_drained() {
    let nodes = (200, r#"[{"name":"a","being_drained":false},{"name":"b","being_drained":true}]"#);
    let shown = run(&["-n", "b", "status"], &[CLUSTER, OVERVIEW, nodes, (200, "[]")]).0.unwrap();
    assert!(shown.contains("Node name: b\nIs under maintenance?: true\n"), "{shown}");
}

#[test]
fn joining_succeeds_only_for_a_member() {
    assert!(run(&["join_cluster", "rabbit@b"], &[CLUSTER, OVERVIEW]).0.unwrap().contains("already a member"));
    assert!(run(&["join_cluster", "rabbit@d"], &[CLUSTER]).0.unwrap_err().1.contains("cluster.seeds"));
}

#[test]
fn no_limits_are_printed_as_rabbitmq_prints_them() {
    assert_eq!(run(&["list_vhost_limits"], &[(200, "[]")]).0.unwrap(), "\n");
    assert_eq!(run(&["list_user_limits", "--user", "u"], &[(200, "[]")]).0.unwrap(), "{}\n");
}

#[test]
fn a_plugin_is_enabled_only_if_the_node_has_its_feature() {
    assert_eq!(run(&["list", "-E", "-m", "stream|q_management$"], &[OVERVIEW]).0.unwrap(), "rabbitmq_management\n");
    assert!(run(&["enable", "--offline", "rabbitmq_management"], &[]).0.is_ok());
    assert!(run(&["disable", "rabbitmq_mqtt", "rabbitmq_stream"], &[OVERVIEW]).0.is_ok());
    for (words, why) in [
        (["enable", "rabbitmq_top"], "{:plugins_not_found, [:rabbitmq_top]}"),
        (["enable", "rabbitmq_mqtt"], "set listen.mqtt to an address"),
        (["enable", "rabbitmq_stream"], "set listen.stream to an address"),
        (["enable", "rabbitmq_amqp1_0"], "set amqp10.enabled to true"),
        (["disable", "rabbitmq_management"], "cannot be disabled"),
        (["is_enabled", "rabbitmq_stream"], "is not enabled"),
    ] {
        let (_, text) = run(&words, &[OVERVIEW]).0.unwrap_err();
        assert!(text.contains(why), "{words:?}: {text}");
    }
}

#[test]
fn mqtt_is_enabled_only_if_the_node_is_known_to_listen_for_it() {
    let overview = r#"{"node":"a","listeners":[{"node":"a","protocol":"mqtt/ssl"}]}"#;
    assert_eq!(run(&["list", "-E", "-m", "mqtt"], &[(200, overview)]).0.unwrap(), "rabbitmq_mqtt\n");
    assert!(run(&["enable", "--offline", "rabbitmq_mqtt"], &[]).0.unwrap_err().1.contains("listen.mqtt"));
    assert!(run(&["disable", "--offline", "rabbitmq_mqtt"], &[]).0.is_ok());
    assert!(run(&["enable", "--offline", "--all"], &[]).0.is_ok());
}

#[test]
fn stomp_connections_are_listed_for_both_transports() {
    let all = r#"[{"protocol":"STOMP 1.2","name":"a"},{"protocol":"Web STOMP 1.1","name":"b"},{"protocol":"stream"}]"#;
    assert_eq!(run(&["list_stomp_connections", "conn_name"], &[(200, all)]).0.unwrap(), "conn_name\na\nb\n");
}

#[test]
fn mqtt_connections_are_listed_by_transport() {
    let all = r#"[{"protocol":"MQTT 5-0","client_id":"a"},{"protocol":"Web MQTT 3-1","client_id":"b"},{"protocol":"stream"}]"#;
    for (command, expected) in [("list_mqtt_connections", "a\n"), ("list_web_mqtt_connections", "b\n")] {
        assert_eq!(run(&[command, "client_id"], &[(200, all)]).0.unwrap(), format!("client_id\n{expected}"));
    }
}

#[test]
fn amqp_1_0_is_shown_for_a_listener_that_serves_it() {
    let listener = r#"{"node":"a","ip_address":"::","port":1,"protocol":"amqp","other_protocols":["amqp10"]}"#;
    let overview = format!(r#"{{"node":"a","listeners":[{listener}]}}"#);
    let run = |words: &[&str]| run(words, &[(200, &overview)]).0;
    assert!(run(&["listeners"]).unwrap().contains("purpose: AMQP 0-9-1 and AMQP 1.0"));
    assert_eq!(run(&["list", "-E", "-m", "amqp"]).unwrap(), "rabbitmq_amqp1_0\n");
    assert!(run(&["disable", "rabbitmq_amqp1_0"]).unwrap_err().1.contains("set amqp10.enabled to false"));
}

#[test]
fn a_peek_follows_the_pages_to_its_position() {
    let first = (200, r#"{"messages":[{"payload":"one"}],"next":7}"#);
    let last = (200, r#"{"messages":[{"payload":"two"}],"next":null}"#);
    let (shown, requests) = run(&["peek", "q", "2"], &[(200, "{}"), first, last]);
    assert!(shown.unwrap().ends_with("payload\ttwo\n"));
    assert_eq!(requests[2], "GET /api/quorate/queues/%2F/q/messages?from=7&count=1");
    assert_eq!(run(&["peek", "q", "2"], &[(200, "{}"), last]).0.unwrap_err().0, UNAVAILABLE);
}

#[test]
fn a_super_stream_is_created_whole_or_deleted_again() {
    let (words, done) = (["add_super_stream", "s", "--binding-keys", "eu", "--max-age", "PT1M"], (201, ""));
    let (shown, requests) = run(&words, &[GONE, GONE, done, done, done]);
    assert!(shown.is_ok(), "{shown:?}");
    assert_eq!(
        requests[3..],
        [
            r#"PUT /api/queues/%2F/s-eu {"arguments":{"x-max-age":"60s","x-queue-type":"stream"},"durable":true}"#,
            r#"POST /api/bindings/%2F/e/s/q/s-eu {"arguments":{"x-stream-partition-order":0},"routing_key":"eu"}"#,
        ]
    );
    let (shown, requests) = run(&words, &[GONE, GONE, done, (400, "{}"), done]);
    assert_eq!((shown.is_err(), &*requests[4]), (true, "DELETE /api/exchanges/%2F/s"));
    assert_eq!(run(&["add_super_stream", "s", "--partitions", "1001"], &[]).0.unwrap_err().0, DATA);
}

#[test]
fn permissions_are_set_in_every_vhost_and_cleared_for_one_exchange() {
    let answers = [(200, r#"[{"name":"/"},{"name":"v"}]"#), (201, ""), (201, "")];
    let (_, requests) = run(&["set_permissions_globally", "u", "a", "b", "c"], &answers);
    assert_eq!(requests[2], r#"PUT /api/permissions/v/u {"configure":"a","read":"c","write":"b"}"#);
    let (_, requests) = run(&["clear_topic_permissions", "u", "x"], &[(204, "")]);
    assert_eq!(requests, ["DELETE /api/topic-permissions/%2F/u/x"]);
}

#[test]
fn a_refused_login_names_what_to_check() {
    let (code, text) = run(&["list_users"], &[(401, r#"{"reason":"Not_Authorized"}"#)]).0.unwrap_err();
    assert!(code == 77 && text.contains("wrong user name or password"), "{text}");
}

#[test]
fn the_listeners_of_a_member_that_has_just_started_are_waited_for() {
    let early = (200, r#"{"node":"a","listeners":[]}"#);
    let shown = run(&["-n", "b", "listeners"], &[CLUSTER, early, OVERVIEW]).0.unwrap();
    assert!(shown.contains("port: 2,"), "{shown}");
}

#[test]
fn the_memory_of_a_member_is_shown_by_category() {
    let memory = (200, r#"{"memory":{"atom":0,"binary":250,"code":750,"strategy":"rss","total":{"rss":1000}}}"#);
    let (shown, requests) = run(&["-n", "b", "memory_breakdown", "--unit", "bytes"], &[CLUSTER, OVERVIEW, memory]);
    assert_eq!(shown.unwrap(), "rss: 1000 bytes (100.0%)\ncode: 750 bytes (75.0%)\nbinary: 250 bytes (25.0%)\n");
    assert_eq!(requests[2], "GET /api/nodes/b/memory");
}
