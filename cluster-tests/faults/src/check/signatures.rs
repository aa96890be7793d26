//! Verifies the signature of a delivery, as `docs/reference/senders.md` tells consumers to.

use std::collections::BTreeMap;

use amqp_codec::{BasicProperties, methods::basic};
use anyhow::{Context, Result, anyhow, bail, ensure};
use aws_lc_rs::signature::{ED25519, UnparsedPublicKey};
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use bytes::BufMut;
use serde_json::Value;
use sha2::{Digest, Sha256};
use types::FieldValue;

const SIGNATURE: &str = "x-sender-signature";
const PROOF: &str = "x-sender-proof";
/// The user that all clients of a run log in as.
const USER: &str = "guest";

type Headers<'a> = BTreeMap<&'a str, &'a FieldValue>;

/// The public keys of a cluster, by their ids.
#[derive(Clone, Debug)]
pub(crate) struct Verifier(BTreeMap<String, Vec<u8>>);

impl Verifier {
    /// Takes the keys of a JSON Web Key Set, which must have at least one.
    pub(crate) fn new(jwks: &Value) -> Result<Self> {
        let mut keys = BTreeMap::new();
        for key in jwks["keys"].as_array().into_iter().flatten() {
            let (id, public) = key["kid"].as_str().zip(key["x"].as_str()).context("a key is incomplete")?;
            keys.insert(id.to_owned(), URL_SAFE_NO_PAD.decode(public)?);
        }
        ensure!(!keys.is_empty(), "the cluster has no signing key");
        Ok(Verifier(keys))
    }

    /// Checks that the cluster has signed this delivery from that queue. Its sender must be the run's user.
    pub(crate) fn verify(
        &self,
        queue: &str,
        deliver: &basic::Deliver,
        properties: &BasicProperties,
        body: &[u8],
    ) -> Result<()> {
        let mut headers = Headers::new();
        for (name, value) in properties.headers.iter().flat_map(|table| &table.0) {
            headers.insert(str::from_utf8(name.as_bytes())?, value);
        }
        let mut take = |name: &'static str| {
            headers.remove(name).and_then(FieldValue::as_str).with_context(|| format!("{name} is missing"))
        };
        let (token, proof) = (take(SIGNATURE)?, take(PROOF)?);
        let claims = self.claims(token)?;
        ensure!(claims["vhost"] == "/" && claims["queue"] == queue, "it is signed for another queue: {claims}");
        let mut node = leaf(deliver, properties, &headers, body)?;
        for sibling in proof.split_terminator('.') {
            let mut pair = [node, URL_SAFE_NO_PAD.decode(sibling)?];
            pair.sort();
            node = Sha256::new().chain_update([1_u8]).chain_update(pair.concat()).finalize().to_vec();
        }
        ensure!(claims["root"] == URL_SAFE_NO_PAD.encode(node), "the message is not the one that was signed");
        let sender = headers.get("x-sender").and_then(|sender| sender.as_str());
        ensure!(sender == Some(USER), "its sender is {sender:?}");
        Ok(())
    }

    /// Returns the claims of a JSON Web Signature that one of the keys has made.
    fn claims(&self, token: &str) -> Result<Value> {
        let (signed, signature) = token.rsplit_once('.').context("the signature is not a JWS")?;
        let (header, claims) = signed.split_once('.').context("the signature is not a JWS")?;
        let json = |part: &str| -> Result<Value> { Ok(serde_json::from_slice(&URL_SAFE_NO_PAD.decode(part)?)?) };
        let key = json(header)?["kid"].as_str().and_then(|id| self.0.get(id)).context("the key is unknown")?;
        UnparsedPublicKey::new(&ED25519, key)
            .verify(signed.as_bytes(), &URL_SAFE_NO_PAD.decode(signature)?)
            .map_err(|_| anyhow!("the signature was not made with its key"))?;
        json(claims)
    }
}

fn leaf(deliver: &basic::Deliver, p: &BasicProperties, headers: &Headers<'_>, body: &[u8]) -> Result<Vec<u8>> {
    let (mut sender, mut others, mut count) = (Vec::<u8>::new(), Vec::<u8>::new(), 0_u32);
    for (name, value) in headers {
        if name.starts_with("x-sender") {
            sender.put_u8(name.len().try_into()?);
            sender.put_slice(name.as_bytes());
            put_value(&mut sender, value)?;
        } else if *name != "x-delivery-count" {
            put_text(&mut others, name.as_bytes())?;
            put_value(&mut others, value)?;
            count += 1;
        }
    }
    let mut out = vec![0_u8];
    for text in [&sender[..], deliver.exchange.as_bytes(), deliver.routing_key.as_bytes()] {
        put_text(&mut out, text)?;
    }
    let texts = [&p.content_type, &p.content_encoding, &p.correlation_id, &p.reply_to, &p.expiration];
    for text in texts.into_iter().chain([&p.message_id, &p.type_, &p.user_id, &p.app_id, &p.cluster_id]) {
        match text {
            Some(text) => put_text(&mut out, text.as_bytes())?,
            None => out.put_u8(b'V'),
        }
    }
    for number in [p.delivery_mode.map(u64::from), p.priority.map(u64::from), p.timestamp] {
        match number {
            Some(number) => put_value(&mut out, &FieldValue::I64(number.cast_signed()))?,
            None => out.put_u8(b'V'),
        }
    }
    out.put_u8(b'F');
    out.put_u32(count);
    Ok(Sha256::new().chain_update(out).chain_update(others).chain_update(body).finalize().to_vec())
}

/// Appends a text or an integer. The runs' messages have no other headers.
fn put_value(out: &mut Vec<u8>, value: &FieldValue) -> Result<()> {
    match (value, value.as_i64()) {
        (FieldValue::LongStr(text), _) => put_text(out, text)?,
        (_, Some(number)) => {
            out.put_u8(b'l');
            out.put_i64(number);
        }
        _ => bail!("a header has the unexpected value {value:?}"),
    }
    Ok(())
}

fn put_text(out: &mut Vec<u8>, text: &[u8]) -> Result<()> {
    out.put_u8(b'S');
    out.put_u32(text.len().try_into()?);
    out.put_slice(text);
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use types::{FieldTable, ShortStr};

    use super::*;

    /// A delivery of release 60261bd from the stream `s`, with the body `one`, and the key that signed it.
    const KEY: &str = "GxqlDY_Lm1wmvfFaAwy3qTUhcFQ6cyoRrMeShh57hAk";
    const SIBLINGS: &str = "uSsJfrVRj9YfNjnhCoF1Z4WbYDYVNqmBgGJwrAK59hc.sPbHk_GihTyGdK4gLrUaDoxoiZk0hffLG6OyFRFipHI";
    const TOKEN: &str = "eyJhbGciOiJFZERTQSIsImtpZCI6ImFmMjlkMTk0M2NhNSJ9.eyJ2aG9zdCI6Ii8iLCJxdWV1ZSI6InMiLCJpYXQiOjE3OTgz\
        Mjg5MTQsInJvb3QiOiJmX0ZpTHJDZUEtS3lEUmt6MW9LcmQxcUtQVVlqS0hFclFlYmlQYXVvMkw4In0.OLoqizUl2NQAJOPIGdLKoOCqxysOyv\
        YwAvC8DZi-e9sWQE1CR9iOX3UQnOfavJXMdDVop3JSFNd_4hgnsLO-Ag";

    fn verify(key: &str, queue: &str, sender: &'static str, body: &str) -> String {
        let text = |text: &'static str| FieldValue::LongStr(text.into());
        let headers = [
            ("x-stream-offset", FieldValue::I64(0)),
            ("x-sender", text(sender)),
            ("x-sender-auth", text("internal/PLAIN")),
            ("x-sender-connection", FieldValue::I64(719_569_647_079)),
            ("x-sender-seq", FieldValue::I64(2)),
            ("x-sender-time", FieldValue::I64(1_798_328_913)),
            (PROOF, text(SIBLINGS)),
            (SIGNATURE, text(TOKEN)),
        ];
        let headers = FieldTable(headers.map(|(name, value)| (ShortStr::from_static(name), value)).into());
        let properties =
            BasicProperties { headers: Some(headers), delivery_mode: Some(2), ..BasicProperties::default() };
        let deliver = basic::Deliver { routing_key: ShortStr::from_static("s"), ..basic::Deliver::default() };
        let verifier = Verifier::new(&json!({"keys": [{"kid": "af29d1943ca5", "x": key}]})).unwrap();
        let verified = verifier.verify(queue, &deliver, &properties, body.as_bytes());
        verified.map_or_else(|error| error.to_string(), |()| "valid".to_owned())
    }

    #[test]
    fn a_delivery_of_the_last_release_verifies_unless_something_is_changed() {
        assert_eq!(verify(KEY, "s", "guest", "one"), "valid");
        assert!(verify(KEY, "s", "guest", "two").contains("not the one that was signed"));
        assert!(verify(KEY, "s", "admin", "one").contains("not the one that was signed"));
        assert!(verify(KEY, "t", "guest", "one").contains("another queue"));
        assert!(verify(&KEY.replace('G', "H"), "s", "guest", "one").contains("not made with its key"));
    }
}
