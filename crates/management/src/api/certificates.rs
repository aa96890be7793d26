//! `/api/health/checks/certificate-expiration`: whether the node's certificates last long enough.

use axum::{
    extract::{Path, State},
    http::StatusCode,
    response::Response,
};
use serde_json::{Value, json};
use tls::{Certificate, Expiring};

use crate::{
    app::{App, SecureListener},
    outcome::{Failure, document},
};

const DAY_S: i64 = 24 * 3600;

/// Answers 200 unless a certificate of the node expires within that time, else 503 and the listeners that show it.
pub(crate) async fn expiration(
    State(app): State<App>,
    Path((within, unit)): Path<(String, String)>,
) -> Result<Response, Failure> {
    let within_s = seconds(&within, &unit)?;
    let node = app.view.cluster().node;
    let expired = app.secure_listeners.iter().filter_map(|listener| expiring(listener, &node, within_s));
    let expired: Vec<Value> = expired.collect();
    if expired.is_empty() {
        return Ok(document(StatusCode::OK, &json!({"status": "ok"})));
    }
    let body = json!({"status": "failed", "reason": "Certificates expiring", "expired": expired});
    Ok(document(StatusCode::SERVICE_UNAVAILABLE, &body))
}

fn seconds(within: &str, unit: &str) -> Result<i64, Failure> {
    let count: i64 = within.parse().map_err(|_| Failure::bad_request("Invalid expiration value."))?;
    let unit_s = match &*unit.to_ascii_lowercase() {
        "days" => DAY_S,
        "weeks" => 7 * DAY_S,
        "months" => 365 * DAY_S / 12,
        "years" => 365 * DAY_S,
        _ => {
            return Err(Failure::bad_request("Time unit not recognised. Supported units: days, weeks, months, years."));
        }
    };
    Ok(count.saturating_mul(unit_s))
}

/// What RabbitMQ says of a listener whose certificates expire.
fn expiring(listener: &SecureListener, node: &str, within_s: i64) -> Option<Value> {
    let SecureListener { protocol, address, identity } = listener;
    let Expiring { own, authorities } = identity.expiring(within_s);
    if own.is_empty() && authorities.is_empty() {
        return None;
    }
    let (files, times) =
        (identity.settings(), |all: &[Certificate]| all.iter().map(Certificate::expires).collect::<Vec<_>>());
    Some(json!({
        "node": node,
        "protocol": protocol,
        "interface": address.ip().to_string(),
        "port": address.port(),
        "certfile": files.certificate.display().to_string(),
        "cacertfile": files.authorities.as_ref().map(|path| path.display().to_string()),
        "certfile_expires_on": times(&own),
        "cacertfile_expires_on": times(&authorities),
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_given_as_to_rabbitmq() {
        assert_eq!(seconds("2", "weeks"), Ok(14 * DAY_S));
        assert_eq!(seconds("1", "MONTHS"), Ok(2_628_000));
        assert!(seconds("x", "days").is_err() && seconds("1", "hours").is_err());
        assert_eq!(seconds(&i64::MAX.to_string(), "years"), Ok(i64::MAX));
    }
}
