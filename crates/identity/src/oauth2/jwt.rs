//! The signature, times and audience of a JSON Web Token.
//!
//! `jsonwebtoken::decode` rejects the header of an ES512 token, so the library only verifies signatures here.

use std::{fmt, time::Duration};

use aws_lc_rs::signature::{ECDSA_P521_SHA512_FIXED, UnparsedPublicKey};
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use jsonwebtoken::{AlgorithmFamily, DecodingKey};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::{Error, refused};

/// The time by which an issuer's clock may differ from the node's. Unit: seconds.
const LEEWAY_S: u64 = 30;

/// A signature algorithm.
#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub(super) enum Algorithm {
    Es512,
    Other(jsonwebtoken::Algorithm),
}

/// A token whose signature is not verified yet.
pub(super) struct Jwt<'a> {
    pub algorithm: Algorithm,
    pub key_id: Option<String>,
    pub claims: Value,
    signed: &'a str,
    signature: &'a str,
}

impl Algorithm {
    pub(super) fn family(self) -> AlgorithmFamily {
        match self {
            Algorithm::Es512 => AlgorithmFamily::Ec,
            Algorithm::Other(algorithm) => algorithm.family(),
        }
    }
}

impl TryFrom<String> for Algorithm {
    type Error = &'static str;

    fn try_from(name: String) -> Result<Self, Self::Error> {
        if name == "ES512" {
            return Ok(Algorithm::Es512);
        }
        let unknown = "unknown algorithm: use RS, PS or ES followed by 256, 384 or 512, or EdDSA";
        name.parse().map(Algorithm::Other).map_err(|_| unknown)
    }
}

impl fmt::Display for Algorithm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Algorithm::Es512 => f.write_str("ES512"),
            Algorithm::Other(algorithm) => write!(f, "{algorithm:?}"),
        }
    }
}

impl<'a> Jwt<'a> {
    pub(super) fn parse(token: &'a [u8]) -> Result<Self, Error> {
        let malformed = || refused("the token is malformed");
        let token = std::str::from_utf8(token).map_err(|_| malformed())?;
        let (signed, signature) = token.rsplit_once('.').ok_or_else(malformed)?;
        let (header, claims) =
            signed.rsplit_once('.').and_then(|(a, b)| object(a).zip(object(b))).ok_or_else(malformed)?;
        let algorithm = header["alg"].as_str().and_then(|name| Algorithm::try_from(name.to_owned()).ok());
        let algorithm = algorithm.ok_or_else(|| refused("the token has no known algorithm"))?;
        // RFC 7515, section 4.1.11. `b64: true` (RFC 7797) states the default, and is the only extension that is known.
        let (critical, b64) = (&header["crit"], &header["b64"]);
        let is_understood = match b64.as_bool() {
            Some(is_encoded) => is_encoded && (critical.is_null() || *critical == json!(["b64"])),
            None => b64.is_null() && critical.is_null(),
        };
        if !is_understood {
            return Err(refused("the token's header has an extension that is not supported"));
        }
        Ok(Jwt { algorithm, key_id: header["kid"].as_str().map(str::to_owned), claims, signed, signature })
    }

    pub(super) fn is_signed_with(&self, key: &DecodingKey) -> bool {
        let message = self.signed.as_bytes();
        match self.algorithm {
            Algorithm::Es512 => match (key.try_get_as_bytes(), URL_SAFE_NO_PAD.decode(self.signature)) {
                (Ok(point), Ok(signature)) => {
                    UnparsedPublicKey::new(&ECDSA_P521_SHA512_FIXED, point).verify(message, &signature).is_ok()
                }
                _ => false,
            },
            Algorithm::Other(algorithm) => {
                matches!(jsonwebtoken::crypto::verify(self.signature, message, key, algorithm), Ok(true))
            }
        }
    }

    /// Checks that the token is valid at `now_s`, and returns when it expires. Unit of both: seconds since 1970.
    pub(super) fn check_times(&self, now_s: u64) -> Result<u64, Error> {
        let expires_s = time_s(&self.claims["exp"]).ok_or_else(|| refused("the token lacks the claim 'exp'"))?;
        if expires_s.saturating_add(LEEWAY_S) < now_s {
            return Err(refused("the token has expired"));
        }
        match self.claims.get("nbf").filter(|from| !from.is_null()).map(time_s) {
            Some(None) => Err(refused("the token is malformed: 'nbf' is not a time")),
            Some(Some(from_s)) if from_s > now_s + LEEWAY_S => {
                Err(refused("the token is not valid yet: compare the clocks"))
            }
            _ => Ok(expires_s),
        }
    }

    pub(super) fn check_audience(&self, audience: &str) -> Result<(), Error> {
        let named = match &self.claims["aud"] {
            Value::Null => return Err(refused("the token lacks the claim 'aud'")),
            Value::Array(all) => all.as_slice(),
            one => std::slice::from_ref(one),
        };
        if named.iter().any(|one| one.as_str() == Some(audience)) {
            return Ok(());
        }
        Err(refused(format!(
            "the token lacks the audience '{audience}': its 'aud' is {:.200}",
            self.claims["aud"].to_string()
        )))
    }
}

fn object(part: &str) -> Option<Value> {
    serde_json::from_slice(&URL_SAFE_NO_PAD.decode(part).ok()?).ok().filter(Value::is_object)
}

fn time_s(claim: &Value) -> Option<u64> {
    Duration::try_from_secs_f64(claim.as_f64()?).ok().map(|time| time.as_secs())
}

#[cfg(test)]
mod tests {
    use aws_lc_rs::{
        rand::SystemRandom,
        signature::{ECDSA_P521_SHA512_FIXED_SIGNING, EcdsaKeyPair, KeyPair},
    };

    use super::*;

    fn unsigned(header: &str, claims: &str) -> String {
        [header, claims, ""].map(|part| URL_SAFE_NO_PAD.encode(part)).join(".")
    }

    #[test]
    fn an_es512_signature_is_valid_only_for_its_key_and_claims() {
        let [own, other] = [(); 2].map(|()| EcdsaKeyPair::generate(&ECDSA_P521_SHA512_FIXED_SIGNING).unwrap());
        let [token, forged] = ["{}", r#"{"sub":"admin"}"#].map(|claims| unsigned(r#"{"alg":"ES512"}"#, claims));
        let signature = own.sign(&SystemRandom::new(), token.trim_end_matches('.').as_bytes()).unwrap();
        let signature = URL_SAFE_NO_PAD.encode(signature);
        for (token, key, is_valid) in [(&token, &own, true), (&token, &other, false), (&forged, &own, false)] {
            let (token, key) = (format!("{token}{signature}"), DecodingKey::from_ec_der(key.public_key().as_ref()));
            assert_eq!(Jwt::parse(token.as_bytes()).unwrap().is_signed_with(&key), is_valid);
        }
    }

    #[test]
    fn headers_with_unknown_algorithms_or_extensions_are_refused() {
        for (header, is_valid) in [
            (r#"{"alg":"RS256","crit":["b64"],"b64":true}"#, true),
            (r#"{"alg":"RS256","b64":false}"#, false),
            (r#"{"alg":"RS256","crit":["exp"]}"#, false),
            (r#"{"alg":"none"}"#, false),
            ("[]", false),
        ] {
            assert_eq!(Jwt::parse(unsigned(header, "{}").as_bytes()).is_ok(), is_valid, "{header}");
        }
    }

    #[test]
    fn times_and_audience_are_checked() {
        for (claims, expected) in [
            (r#"{"aud":"mq","exp":1100.5,"nbf":1030}"#, Ok(1100)),
            (r#"{"aud":["a","mq"],"exp":1100}"#, Ok(1100)),
            (r#"{"aud":"mq","exp":969}"#, Err("has expired")),
            (r#"{"aud":"mq","exp":"1100"}"#, Err("lacks the claim 'exp'")),
            (r#"{"aud":"mq","exp":1100,"nbf":1031}"#, Err("not valid yet")),
            (r#"{"aud":"mq","exp":1100,"nbf":"soon"}"#, Err("malformed")),
            (r#"{"aud":"api://mq","exp":1100}"#, Err(r#"lacks the audience 'mq': its 'aud' is "api://mq""#)),
            (r#"{"aud":[],"exp":1100}"#, Err("lacks the audience")),
            (r#"{"exp":1100}"#, Err("lacks the claim 'aud'")),
        ] {
            let token = unsigned(r#"{"alg":"RS256"}"#, claims);
            let jwt = Jwt::parse(token.as_bytes()).unwrap();
            match (jwt.check_audience("mq").and_then(|()| jwt.check_times(1000)), expected) {
                (Err(error), Err(reason)) => assert!(error.to_string().contains(reason), "{claims}: {error}"),
                (found, expected) => assert_eq!(found.ok(), expected.ok(), "{claims}"),
            }
        }
    }
}
