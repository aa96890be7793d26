//! Converts the listeners. RabbitMQ listens on all interfaces unless a host is named.

use std::net::{IpAddr, SocketAddr};

use super::{conversion::Conversion, source::Source};
use crate::config::{NOWHERE, address};

/// A protocol that RabbitMQ serves with two plugins, of which the second is for WebSocket.
struct Plugins {
    /// The first part of the first plugin's keys. Those of the second have `web_` before it.
    prefix: &'static str,
    /// Our settings without TLS and with it.
    settings: [&'static str; 2],
    /// The usual ports of the second plugin, in the same order.
    web_ports: [u16; 2],
}

const PLUGINS: &[Plugins] = &[
    Plugins { prefix: "mqtt", settings: ["listen.mqtt", "listen.mqtts"], web_ports: [15675, 15676] },
    Plugins { prefix: "stomp", settings: ["listen.stomp", "listen.stomps"], web_ports: [15674, 15673] },
];

/// The addresses of the listeners with TLS, which are set together with the certificate.
#[derive(Debug)]
pub(super) struct SecureListeners {
    pub amqps: Option<String>,
    pub stream: Option<String>,
    pub https: Option<String>,
    /// The listeners of [`PLUGINS`] that are on, by our settings.
    pub plugins: Vec<(&'static str, String)>,
    /// The prefix of the management listener's TLS options.
    pub https_options: &'static str,
}

/// Sets the listeners without TLS, and returns the others.
pub(super) fn convert(conversion: &mut Conversion) -> SecureListeners {
    let source = &mut conversion.source;
    let is_on = |addresses: &String| addresses != NOWHERE;
    let amqps = addresses(source, "listeners.ssl", 5671).filter(is_on);
    let stream_tls = addresses(source, "stream.listeners.ssl", 5551).filter(is_on);
    let stream = addresses(source, "stream.listeners.tcp", 5552);
    let amqp = addresses(source, "listeners.tcp", 5672);
    let amqp = amqp.or_else(|| endpoint(source, "NODE_IP_ADDRESS", "NODE_PORT", 5672));
    let (http, https, https_options) = management(source);

    let mut amqp = amqp.unwrap_or_else(|| "*:5672".to_owned());
    if amqp == NOWHERE && amqps.is_none() {
        conversion.check("a node needs an AMQP listener, so listen.amqp is on localhost");
        amqp = "localhost:5672".to_owned();
    }
    conversion.set("listen.amqp", amqp);
    if let Some(stream) = stream {
        conversion.set("listen.stream", stream);
    }
    let http = http.unwrap_or_else(|| if https.is_some() { "localhost:15672" } else { "*:15672" }.to_owned());
    conversion.set("listen.http", with_localhost(&http));
    prometheus(conversion);
    let plugins = PLUGINS.iter().filter_map(|plugins| of_plugins(conversion, plugins)).collect();
    SecureListeners { amqps, stream: stream_tls, https, plugins, https_options }
}

/// Sets a protocol's listener without TLS, and returns the one with it. A plugin counts as enabled if it has a setting.
fn of_plugins(conversion: &mut Conversion, plugins: &Plugins) -> Option<(&'static str, String)> {
    let Plugins { prefix, settings: [plain_name, secure_name], web_ports } = *plugins;
    let (source, web) = (&mut conversion.source, format!("web_{prefix}"));
    let has_web = !source.children(&web).is_empty();
    if !has_web && source.children(prefix).is_empty() {
        return None;
    }
    let [port, secure_port] = plugins.settings.map(|name| address::usual_port(name).unwrap_or_default());
    let plain = addresses(source, &format!("{prefix}.listeners.tcp"), port).unwrap_or_else(|| format!("*:{port}"));
    let secure = addresses(source, &format!("{prefix}.listeners.ssl"), secure_port);
    let web_plain = web_listener(source, &format!("{web}.tcp"), web_ports[0]);
    let web_plain = web_plain.or_else(|| endpoint(source, &format!("{web}.ip"), &format!("{web}.port"), web_ports[0]));
    let web_plain = web_plain.or_else(|| has_web.then(|| format!("*:{}", web_ports[0])));
    let web_secure = web_listener(source, &format!("{web}.ssl"), web_ports[1]);
    let [plain, secure] = [[Some(plain), web_plain], [secure, web_secure]].map(|both| {
        both.into_iter().flatten().filter(|addresses| addresses != NOWHERE).collect::<Vec<String>>().join(",")
    });
    conversion.check(format!("{plain_name} and {secure_name} assume that the plugins with settings were enabled; each address serves both TCP and WebSocket"));
    if has_web {
        conversion.check("list the origins of the web pages that open a WebSocket in websocket.origins");
    }
    if !plain.is_empty() {
        conversion.set(plain_name, plain);
    }
    (!secure.is_empty()).then_some((secure_name, secure))
}

/// Returns the address of `PREFIX.listener`, or of `PREFIX.ip` and `PREFIX.port`; `None` if there are no such settings.
fn web_listener(source: &mut Source, prefix: &str, usual_port: u16) -> Option<String> {
    let key = format!("{prefix}.listener");
    if !source.has(&key) {
        return endpoint(source, &format!("{prefix}.ip"), &format!("{prefix}.port"), usual_port);
    }
    if source.take_if(&key, "none") {
        return Some(NOWHERE.to_owned());
    }
    let address: Option<SocketAddr> = source.parse(&key, "none, or an IP address with a port");
    Some(address.map_or_else(|| NOWHERE.to_owned(), |address| address.to_string()))
}

/// Returns the addresses of `PREFIX = none` or `PREFIX.NAME = [HOST:]PORT`; `None` if there are no such settings.
fn addresses(source: &mut Source, prefix: &str, usual_port: u16) -> Option<String> {
    if source.take_if(prefix, "none") {
        return Some(NOWHERE.to_owned());
    }
    if source.children(prefix).is_empty() {
        return None;
    }
    let mut all = Vec::new();
    for (key, value) in source.list(prefix) {
        match value.parse::<u16>().map(|port| format!("*:{port}")).or_else(|_| address::whole(&value, usual_port)) {
            Ok(address) => all.push(address),
            Err(_) => source.reject(&key, "it must be a port, or an address with a port"),
        }
    }
    Some(if all.is_empty() { format!("localhost:{usual_port}") } else { all.join(",") })
}

/// Returns the address that a host and a port make; `None` if neither is set.
pub(super) fn endpoint(source: &mut Source, host_key: &str, port_key: &str, usual_port: u16) -> Option<String> {
    if !source.has(host_key) && !source.has(port_key) {
        return None;
    }
    let port: u16 = source.parse(port_key, "a port").unwrap_or(usual_port);
    if !source.has(host_key) {
        return Some(format!("*:{port}"));
    }
    let address = source.take(host_key).and_then(|host| {
        let address = join(&host, port);
        if address.is_none() {
            source.reject(host_key, "it must be an IP address");
        }
        address
    });
    Some(address.unwrap_or_else(|| format!("localhost:{port}")))
}

/// Returns `host:port`, with brackets for IPv6; `None` if it is no address.
pub(super) fn join(host: &str, port: u16) -> Option<String> {
    match host.parse::<IpAddr>() {
        Ok(address) => Some(SocketAddr::new(address, port).to_string()),
        Err(_) => address::whole(host, port).ok(),
    }
}

/// Returns the addresses for HTTP and HTTPS, and the prefix of the TLS options.
fn management(source: &mut Source) -> (Option<String>, Option<String>, &'static str) {
    let is_legacy_secure = source.switch("management.listener.ssl") == Some(true);
    let mut listener = |prefix: &str, usual_port: u16| {
        let named = endpoint(source, &format!("{prefix}.ip"), &format!("{prefix}.port"), usual_port);
        // Any option of a listener turns it on.
        named.or_else(|| (!source.children(prefix).is_empty()).then(|| format!("*:{usual_port}")))
    };
    let (http, https) = (listener("management.tcp", 15672), listener("management.ssl", 15671));
    if is_legacy_secure && https.is_none() {
        (http, listener("management.listener", 15671), "management.listener.ssl_opts")
    } else if !is_legacy_secure && http.is_none() {
        (listener("management.listener", 15672), https, "management.ssl")
    } else {
        (http, https, "management.ssl")
    }
}

/// Adds localhost, where `quorate ctl` and `quorate healthcheck` look for the node.
fn with_localhost(address: &str) -> String {
    let covers_localhost = match address.parse::<SocketAddr>() {
        Ok(address) => address.ip().is_unspecified() || address.ip().is_loopback(),
        Err(_) => address.starts_with('*') || address.starts_with("localhost:"),
    };
    match address.rsplit_once(':') {
        Some((_, port)) if !covers_localhost => format!("{address},localhost:{port}"),
        _ => address.to_owned(),
    }
}

fn prometheus(conversion: &mut Conversion) {
    let source = &mut conversion.source;
    let is_off = source.take_if("prometheus.tcp.listener", "none");
    let address = endpoint(source, "prometheus.tcp.ip", "prometheus.tcp.port", 15692);
    if source.switch("prometheus.authentication.enabled") == Some(true) {
        source.reject(
            "prometheus.authentication.enabled",
            "/metrics needs no login, also at listen.http and listen.https",
        );
        conversion.set("listen.prometheus", NOWHERE);
    } else if is_off {
        conversion.set("listen.prometheus", NOWHERE);
    } else if let Some(address) = address {
        conversion.set("listen.prometheus", address);
    } else if source.children("prometheus.ssl").is_empty() {
        conversion
            .check("if Prometheus scrapes port 15692, set listen.prometheus = \"*\": it is on localhost by default");
    }
}

/// Handles the settings that a plugin's protocol shares with AMQP here, but not in RabbitMQ, if it has a listener.
/// `vhost` is our setting for its virtual host.
pub(super) fn compare_shared(
    conversion: &mut Conversion,
    prefix: &str,
    vhost: &'static str,
    has_anonymous_clients: bool,
) {
    if !conversion.has(&format!("listen.{prefix}")) && !conversion.has(&format!("listen.{prefix}s")) {
        return;
    }
    let proxy = format!("{prefix}.proxy_protocol");
    if conversion.has("defaults.vhost") && !conversion.has(vhost) {
        conversion.set(vhost, "/");
    }
    if has_anonymous_clients && !conversion.has("auth.anonymous_user") {
        let protocol = prefix.to_uppercase();
        conversion
            .check(format!("{protocol} clients without a user name are refused until auth.anonymous_user is set"));
    }
    if conversion.source.switch(&proxy).unwrap_or(false) != conversion.has("proxy_protocol.from") {
        conversion.check(format!("{proxy} differs from proxy_protocol, but proxy_protocol.from applies to all protocols: list the proxies that send the header"));
    }
}
