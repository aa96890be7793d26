//! A message's sender as JSON.

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use origin::Sender;
use serde_json::{Value, json};

/// Describes the sender that a stamp names.
pub(crate) fn of_stamp(stamp: &[u8]) -> Value {
    let (sender, text) = (Sender::of(stamp), String::from_utf8_lossy);
    let mut view = json!({"backend": sender.authority.as_str()});
    if sender.is_client() {
        view = json!({
            "user": text(sender.user), "backend": view["backend"], "mechanism": sender.mechanism.as_str(),
            "connection": sender.connection, "sequence": sender.sequence, "time": sender.time_s,
        });
    }
    if let Some(certificate) = sender.certificate {
        view["certificate"] = json!(URL_SAFE_NO_PAD.encode(certificate));
    }
    if let Some(hop) = sender.hop {
        view["hop"] = json!(format!("{}/{}", hop.reason.as_str(), text(hop.queue)));
    }
    view
}
