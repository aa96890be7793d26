//! Commands against a server that answers from a script.

mod members;
mod streams;

use std::{
    io::{BufRead, BufReader, Read, Write},
    net::TcpListener,
    thread::{self, JoinHandle},
};

use super::*;
use crate::{
    client::TIMEOUT,
    compat::{
        Program,
        failure::{DATA, NO_USER, UNAVAILABLE, USAGE},
        format::{Format, show},
    },
    secure::Certificates,
    target::Target,
};

/// Answers one request after another, and tells what they were.
fn serve(answers: &[(u16, &str)]) -> (String, JoinHandle<Vec<String>>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = format!("http://{}", listener.local_addr().unwrap());
    let answers: Vec<(u16, String)> = answers.iter().map(|(status, body)| (*status, (*body).to_owned())).collect();
    let server = thread::spawn(move || {
        let mut requests = Vec::new();
        for (status, body) in answers {
            let mut stream = listener.accept().unwrap().0;
            let mut reader = BufReader::new(stream.try_clone().unwrap());
            let (mut first, mut length) = (String::new(), 0);
            reader.read_line(&mut first).unwrap();
            loop {
                let mut line = String::new();
                reader.read_line(&mut line).unwrap();
                if line.trim().is_empty() {
                    break;
                }
                if let Some(value) = line.to_ascii_lowercase().strip_prefix("content-length:") {
                    length = value.trim().parse().unwrap();
                }
            }
            let mut text = vec![0; length];
            reader.read_exact(&mut text).unwrap();
            let words: Vec<&str> = first.split_whitespace().take(2).collect();
            requests.push(format!("{} {}", words.join(" "), String::from_utf8(text).unwrap()).trim().to_owned());
            let head = format!("HTTP/1.1 {status} x\r\ncontent-length: {}\r\nconnection: close\r\n\r\n", body.len());
            stream.write_all(head.as_bytes()).unwrap();
            stream.write_all(body.as_bytes()).unwrap();
        }
        requests
    });
    (address, server)
}

/// What the command prints or fails with, and what it asked for.
fn run(words: &[&str], answers: &[(u16, &str)]) -> (std::result::Result<String, (u8, String)>, Vec<String>) {
    let (node, server) = serve(answers);
    let target = Target {
        node,
        user: Some("u".to_owned()),
        password: String::new(),
        data_dir: "nowhere".into(),
        tls: Certificates::default(),
    };
    let words: Vec<String> = words.iter().map(|word| (*word).to_owned()).collect();
    let call = Program::ALL.into_iter().find_map(|program| Call::parse(program, &words).ok()).unwrap();
    let done = act(&call, &Client::new(&target, TIMEOUT).unwrap());
    let shown = done.map(|output| show(&output, Format::Table, true)).map_err(|failure| (failure.code, failure.text));
    (shown, server.join().unwrap())
}

const GONE: (u16, &str) = (404, r#"{"error":"Object Not Found","reason":"Not Found"}"#);
const VHOST: (u16, &str) = (200, r#"{"name":"/"}"#);

#[test]
fn a_policy_is_put_with_its_options() {
    let words = ["set_policy", "p", "^q", r#"{"max-length":1}"#, "--priority", "-2", "--apply-to", "queues"];
    let (shown, requests) = run(&words, &[(201, "")]);
    assert_eq!(shown, Ok(String::new()));
    let body = r#"{"apply-to":"queues","definition":{"max-length":1},"pattern":"^q","priority":-2}"#;
    assert_eq!(requests, [format!("PUT /api/policies/%2F/p {body}")]);
}

#[test]
fn what_is_not_json_is_refused_before_anything_is_asked() {
    let (shown, requests) = run(&["set_policy", "p", "^q", "bad"], &[]);
    assert!(shown.unwrap_err().1.starts_with("Error:\nJSON decoding error."));
    assert_eq!(requests, Vec::<String>::new());
}

#[test]
fn a_vhost_is_put_with_what_was_said_of_it() {
    let (_, requests) = run(&["add_vhost", "v", "--default-queue-type", "quorum"], &[(201, "")]);
    assert_eq!(requests, [r#"PUT /api/vhosts/v {"default_queue_type":"quorum"}"#]);
}

#[test]
fn deletion_protection_of_a_vhost_is_set_lifted_and_reported() {
    let path = "/api/vhosts/v/deletion/protection";
    assert_eq!(run(&["enable_vhost_deletion_protection", "v"], &[(204, "")]).1, [format!("POST {path} {{}}")]);
    assert_eq!(run(&["disable_vhost_deletion_protection", "v"], &[(204, "")]).1, [format!("DELETE {path}")]);
    let (_, requests) = run(&["update_vhost_metadata", "v", "--protected-from-deletion", "true"], &[VHOST, (204, "")]);
    assert_eq!(requests[1], r#"PUT /api/vhosts/v {"protected_from_deletion":true}"#);
    let (code, text) = run(&["delete_vhost", "v"], &[(412, r#"{"reason":"protected"}"#)]).0.unwrap_err();
    assert_eq!(code, 65);
    assert!(text.contains("it is protected from deletion"), "{text}");
}

#[test]
fn a_user_that_is_there_is_not_added_again() {
    let (shown, requests) = run(&["add_user", "u1", "pw"], &[(200, r#"{"name":"u1"}"#)]);
    assert_eq!(shown, Err((70, "Error:\nUser \"u1\" already exists".to_owned())));
    assert_eq!(requests, ["GET /api/users/u1"]);
    let (shown, requests) = run(&["-q", "add_user", "u1", "pw"], &[GONE, (201, "")]);
    assert_eq!(shown, Ok(String::new()));
    assert_eq!(requests[1], r#"PUT /api/users/u1 {"password":"pw","tags":[]}"#);
}

#[test]
fn what_is_not_there_is_named() {
    let (shown, _) = run(&["delete_user", "u1"], &[GONE]);
    assert_eq!(shown, Err((NO_USER, "Error:\nUser \"u1\" does not exist".to_owned())));
    let (shown, _) = run(&["-p", "v", "set_permissions", "u1", "a", "b", "c"], &[GONE, GONE]);
    assert_eq!(shown, Err((DATA, "Virtual host 'v' does not exist".to_owned())));
    let (shown, _) = run(&["delete_queue", "q"], &[GONE, VHOST]);
    assert_eq!(shown, Err((USAGE, "Error:\nQueue not found: there is no queue 'q' in virtual host '/'".to_owned())));
    let (shown, _) = run(&["clear_policy", "p", "-p", "v"], &[GONE, VHOST]);
    let text = "Error:\nParameter does not exist: there is no policy 'p' in virtual host 'v'";
    assert_eq!(shown, Err((UNAVAILABLE, text.to_owned())));
    let (shown, _) = run(&["forget_cluster_node", "n4"], &[GONE]);
    assert_eq!(shown, Err((UNAVAILABLE, "Error:\nthe cluster has no node n4".to_owned())));
}

#[test]
fn a_list_of_a_vhost_that_is_not_there_is_no_empty_list() {
    let (shown, requests) = run(&["list_consumers", "-p", "v"], &[(200, "[]"), GONE, GONE]);
    assert_eq!(shown, Err((DATA, "Virtual host 'v' does not exist".to_owned())));
    assert_eq!(requests[0], "GET /api/consumers");
    let (shown, requests) = run(&["list_consumers"], &[(200, "[]")]);
    assert_eq!((shown, requests.len()), (Ok(String::new()), 1));
}

#[test]
fn a_user_without_tags_is_authenticated_all_the_same() {
    let answer = (401, r#"{"error":"not_authorized","reason":"Not management user"}"#);
    // It goes where the variables say, hence the option.
    let (node, server) = serve(&[answer]);
    let words = ["-n", &node, "authenticate_user", "u1", "pw"].map(str::to_owned);
    let call = Call::parse(Program::Ctl, &words).unwrap();
    let client = Client::new(&Target::from_env(call.address()).unwrap(), TIMEOUT).unwrap();
    assert!(matches!(act(&call, &client), Ok(Output::Text(text)) if text == "Success"));
    assert_eq!(server.join().unwrap(), ["GET /api/whoami"]);
}

#[test]
fn connections_of_one_vhost_are_closed() {
    let all = r#"[{"name":"a","vhost":"/"},{"name":"b","vhost":"v"},{"name":"c","vhost":"/"}]"#;
    let (shown, requests) = run(&["close_all_connections", "bye"], &[(200, all), (204, ""), (404, "{}")]);
    assert_eq!(shown, Ok("Closed 1 connections\n".to_owned()));
    assert_eq!(requests, ["GET /api/connections", "DELETE /api/connections/a", "DELETE /api/connections/c"]);
}

#[test]
fn all_limits_of_a_vhost_are_cleared() {
    let set = r#"[{"vhost":"/","value":{"max-queues":1,"max-connections":2}}]"#;
    let (shown, requests) = run(&["clear_vhost_limits"], &[(200, set), (204, ""), (204, "")]);
    assert_eq!(shown, Ok(String::new()));
    assert_eq!(
        requests[1..],
        ["DELETE /api/vhost-limits/%2F/max-connections", "DELETE /api/vhost-limits/%2F/max-queues"]
    );
}

#[test]
fn a_node_that_is_not_ready_fails_the_check() {
    let (shown, _) = run(&["check_running"], &[(503, r#"{"status":"unavailable","reasons":["no leader"]}"#)]);
    let (code, text) = shown.unwrap_err();
    assert!(code == 69 && text.ends_with("is not ready: no leader"), "{text}");
}

#[test]
fn alarms_fail_the_check() {
    let overview = (200, r#"{"node":"node2","alarms":["memory alarm on node node1"]}"#);
    let (shown, _) = run(&["check_alarms"], &[overview]);
    assert!(shown.unwrap_err().1.ends_with("reported alarms:\nmemory alarm on node node1"));
    let (shown, _) = run(&["check_local_alarms"], &[overview]);
    assert!(shown.unwrap().ends_with("reported no local alarms\n"));
}

#[test]
fn every_port_of_a_node_has_to_accept_connections() {
    let open = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = open.local_addr().unwrap().port();
    let overview = format!(r#"{{"listeners":[{{"ip_address":"0.0.0.0","port":{port},"protocol":"amqp"}}]}}"#);
    let (shown, _) = run(&["check_port_connectivity"], &[(200, &overview)]);
    assert!(shown.unwrap().starts_with(&format!("Successfully connected to ports {port} on node ")));
    drop(open);
    let (shown, _) = run(&["check_port_connectivity"], &[(200, &overview)]);
    let (code, text) = shown.unwrap_err();
    assert!(code == 69 && text.contains(&format!("Connection to port {port} at 127.0.0.1 failed")), "{text}");
}

#[test]
fn a_report_for_programs_holds_numbers() {
    let overview = r#"{"node":"node1","rabbitmq_version":"4.0.0","alarms":[],"object_totals":{"queues":2,"connections":1},
        "listeners":[{"node":"node1","ip_address":"::","port":5672,"protocol":"amqp"}]}"#;
    let nodes = r#"[{"name":"node1","os_pid":"12","uptime":5100,"mem_used":1000,"data_dir":"/d"}]"#;
    let answers = [(200, overview), (200, nodes), (200, "[{}]")];
    let (node, server) = serve(&answers);
    let target = Target {
        node,
        user: Some("u".to_owned()),
        password: String::new(),
        data_dir: "nowhere".into(),
        tls: Certificates::default(),
    };
    let call = Call::parse(Program::Ctl, &["status".to_owned()]).unwrap();
    let Ok(Output::Document(shown, document)) = act(&call, &Client::new(&target, TIMEOUT).unwrap()) else {
        panic!("no document")
    };
    server.join().unwrap();
    assert_eq!(
        (&document["pid"], &document["uptime"], &document["totals"]["queue_count"]),
        (&12.into(), &5.into(), &2.into())
    );
    assert!(shown.contains("Interface: ::, port: 5672, protocol: amqp, purpose: AMQP 0-9-1"), "{shown}");
    assert!(shown.contains("Alarms\n\n(none)"), "{shown}");
}

#[test]
fn resource_limits_are_set_on_the_node_that_is_asked() {
    for (words, body) in [
        (&["set_vm_memory_high_watermark", "0.4"][..], r#"{"memory_high_watermark":0.4}"#),
        (&["set_vm_memory_high_watermark", "absolute", "2GiB"], r#"{"memory_high_watermark_bytes":2147483648}"#),
        (&["set_disk_free_limit", "5GB"], r#"{"disk_free_limit_bytes":5000000000}"#),
        (&["set_disk_free_limit", "mem_relative", "1.5"], r#"{"disk_free_limit_of_memory":1.5}"#),
    ] {
        let (outcome, requests) = run(words, &[(204, "")]);
        assert!(outcome.is_ok(), "{outcome:?}");
        assert_eq!(requests, [format!("PUT /api/resource-limits {body}")]);
    }
    let refused = |words: &[&str]| run(words, &[]).0.unwrap_err();
    let (code, text) = refused(&["set_vm_memory_high_watermark", "1.5"]);
    assert_eq!((code, text.contains("The threshold should be a fraction between 0.0 and 1.0")), (DATA, true));
    assert_eq!(refused(&["set_vm_memory_high_watermark", "absolute"]).0, USAGE);
    assert_eq!(refused(&["set_disk_free_limit", "much"]).0, DATA);
}

#[test]
fn checks_fail_with_what_the_node_says() {
    let ok = (200, r#"{"status":"ok"}"#);
    let queue = r#"{"status":"failed","reason":"r","queues":[{"readable_name":"queue 'q' in vhost '/'"}]}"#;
    for (words, path, passes, answer, fails) in [
        (
            &["check_port_listener", "5672"][..],
            "port-listener/5672",
            "A listener for port 5672 is running on node ",
            r#"{"status":"failed","missing":5672,"ports":[15672,25672]}"#,
            "Found listeners that use the following ports: 15672, 25672",
        ),
        (
            &["check_protocol_listener", "amqp"],
            "protocol-listener/amqp",
            "A listener for protocol amqp is running on node ",
            r#"{"status":"failed","missing":["amqp"],"protocols":["http"]}"#,
            "Found listeners for the following protocols: http",
        ),
        (
            &["check_if_node_is_quorum_critical"],
            "node-is-quorum-critical",
            "reported no quorum queues with minimum quorum",
            queue,
            "queue 'q' in vhost '/' would lose quorum if node ",
        ),
        (
            &["-p", "v", "check_for_quorum_queues_without_an_elected_leader", "^q"],
            "quorum-queues-without-elected-leaders/vhost/v/pattern/%5Eq",
            "reported all quorum queue as having responsive leader replicas",
            queue,
            "queue 'q' in vhost '/' does not have an elected leader replica",
        ),
        (
            &["check_if_metadata_store_is_initialized"],
            "metadata-store/initialized",
            "has completed its initialization",
            r#"{"status":"failed","reason":"r"}"#,
            "reports to not yet have finished initialization",
        ),
        (
            &["has_reached_target_cluster_size"],
            "reached-target-cluster-size",
            "Target cluster size has been reached on node ",
            r#"{"status":"failed","reason":"r","online":1,"target":3}"#,
            "has not been reached: 1 of 3 nodes are online",
        ),
        (
            &["check_certificate_expiration", "--within", "2"],
            "certificate-expiration/2/weeks",
            "No certificates are expiring within 2 weeks.",
            r#"{"status":"failed","expired":[{"protocol":"https","port":15671,"certfile":"c.pem","certfile_expires_on":["2027-01-01"]}]}"#,
            "https on port 15671, certificates in c.pem or its CA expire: 2027-01-01",
        ),
    ] {
        let (shown, requests) = run(words, &[ok]);
        assert!(shown.as_ref().is_ok_and(|text| text.contains(passes)), "{words:?}: {shown:?}");
        assert_eq!(requests, [format!("GET /api/health/checks/{path}")]);
        let (code, text) = run(words, &[(503, answer)]).0.unwrap_err();
        assert!(code == UNAVAILABLE && text.contains(fails), "{words:?}: {text}");
    }
    assert_eq!(run(&["check_port_listener", "amqp"], &[]).0.unwrap_err().0, DATA);
    assert_eq!(run(&["check_certificate_expiration", "--unit", "hours"], &[]).0.unwrap_err().0, USAGE);
}

#[test]
fn a_node_that_starts_is_booting_and_not_yet_healthy() {
    let (starting, ok) =
        ((503, r#"{"status":"unavailable","reasons":["waiting for b"]}"#), (200, r#"{"status":"ok"}"#));
    for (command, answer, expected) in [
        ("is_booting", starting, "is booting"),
        ("is_booting", ok, "is fully booted (check with is_running), stopped or has not started booting yet"),
        ("is_running", ok, "is fully booted and running"),
        ("is_running", starting, "is not running or has not fully booted yet (check with is_booting)"),
        ("node_health_check", ok, "Health check passed"),
    ] {
        let (shown, requests) = run(&[command], &[answer]);
        assert!(shown.as_ref().is_ok_and(|text| text.trim_end().ends_with(expected)), "{command}: {shown:?}");
        assert_eq!(requests, ["GET /healthz/startup"]);
    }
    let failed = (70, "Error: healthcheck failed. Message: waiting for b".to_owned());
    assert_eq!(run(&["node_health_check"], &[starting]).0, Err(failed));
}

#[test]
fn a_hook_waits_until_the_node_may_stop() {
    let (ok, critical) = ((200, r#"{"status":"ok"}"#), (503, r#"{"status":"failed","reason":"r","queues":[]}"#));
    let words = ["await_online_quorum_plus_one", "-t", "60"];
    let (shown, requests) = run(&words, &[critical, ok]);
    assert_eq!((shown, requests.len()), (Ok(String::new()), 2));
    let (code, text) = run(&["await_online_quorum_plus_one", "-t", "1"], &[critical]).0.unwrap_err();
    assert!(code == UNAVAILABLE && text.contains("time is up, no quorum + 1 online replicas"), "{text}");
    let single = (200, r#"{"status":"ok","reason":"single node cluster"}"#);
    assert!(run(&words, &[single]).0.unwrap().contains("the command does not apply"));
    // A node that does not answer is not waited for.
    let (code, _) = run(&words, &[(500, "")]).0.unwrap_err();
    assert_eq!(code, UNAVAILABLE);
}

#[test]
fn a_node_is_drained_until_it_is_started_again() {
    let answers = [(200, r#"{"node":"node 1"}"#), (200, r#"{"answer":"done"}"#)];
    for (command, request) in [
        ("drain", r#"POST /api/cluster/nodes/node%201/drain {"until_restart":true}"#),
        ("stop_app", r#"POST /api/cluster/nodes/node%201/drain {"until_restart":true}"#),
        ("revive", "POST /api/cluster/nodes/node%201/undrain {}"),
        ("start_app", "POST /api/cluster/nodes/node%201/undrain {}"),
    ] {
        let (shown, requests) = run(&[command], &answers);
        assert_eq!((shown, &*requests[1]), (Ok("done\n".to_owned()), request));
    }
    assert_eq!(run(&["post_upgrade"], &answers[1..]).1, ["POST /api/cluster/rebalance {}"]);
}
