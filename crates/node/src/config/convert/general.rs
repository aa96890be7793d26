//! Converts limits, the first user, login mechanisms, definitions and the log.

use std::num::NonZeroU32;

use metadata::Replicas;
use toml::Value;

use super::{conversion::Conversion, source::unescaped};
use crate::config::{MESSAGE_BYTES_MAX, MIB};

/// Settings whose text stays the same. Of several keys for one setting, the last one counts.
const TEXTS: &[(&str, &str)] = &[
    ("cluster_name", "cluster.name"),
    ("default_vhost", "defaults.vhost"),
    ("DEFAULT_VHOST", "defaults.vhost"),
    ("default_user", "defaults.user"),
    ("DEFAULT_USER", "defaults.user"),
    ("default_pass", "defaults.password"),
    ("DEFAULT_PASS", "defaults.password"),
    ("default_queue_type", "defaults.queue_type"),
    ("password_hashing_module", "auth.password_hashing"),
    ("management.load_definitions", "definitions.file"),
    ("load_definitions", "definitions.file"),
    ("definitions.local.path", "definitions.file"),
    ("management.path_prefix", "management.path_prefix"),
    ("product.name", "product.name"),
    ("PRODUCT_NAME", "product.name"),
    ("product.version", "product.version"),
    ("PRODUCT_VERSION", "product.version"),
    ("mqtt.vhost", "mqtt.vhost"),
    ("mqtt.exchange", "mqtt.exchange"),
    ("stomp.default_vhost", "stomp.vhost"),
    ("stomp.default_topic_exchange", "stomp.exchange"),
    ("stream.advertised_tls_host", "stream.advertised_host"),
    ("stream.advertised_host", "stream.advertised_host"),
];

/// Settings whose number stays the same. RabbitMQ's `infinity` is our 0.
const NUMBERS: &[(&str, &str)] = &[
    ("heartbeat", "limits.heartbeat_s"),
    ("frame_max", "limits.frame_max"),
    ("channel_max", "limits.channel_max"),
    ("max_channels_per_connection", "limits.channel_max"),
    ("connection_max", "limits.connections_per_node_max"),
    ("max_connections", "limits.connections_per_node_max"),
    ("channel_max_per_node", "limits.channels_per_node_max"),
    ("consumer_max_per_channel", "limits.consumers_per_channel_max"),
    ("consumer_timeout", "limits.consumer_timeout_ms"),
    ("mqtt.prefetch", "mqtt.prefetch"),
    ("stomp.max_frame_size", "stomp.frame_bytes_max"),
    ("mqtt.topic_alias_maximum", "mqtt.topic_aliases_max"),
    ("stream.frame_max", "stream.frame_bytes_max"),
    ("stream.advertised_port", "stream.advertised_port"),
    ("stream.advertised_tls_port", "stream.advertised_tls_port"),
];

/// RabbitMQ's log levels and ours, the most verbose first.
const LEVELS: [(&str, &str); 9] = [
    ("debug", "debug"),
    ("info", "info"),
    ("notice", "info"),
    ("warning", "warn"),
    ("error", "error"),
    ("critical", "error"),
    ("alert", "error"),
    ("emergency", "error"),
    ("none", "off"),
];

/// Converts the settings of this module.
pub(super) fn convert(conversion: &mut Conversion) {
    for &(key, name) in TEXTS {
        if let Some(text) = conversion.source.take(key).filter(|text| name != "definitions.file" || text != "none") {
            conversion.translate(key, name, text);
        }
    }
    for &(key, name) in NUMBERS {
        let source = &mut conversion.source;
        let number: Option<i64> =
            if source.take_if(key, "infinity") { Some(0) } else { source.parse(key, "a whole number") };
        if let Some(number) = number {
            conversion.translate(key, name, number);
        }
    }
    let source = &mut conversion.source;
    if source.get("stream.advertised_host").is_some_and(|host| source.get("stream.advertised_tls_host") != Some(host)) {
        source.reject("stream.advertised_tls_host", "stream.advertised_host also applies to clients with TLS");
    }
    let has_proxy_protocol = source.switch("proxy_protocol") == Some(true);
    for name in ["stream.advertised_host", "stream.advertised_port", "stream.advertised_tls_port"] {
        if conversion.has(name) {
            conversion.check(format!(
                "{name} has RabbitMQ's value, and stream clients reconnect to it: change or remove it unless it leads to this node"
            ));
        }
    }
    if has_proxy_protocol {
        conversion.set("proxy_protocol.from", vec!["0.0.0.0/0", "::/0"]);
        conversion.check("proxy_protocol.from trusts every address, as RabbitMQ does: narrow it to your proxies");
    }
    sizes(conversion);
    replicas(conversion);
    first_user(conversion);
    mechanisms(conversion);
    certificate_login(conversion);
    log(conversion);
}

fn replicas(conversion: &mut Conversion) {
    for key in ["quorum_cluster_size", "quorum_queue.initial_cluster_size"] {
        let Some(count) = conversion.source.parse::<NonZeroU32>(key, "a positive whole number") else { continue };
        let replicas = Replicas::at_least(count.get());
        conversion.translate(key, "defaults.replicas", i64::from(u32::from(replicas)));
        if count.get() != u32::from(Replicas::USUAL) {
            conversion.check(format!(
                "{key} became defaults.replicas = {}, which also applies to streams and durable classic queues",
                replicas.count()
            ));
        }
    }
}

fn sizes(conversion: &mut Conversion) {
    if let Some(bytes) = conversion.source.parse::<u64>("max_message_size", "a whole number") {
        if bytes > MESSAGE_BYTES_MAX {
            conversion.check(format!("max_message_size is reduced to the maximum of {} MiB", MESSAGE_BYTES_MAX / MIB));
        }
        let bytes = i64::try_from(bytes.min(MESSAGE_BYTES_MAX)).unwrap_or_default();
        conversion.translate("max_message_size", "limits.message_bytes_max", bytes);
    }
    if let Some(mib) = mebibytes(conversion, "disk_free_limit.absolute") {
        conversion.set("storage.disk_free_limit_mb", mib);
        conversion.source.take("disk_free_limit.relative");
    }
    let relative = "vm_memory_high_watermark.relative";
    let fraction = conversion.source.parse::<f64>(relative, "a fraction");
    let fraction = fraction.filter(|fraction| conversion.translate(relative, "memory.high_watermark", *fraction));
    let total = mebibytes(conversion, "total_memory_available_override_value");
    let part =
        total.and_then(|mib| format!("{:.0}", (f64::from(mib) * fraction.unwrap_or(0.6)).ceil()).parse::<u32>().ok());
    if let Some(mib) = mebibytes(conversion, "vm_memory_high_watermark.absolute").or(part) {
        conversion.set("memory.high_watermark_mb", mib);
    }
}

/// Takes a size and rounds it up to MiB. In RabbitMQ, `1GB` and `1G` are powers of ten, `1GiB` and `1Gi` of two.
fn mebibytes(conversion: &mut Conversion, key: &str) -> Option<u32> {
    let text = conversion.source.take(key)?.to_ascii_lowercase();
    let (digits, unit) = text.split_at(text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len()));
    let unit = unit.trim().trim_end_matches('b');
    let (letter, base) = unit.strip_suffix('i').map_or((unit, 1000_u64), |letter| (letter, 1024));
    let power =
        (0_u32..).zip(["", "k", "m", "g", "t", "p"]).find(|(_, known)| *known == letter).map(|(power, _)| power);
    let bytes = power.and_then(|power| digits.parse::<u64>().ok()?.checked_mul(base.pow(power)));
    let mib = bytes.and_then(|bytes| u32::try_from(bytes.div_ceil(MIB)).ok());
    if mib.is_none() {
        conversion.source.reject(key, "it must be a whole number of bytes, or one with a unit such as 2GB");
    }
    mib
}

fn first_user(conversion: &mut Conversion) {
    let has_definitions = conversion.has("definitions.file");
    let source = &mut conversion.source;
    for permission in ["configure", "write", "read"] {
        source.take_if(&format!("default_permissions.{permission}"), ".*");
    }
    source.take_if("default_user_tags.administrator", "true");
    source.take_if("definitions.import_backend", "local_filesystem");
    let skips_unchanged = source.switch("definitions.skip_if_unchanged").unwrap_or(false);
    let had_password = source.has("default_pass") || source.has("DEFAULT_PASS");
    // RabbitMQ creates no first user if it has definitions to import.
    let has_any_definitions = has_definitions
        || source.has("definitions.https.url")
        || source.leftovers().any(|(key, _)| key.ends_with("load_definitions"));
    let users = source.children("loopback_users");
    if source.take_if("loopback_users", "none") || !users.is_empty() {
        let is_local = |user: &&String| source.switch(&format!("loopback_users.{user}")) != Some(false);
        let local: Vec<_> = users.iter().filter(is_local).map(|user| unescaped(user)).collect();
        if let Err(error) = conversion.try_set("defaults.loopback_users", local) {
            conversion.check(format!("loopback_users was not converted: {}", error.root_cause()));
        }
    }
    if has_definitions {
        conversion.set("definitions.skip_if_unchanged", skips_unchanged);
    }
    if !conversion.has("defaults.password") && (had_password || has_any_definitions) {
        conversion.set("defaults.password", "");
        conversion
            .check("defaults.password is empty, so nobody can log in as the first user unless definitions replace it");
    }
}

fn mechanisms(conversion: &mut Conversion) {
    let anonymous = conversion.source.take("anonymous_login_user").filter(|user| user != "none");
    let mut wanted = conversion.source.list("auth_mechanisms");
    if let Some(user) = anonymous {
        conversion.translate("anonymous_login_user", "auth.anonymous_user", user);
        if wanted.is_empty() {
            let defaults = ["PLAIN", "AMQPLAIN", "ANONYMOUS"];
            wanted = defaults.map(|name| ("anonymous_login_user".to_owned(), name.to_owned())).to_vec();
        }
    }
    let mut offered: Vec<Value> = Vec::new();
    for (key, name) in &wanted {
        let name = Value::from(name.as_str());
        if !offered.contains(&name) {
            offered.push(name);
            if !conversion.translate(key, "auth.mechanisms", offered.clone()) {
                offered.pop();
            }
        }
    }
    if offered.is_empty() && !wanted.is_empty() {
        conversion.check("none of auth_mechanisms could be converted, so clients can log in with passwords");
    }
}

fn certificate_login(conversion: &mut Conversion) {
    let Some(from) = conversion.source.take("ssl_cert_login_from") else { return };
    let (key, part) = if from.starts_with("subject_alt") {
        conversion.source.take_if("ssl_cert_login_san_index", "0");
        let kind = conversion.source.take("ssl_cert_login_san_type");
        ("ssl_cert_login_san_type", kind.unwrap_or_else(|| "dns".to_owned()))
    } else {
        ("ssl_cert_login_from", from)
    };
    conversion.translate(key, "auth.certificate_login_from", part);
}

/// The node has one log, which gets the most verbose level of RabbitMQ's outputs.
fn log(conversion: &mut Conversion) {
    let (source, mut places, mut is_json) = (&mut conversion.source, Vec::<usize>::new(), false);
    for output in ["console", "file", "journald", "default"] {
        let (level, formatter) = (format!("log.{output}.level"), format!("log.{output}.formatter"));
        places.extend(LEVELS.iter().position(|(theirs, _)| source.take_if(&level, theirs)));
        is_json |= source.take_if(&formatter, "json");
        source.take_if(&formatter, "plaintext");
    }
    if let Some((_, level)) = places.into_iter().min().and_then(|place| LEVELS.get(place)) {
        conversion.set("log.filter", format!("{level},openraft=error"));
    }
    if is_json {
        conversion.set("log.json", true);
    }
}
