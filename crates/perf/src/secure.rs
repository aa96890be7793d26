//! How to speak TLS with a broker: from the parameters of its URI, which are RabbitMQ's, to what rustls takes.

use std::{fmt, path::Path, sync::Arc};

use rustls::{
    ClientConfig, RootCertStore,
    client::WebPkiServerVerifier,
    crypto::aws_lc_rs::default_provider,
    pki_types::{CertificateDer, PrivateKeyDer, ServerName, pem::PemObject},
};

use crate::uri::Uri;

/// What a URI with `amqps://` asks for. The files are read once, and all connections share what is in them.
#[derive(Clone)]
pub(crate) struct Secure {
    parameters: Vec<(String, String)>,
    pub(crate) config: Arc<ClientConfig>,
    /// Whom the broker's certificate has to name.
    pub(crate) name: ServerName<'static>,
    /// Whether the certificate alone says who logs in.
    pub(crate) is_external: bool,
}

impl Secure {
    /// Reads the parameters of a URI, and the files that they name.
    ///
    /// # Errors
    /// Says in words what is wrong.
    pub(crate) fn new(uri: &Uri, parameters: &[(&str, String)]) -> Result<Self, String> {
        let known = ["cacertfile", "certfile", "keyfile", "verify", "server_name_indication", "auth_mechanism"];
        if let Some((name, _)) = parameters.iter().find(|(name, _)| !known.contains(name)) {
            return Err(format!("unknown parameter '{name}', expected one of {}", known.join(", ")));
        }
        let get = |wanted: &str| {
            let found = parameters.iter().find(|(name, value)| *name == wanted && !value.is_empty());
            found.map(|(_, value)| &**value)
        };
        let sni = get("server_name_indication").filter(|name| *name != "disable");
        let is_external = match get("auth_mechanism") {
            None | Some("plain" | "PLAIN") => false,
            Some("external" | "EXTERNAL") => true,
            Some(other) => return Err(format!("auth_mechanism must be plain or external, not '{other}'")),
        };
        let name = sni.unwrap_or(&uri.host).to_owned();
        let name = ServerName::try_from(name.clone()).map_err(|_| format!("'{name}' is not a valid host name"))?;
        let mut config = config(get("verify"), get("cacertfile"), get("certfile"), get("keyfile"))?;
        config.enable_sni = get("server_name_indication") != Some("disable");
        let parameters = parameters.iter().map(|(name, value)| ((*name).to_owned(), value.clone())).collect();
        Ok(Secure { parameters, config: Arc::new(config), name, is_external })
    }
}

fn config(
    verify: Option<&str>,
    authorities: Option<&str>,
    certificate: Option<&str>,
    key: Option<&str>,
) -> Result<ClientConfig, String> {
    let provider = Arc::new(default_provider());
    let builder = ClientConfig::builder_with_provider(Arc::clone(&provider));
    let builder = builder.with_safe_default_protocol_versions().map_err(|error| error.to_string())?;
    let builder = match (verify, authorities) {
        (Some("verify_none"), _) => {
            builder.dangerous().with_custom_certificate_verifier(Arc::new(tls::AnyServer::new(&provider)))
        }
        (None | Some("verify_peer"), Some(path)) => {
            let mut roots = RootCertStore::empty();
            for authority in certificates(path)? {
                roots.add(authority).map_err(|error| format!("{path}: {error}"))?;
            }
            let verifier = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider).build();
            builder.with_webpki_verifier(verifier.map_err(|error| format!("{path}: {error}"))?)
        }
        (None | Some("verify_peer"), None) => {
            return Err(
                "add ?cacertfile=FILE with the CA that signed the broker's certificate, or ?verify=verify_none"
                    .to_owned(),
            );
        }
        (Some(other), _) => return Err(format!("verify must be verify_peer or verify_none, not '{other}'")),
    };
    let Some(path) = certificate else { return Ok(builder.with_no_client_auth()) };
    let key_path = key.unwrap_or(path);
    let key =
        PrivateKeyDer::from_pem_file(key_path).map_err(|error| format!("no private key in {key_path}: {error}"))?;
    let both = builder.with_client_auth_cert(certificates(path)?, key);
    both.map_err(|error| format!("{path} and {key_path} do not belong together: {error}"))
}

fn certificates(path: &str) -> Result<Vec<CertificateDer<'static>>, String> {
    let all = CertificateDer::pem_file_iter(Path::new(path)).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    match all {
        Ok(all) if all.is_empty() => Err(format!("there is no certificate in {path}")),
        Ok(all) => Ok(all),
        Err(error) => Err(format!("cannot read certificates from {path}: {error}")),
    }
}

impl PartialEq for Secure {
    fn eq(&self, other: &Self) -> bool {
        self.parameters == other.parameters && self.name == other.name
    }
}

impl Eq for Secure {}

impl fmt::Debug for Secure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Secure").field("parameters", &self.parameters).finish_non_exhaustive()
    }
}
