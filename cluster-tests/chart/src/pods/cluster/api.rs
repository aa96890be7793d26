//! The API server, as far as nodes and Helm's `lookup` use it: objects are read, created and patched, over TLS
//! and with the rights that the chart gives.

use std::{
    fs,
    net::{SocketAddr, TcpListener, TcpStream},
    path::Path,
    sync::Arc,
    thread,
    time::Duration,
};

use anyhow::{Context, Result};
use certs::{Authority, Request as Sign};
use rustls::{
    ServerConfig, ServerConnection, StreamOwned,
    crypto::aws_lc_rs::default_provider,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _},
};
use serde_json::{Value, json};

use super::{
    discovery,
    request::{Request, answer},
    rights,
    store::Store,
};
use crate::helm::NAMESPACE;

/// How long a client may be silent.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The address of the service `kubernetes`.
const SERVICE: &str = "10.78.128.250";

/// Serves the objects until this program ends. Writes a `kubeconfig` to the folder, and the objects by which pods find
/// the server.
pub(super) fn serve(address: SocketAddr, store: &Arc<Store>, folder: &Path) -> Result<()> {
    let authority = Authority::new("chart tests")?;
    let names = [&*address.ip().to_string(), SERVICE, "kubernetes.default.svc"].map(str::to_owned);
    let signed = authority.sign(&Sign::node("kubernetes").names(names))?;
    let certificate = CertificateDer::from_pem_slice(signed.certificate.as_bytes()).context("a bad certificate")?;
    let key = PrivateKeyDer::from_pem_slice(signed.key.as_bytes()).context("a bad key")?;
    let config =
        ServerConfig::builder_with_provider(Arc::new(default_provider())).with_safe_default_protocol_versions()?;
    let config = Arc::new(config.with_no_client_auth().with_single_cert(vec![certificate], key)?);

    let (metadata, data) = (json!({"namespace": NAMESPACE, "name": "kube-root-ca.crt"}), authority.certificate());
    store.put(json!({"kind": "ConfigMap", "metadata": metadata, "data": {"ca.crt": data}}));
    let metadata = json!({"namespace": "default", "name": "kubernetes"});
    let ports = json!([{"name": "https", "port": 443}]);
    store.put(json!({"kind": "Service", "metadata": metadata, "spec": {"clusterIP": SERVICE, "ports": ports}}));
    store.put(json!({"kind": "Namespace", "metadata": {"name": NAMESPACE}}));
    fs::write(folder.join("ca.crt"), authority.certificate())?;
    fs::write(folder.join("kubeconfig"), kubeconfig(address, &folder.join("ca.crt")).to_string())?;

    let listener = TcpListener::bind(address).context("cannot serve the API")?;
    let store = Arc::clone(store);
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let (config, store) = (Arc::clone(&config), Arc::clone(&store));
            // A client that goes away in the middle is its own affair.
            thread::spawn(move || talk(stream, config, &store).ok());
        }
    });
    Ok(())
}

fn kubeconfig(address: SocketAddr, authority: &Path) -> Value {
    let cluster = json!({"server": format!("https://{address}"), "certificate-authority": authority});
    json!({
        "apiVersion": "v1", "kind": "Config", "current-context": "here",
        "clusters": [{"name": "here", "cluster": cluster}],
        "users": [{"name": "helm", "user": {"token": rights::ADMIN}}],
        "contexts": [{"name": "here", "context": {"cluster": "here", "user": "helm", "namespace": NAMESPACE}}],
    })
}

fn talk(stream: TcpStream, config: Arc<ServerConfig>, store: &Store) -> Result<()> {
    stream.set_read_timeout(Some(TIMEOUT))?;
    let mut stream = StreamOwned::new(ServerConnection::new(config)?, stream);
    let request = Request::read(&mut stream)?;
    let (status, body) = match respond(store, &request) {
        Ok(body) => (200, body),
        Err(status) => {
            let message = format!("{} {}", request.method, request.path);
            let reason = if status == 404 { "NotFound" } else { "" };
            (
                status,
                json!({"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": status, "reason": reason, "message": message}),
            )
        }
    };
    answer(&mut stream, status, &body)?;
    stream.conn.send_close_notify();
    Ok(stream.conn.complete_io(&mut stream.sock).map(drop)?)
}

/// Answers a request, or refuses it with a status code.
fn respond(store: &Store, request: &Request) -> Result<Value, u16> {
    if let Some(answer) = discovery::answer(&request.path) {
        return Ok(answer);
    }
    let parts = request.path.trim_matches('/').split('/').collect::<Vec<_>>();
    let below = match parts.first() {
        Some(&"api") => parts.get(2..),
        _ => parts.get(3..),
    };
    let (namespace, plural, name) = match below {
        Some(["namespaces", namespace, plural, name]) => (*namespace, *plural, *name),
        Some([plural, name]) => ("", *plural, *name),
        _ => return Err(404),
    };
    let kind = discovery::kind(plural).ok_or(404_u16)?;
    let verb = request.method.to_lowercase();
    if !rights::allow(store, &request.token, &verb, namespace, plural, name) {
        return Err(403);
    }
    match &*verb {
        "get" => store.find(kind, namespace, name).ok_or(404),
        "patch" if request.kind.starts_with("application/merge-patch+json") => {
            let patch = serde_json::from_slice(&request.body).map_err(|_| 400_u16)?;
            store.patch(kind, namespace, name, &patch)
        }
        "patch" if request.kind.starts_with("application/apply-patch+yaml") => {
            if !rights::allow(store, &request.token, "create", namespace, plural, name) {
                return Err(403);
            }
            store.put(serde_json::from_slice(&request.body).map_err(|_| 400_u16)?);
            store.find(kind, namespace, name).ok_or(400)
        }
        "patch" => Err(415),
        _ => Err(405),
    }
}
