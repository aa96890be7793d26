//! The public keys of an issuer: from files, from its set of keys (JWKS), or from where its discovery document points.

use std::{
    path::Path,
    time::{Duration, Instant},
};

use jsonwebtoken::{AlgorithmFamily, DecodingKey, Header};
use parking_lot::Mutex;
use serde_json::Value;
use tracing::warn;

use super::Settings;
use crate::{
    Error,
    client::{self, Client},
    settings::Times,
};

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

    /// Returns the keys that may have signed a token with this header. May block.
    pub(super) fn of(&self, header: &Header) -> Result<Vec<DecodingKey>, Error> {
        let fresh = self.known(header, self.times.fresh);
        let Some(source) = self.source.as_ref().filter(|_| fresh.is_empty()) else { return Ok(fresh) };
        let stale = || self.known(header, self.times.fresh + self.times.stale);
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

    fn known(&self, header: &Header, age_max: Duration) -> Vec<DecodingKey> {
        let fetched = self.fetched.lock();
        let fetched = fetched.iter().filter(|(at, _)| at.elapsed() < age_max).flat_map(|(_, keys)| keys);
        let fits = |(id, key): &&Key| {
            (header.kid.is_none() || header.kid == *id) && key.family().algorithms().contains(&header.alg)
        };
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
        let url = format!("{}/.well-known/openid-configuration", issuer.trim_end_matches('/'));
        let answer = self.client.ask(&url, &[], None)?;
        let document = answer.json()?;
        let url = document["jwks_uri"].as_str().ok_or_else(|| answer.unusable("no jwks_uri"))?;
        self.client.check(url).map_err(Error::Unavailable)?;
        Ok(url.to_owned())
    }
}

/// Leaves out keys of unknown kinds, those for encryption, and shared secrets, with which every reader could sign.
fn public_key(jwk: &Value) -> Option<Key> {
    let key = DecodingKey::from_jwk(&serde_json::from_value(jwk.clone()).ok()?).ok()?;
    (jwk["use"] != "enc" && key.family() != AlgorithmFamily::Hmac)
        .then(|| (jwk["kid"].as_str().map(str::to_owned), key))
}

fn read(path: &Path) -> Result<DecodingKey, String> {
    let text = client::read(path)?;
    let readers = [DecodingKey::from_rsa_pem, DecodingKey::from_ec_pem, DecodingKey::from_ed_pem];
    let key = readers.iter().find_map(|read| read(text.as_bytes()).ok()).filter(|_| !text.contains("PRIVATE KEY"));
    key.ok_or_else(|| format!("signing_keys: {} holds no public key in PEM", path.display()))
}
