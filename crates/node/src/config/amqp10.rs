//! The settings of AMQP 1.0 and of WebSocket. Limits and mechanisms follow those of AMQP 0-9-1.

use std::sync::Arc;

use amqp_server::{Amqp10Clients, WebSocketClients};
use amqp10_codec::{Map, Symbol, Value};
use anyhow::ensure;
use serde::{Deserialize, Serialize};
use types::ShortStr;

use super::Config;

/// The room for the rest of a frame that holds a whole message. Unit: bytes.
const FRAME_OVERHEAD_BYTES: u64 = 64 * 1024;

/// `[amqp10]`
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct Amqp10Section {
    pub enabled: bool,
    pub delivery_limit: u32,
    pub dead_letter_queue: String,
}

impl Default for Amqp10Section {
    fn default() -> Self {
        Amqp10Section { enabled: true, delivery_limit: 0, dead_letter_queue: "{queue}.dlq".to_owned() }
    }
}

/// `[websocket]`
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct WebSocketSection {
    pub enabled: bool,
    pub origins: Vec<String>,
}

impl Default for WebSocketSection {
    fn default() -> Self {
        WebSocketSection { enabled: true, origins: Vec::new() }
    }
}

impl Config {
    /// Returns the settings for clients of AMQP 1.0, given those of AMQP 0-9-1 without TLS and with it.
    pub(crate) fn amqp10_clients(
        &self,
        plain: &amqp_connection::Config,
        secure: &amqp_connection::Config,
    ) -> Option<Amqp10Clients> {
        self.amqp10.enabled.then(|| Amqp10Clients {
            plain: Arc::new(self.amqp10_protocol(plain)),
            secure: Arc::new(self.amqp10_protocol(secure)),
            websocket: self.websocket_clients(),
        })
    }

    /// Returns the settings for WebSocket clients of all protocols; `None` if they are not served.
    pub(super) fn websocket_clients(&self) -> Option<Arc<WebSocketClients>> {
        let WebSocketSection { enabled, origins } = self.websocket.clone();
        enabled.then(|| Arc::new(WebSocketClients { origins }))
    }

    /// Returns the protocols that the AMQP ports serve besides AMQP 0-9-1, by their names in the HTTP API.
    pub(crate) fn other_amqp_protocols(&self) -> Vec<&'static str> {
        match (self.amqp10.enabled, self.websocket.enabled) {
            (true, true) => vec!["amqp10", "websocket"],
            (true, false) => vec!["amqp10"],
            (false, _) => Vec::new(),
        }
    }

    pub(super) fn check_amqp10(&self) -> anyhow::Result<()> {
        let name = &self.amqp10.dead_letter_queue;
        let fixed = name.replacen("{queue}", "", 1);
        ensure!(
            (1..=128).contains(&fixed.len()) && !fixed.contains(['{', '}']) && !name.starts_with("amq."),
            "amqp10.dead_letter_queue: '{name}' is not valid; write up to 128 bytes such as DLQ or {{queue}}.dlq, without amq. in front"
        );
        Ok(())
    }

    pub(super) fn check_websocket(&self) -> anyhow::Result<()> {
        for origin in &self.websocket.origins {
            let is_host = |host: &str| !host.is_empty() && !host.contains(['/', '*', '?', '#', '@']);
            ensure!(
                origin.split_once("://").is_some_and(|(scheme, host)| !scheme.is_empty() && is_host(host)),
                "websocket.origins: '{origin}' is not an origin; write scheme://host or scheme://host:port, without a path or wildcard"
            );
        }
        Ok(())
    }

    fn amqp10_protocol(&self, amqp: &amqp_connection::Config) -> protocol_amqp10::Config {
        let whole_message = || u32::try_from(amqp.message_bytes_max + FRAME_OVERHEAD_BYTES).unwrap_or(u32::MAX);
        let connection = amqp10_connection::Config {
            container_id: self.node.name.clone(),
            capabilities: protocol_amqp10::capabilities(),
            properties: self.open_properties(),
            mechanisms: amqp.mechanisms.split_whitespace().map(Symbol::from).collect(),
            frame_bytes_max: if amqp.frame_max == 0 { whole_message() } else { amqp.frame_max },
            // Sessions are numbered from zero, and the setting is a count in which zero means no limit.
            channel_max: amqp.channel_max.checked_sub(1).unwrap_or(u16::MAX),
            message_bytes_max: amqp.message_bytes_max,
            unfinished_bytes_max: amqp.unfinished_bytes_max,
            idle_timeout_s: amqp.heartbeat_s,
            handshake_timeout_ms: amqp.handshake_timeout_ms,
            close_timeout_ms: amqp.close_timeout_ms,
            ..amqp10_connection::Config::default()
        };
        protocol_amqp10::Config {
            connection: Arc::new(connection),
            default_vhost: ShortStr::truncated(&self.defaults.vhost),
            delivery_limit: (self.amqp10.delivery_limit > 0).then(|| protocol_amqp10::DeliveryLimit {
                redeliveries_max: self.amqp10.delivery_limit,
                dead_letter_queue: self.amqp10.dead_letter_queue.clone(),
            }),
        }
    }

    /// RabbitMQ's clients refuse any other product, and choose features by the version (ADR 0013).
    fn open_properties(&self) -> Map {
        let product = &self.product;
        let properties = [
            ("product", if product.is_name_set { &product.name } else { "RabbitMQ" }),
            ("version", product.announced_version()),
            ("platform", concat!("Quorate ", env!("CARGO_PKG_VERSION"))),
            ("node", &self.node.name),
            ("cluster_name", &self.cluster.name),
        ];
        Map::of_symbols(properties.map(|(name, text)| (name, Value::String(text.as_bytes()))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn load(text: &str) -> anyhow::Result<Config> {
        Config::from_settings(text.parse()?)
    }

    fn announced(settings: &str) -> [String; 3] {
        let properties = load(settings).unwrap().open_properties();
        ["product", "version", "platform"].map(|name| {
            match properties.entries().find(|(key, _)| *key == Value::Symbol(name.as_bytes())) {
                Some((_, Value::String(text))) => String::from_utf8_lossy(text).into_owned(),
                other => panic!("{name}: {other:?}"),
            }
        })
    }

    #[test]
    fn the_product_is_rabbitmq_unless_the_operator_names_one() {
        let (platform, usual) = (concat!("Quorate ", env!("CARGO_PKG_VERSION")), "4.3.0");
        assert_eq!(announced(""), ["RabbitMQ", usual, platform]);
        assert_eq!(announced("product.rabbitmq_version = '4.2.5'"), ["RabbitMQ", "4.2.5", platform]);
        assert_eq!(announced("product.name = 'Quorate'"), ["Quorate", usual, platform]);
        assert_eq!(announced("product.version = '7.0'"), ["RabbitMQ", "7.0", platform]);
    }

    #[test]
    fn limits_and_mechanisms_follow_those_of_amqp_0_9_1() {
        let plain = amqp_connection::Config { channel_max: 64, heartbeat_s: 7, ..Default::default() };
        let mechanisms = "EXTERNAL PLAIN".to_owned();
        let secure = amqp_connection::Config { channel_max: 0, frame_max: 0, mechanisms, ..plain.clone() };
        let clients = load("defaults.vhost = 'shop'").unwrap().amqp10_clients(&plain, &secure).unwrap();
        assert_eq!(clients.plain.default_vhost, "shop");
        let (plain, secure) = (&clients.plain.connection, &clients.secure.connection);
        assert_eq!((plain.channel_max, plain.frame_bytes_max, plain.idle_timeout_s), (63, 131_072, 7));
        assert_eq!(secure.channel_max, u16::MAX);
        assert!(u64::from(secure.frame_bytes_max) > secure.message_bytes_max);
        assert_eq!(secure.mechanisms, ["EXTERNAL", "PLAIN"].map(Symbol::from));
    }

    #[test]
    fn websocket_is_served_only_with_amqp_1_0() {
        let amqp = amqp_connection::Config::default();
        for (settings, has_websocket, protocols) in [
            ("", Some(true), &["amqp10", "websocket"][..]),
            ("websocket.enabled = false", Some(false), &["amqp10"]),
            ("amqp10.enabled = false", None, &[]),
        ] {
            let config = load(settings).unwrap();
            assert_eq!(config.amqp10_clients(&amqp, &amqp).map(|clients| clients.websocket.is_some()), has_websocket);
            assert_eq!(config.other_amqp_protocols(), protocols);
        }
    }

    #[test]
    fn an_origin_that_no_request_could_match_is_refused() {
        load("websocket.origins = ['https://app.example', 'http://[::1]:8080']").unwrap();
        for origin in ["app.example", "https://app.example/", "https://*.example", "*", "null", "https://"] {
            let error = load(&format!("websocket.origins = ['{origin}']")).unwrap_err();
            assert!(error.to_string().contains(origin), "{error}");
        }
    }
}
