//! Converts the TLS options. RabbitMQ has a set for clients and one for the management listener; a node has one for both.

use super::{conversion::Conversion, listeners::SecureListeners, source::Source};
use crate::config::NOWHERE;

const CLIENTS: &str = "ssl_options";
/// Written if the input names no certificate, so that a listener with TLS does not become one without.
const PLACEHOLDER: &str = "/etc/quorate/node.pem";
const FILES: [(&str, &str); 3] = [("certfile", "tls.certificate"), ("keyfile", "tls.key"), ("cacertfile", "tls.ca")];

/// Sets the certificate, the listeners that use it, and the checks of clients.
pub(super) fn convert(conversion: &mut Conversion, listeners: &SecureListeners) {
    conversion.source.take_if(CLIENTS, "none");
    let has_clients = listeners.amqps.is_some() || listeners.stream.is_some() || !listeners.plugins.is_empty();
    let has_https = listeners.https.is_some();
    if !has_clients && !has_https && !conversion.source.has("ssl_options.certfile") {
        return;
    }
    let used = if has_https && !has_clients { listeners.https_options } else { CLIENTS };
    for (option, name) in FILES {
        if let Some(path) = conversion.source.take(&format!("{used}.{option}")).filter(|path| !path.is_empty()) {
            conversion.set(name, path);
        }
    }
    if conversion.has("tls.certificate") {
        conversion.check("the node's user must be able to read the files in [tls]");
    } else {
        conversion.set("tls.certificate", PLACEHOLDER);
        conversion.check(format!("{used}.certfile is missing: set tls.certificate and tls.key"));
    }
    for (name, addresses) in [
        ("listen.amqps", &listeners.amqps),
        ("listen.stream_tls", &listeners.stream),
        ("listen.https", &listeners.https),
    ] {
        conversion.set(name, addresses.as_deref().unwrap_or(NOWHERE));
    }
    for (name, addresses) in &listeners.plugins {
        conversion.set(name, addresses.as_str());
    }
    let (asked, version) =
        (client_certificates(&mut conversion.source, used), version_min(&mut conversion.source, used));
    if asked != "off" {
        conversion.set("tls.client_certificates", asked);
        if !conversion.has("tls.ca") {
            conversion
                .check(format!("{used}.cacertfile is missing: set tls.ca, which verifies the clients' certificates"));
        }
    }
    if version != "1.2" {
        conversion.set("tls.version_min", version);
    }
    if has_https && has_clients {
        compare_management(conversion, listeners.https_options, asked, version);
    }
}

/// Reports where the management listener's options differ from those for clients, which replace them.
fn compare_management(conversion: &mut Conversion, prefix: &str, asked: &str, version: &str) {
    let source = &mut conversion.source;
    for (option, name) in FILES {
        let key = format!("{prefix}.{option}");
        if source.take(&key).is_some_and(|path| source.get(&format!("{CLIENTS}.{option}")) != Some(path.as_str())) {
            source.reject(&key, format!("all listeners share {name}, which is taken from {CLIENTS}.{option}"));
        }
    }
    let (own_asked, own_version) = (client_certificates(source, prefix), version_min(source, prefix));
    if own_asked != asked {
        conversion.check(format!(
            "tls.client_certificates = \"{asked}\" also applies to HTTPS, where RabbitMQ had \"{own_asked}\""
        ));
    }
    if own_version != version {
        conversion.check(format!(
            "tls.version_min = \"{version}\" also applies to HTTPS, where RabbitMQ had \"{own_version}\""
        ));
    }
}

fn client_certificates(source: &mut Source, prefix: &str) -> &'static str {
    let verify = format!("{prefix}.verify");
    let is_required = source.switch(&format!("{prefix}.fail_if_no_peer_cert")) == Some(true);
    if !source.has(&verify) || source.take_if(&verify, "verify_none") {
        return "off";
    }
    // A value that is not understood does not turn verification off.
    if source.take(&verify).is_some_and(|value| value != "verify_peer") {
        source.reject(&verify, "it must be verify_peer or verify_none; verify_peer is assumed");
    }
    if is_required { "required" } else { "requested" }
}

fn version_min(source: &mut Source, prefix: &str) -> &'static str {
    let versions = source.list(&format!("{prefix}.versions"));
    for (key, _) in versions.iter().filter(|(_, version)| !matches!(version.as_str(), "tlsv1.2" | "tlsv1.3")) {
        source.reject(key, "only TLS 1.2 and 1.3 are supported");
    }
    if !versions.is_empty() && versions.iter().all(|(_, version)| version == "tlsv1.3") { "1.3" } else { "1.2" }
}
