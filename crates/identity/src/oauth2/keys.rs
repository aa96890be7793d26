//! The public keys of an issuer: from files, from its set of keys (JWKS), or from where its discovery document points.

use std::{
    path::Path,
    time::{Duration, Instant},
};

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use jsonwebtoken::DecodingKey;
use parking_lot::Mutex;
use serde_json::Value;
use tracing::warn;

use super::{Settings, discovery_url, jwt::Jwt};
use crate::{Error, client::Client, files, settings::Times};

/// The shortest time between two fetches, which any client can cause with the id of a key that does not exist.
const FETCH_EACH: Duration = Duration::from_secs(10);

/// Most keys with which one token is tried. Any client can send a token without a key id, which fits all keys of its kind.
const CANDIDATES_MAX: usize = 32;

/// A key and its id.
type Key = (Option<String>, DecodingKey);

pub(super) struct Keys {
    backend: String,
    from_files: Vec<Key>,
    source: Option<Source>,
    client: Client,
    times: Times,
    /// The keys of the last fetch that succeeded, and its time.
    fetched: Mutex<Option<(Instant, Vec<Key>)>>,
    /// The time and the outcome of the last fetch. Locked while one is under way.
    tried: Mutex<Option<(Instant, Result<(), Error>)>>,
}

enum Source {
    Set(String),
    Issuer(String),
}

impl Keys {
    pub(super) fn new(settings: &Settings, client: &Client, times: Times) -> Result<Self, String> {
        let source = match (&settings.jwks_uri, &settings.issuer) {
            (Some(url), _) => client.check(url).map(|()| Some(Source::Set(url.clone())))?,
            _ if !settings.signing_keys.is_empty() => None,
            (None, Some(url)) => client.check(url).map(|()| Some(Source::Issuer(url.clone())))?,
            (None, None) => return Err("it has no keys: set issuer, jwks_uri or signing_keys".to_owned()),
        };
        let from_files = settings.signing_keys.iter().map(|(id, path)| Ok((Some(id.clone()), read(path)?)));
        Ok(Keys {
            backend: settings.name.clone(),
            from_files: from_files.collect::<Result<_, String>>()?,
            source,
            client: client.clone(),
            times,
            fetched: Mutex::default(),
            tried: Mutex::default(),
        })
    }

    /// Returns the keys that may have signed the token. May block.
    pub(super) fn of(&self, jwt: &Jwt<'_>) -> Result<Vec<DecodingKey>, Error> {
        let fresh = self.known(jwt, self.times.fresh);
        let Some(source) = self.source.as_ref().filter(|_| fresh.is_empty()) else { return Ok(fresh) };
        let stale = || self.known(jwt, self.times.fresh + self.times.stale);
        let mut tried = match (self.tried.try_lock(), stale()) {
            (Some(tried), _) => tried,
            (None, stale) if stale.is_empty() => self.tried.lock(),
            (None, stale) => return Ok(stale),
        };
        tried.take_if(|(at, _)| at.elapsed() >= FETCH_EACH.min(self.times.fresh));
        let (_, outcome) = tried.get_or_insert_with(|| {
            let outcome = self.fetch(source).map(|keys| *self.fetched.lock() = Some((Instant::now(), keys)));
            if let Err(Error::Unavailable(reason)) = &outcome {
                warn!(backend = self.backend, reason, "cannot fetch the signing keys of a token issuer");
            }
            (Instant::now(), outcome)
        });
        match stale() {
            keys if keys.is_empty() => outcome.clone().map(|()| keys),
            keys => Ok(keys),
        }
    }

    fn known(&self, jwt: &Jwt<'_>, age_max: Duration) -> Vec<DecodingKey> {
        let fetched = self.fetched.lock();
        let fetched = fetched.iter().filter(|(at, _)| at.elapsed() < age_max).flat_map(|(_, keys)| keys);
        let fits =
            |(id, key): &&Key| (jwt.key_id.is_none() || jwt.key_id == *id) && key.family() == jwt.algorithm.family();
        self.from_files.iter().chain(fetched).filter(fits).take(CANDIDATES_MAX).map(|(_, key)| key.clone()).collect()
    }

    fn fetch(&self, source: &Source) -> Result<Vec<Key>, Error> {
        let url = match source {
            Source::Set(url) => url.clone(),
            Source::Issuer(issuer) => self.discover(issuer)?,
        };
        let answer = self.client.ask(&url, &[], None)?;
        let set = answer.json()?;
        Ok(set["keys"].as_array().ok_or_else(|| answer.unusable("no keys"))?.iter().filter_map(public_key).collect())
    }

    fn discover(&self, issuer: &str) -> Result<String, Error> {
        let answer = self.client.ask(&discovery_url(issuer), &[], None)?;
        let document = answer.json()?;
        let url = document["jwks_uri"].as_str().ok_or_else(|| answer.unusable("no jwks_uri"))?;
        self.client.check(url).map_err(Error::Unavailable)?;
        Ok(url.to_owned())
    }
}

/// Leaves out keys of unknown kinds, those for encryption, and shared secrets, with which every reader could sign.
fn public_key(jwk: &Value) -> Option<Key> {
    let key = match (jwk["kty"].as_str()?, jwk["crv"].as_str()) {
        ("RSA", _) => DecodingKey::from_rsa_raw_components(&number(&jwk["n"])?, &number(&jwk["e"])?),
        ("EC", Some("P-256")) => point(jwk, 32)?,
        ("EC", Some("P-384")) => point(jwk, 48)?,
        ("EC", Some("P-521")) => point(jwk, 66)?,
        ("OKP", Some("Ed25519")) => DecodingKey::from_ed_components(jwk["x"].as_str()?).ok()?,
        _ => return None,
    };
    (jwk["use"] != "enc").then(|| (jwk["kid"].as_str().map(str::to_owned), key))
}

/// Decodes a big-endian number without its leading zeros. Issuers that are written in Java may add a zero as the sign,
/// and some use padding or the standard Base64 alphabet.
fn number(value: &Value) -> Option<Vec<u8>> {
    let text = value.as_str()?.trim_end_matches('=').replace('+', "-").replace('/', "_");
    Some(URL_SAFE_NO_PAD.decode(text).ok()?.into_iter().skip_while(|byte| *byte == 0).collect())
}

/// Returns the key of a curve whose coordinates have `size` bytes, as an uncompressed point (SEC 1, section 2.3.3).
fn point(jwk: &Value, size: usize) -> Option<DecodingKey> {
    let mut point = vec![4_u8];
    for name in ["x", "y"] {
        let coordinate = number(&jwk[name])?;
        point.extend(std::iter::repeat_n(0_u8, size.checked_sub(coordinate.len())?).chain(coordinate));
    }
    Some(DecodingKey::from_ec_der(&point))
}

fn read(path: &Path) -> Result<DecodingKey, String> {
    let text = files::pem(path).map_err(|why| format!("signing_keys: {why}"))?;
    let readers = [DecodingKey::from_rsa_pem, DecodingKey::from_ec_pem, DecodingKey::from_ed_pem];
    let key = readers.iter().find_map(|read| read(text.as_bytes()).ok()).filter(|_| !text.contains("PRIVATE KEY"));
    key.ok_or_else(|| format!("signing_keys: {} holds no public key in PEM", path.display()))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_numbers_of_a_key_are_read_with_or_without_leading_zeros() {
        for text in ["-_8", "APv_", "+/8=", "AAD7_w=="] {
            assert_eq!(number(&json!(text)), Some(vec![0xfb, 0xff]), "{text}");
        }
        let jwk = json!({"x": "AQ", "y": "APv_"});
        assert_eq!(point(&jwk, 2).unwrap().try_get_as_bytes().unwrap(), [4, 0, 1, 0xfb, 0xff]);
        assert!(point(&jwk, 1).is_none());
    }
}
