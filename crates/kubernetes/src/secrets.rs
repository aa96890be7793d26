//! `quorate create-secrets`: generates a release's password, metrics token and certificates inside the cluster.
//!
//! A chart that is rendered without access to the cluster cannot see the Secrets of an earlier sync, so it passes their
//! manifests to this command with the generated entries left empty. An existing password, token or CA is never replaced.

use std::process::ExitCode;

use anyhow::{Context, Result};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use certs::{Authority, Lifetime, Request};
use ctl::part;
use serde_json::{Value, json};

use crate::api::{Api, Error};

/// The API group of Secrets.
const CORE: &str = "api/v1";
/// The annotation with the comma-separated names that a certificate is valid for.
const NAMES: &str = "quorate/names";
/// The annotation that makes an object subject to `kubectl apply --prune`.
const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";
/// Marks the position of the password in a URI. User names are percent-encoded there, so they cannot contain it.
const PLACEHOLDER: &str = "{password}";
/// How long a certificate is valid. Nothing renews it, so it lasts as long as a new CA. Unit: days.
const CERTIFICATE_DAYS: u32 = 3650;

/// The command's arguments.
#[derive(Clone, Debug, clap::Args)]
pub struct CreateSecrets {
    /// Manifest of a Secret that gets the first user's password; if repeated, all get the password of the first
    #[arg(long, value_name = "JSON", value_parser = parse_manifest)]
    login: Vec<Value>,
    /// Manifest of a Secret that gets the metrics token
    #[arg(long, value_name = "JSON", value_parser = parse_manifest)]
    token: Option<Value>,
    /// Manifest of a Secret that gets a CA, and a certificate for the names in its annotation quorate/names; may be repeated
    #[arg(long, value_name = "JSON", value_parser = parse_manifest)]
    certificate: Vec<Value>,
    /// Common name of the certificates
    #[arg(long, value_name = "NAME", default_value = "quorate")]
    common_name: String,
}

impl CreateSecrets {
    /// Creates the Secrets that are missing from the pod's namespace, and updates the others. It can be repeated after
    /// any failure.
    ///
    /// # Errors
    /// When the Kubernetes API refuses a request or does not answer, or an existing CA cannot sign.
    pub fn run(&self) -> Result<ExitCode> {
        let api = Api::of_pod()?;
        let mut shared: Option<Vec<u8>> = None;
        for manifest in &self.login {
            let existing = read(&api, manifest)?;
            let password = shared.get_or_insert_with(|| choose("password", manifest, existing.as_ref()));
            write(&api, with_password(manifest, password), existing.as_ref())?;
        }
        if let Some(manifest) = &self.token {
            let (mut secret, existing) = (manifest.clone(), read(&api, manifest)?);
            set_entry(&mut secret, "token", &choose("token", manifest, existing.as_ref()));
            write(&api, secret, existing.as_ref())?;
        }
        for manifest in &self.certificate {
            let existing = read(&api, manifest)?;
            let secret = with_certificate(manifest, existing.as_ref(), &self.common_name)
                .with_context(|| format!("cannot issue a certificate for the Secret {}", name_of(manifest)))?;
            write(&api, secret, existing.as_ref())?;
        }
        Ok(ExitCode::SUCCESS)
    }
}

fn parse_manifest(text: &str) -> Result<Value, String> {
    let manifest: Value = serde_json::from_str(text).map_err(|error| format!("not valid JSON: {error}"))?;
    let has_maps = manifest["metadata"]["annotations"].is_object() && manifest["data"].is_object();
    if manifest["kind"] != "Secret" || name_of(&manifest).is_empty() || !has_maps {
        return Err("expected a Secret with metadata.name, metadata.annotations and data".to_owned());
    }
    Ok(manifest)
}

fn name_of(secret: &Value) -> &str {
    secret["metadata"]["name"].as_str().unwrap_or_default()
}

fn path_of(secret: &Value) -> String {
    format!("secrets/{}", part(name_of(secret)))
}

/// Returns the Secret that the cluster has under the manifest's name. Only a 404 counts as absent.
fn read(api: &Api, manifest: &Value) -> Result<Option<Value>> {
    match api.get(CORE, &path_of(manifest)) {
        Err(Error::Refused { status: 404, .. }) => Ok(None),
        answer => answer.map(Some).with_context(|| format!("cannot read the Secret {}", name_of(manifest))),
    }
}

/// Stores the Secret. This fails if another process has stored different data since `existing` was read.
fn write(api: &Api, mut secret: Value, existing: Option<&Value>) -> Result<()> {
    let path = path_of(&secret);
    let (answer, outcome) = match existing {
        None => (api.create(CORE, &path, &secret), "created"),
        Some(existing) => {
            secret["metadata"]["resourceVersion"] = existing["metadata"]["resourceVersion"].clone();
            secret["metadata"]["annotations"][LAST_APPLIED] = Value::Null;
            let outcome = if secret["data"] == existing["data"] { "kept" } else { "updated" };
            (api.patch(CORE, &path, &secret), outcome)
        }
    };
    answer.with_context(|| format!("cannot write the Secret {}", name_of(&secret)))?;
    println!("{outcome} the Secret {}", name_of(&secret));
    Ok(())
}

/// Returns a decoded entry of a Secret, unless it is missing or empty.
fn entry(secret: &Value, key: &str) -> Option<Vec<u8>> {
    BASE64_STANDARD.decode(secret["data"][key].as_str()?).ok().filter(|bytes| !bytes.is_empty())
}

fn text_entry(secret: &Value, key: &str) -> Option<String> {
    entry(secret, key).map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
}

fn set_entry(secret: &mut Value, key: &str, bytes: &[u8]) {
    secret["data"][key] = json!(BASE64_STANDARD.encode(bytes));
}

/// Returns the manifest's entry, or else the existing one, or else 128 random bits.
fn choose(key: &str, manifest: &Value, existing: Option<&Value>) -> Vec<u8> {
    let known = entry(manifest, key).or_else(|| entry(existing?, key));
    known.unwrap_or_else(|| format!("{:032x}", rand::random::<u128>()).into_bytes())
}

fn with_password(manifest: &Value, password: &[u8]) -> Value {
    let mut secret = manifest.clone();
    set_entry(&mut secret, "password", password);
    let encoded = part(&String::from_utf8_lossy(password));
    for key in ["uri", "connection_string"] {
        if let Some(uri) = text_entry(manifest, key) {
            set_entry(&mut secret, key, uri.replace(PLACEHOLDER, &encoded).as_bytes());
        }
    }
    secret
}

/// Fills the manifest with the existing certificate. If the names have changed, the existing CA signs a new one.
fn with_certificate(manifest: &Value, existing: Option<&Value>, common_name: &str) -> Result<Value> {
    let mut secret = manifest.clone();
    let names = &manifest["metadata"]["annotations"][NAMES];
    let authority = match existing {
        None => {
            let authority = Authority::new(name_of(manifest))?;
            set_entry(&mut secret, "ca.crt", authority.certificate().as_bytes());
            set_entry(&mut secret, "ca.key", authority.key().as_bytes());
            authority
        }
        Some(existing) => {
            for key in ["ca.crt", "ca.key", "tls.crt", "tls.key"] {
                secret["data"][key] = existing["data"][key].clone();
            }
            if existing["metadata"]["annotations"][NAMES] == *names {
                return Ok(secret);
            }
            let (certificate, key) = text_entry(existing, "ca.crt").zip(text_entry(existing, "ca.key")).context(
                "it exists without ca.crt or ca.key; name it in the chart's value existingSecret, or delete it",
            )?;
            Authority::load(&certificate, &key)?
        }
    };
    let names = names.as_str().with_context(|| format!("its manifest has no annotation {NAMES}"))?;
    let request = Request::node(common_name).names(names.split(',')).lifetime(Lifetime::days(CERTIFICATE_DAYS));
    let signed = authority.sign(&request)?;
    set_entry(&mut secret, "tls.crt", signed.certificate.as_bytes());
    set_entry(&mut secret, "tls.key", signed.key.as_bytes());
    Ok(secret)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use rustls::{
        RootCertStore,
        client::{WebPkiServerVerifier, danger::ServerCertVerifier as _},
        crypto::aws_lc_rs::default_provider,
        pki_types::{CertificateDer, ServerName, UnixTime, pem::PemObject as _},
    };

    use super::*;

    fn manifest(names: &str) -> Value {
        json!({"kind": "Secret", "metadata": {"name": "mq", "annotations": {"quorate/names": names}}, "data": {}})
    }

    /// Verifies the Secret's certificate against its CA, as a client of `host` does.
    fn is_valid_for(secret: &Value, host: &str) -> bool {
        let certificate = |key: &str| CertificateDer::from_pem_slice(&entry(secret, key).unwrap()).unwrap();
        let mut roots = RootCertStore::empty();
        roots.add(certificate("ca.crt")).unwrap();
        let verifier = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), Arc::new(default_provider()));
        let host = ServerName::try_from(host).unwrap();
        verifier.build().unwrap().verify_server_cert(&certificate("tls.crt"), &[], &host, &[], UnixTime::now()).is_ok()
    }

    #[test]
    fn a_password_is_generated_only_if_there_is_none() {
        let empty = manifest("");
        let first = choose("password", &empty, None);
        assert_eq!(first.len(), 32);
        assert_ne!(choose("password", &empty, None), first);
        let existing = with_password(&empty, &first);
        assert_eq!(choose("password", &empty, Some(&existing)), first);
        assert_eq!(choose("password", &with_password(&empty, b"given"), Some(&existing)), b"given");
    }

    #[test]
    fn the_password_is_percent_encoded_in_uris() {
        let mut login = manifest("");
        set_entry(&mut login, "uri", b"amqp://admin:{password}@mq:5672");
        let secret = with_password(&login, b"p@ss word");
        assert_eq!(text_entry(&secret, "password").unwrap(), "p@ss word");
        assert_eq!(text_entry(&secret, "uri").unwrap(), "amqp://admin:p%40ss%20word@mq:5672");
        assert_eq!(entry(&secret, "connection_string"), None);
    }

    #[test]
    fn a_certificate_is_kept_until_its_names_change_and_the_ca_is_always_kept() {
        let wanted = manifest("*.mq-nodes.messaging.svc");
        let first = with_certificate(&wanted, None, "mq").unwrap();
        assert!(is_valid_for(&first, "mq-0.mq-nodes.messaging.svc") && !is_valid_for(&first, "192.0.2.7"));
        assert_eq!(with_certificate(&wanted, Some(&first), "mq").unwrap(), first);
        let second = with_certificate(&manifest("mq.example.org,192.0.2.7"), Some(&first), "mq").unwrap();
        assert!(is_valid_for(&second, "mq.example.org") && is_valid_for(&second, "192.0.2.7"));
        for key in ["ca.crt", "ca.key"] {
            assert_eq!(second["data"][key], first["data"][key], "{key}");
        }
    }

    #[test]
    fn a_secret_without_the_key_of_its_ca_is_not_replaced() {
        let mut existing = with_certificate(&manifest("a"), None, "mq").unwrap();
        existing["data"]["ca.key"] = Value::Null;
        let error = with_certificate(&manifest("b"), Some(&existing), "mq").unwrap_err();
        assert!(error.to_string().contains("existingSecret"), "{error}");
    }

    #[test]
    fn only_manifests_of_secrets_are_accepted() {
        assert!(parse_manifest(&manifest("a").to_string()).is_ok());
        for text in ["", "[]", "1", r#"{"kind": "Secret"}"#, r#"{"kind": "Secret", "metadata": {"name": "a"}}"#] {
            assert!(parse_manifest(text).is_err(), "{text}");
        }
    }
}
