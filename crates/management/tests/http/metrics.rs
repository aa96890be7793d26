//! The pages for Prometheus, over HTTP.

use crate::{
    rights::{ask, site},
    send,
};

#[tokio::test]
async fn each_page_tells_whose_it_is_and_has_what_it_is_for() {
    let (_fake, server) = site().await;
    for (path, endpoint, metric) in [
        ("", "aggregated", "rabbitmq_global_messages_received_total{protocol=\"amqp091\"} 0"),
        ("/per-object", "per-object", "rabbitmq_connections 0"),
        ("/detailed?family=node_metrics", "detailed", "# TYPE rabbitmq_detailed_erlang_uptime_seconds gauge"),
        ("/memory-breakdown", "memory-breakdown", "rabbitmq_memory_code_module_bytes "),
    ] {
        let (status, head, body) =
            send(&server, &format!("GET /metrics{path} HTTP/1.0\r\nauthorization: Bearer secret\r\n\r\n")).await;
        assert_eq!(status, 200, "{path}: {body}");
        assert!(head.contains("content-type: text/plain; version=0.0.4"), "{head}");
        assert!(body.contains(&format!("rabbitmq_endpoint=\"{endpoint}\"")), "{path}: {body}");
        assert!(body.contains(metric), "{path} lacks {metric}: {body}");
    }
}

#[tokio::test]
async fn a_page_has_the_families_and_vhosts_that_the_request_names() {
    let (_fake, server) = site().await;
    let admin = Some(("administrator /", "pw"));
    let name = "a%22%7D%201%0A%5C";
    assert_eq!(ask(&server, admin, &format!("PUT /api/exchanges/%2F/{name}"), r#"{"type": "topic"}"#).await.0, 201);
    let escaped = r#"rabbitmq_cluster_exchange_name{vhost="/",exchange="a\"} 1\n\\",type="topic"} 1"#;
    let page = async |query: &str| ask(&server, admin, &format!("GET /metrics/detailed?{query}"), "").await;
    let (_, all) = page("family=exchange_names").await;
    assert!(all.contains(escaped) && !all.contains("vhost_status"), "{all}");
    let (_, other) = page("family=exchange_names&family=vhost_status&vhost=other").await;
    assert!(!other.contains(escaped) && other.contains("rabbitmq_cluster_vhost_status{vhost=\"other\"} 1"), "{other}");
    let (status, why) = page("family=queue_metrics&queue=(").await;
    assert!(status == 400 && why.contains("not a regular expression"), "{status} {why}");
}
