//! How to speak TLS with a broker: from the parameters of its URI, which are RabbitMQ's, to what rustls takes.

use std::{fmt, path::Path, sync::Arc};

use rustls::{ClientConfig, pki_types::ServerName};
use tls::ServerTrust;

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
    let trust = match (verify, authorities) {
        (Some("verify_none"), _) => ServerTrust::Unverified,
        (None | Some("verify_peer"), Some(path)) => ServerTrust::File(Path::new(path)),
        (None | Some("verify_peer"), None) => {
            return Err(
                "add ?cacertfile=FILE with the CA that signed the broker's certificate, or ?verify=verify_none"
                    .to_owned(),
            );
        }
        (Some(other), _) => return Err(format!("verify must be verify_peer or verify_none, not '{other}'")),
    };
    let own = certificate.map(|path| (Path::new(path), Path::new(key.unwrap_or(path))));
    tls::client_config(trust, own).map_err(|error| error.with_cause())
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
