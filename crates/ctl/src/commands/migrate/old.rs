//! The RabbitMQ cluster: its HTTP API for the command, and its AMQP address for the shovels.

use std::path::PathBuf;

use anyhow::{Context, Result, anyhow, ensure};
use api_documents::definitions::Policy;
use percent_encoding::percent_decode_str;
use serde_json::Value;

use super::{
    applicability,
    documents::{Definitions, Overview, Queue, read, read_definitions},
    fifo::Fifo,
    header_bindings,
    policies::Kind,
};
use crate::{
    address,
    client::{Client, Error, TIMEOUT, part},
    secure::Certificates,
    target::Target,
};

#[derive(Clone, clap::Args)]
pub(crate) struct Options {
    /// RabbitMQ's management API with an administrator's login: http://USER:PASSWORD@HOST:15672
    #[arg(long, value_name = "URL", env = "QUORATE_CTL_MIGRATE_FROM", hide_env_values = true)]
    from: String,
    /// CA file for an https URL
    #[arg(long, value_name = "FILE")]
    from_ca: Option<PathBuf>,
    /// RabbitMQ's AMQP address as the nodes reach it, such as amqps://HOST:5671?cacertfile=FILE; may be given several
    /// times. By default the one in use, or the URL's host with the port of its listener
    #[arg(long, value_name = "URI")]
    amqp: Vec<String>,
    /// RabbitMQ's address for the stream protocol, in the same form as --amqp; `off` copies streams in AMQP 0-9-1. By
    /// default the one in use, or the AMQP address with the port of the stream listener
    #[arg(long, value_name = "URI")]
    stream: Vec<String>,
    /// Leave out the queues and streams whose names match this regular expression; may be given several times. It holds
    /// for later commands, until another is given or '' clears it
    #[arg(long, value_name = "PATTERN")]
    pub(super) skip: Vec<String>,
    /// Leave the messages of the delay queues that match until they are due, so that their delays do not start again
    #[arg(long, value_name = "PATTERN")]
    pub(super) delay_queues: Option<String>,
    /// Move only this virtual host
    #[arg(long, short = 'p')]
    pub(super) vhost: Option<String>,
}

pub(super) struct Old {
    client: Client,
    pub(super) user: String,
    password: String,
    /// The addresses from `--amqp`.
    given: Vec<String>,
    /// The addresses from `--stream`.
    given_for_streams: Vec<String>,
    /// Unset if the old cluster is Quorate.
    is_rabbitmq: bool,
    /// The address that the URL and the node's listeners suggest.
    guessed: String,
    pub(super) overview: Overview,
}

/// RabbitMQ's addresses for each protocol, as URIs whose login and virtual host do not count.
#[derive(Default)]
pub(super) struct Addresses {
    pub(super) amqp: Vec<String>,
    pub(super) stream: Vec<String>,
}

impl Old {
    pub(super) fn connect(options: &Options) -> Result<Self> {
        let parts = || {
            let (scheme, rest) = options.from.trim().split_once("://")?;
            let (login, place) = rest.rsplit_once('@')?;
            Some((scheme.to_ascii_lowercase(), login.split_once(':')?, place.split('#').next()?))
        };
        let (scheme, login, place) =
            parts().context("--from has to be a URL with a login: http://USER:PASSWORD@HOST:15672")?;
        let [user, password] = [login.0, login.1].map(|text| percent_decode_str(text).decode_utf8_lossy().into_owned());
        for uri in options.amqp.iter().chain(options.stream.iter().filter(|uri| *uri != "off")) {
            let is_address =
                split(uri).is_some_and(|(scheme, ..)| matches!(scheme, "amqp" | "amqps")) && !uri.contains('@');
            ensure!(
                is_address,
                "an address in --amqp or --stream has to be amqp://HOST:PORT or amqps://HOST:PORT, without a login: that of --from is used"
            );
        }
        ensure!(scheme != "https" || options.from_ca.is_some(), "an https URL in --from needs --from-ca FILE");
        let target = Target {
            node: format!("{scheme}://{}", place.trim_end_matches('/').trim_end_matches("/api")),
            user: Some(user.clone()),
            password: password.clone(),
            data_dir: PathBuf::new(),
            tls: Certificates { ca: options.from_ca.clone(), ..Certificates::default() },
        };
        let client = Client::new(&target, TIMEOUT).map_err(named)?;
        let overview = client.get("overview").map_err(|error| {
            anyhow!("--from: {error}. Check the login, and that the port is that of the management API")
        })?;
        ensure!(overview.is_object(), "--from: {} is not a management API", client.node());
        let overview = read("overview of --from", &overview)?;
        let guessed = guess(&overview, address::host(place), scheme == "https");
        let is_rabbitmq = client.get("quorate/links?columns=name").is_err();
        Ok(Old {
            client,
            user,
            password,
            is_rabbitmq,
            given_for_streams: options.stream.clone(),
            given: options.amqp.clone(),
            guessed,
            overview,
        })
    }

    pub(super) fn get(&self, path: &str) -> Result<Value> {
        self.client.get(path).map_err(named)
    }

    /// Returns the definitions, so that they mean in this cluster what they mean there.
    pub(super) fn definitions(&self) -> Result<Definitions> {
        let mut definitions = self.exported()?;
        self.translate(&mut definitions);
        Ok(definitions)
    }

    /// Returns the definitions as they are there.
    pub(super) fn exported(&self) -> Result<Definitions> {
        read_definitions(&self.get("definitions")?).context("--from")
    }

    /// Rewrites what this cluster would read differently. Returns the policies that it has replaced.
    pub(super) fn translate(&self, definitions: &mut Definitions) -> Vec<(Kind, Policy)> {
        if !self.is_rabbitmq {
            return Vec::new();
        }
        header_bindings::restore_void(definitions);
        applicability::narrow(definitions, self.is_version_3())
    }

    fn is_version_3(&self) -> bool {
        self.overview.rabbitmq_version.starts_with("3.")
    }

    /// Imports definitions. Returns the reason if they are refused.
    pub(super) fn import(&self, document: &Value) -> Result<Option<String>> {
        match self.client.post_for("definitions", document) {
            Ok(_) => Ok(None),
            Err(Error::Failed { status: 400 | 500, reason }) => Ok(Some(reason)),
            Err(error) => Err(named(error)),
        }
    }

    /// Sets a policy. Returns the reason if it is refused, as hosted brokers refuse operator policies.
    pub(super) fn put_policy(&self, path: &str, body: &Value) -> Result<Option<String>> {
        match self.client.put(path, body) {
            Ok(()) => Ok(None),
            Err(Error::Failed { status: 400 | 405, reason }) => Ok(Some(reason)),
            Err(error) => Err(named(error)),
        }
    }

    pub(super) fn fifo(&self) -> Fifo {
        if !self.is_rabbitmq {
            Fifo::None
        } else if self.is_version_3() {
            Fifo::All
        } else {
            Fifo::Classic
        }
    }

    pub(super) fn delete(&self, path: &str) -> Result<()> {
        self.client.delete(path, None).map_err(named)
    }

    /// Prints the AMQP address if the command line has none.
    pub(super) fn report_guess(&self) {
        if self.given.is_empty() {
            crate::terminal::complain(&format!(
                "Assuming that RabbitMQ serves AMQP at {}; --amqp names another address.",
                self.guessed
            ));
        }
    }

    /// Lists the queues. Without its metrics collector, RabbitMQ counts their messages only on request.
    pub(super) fn queues(&self) -> Result<Vec<Queue>> {
        let totals = if self.lacks_statistics() { "&enable_queue_totals=true" } else { "" };
        read("list of queues of --from", &self.get(&format!("{}{totals}", super::status::QUEUES))?)
    }

    pub(super) fn lacks_statistics(&self) -> bool {
        self.overview.disable_stats
    }

    /// Returns the addresses for the shovels. `in_use` are those of an earlier command.
    pub(super) fn addresses(&self, in_use: Addresses) -> Addresses {
        let Addresses { mut amqp, mut stream } = in_use;
        if !self.given.is_empty() {
            amqp.clone_from(&self.given);
        } else if amqp.is_empty() {
            amqp.push(self.guessed.clone());
        }
        if self.given_for_streams.iter().any(|uri| uri != "off") {
            stream.clone_from(&self.given_for_streams);
        } else if stream.is_empty() {
            stream.extend(amqp.iter().filter_map(|uri| guess_for_streams(&self.overview, uri)));
            stream.dedup();
        }
        Addresses { amqp, stream }
    }

    /// Returns whether new copies of streams use the stream protocol. They need the tracking records in RabbitMQ's chunks.
    pub(super) fn offers_streams(&self, addresses: &Addresses) -> bool {
        self.is_rabbitmq && !addresses.stream.is_empty() && self.given_for_streams != ["off"]
    }

    /// Returns the URIs of a virtual host at these addresses.
    pub(super) fn uris(&self, vhost: &str, addresses: &[String]) -> Vec<String> {
        let (login, vhost) = (format!("{}:{}", part(&self.user), part(&self.password)), part(vhost));
        addresses
            .iter()
            .filter_map(|uri| split(uri))
            .map(|(scheme, place, query)| format!("{scheme}://{login}@{place}/{vhost}{query}"))
            .collect()
    }
}

/// Returns the scheme, the host with its port, and the query with its question mark.
fn split(uri: &str) -> Option<(&str, &str, &str)> {
    let (scheme, rest) = uri.split_once("://")?;
    let (rest, query) = rest.split_at(rest.find('?').unwrap_or(rest.len()));
    Some((scheme, rest.rsplit('@').next()?.split('/').next().filter(|place| !place.is_empty())?, query))
}

/// A password that was sent with TLS is not sent without it.
fn guess(overview: &Overview, host: &str, is_tls: bool) -> String {
    let (scheme, protocol, usual) = if is_tls { ("amqps", "amqp/ssl", 5671) } else { ("amqp", "amqp", 5672) };
    let port = port(overview, protocol).unwrap_or(usual);
    if host.contains(':') { format!("{scheme}://[{host}]:{port}") } else { format!("{scheme}://{host}:{port}") }
}

fn guess_for_streams(overview: &Overview, amqp: &str) -> Option<String> {
    let (scheme, place, query) = split(amqp)?;
    let port = port(overview, if scheme == "amqps" { "stream/ssl" } else { "stream" })?;
    let host = match place.rsplit_once(':') {
        Some((host, _)) if !place.ends_with(']') => host,
        _ => place,
    };
    Some(format!("{scheme}://{host}:{port}{query}"))
}

/// Returns the port at which the node that has answered serves a protocol.
fn port(overview: &Overview, protocol: &str) -> Option<u16> {
    let listener = overview.listeners.iter().find(|one| one.protocol == protocol && one.node == overview.node)?;
    Some(listener.port)
}

/// Keeps an error from being explained as one of this cluster.
fn named(error: Error) -> anyhow::Error {
    anyhow!("--from: {error}")
}

impl std::fmt::Debug for Options {
    /// Leaves out the URL, which has a password.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Options").field("vhost", &self.vhost).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_amqp_address_is_that_of_the_node_that_answers() {
        let listener = |node, port| json!({"node": node, "protocol": "amqp", "port": port});
        let overview =
            read("overview", &json!({"node": "b", "listeners": [listener("a", 1), listener("b", 2)]})).unwrap();
        assert_eq!([guess(&overview, "::1", false), guess(&overview, "h", true)], ["amqp://[::1]:2", "amqps://h:5671"]);
        assert_eq!(split("amqps://u:p@h:1/v?cacertfile=/a"), Some(("amqps", "h:1", "?cacertfile=/a")));
        assert_eq!(split("amqp:///v"), None);
    }
}
