//! Converts the settings of MQTT that are not listeners, plain texts or plain numbers.

use super::{conversion::Conversion, listeners};

const ALLOW_ANONYMOUS: &str = "mqtt.allow_anonymous";
const SWITCHES: &[(&str, &str)] = &[
    (ALLOW_ANONYMOUS, ALLOW_ANONYMOUS),
    ("mqtt.ssl_cert_login", "mqtt.certificate_login"),
    ("mqtt.ignore_colons_in_username", "mqtt.ignore_colon_in_user_name"),
    ("mqtt.disconnect_on_unauthorized", "mqtt.disconnect_on_unauthorized"),
];

/// The keys for the longest session before RabbitMQ 3.13 and since, each with its units in a second.
const EXPIRIES: [(&str, u64); 2] = [("mqtt.subscription_ttl", 1000), ("mqtt.max_session_expiry_interval_seconds", 1)];

/// Converts the settings of this module, after the listeners and the general ones.
pub(super) fn convert(conversion: &mut Conversion) {
    if conversion.source.has(ALLOW_ANONYMOUS) {
        // A value that is not understood lets nobody in.
        conversion.set(ALLOW_ANONYMOUS, false);
    }
    for &(key, name) in SWITCHES {
        if let Some(is_on) = conversion.source.switch(key) {
            conversion.translate(key, name, is_on);
        }
    }
    for (key, per_second) in EXPIRIES {
        let source = &mut conversion.source;
        let is_endless = source.take_if(key, "infinity") || source.take_if(key, "undefined");
        let time: Option<u64> =
            if is_endless { Some(u64::MAX) } else { source.parse(key, "a whole number or infinity") };
        if let Some(time) = time {
            conversion.set("mqtt.session_expiry_s_max", u32::try_from(time.div_ceil(per_second)).unwrap_or(u32::MAX));
        }
    }
    let is_anonymous = conversion.source.get(ALLOW_ANONYMOUS) != Some("false");
    listeners::compare_shared(conversion, "mqtt", "mqtt.vhost", is_anonymous);
}
