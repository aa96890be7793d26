//! The commands of the stream plugin.

use super::{GONE, UNAVAILABLE, USAGE, run};

const CONSUMERS: (u16, &str) = (
    200,
    r#"[
    {"subscription_id":0,"queue":{"name":"s"},"activity_status":"up","active":true,"offset_lag":7,"properties":{"name":"g"}},
    {"subscription_id":1,"queue":{"name":"s"},"activity_status":"single_active","active":true,"offset_lag":0,"properties":{"name":"g"}},
    {"subscription_id":2,"queue":{"name":"s"},"activity_status":"waiting","active":false,"properties":{"name":"g"}},
    {"subscription_id":3,"queue":{"name":"p-b"},"activity_status":"single_active","active":true,"offset_lag":1,
     "properties":{"name":"g","super-stream":"p"}}]"#,
);
const OFFSETS: (u16, &str) = (200, r#"{"items":[{"name":"app","offset":17}],"next":null}"#);

#[test]
fn consumers_are_listed_with_their_lag() {
    let (shown, requests) = run(&["list_stream_consumers", "stream,offset_lag"], &[CONSUMERS]);
    assert!(shown.unwrap().starts_with("stream\toffset_lag\ns\t7\ns\t0\n"));
    assert_eq!(requests, ["GET /api/stream/consumers/%2F"]);
}

#[test]
fn a_group_has_only_single_active_consumers_and_the_index_of_its_partition() {
    let (shown, _) = run(&["list_stream_consumer_groups"], &[CONSUMERS, (200, r#"{"partitions":["p-a","p-b"]}"#)]);
    assert_eq!(shown.unwrap(), "stream\treference\tpartition_index\tconsumers\np-b\tg\t1\t1\ns\tg\t-1\t2\n");

    let members = |reference| {
        let words =
            ["list_stream_group_consumers", "--stream", "s", "--reference", reference, "subscription_id", "state"];
        run(&words, &[CONSUMERS]).0
    };
    assert_eq!(members("g").unwrap(), "subscription_id\tstate\n1\tactive (connected)\n2\twaiting (connected)\n");
    assert_eq!(members("other").unwrap_err(), (UNAVAILABLE, "Error:\nThe group does not exist".to_owned()));
}

#[test]
fn tracking_follows_all_pages_and_shows_an_unnamed_entry_once() {
    let answers = [
        (200, r#"{"items":[{"name":"pub","publishing_id":49}],"next":"n1"}"#),
        (200, r#"{"items":[{"name":null,"hash":"0f","publishing_id":3}],"next":null}"#),
        (200, r#"{"items":[{"name":"app","offset":17},{"name":null,"hash":"0f","offset":3}],"next":null}"#),
    ];
    let (shown, requests) = run(&["list_stream_tracking", "s"], &answers);
    assert_eq!(shown.unwrap(), "type\tname\ttracking_value\nwriter\tpub\t49\noffset\tapp\t17\nunknown\t0f\t3\n");
    assert_eq!(requests[1], "GET /api/quorate/streams/%2F/s/publishing-ids?after=n1");
    assert_eq!(
        run(&["list_stream_tracking", "s", "--offset"], &[OFFSETS]).1,
        ["GET /api/quorate/streams/%2F/s/offsets"]
    );
    assert!(run(&["list_stream_tracking", "s"], &[GONE]).0.unwrap_err().1.ends_with("The stream does not exist."));
    assert_eq!(run(&["list_stream_tracking", "s", "--offset", "--writer"], &[]).0.unwrap_err().0, USAGE);
}

#[test]
fn only_an_offset_that_is_stored_is_reset() {
    let (_, requests) = run(&["reset_offset", "--stream", "s", "--reference", "app"], &[OFFSETS, (204, "")]);
    assert_eq!(requests[1], r#"PUT /api/quorate/streams/%2F/s/offsets/app {"offset":0}"#);
    assert_eq!(run(&["reset_offset", "--stream", "s", "--reference", "x"], &[OFFSETS]).0.unwrap_err().0, UNAVAILABLE);
    assert_eq!(run(&["reset_offset", "--stream", "s"], &[]).0.unwrap_err().0, USAGE);
}
