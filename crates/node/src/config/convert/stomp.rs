//! Converts the settings of STOMP that are not listeners, plain texts or plain numbers.

use super::{conversion::Conversion, listeners};

const SWITCHES: &[(&str, &str)] =
    &[("stomp.ssl_cert_login", "stomp.certificate_login"), ("stomp.default_nack_requeue", "stomp.nack_requeue")];

/// Converts the settings of this module, after the listeners and the general ones.
pub(super) fn convert(conversion: &mut Conversion) {
    for &(key, name) in SWITCHES {
        if let Some(is_on) = conversion.source.switch(key) {
            conversion.translate(key, name, is_on);
        }
    }
    listeners::compare_shared(conversion, "stomp", "stomp.vhost", true);
}
