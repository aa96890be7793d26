//! Finds the member of the cluster that `--node` names, when it holds a name such as `rabbit@node3`.
//!
//! The default node, which `QUORATE_CTL_NODE` names, is asked for the members. A name that fits none of them, or
//! several, is refused: a command must not act on another node than the one that it names.

use std::{
    fs,
    net::{IpAddr, UdpSocket},
    thread,
    time::{Duration, Instant},
};

use serde_json::Value;

use super::{
    call::{Call, DEFAULT_NODE_NAME},
    failure::{Failure, NO_PERMISSION, Result},
    table::Reach,
};
use crate::{address, client::Client, output::text, target::Target};

/// The longest wait for a member's listeners. Other nodes learn them up to 10 s after it has started.
const REPORT_WAIT: Duration = Duration::from_secs(15);
/// The pause between two requests for a member's listeners.
const REPORT_PAUSE: Duration = Duration::from_millis(250);

/// A member of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Member {
    pub(crate) name: String,
    /// The host at which the other members reach it.
    host: String,
    is_live: bool,
}

/// The node that a command is about, and the client that carries it out.
#[derive(Clone, Debug)]
pub(crate) struct Addressed {
    pub(crate) client: Client,
    /// The member that `--node` names; `None` if that is the default node.
    pub(crate) member: Option<Member>,
}

impl Addressed {
    /// Resolves the option `--node` of a call. `client` is that of the default node.
    pub(crate) fn of(call: &Call, client: &Client, reach: Reach) -> Result<Self> {
        let member = match call.node_name() {
            Some(given) if reach != Reach::NoNode => other_member(client, given)?,
            Some(_) | None => None,
        };
        let client = match &member {
            Some(member) if !member.is_live => {
                let name = &member.name;
                return Err(Failure::unavailable(format!(
                    "unable to perform an operation on node '{name}': it is down, or the node at {} cannot reach it",
                    client.node()
                )));
            }
            Some(member) if reach != Reach::AnyMember => member.client(call, client, reach)?,
            Some(_) | None => client.clone(),
        };
        Ok(Addressed { client, member })
    }
}

impl Member {
    /// The host at which this process reaches a listener of the member that is bound to the address `bound`.
    pub(crate) fn host_of_listener(&self, bound: &str, client: &Client) -> Result<String> {
        let is_nearby = is_loopback(&self.host) && is_this_machine(address::host(client.node()));
        if (is_loopback(bound) || is_loopback(&self.host)) && !is_nearby {
            let name = &self.name;
            return Err(Failure::unavailable(format!(
                "node '{name}' listens on a loopback address of another machine: run the command there"
            )));
        }
        let is_unspecified = bound.parse::<IpAddr>().is_ok_and(|ip| ip.is_unspecified());
        Ok(if is_unspecified { self.host.clone() } else { bound.to_owned() })
    }

    /// The member's listeners in `overview`. If there are none, asks `client` again for a while, within the call's timeout.
    pub(crate) fn listeners(&self, call: &Call, client: &Client, overview: &Value) -> Result<Vec<Value>> {
        let (start, patience) = (Instant::now(), call.timeout()?.min(REPORT_WAIT));
        let name = Value::from(self.name.as_str());
        let mut found = listeners_of(overview, &name);
        while found.is_empty() && start.elapsed() + REPORT_PAUSE < patience {
            thread::sleep(REPORT_PAUSE);
            found = listeners_of(&client.get("overview")?, &name);
        }
        Ok(found)
    }

    /// Makes a client of the member's own HTTP API.
    fn client(&self, call: &Call, default: &Client, reach: Reach) -> Result<Client> {
        let mut target = Target::from_env(None).map_err(Failure::usage)?;
        if reach == Reach::OwnApi && target.user.is_none() {
            let (command, name) = (call.command.name, &self.name);
            return Err(Failure::new(
                NO_PERMISSION,
                format!(
                    "'{command}' must log in to node '{name}' itself, and a token is valid only on the node that wrote it: run the command \
                     on that node, or set QUORATE_CTL_USER and QUORATE_CTL_PASSWORD"
                ),
            ));
        }
        let url = address::url(&target.node, target.tls.authority().is_some()).map_err(Failure::usage)?;
        let is_secure = url.to_ascii_lowercase().starts_with("https://");
        let listeners = self.listeners(call, default, &default.get("overview")?)?;
        target.node = self.api(&listeners, default, is_secure, target.tls.authority().is_some())?;
        Ok(Client::new(&target, call.timeout()?)?)
    }

    /// The URL of the member's API. It has TLS if the default node is reached with it, or if plain HTTP is out of reach.
    fn api(&self, listeners: &[Value], client: &Client, is_secure: bool, has_ca: bool) -> Result<String> {
        let secure = self.url(listeners, client, "https");
        if is_secure {
            return secure;
        }
        match (self.url(listeners, client, "http"), secure) {
            (Err(_), Ok(url)) if has_ca => Ok(url),
            (Err(_), Ok(url)) => Err(Failure::unavailable(format!(
                "node '{}' can be reached from here only with TLS, at {url}: set QUORATE_CTL_CA to the file with the CA that signed its \
                 certificate, or run the command on that node",
                self.name
            ))),
            (plain, _) => plain,
        }
    }

    fn url(&self, listeners: &[Value], client: &Client, protocol: &str) -> Result<String> {
        let name = self.name.as_str();
        let mut found = Err(Failure::unavailable(format!(
            "node '{name}' has reported no listener for {protocol}: pass the address of its HTTP API to --node"
        )));
        for listener in listeners {
            if found.is_err() && listener["protocol"] == protocol {
                found = self.host_of_listener(&text(&listener["ip_address"]), client).map(|host| {
                    let port = &listener["port"];
                    let host = if host.contains(':') { format!("[{host}]") } else { host };
                    format!("{protocol}://{host}:{port}")
                });
            }
        }
        found
    }
}

/// The listeners of the node with this name, among those of all nodes in the overview.
pub(crate) fn listeners_of(overview: &Value, name: &Value) -> Vec<Value> {
    let all = overview["listeners"].as_array().into_iter().flatten();
    all.filter(|listener| listener["node"] == *name).cloned().collect()
}

/// The name under which the cluster knows the member that an argument such as `rabbit@node3` names.
pub(crate) fn name_of(client: &Client, given: &str) -> Result<String> {
    Members::of(client)?.find(given, &|host| means_default_node(client, host)).map(|member| member.name.clone())
}

/// The member with the given name; `None` if it is the node that `client` talks to.
fn other_member(client: &Client, given: &str) -> Result<Option<Member>> {
    let is_local = |host: &str| means_default_node(client, host);
    let members = match Members::of(client) {
        Ok(members) => members,
        // A node that is starting lists no members, and probes must still reach it.
        Err(_) if given.split_once('@').is_some_and(|(name, host)| name == DEFAULT_NODE_NAME && is_local(host)) => {
            return Ok(None);
        }
        Err(failure) => return Err(failure),
    };
    let member = members.find(given, &is_local)?;
    Ok((member.name != members.own).then(|| member.clone()))
}

/// The members of a cluster, as one of them lists them.
#[derive(Debug)]
struct Members {
    /// The name of the member that was asked.
    own: String,
    all: Vec<Member>,
}

impl Members {
    fn of(client: &Client) -> Result<Self> {
        let cluster = client.get("cluster")?;
        let member = |node: &Value| Member {
            name: text(&node["name"]),
            host: address::host(node["address"].as_str().unwrap_or_default()).to_owned(),
            is_live: node["live"] == true,
        };
        let all = cluster["nodes"].as_array().into_iter().flatten().map(member).collect();
        Ok(Members { own: text(&cluster["node"]), all })
    }

    /// Applies the rules in order, and returns the member that the first rule with exactly one match selects.
    /// `is_local` returns whether a host stands for the machine of the member that was asked.
    fn find(&self, given: &str, is_local: &dyn Fn(&str) -> bool) -> Result<&Member> {
        let (name, host) = given.split_once('@').unwrap_or((given, ""));
        let is_local = given == DEFAULT_NODE_NAME || is_local(host);
        // With several nodes on one machine, another name than the default one may be a misspelt member.
        let is_alone = |member: &Member| self.all.iter().filter(|other| other.host == member.host).count() == 1;
        let rules: [&dyn Fn(&Member) -> bool; 5] = [
            &|member| member.name == given,
            &|member| member.name == name && (is_local || is_same_host(&member.host, host)),
            &|member| is_same_host(&member.name, host),
            &|member| is_same_host(&member.host, host),
            &|member| member.name == self.own && is_local && (name == DEFAULT_NODE_NAME || is_alone(member)),
        ];
        for rule in rules {
            let found: Vec<&Member> = self.all.iter().filter(|member| rule(member)).collect();
            if let [member] = found[..] {
                return Ok(member);
            }
        }
        let names: Vec<&str> = self.all.iter().map(|member| member.name.as_str()).collect();
        Err(Failure::unavailable(format!(
            "'{given}' does not name one member of the cluster. The members are: {}",
            names.join(", ")
        )))
    }
}

/// Returns whether two hosts are equal, or one is the other with a domain appended.
fn is_same_host(one: &str, other: &str) -> bool {
    let (one, other) = (one.to_ascii_lowercase(), other.to_ascii_lowercase());
    let extends = |long: &str, short: &str| {
        long.parse::<IpAddr>().is_err() && long.strip_prefix(short).is_some_and(|domain| domain.starts_with('.'))
    };
    !one.is_empty() && !other.is_empty() && (one == other || extends(&one, &other) || extends(&other, &one))
}

fn means_default_node(client: &Client, host: &str) -> bool {
    is_loopback(host) || is_this_machine(host) && is_this_machine(address::host(client.node()))
}

fn is_loopback(host: &str) -> bool {
    host.eq_ignore_ascii_case("localhost") || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
}

fn is_this_machine(host: &str) -> bool {
    match host.parse::<IpAddr>() {
        // Only an address of this machine can be bound.
        Ok(ip) => UdpSocket::bind((ip, 0)).is_ok(),
        Err(_) => {
            is_loopback(host)
                || fs::read_to_string("/proc/sys/kernel/hostname").is_ok_and(|own| is_same_host(own.trim(), host))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The member that a name selects on a machine called `here`, where the first of `members` is asked.
    fn found(members: &[(&str, &str)], given: &str) -> Option<String> {
        let member =
            |(name, host): &(&str, &str)| Member { name: (*name).to_owned(), host: (*host).to_owned(), is_live: true };
        let members = Members { own: members[0].0.to_owned(), all: members.iter().map(member).collect() };
        members.find(given, &|host| host == "here" || is_loopback(host)).ok().map(|member| member.name.clone())
    }

    #[test]
    fn a_member_is_found_by_its_name_or_its_host() {
        let members = [("node1", "10.0.0.1"), ("node2", "10.0.0.2"), ("node3", "mq3.example.com")];
        for (given, expected) in [
            ("node2", "node2"),
            ("rabbit@node3", "node3"),
            ("rabbit@Node3.example.com", "node3"),
            ("rabbit@mq3", "node3"),
            ("rabbit@10.0.0.2", "node2"),
            ("rabbit@here", "node1"),
            ("hare@localhost", "node1"),
            ("rabbit", "node1"),
        ] {
            assert_eq!(found(&members, given).as_deref(), Some(expected), "{given}");
        }
        for given in ["node4", "rabbit@node4", "rabbit@node", "rabbit@10", "rabbit@mq3.example.org", "rabbit@", ""] {
            assert_eq!(found(&members, given), None, "{given}");
        }
    }

    #[test]
    fn members_on_one_machine_are_told_apart_by_name() {
        let members = [("a", "127.0.0.1"), ("b", "127.0.0.1")];
        assert_eq!(found(&members, "b@localhost").as_deref(), Some("b"));
        assert_eq!(found(&members, "rabbit@127.0.0.1").as_deref(), Some("a"));
        assert_eq!(found(&members, "c@localhost"), None);
        assert_eq!(found(&[("a", "10.0.0.1"), ("b", "far"), ("c", "far")], "rabbit@far"), None);
    }

    #[test]
    fn a_member_with_http_on_loopback_is_reached_with_tls() {
        let target = Target::from_env(Some("http://127.0.0.1:15672")).unwrap();
        let client = Client::direct(&target, crate::client::TIMEOUT).unwrap();
        let member = Member { name: "b".to_owned(), host: "10.0.0.2".to_owned(), is_live: true };
        let listener = |protocol: &str, ip: &str, port: u16| serde_json::json!({"protocol": protocol, "ip_address": ip, "port": port});
        let closed = [listener("http", "127.0.0.1", 1), listener("https", "::", 2)];
        assert_eq!(member.api(&closed, &client, false, true).unwrap(), "https://10.0.0.2:2");
        assert!(member.api(&closed, &client, false, false).unwrap_err().text.contains("QUORATE_CTL_CA"));
        assert!(member.api(&closed[..1], &client, false, true).unwrap_err().text.contains("loopback"));
        let open = [listener("http", "::", 1), listener("https", "::", 2)];
        assert_eq!(member.api(&open, &client, false, true).unwrap(), "http://10.0.0.2:1");
        assert!(member.api(&open[..1], &client, true, true).unwrap_err().text.contains("no listener for https"));
    }
}
