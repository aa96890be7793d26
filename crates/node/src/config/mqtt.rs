//! The settings of MQTT. The largest packet and the handshake timeout follow those of AMQP.

use std::{
    num::{NonZeroU16, NonZeroU64},
    sync::Arc,
};

use amqp_server::MqttClients;
use anyhow::{Context, ensure};
use serde::{Deserialize, Serialize};
use types::ShortStr;

use super::{Config, Port};

/// `[mqtt]`
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct MqttSection {
    /// Empty: `defaults.vhost`.
    pub vhost: String,
    pub exchange: String,
    pub allow_anonymous: bool,
    pub certificate_login: bool,
    /// Empty: any client id.
    pub client_id_pattern: String,
    pub ignore_colon_in_user_name: bool,
    pub disconnect_on_unauthorized: bool,
    pub session_expiry_s_max: u32,
    /// Zero: no limit.
    pub session_messages_max: u64,
    /// Zero: no limit.
    pub session_bytes_max: u64,
    pub queue_qos0: bool,
    /// Zero: no limit.
    pub keep_alive_s_max: u16,
    pub prefetch: u16,
    pub topic_aliases_max: u16,
    pub retained_max: u64,
    pub retained_bytes_max: u64,
}

impl Default for MqttSection {
    fn default() -> Self {
        let usual = protocol_mqtt::Config::default();
        MqttSection {
            vhost: String::new(),
            exchange: usual.exchange.to_string_lossy(),
            allow_anonymous: usual.allows_anonymous,
            certificate_login: usual.certificate_login,
            client_id_pattern: String::new(),
            ignore_colon_in_user_name: usual.ignores_colon_in_user_name,
            disconnect_on_unauthorized: usual.disconnects_unauthorized,
            session_expiry_s_max: usual.session_expiry_s_max,
            session_messages_max: usual.session_messages_max.map_or(0, NonZeroU64::get),
            session_bytes_max: usual.session_bytes_max.map_or(0, NonZeroU64::get),
            queue_qos0: usual.queues_qos0,
            keep_alive_s_max: usual.keep_alive_s_max.map_or(0, NonZeroU16::get),
            prefetch: usual.prefetch,
            topic_aliases_max: usual.topic_aliases_max,
            retained_max: usual.retained_max,
            retained_bytes_max: usual.retained_bytes_max,
        }
    }
}

impl Config {
    /// Returns where MQTT clients connect, without TLS and with it.
    pub(crate) fn mqtt_ports(&self) -> [Port; 2] {
        [
            Port::optional("listen.mqtt", "mqtt", &self.listen.mqtt),
            Port::optional("listen.mqtts", "mqtt/ssl", &self.listen.mqtts),
        ]
    }

    /// Returns the settings for MQTT clients, given those of AMQP 0-9-1.
    pub(crate) fn mqtt_clients(&self, amqp: &amqp_connection::Config) -> MqttClients {
        let mqtt = &self.mqtt;
        let protocol = protocol_mqtt::Config {
            vhost: ShortStr::truncated(if mqtt.vhost.is_empty() { &self.defaults.vhost } else { &mqtt.vhost }),
            exchange: ShortStr::truncated(&mqtt.exchange),
            allows_anonymous: mqtt.allow_anonymous,
            certificate_login: mqtt.certificate_login,
            client_id_pattern: (!mqtt.client_id_pattern.is_empty())
                .then(|| format!("^(?:{})$", mqtt.client_id_pattern)),
            ignores_colon_in_user_name: mqtt.ignore_colon_in_user_name,
            disconnects_unauthorized: mqtt.disconnect_on_unauthorized,
            session_expiry_s_max: mqtt.session_expiry_s_max,
            session_messages_max: NonZeroU64::new(mqtt.session_messages_max),
            session_bytes_max: NonZeroU64::new(mqtt.session_bytes_max),
            queues_qos0: mqtt.queue_qos0,
            keep_alive_s_max: NonZeroU16::new(mqtt.keep_alive_s_max),
            prefetch: mqtt.prefetch,
            topic_aliases_max: mqtt.topic_aliases_max,
            retained_max: mqtt.retained_max,
            retained_bytes_max: mqtt.retained_bytes_max,
            packet_bytes_max: amqp.message_bytes_max,
            handshake_timeout_ms: amqp.handshake_timeout_ms,
            departures: protocol_mqtt::Departures::default(),
        };
        MqttClients { protocol: Arc::new(protocol), websocket: self.websocket_clients() }
    }

    pub(super) fn check_mqtt(&self) -> anyhow::Result<()> {
        let (mqtt, [_, secure]) = (&self.mqtt, self.mqtt_ports());
        ensure!(mqtt.vhost.len() <= 255, "mqtt.vhost can have at most 255 bytes");
        ensure!(
            (1..=255).contains(&mqtt.exchange.len()),
            "mqtt.exchange must name a topic exchange, in 1 to 255 bytes"
        );
        auth::Variables::check(&mqtt.client_id_pattern).context("mqtt.client_id_pattern")?;
        ensure!(mqtt.prefetch > 0, "mqtt.prefetch must be at least 1");
        ensure!(
            !mqtt.certificate_login || (secure.is_on() && self.tls.client_certificates != "off"),
            "mqtt.certificate_login needs tls.client_certificates to be requested or required, and listen.mqtts"
        );
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::file;

    fn load(text: &str) -> anyhow::Result<Config> {
        Config::from_settings(file::settings(text, &toml::Table::try_from(Config::default())?)?)
    }

    #[test]
    fn each_port_is_off_until_it_has_an_address() {
        for (settings, expected) in [
            ("tls.certificate = 'a.pem'", ["off", "off"]),
            ("tls.certificate = 'a.pem'\nlisten.mqtts = 'a'", ["off", "a:8883"]),
            ("listen.mqtt = ['a', 'a:15675']\nlisten.mqtts = []", ["a:1883,a:15675", "off"]),
        ] {
            assert_eq!(load(settings).unwrap().mqtt_ports().map(|port| port.addresses), expected);
        }
    }

    #[test]
    fn limits_take_units_and_the_rest_follows_other_sections() {
        let settings = "defaults.vhost = 'shop'\nwebsocket.enabled = false\n[mqtt]\nsession_expiry_s_max = '2h'\nretained_bytes_max = '1KiB'";
        let amqp = amqp_connection::Config { message_bytes_max: 5000, ..Default::default() };
        let MqttClients { protocol, websocket } = load(settings).unwrap().mqtt_clients(&amqp);
        assert_eq!(protocol.vhost, "shop");
        assert_eq!(
            (protocol.session_expiry_s_max, protocol.retained_bytes_max, protocol.packet_bytes_max),
            (7200, 1024, 5000)
        );
        assert!(websocket.is_none());
    }

    #[test]
    fn the_keep_alive_has_no_limit_by_default() {
        let limit =
            |text| load(text).unwrap().mqtt_clients(&amqp_connection::Config::default()).protocol.keep_alive_s_max;
        assert_eq!(limit(""), None);
        assert_eq!(limit("mqtt.keep_alive_s_max = '2m'"), NonZeroU16::new(120));
    }

    #[test]
    fn a_setting_that_cannot_work_is_refused_by_name() {
        for (name, value) in [
            ("listen.mqtts", "'a'"),
            ("mqtt.exchange", "''"),
            ("mqtt.prefetch", "0"),
            ("mqtt.keep_alive_s_max", "65536"),
            ("mqtt.certificate_login", "true"),
        ] {
            let error = load(&format!("{name} = {value}")).unwrap_err();
            assert!(error.to_string().contains(name), "{error}");
        }
    }
}
