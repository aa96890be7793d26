//! Compares the encodings with what release 0.4.0 sends and answers.

use super::*;
use crate::{
    generated::peer::{BackupRequest, DiskRequest, RecoveryRequest, disk_request},
    requests::{LinkKind, LoginCounts},
};

#[test]
fn requests_about_raft_keep_their_bytes() {
    let cases: [(&[u8], _); 5] = [
        (b"which voters have caught up", PeerRequest::CaughtUp(Nothing {})),
        (b"how far is the log of group 17", PeerRequest::Log(17)),
        (b"\0backup\x08\x07", PeerRequest::Backup(BackupRequest { id: 7, ..BackupRequest::default() })),
        (b"disk\0\x08\x01", PeerRequest::Disk(DiskRequest { kind: Some(disk_request::Kind::Report(true)) })),
        (b"\0recovery\x10\x05", PeerRequest::Recovery(RecoveryRequest { shut_out: Vec::new(), metadata_term: 5 })),
    ];
    for (bytes, request) in cases {
        assert_eq!(encode(&request), bytes);
        assert_eq!(decode(bytes), Some(request));
    }
}

fn assert_json(sent: &Value, request: impl Into<PeerRequest>) {
    let request = request.into();
    assert_eq!(&serde_json::from_slice::<Value>(&encode(&request)).unwrap(), sent);
    assert_eq!(decode(sent.to_string().as_bytes()), Some(request));
}

#[test]
fn requests_about_links_keep_their_json() {
    assert_json(&json!("links"), LinkRequest::List(Nothing {}));
    for (kind, name) in [(LinkKind::Shovel, "shovel"), (LinkKind::Exchange, "exchange"), (LinkKind::Queue, "queue")] {
        let sent = json!({"vhost": "/", "kind": name, "name": "n", "upstream": "u", "variant": "v"});
        let [vhost, name, upstream, variant] = ["/", "n", "u", "v"].map(str::to_owned);
        let link = LinkName { vhost, kind: kind.into(), name, upstream, variant };
        assert_json(&json!({"restart_link": sent}), LinkRequest::Restart(link.clone()));
        assert_json(&json!({"claims_link": sent}), LinkRequest::Claims(link));
    }
}

#[test]
fn requests_of_the_http_api_keep_their_json() {
    use ManagementRequest as Request;
    let close = || CloseRequest { name: "a".to_owned(), reason: "b".to_owned() };
    let events = EventsRequest { since: vec![EventsSince { node: 2, time: 9 }], since_of_others: 3, count_max: 4 };
    for (sent, request) in [
        (json!("connections"), Request::AllClients(ClientKind::Connections.into())),
        (json!("channels"), Request::AllClients(ClientKind::Channels.into())),
        (json!("consumers"), Request::AllClients(ClientKind::Consumers.into())),
        (json!("definitions"), Request::Definitions(Nothing {})),
        (json!("forget_past"), Request::ResetStatistics(Nothing {})),
        (json!({"close": {"name": "a", "reason": "b"}}), Request::CloseConnection(close())),
        (json!({"close_of_user": {"user": "a", "reason": "b"}}), Request::CloseConnectionsOfUser(close())),
        (
            json!({"statistics": {"known": [1, 2], "groups": [3]}}),
            Request::Statistics(StatisticsRequest { known: vec![1, 2], groups: vec![3] }),
        ),
        (json!({"events": {"since": {"2": 9}, "since_of_others": 3, "count_max": 4}}), Request::Events(events)),
        (
            json!({"events": {"since": {}, "since_of_others": 0, "count_max": 0}}),
            Request::Events(EventsRequest::default()),
        ),
        (json!({"logins": "protocols"}), Request::Logins(LoginCounts::ByProtocol.into())),
        (json!({"logins": "sources"}), Request::Logins(LoginCounts::BySource.into())),
        (json!({"logins": "nobody"}), Request::Logins(LoginCounts::Reset.into())),
        (json!({"login_cache": [0, 255]}), Request::LoginCache(Bytes::from_static(&[0, 255]))),
        (
            json!({"stored": {"group": 1, "from": 2, "messages": true}}),
            Request::Stored(StoredRequest { group: 1, from: 2, messages: true }),
        ),
    ] {
        assert_json(&sent, request);
    }
}

#[test]
fn the_two_answers_in_text_are_converted_both_ways() {
    let voters = |group, nodes: &[u64]| CaughtUpVoters { group, nodes: nodes.to_vec() };
    let caught_up = |groups| CaughtUpReply { is_known: true, groups }.encode_to_vec();
    let log = LogPositions { leads: true, term: 3, last_index: 9, committed: 8, applied: 7, snapshot: 5 };
    for (request, text, typed) in [
        (
            PeerRequest::CaughtUp(Nothing {}),
            "caught up\n0 1 2 3\n7",
            caught_up(vec![voters(0, &[1, 2, 3]), voters(7, &[])]),
        ),
        (PeerRequest::CaughtUp(Nothing {}), "caught up", caught_up(Vec::new())),
        (PeerRequest::Log(1), "1 3 9 8 7 5", LogReply { log: Some(log) }.encode_to_vec()),
        (PeerRequest::Log(1), "", Vec::new()),
    ] {
        assert_eq!(encode_answer(&request, typed.clone().into()), text);
        assert_eq!(decode_answer(&request, text.into()), typed);
    }
}

#[test]
fn other_bytes_are_neither_requests_nor_answers() {
    let others: [&[u8]; 10] = [
        b"",
        b"null",
        b"\xff",
        b"disk\0\xff",
        b"how far is the log of group x",
        br#"{"close": 1}"#,
        b"caught up\nx",
        b"caught up\n1 x",
        b"1 2 3",
        b"1 2 3 4 5 x",
    ];
    for other in others {
        assert_eq!(decode(other), None);
        for request in [PeerRequest::CaughtUp(Nothing {}), PeerRequest::Log(1)] {
            assert_eq!(decode_answer(&request, Bytes::from_static(other)), "");
        }
    }
}
