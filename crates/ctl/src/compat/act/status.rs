//! Commands that show the state of a node and its cluster.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::{Context, Failure, Output, Result, checks::standing, plugins};
use crate::{
    compat::{failure::USAGE, format::cell},
    output::text,
};

pub(crate) fn server_version(context: &Context<'_>) -> Result<Output> {
    let overview = context.client.get("overview")?;
    Ok(Output::Text(text(&overview["product_version"])))
}

pub(crate) fn status(context: &Context<'_>) -> Result<Output> {
    let overview = context.client.get("overview")?;
    let node = own(context, &overview)?;
    let vhosts = context.items("vhosts")?.len();
    let (listeners, is_drained) = (described(&context.listeners(&overview)?), is_drained(&node));
    let connections = node["connection_created"].as_u64().zip(node["connection_closed"].as_u64());
    // The overview has the versions of the node that answers.
    let version = |key: &str| if context.member.is_some() { node[key].clone() } else { overview[key].clone() };
    let totals = json!({
        "connection_count": connections.map(|(created, closed)| created.saturating_sub(closed)), "queue_count": overview["object_totals"]["queues"],
        "virtual_host_count": vhosts,
    });
    let mut lines = vec!["Runtime".to_owned(), String::new()];
    let mut line = |title: &str, value: &Value| lines.push(format!("{title}: {}", cell(value)));
    line("OS PID", &node["os_pid"]);
    line("Product", &overview["product_name"]);
    line("RabbitMQ version", &version("rabbitmq_version"));
    line("Node name", &context.node_name(&overview));
    line("Is under maintenance?", &is_drained.into());
    line("Uptime (seconds)", &seconds(&node["uptime"]));
    lines.extend(["", "Data directory", ""].map(str::to_owned));
    lines.push(format!("Node data directory: {}", cell(&node["data_dir"])));
    section(&mut lines, "Alarms", standing(&overview));
    section(
        &mut lines,
        "Memory",
        vec![
            format!("Total memory used: {}", gigabytes(&node["mem_used"])),
            format!("Memory high watermark setting: {}", gigabytes(&node["mem_limit"])),
        ],
    );
    section(
        &mut lines,
        "Free Disk Space",
        vec![
            format!("Low free disk space watermark: {}", gigabytes(&node["disk_free_limit"])),
            format!("Free disk space: {}", gigabytes(&node["disk_free"])),
        ],
    );
    section(
        &mut lines,
        "Totals",
        vec![
            format!("Connection count: {}", cell(&totals["connection_count"])),
            format!("Queue count: {}", cell(&totals["queue_count"])),
            format!("Virtual host count: {vhosts}"),
        ],
    );
    section(&mut lines, "Listeners", listeners.iter().map(listener_line).collect());
    let document = json!({
        "pid": text(&node["os_pid"]).parse::<u64>().ok(), "os": std::env::consts::OS, "rabbitmq_version": version("rabbitmq_version"),
        "product_name": overview["product_name"], "product_version": version("product_version"),
        "uptime": seconds(&node["uptime"]), "data_directory": node["data_dir"], "alarms": overview["alarms"],
        "memory": {"total": {"rss": node["mem_used"]}, "strategy": "rss"},
        "vm_memory_high_watermark_limit": node["mem_limit"], "disk_free": node["disk_free"],
        "disk_free_limit": node["disk_free_limit"], "totals": totals, "listeners": listeners,
        "is_under_maintenance": is_drained, "active_plugins": plugins::enabled_with(&listeners),
    });
    Ok(Output::Document(lines.join("\n"), document))
}

pub(crate) fn cluster_status(context: &Context<'_>) -> Result<Output> {
    let overview = context.client.get("overview")?;
    let nodes = context.items("nodes")?;
    let names = |only_running: bool| -> Vec<String> {
        let wanted = nodes.iter().filter(|node| !only_running || node["running"] == true);
        wanted.map(|node| text(&node["name"])).collect()
    };
    let version = text(&overview["product_version"]);
    let product = text(&overview["product_name"]);
    let mut lines = vec!["Basics".to_owned(), String::new()];
    lines.push(format!("Cluster name: {}", text(&overview["cluster_name"])));
    section(&mut lines, "Disk Nodes", names(false));
    section(&mut lines, "Running Nodes", names(true));
    section(&mut lines, "Versions", vec![format!("{}: {product} {version}", text(&overview["node"]))]);
    let (mut maintenance, mut states) = (json!({}), Vec::new());
    for node in nodes.iter().filter(|node| node["running"] == true) {
        let (name, state) =
            (text(&node["name"]), if is_drained(node) { "under maintenance" } else { "not under maintenance" });
        states.push(format!("Node: {name}, status: {state}"));
        maintenance[name] = state.into();
    }
    section(&mut lines, "Maintenance status", states);
    section(&mut lines, "Alarms", standing(&overview));
    section(&mut lines, "Network Partitions", Vec::new());
    let all = described(overview["listeners"].as_array().map(Vec::as_slice).unwrap_or_default());
    let line = |one: &Value| format!("Node: {}, {}", text(&one["node"]), listener_line(one).replacen('I', "i", 1));
    section(&mut lines, "Listeners", all.iter().map(line).collect());
    let mut listeners: BTreeMap<String, Vec<Value>> = BTreeMap::new();
    for one in all {
        listeners.entry(text(&one["node"])).or_default().push(one);
    }
    let flags = context.items("feature-flags")?;
    let line = |flag: &Value| format!("Flag: {}, state: {}", text(&flag["name"]), text(&flag["state"]));
    section(&mut lines, "Feature flags", flags.iter().map(line).collect());
    let document = json!({
        "cluster_name": overview["cluster_name"], "disk_nodes": names(false), "ram_nodes": [], "running_nodes": names(true),
        "alarms": overview["alarms"], "partitions": {}, "feature_flags": flags, "maintenance_status": maintenance,
        "versions": {text(&overview["node"]): {"rabbitmq_name": product, "rabbitmq_version": version}},
        "listeners": listeners,
    });
    Ok(Output::Document(lines.join("\n"), document))
}

pub(crate) fn listeners(context: &Context<'_>) -> Result<Output> {
    let overview = context.client.get("overview")?;
    let listeners = described(&context.listeners(&overview)?);
    let lines: Vec<String> = listeners.iter().map(listener_line).collect();
    let document = json!({"result": "ok", "node": context.node_name(&overview), "listeners": listeners});
    Ok(Output::Document(lines.join("\n"), document))
}

/// `memory_breakdown`: the memory of the process as a whole, then the categories that use any, the largest first.
pub(crate) fn memory_breakdown(context: &Context<'_>) -> Result<Output> {
    let amount: fn(u64) -> String = match context.call.option("unit").unwrap_or("gb").to_ascii_lowercase().as_str() {
        "gb" => |bytes| gigabytes(&Value::from(bytes)),
        "mb" => |bytes| format!("{} mb", bytes / 1_000_000),
        "kb" => |bytes| format!("{} kb", bytes / 1_000),
        "bytes" => |bytes| format!("{bytes} bytes"),
        other => return Err(Failure::new(USAGE, format!("unit '{other}' is not supported: use bytes, kb, mb or gb"))),
    };
    let name = text(&context.node_name(&context.client.get("overview")?));
    let answer = context.client.get(&format!("nodes/{}/memory", crate::client::part(&name)))?;
    let Some(rss) = answer["memory"]["total"]["rss"].as_u64() else {
        let document = json!({"rss": {"bytes": null, "percentage": 100.0}});
        return Ok(Output::Document("rss: unknown (100.0%)".to_owned(), document));
    };
    let fields = answer["memory"].as_object().into_iter().flatten();
    let mut parts: Vec<(&str, u64)> = fields.filter_map(|(key, bytes)| Some((key.as_str(), bytes.as_u64()?))).collect();
    parts.retain(|(_, bytes)| *bytes > 0);
    parts.sort_by_key(|(_, bytes)| std::cmp::Reverse(*bytes));
    parts.insert(0, ("rss", rss));
    let (mut lines, mut document) = (Vec::new(), json!({}));
    for (category, bytes) in parts {
        let permille = u32::try_from(bytes.saturating_mul(1000) / rss.max(1)).unwrap_or(u32::MAX);
        let percentage = f64::from(permille) / 10.0;
        lines.push(format!("{category}: {} ({percentage:.1}%)", amount(bytes)));
        document[category] = json!({"bytes": bytes, "percentage": percentage});
    }
    Ok(Output::Document(lines.join("\n"), document))
}

/// `environment`: the node's own entry in the list of nodes, its listeners, and the cluster's name.
pub(crate) fn environment(context: &Context<'_>) -> Result<Output> {
    let overview = context.client.get("overview")?;
    let node = own(context, &overview)?;
    let listeners = context.listeners(&overview)?;
    let document = json!({"node": node, "listeners": listeners, "cluster_name": overview["cluster_name"]});
    let shown = serde_json::to_string_pretty(&document).map_err(|why| Failure::unavailable(why.to_string()))?;
    Ok(Output::Document(shown, document))
}

/// `report`: the status of the node and of the cluster, and the number of objects of each kind.
pub(crate) fn report(context: &Context<'_>) -> Result<Output> {
    let (mut paragraphs, mut document) = (Vec::new(), json!({}));
    for (title, key, part) in [("Status", "status", status(context)?), ("Cluster", "cluster", cluster_status(context)?)]
    {
        if let Output::Document(shown, value) = part {
            paragraphs.push(format!("{title} of node {}\n\n{shown}", context.node()));
            document[key] = value;
        }
    }
    let mut counts = Vec::new();
    for kind in
        ["users", "vhosts", "queues", "exchanges", "bindings", "policies", "connections", "channels", "consumers"]
    {
        let count = context.items(kind)?.len();
        counts.push(format!("{kind}: {count}"));
        document["counts"][kind] = count.into();
    }
    paragraphs.push(format!("Counts\n\n{}", counts.join("\n")));
    Ok(Output::Document(paragraphs.join("\n\n"), document))
}

/// The entry of the node that the command is about in the list of nodes.
fn own(context: &Context<'_>, overview: &Value) -> Result<Value> {
    let (nodes, name) = (context.items("nodes")?, context.node_name(overview));
    Ok(nodes.into_iter().find(|node| node["name"] == name).unwrap_or_default())
}

fn is_drained(node: &Value) -> bool {
    node["being_drained"] == true || node["state"] == "draining"
}

fn section(lines: &mut Vec<String>, title: &str, mut content: Vec<String>) {
    if content.is_empty() {
        content.push("(none)".to_owned());
    }
    lines.extend([String::new(), title.to_owned(), String::new()]);
    lines.append(&mut content);
}

/// Returns whether a listener of the API serves a protocol, as its own or on the same port.
pub(super) fn serves(listener: &Value, protocol: &str) -> bool {
    let others = listener["other_protocols"].as_array().into_iter().flatten();
    others.chain([&listener["protocol"]]).any(|name| name == protocol)
}

/// Listeners of the API as RabbitMQ's tools show them.
fn described(listeners: &[Value]) -> Vec<Value> {
    let view = |one: &Value| {
        let protocol = one["protocol"].as_str().unwrap_or_default();
        let purpose = match protocol {
            "amqp" if serves(one, "amqp10") => "AMQP 0-9-1 and AMQP 1.0",
            "amqp/ssl" if serves(one, "amqp10") => "AMQP 0-9-1 and AMQP 1.0 over TLS",
            "amqp" => "AMQP 0-9-1",
            "amqp/ssl" => "AMQP 0-9-1 over TLS",
            "mqtt" => "MQTT",
            "mqtt/ssl" => "MQTT over TLS",
            "stomp" => "STOMP",
            "stomp/ssl" => "STOMP over TLS",
            "zeromq" => "ZeroMQ",
            "http" => "HTTP API",
            "https" => "HTTP API over TLS (HTTPS)",
            "http/prometheus" => "Prometheus exporter API over HTTP",
            "clustering" => "inter-node communication",
            other => other,
        };
        json!({"node": one["node"], "interface": one["ip_address"], "port": one["port"], "protocol": protocol, "purpose": purpose})
    };
    listeners.iter().map(view).collect()
}

fn listener_line(listener: &Value) -> String {
    let [interface, port, protocol, purpose] =
        ["interface", "port", "protocol", "purpose"].map(|key| text(&listener[key]));
    format!("Interface: {interface}, port: {port}, protocol: {protocol}, purpose: {purpose}")
}

fn seconds(milliseconds: &Value) -> Value {
    milliseconds.as_u64().map_or(Value::Null, |value| (value / 1000).into())
}

/// A size in gigabytes with four decimals, as RabbitMQ's tools write it.
fn gigabytes(bytes: &Value) -> String {
    let Some(bytes) = bytes.as_u64() else { return "unknown".to_owned() };
    let parts = bytes / 100_000;
    format!("{}.{:04} gb", parts / 10_000, parts % 10_000)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_written_in_gigabytes() {
        assert_eq!(gigabytes(&json!(123_185_920)), "0.1231 gb");
        assert_eq!(gigabytes(&json!(10_110_600_806_u64)), "10.1106 gb");
        assert_eq!(gigabytes(&Value::Null), "unknown");
    }
}
