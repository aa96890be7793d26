//! The network of the pods: a bridge with a link for each pod, whose address is never given again, and rules that cut
//! pods off from each other.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write as _,
    io::Write as _,
    net::Ipv4Addr,
    process::{Command, Stdio},
    sync::{Mutex, MutexGuard, PoisonError},
};

use anyhow::{Context, Result, ensure};
use xtask::shell;

/// The link that all pods are attached to.
pub const BRIDGE: &str = "qpods0";
/// The address of the machine itself: of its name server, of the API server, of probes and of clients.
pub const HOST: Ipv4Addr = Ipv4Addr::new(10, 78, 0, 1);
/// The addresses of services: these are on no link, and rules send their packets to pods.
pub const SERVICES: &str = "10.78.128.0/17";

/// The network that all pods of a machine are in.
#[derive(Debug)]
pub struct Network {
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    given: u16,
    pods: BTreeMap<String, Link>,
    /// The pairs of pods that do not hear each other, by name. They may be there or not.
    cuts: BTreeSet<(String, String)>,
}

/// A pod's place in the network.
#[derive(Clone, Debug)]
pub(super) struct Link {
    pub address: Ipv4Addr,
    /// The name of its network namespace, and of the link on the bridge.
    pub name: String,
}

impl Network {
    /// Makes the bridge. The caller is on a machine of its own ([`super::machine::enter`]).
    ///
    /// # Errors
    /// When the machine does not let it.
    pub fn create() -> Result<Self> {
        // A bridge without an address of its own takes that of a link, and pods do not find it for seconds when that link
        // goes.
        ip(&["link", "add", BRIDGE, "address", "02:00:0a:4e:00:01", "type", "bridge"])?;
        ip(&["address", "add", &format!("{HOST}/17"), "dev", BRIDGE])?;
        ip(&["link", "set", BRIDGE, "up"])?;
        ip(&["route", "add", SERVICES, "dev", BRIDGE])?;
        Ok(Network { state: Mutex::default() })
    }

    /// Gives a pod a network namespace with an address that no pod had before.
    pub(super) fn attach(&self, pod: &str) -> Result<Link> {
        let mut state = self.state();
        state.given += 1;
        let [high, low] = state.given.to_be_bytes();
        ensure!(high < 127, "there are no more addresses");
        let link = Link { address: Ipv4Addr::new(10, 78, high + 1, low), name: format!("qpod{}", state.given) };
        let name = &*link.name;
        ip(&["netns", "add", name])?;
        ip(&["link", "add", name, "type", "veth", "peer", "name", "eth0", "netns", name])?;
        ip(&["-n", name, "address", "add", &format!("{}/17", link.address), "dev", "eth0"])?;
        ip(&["-n", name, "link", "set", "lo", "up"])?;
        ip(&["-n", name, "link", "set", "eth0", "up"])?;
        ip(&["-n", name, "route", "add", "default", "via", &HOST.to_string()])?;
        state.pods.insert(pod.to_owned(), link.clone());
        apply(&state)?;
        // Only now does the pod hear anybody.
        ip(&["link", "set", name, "master", BRIDGE, "up"])?;
        Ok(link)
    }

    /// Takes a pod's network away.
    pub(super) fn detach(&self, pod: &str) -> Result<()> {
        let Some(link) = self.state().pods.remove(pod) else { return Ok(()) };
        ip(&["link", "delete", &link.name])?;
        ip(&["netns", "delete", &link.name])
    }

    /// Cuts every pod of one group off from every pod of the other, by name, in both directions. It holds for pods of
    /// these names that start later, too. The machine itself (probes, clients, names) reaches all.
    ///
    /// # Errors
    /// When the kernel refuses the rules.
    pub fn cut(&self, one: &[&str], other: &[&str]) -> Result<()> {
        let mut state = self.state();
        for (a, b) in one.iter().flat_map(|a| other.iter().map(move |b| (*a, *b))) {
            state.cuts.insert((a.to_owned(), b.to_owned()));
            state.cuts.insert((b.to_owned(), a.to_owned()));
        }
        apply(&state)
    }

    /// Lets all pods hear each other again.
    ///
    /// # Errors
    /// When the kernel refuses the rules.
    pub fn heal(&self) -> Result<()> {
        let mut state = self.state();
        state.cuts.clear();
        apply(&state)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Puts the cuts into force, all at once.
fn apply(state: &State) -> Result<()> {
    let mut rules = String::new();
    for (from, to) in &state.cuts {
        if let (Some(from), Some(to)) = (state.pods.get(from), state.pods.get(to)) {
            writeln!(rules, "ip saddr {} ip daddr {} drop", from.address, to.address).expect("it is a string");
        }
    }
    nft(&format!(
        "table bridge cuts {{}}\ndelete table bridge cuts\n\
         table bridge cuts {{ chain forward {{ type filter hook forward priority 0;\n{rules}}}\n}}\n"
    ))
}

/// Gives rules to the kernel.
pub(super) fn nft(rules: &str) -> Result<()> {
    let mut command = Command::new("nft");
    command.args(["-f", "-"]).stdin(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().context("cannot start nft")?;
    let mut input = child.stdin.take().context("nft has no input")?;
    input.write_all(rules.as_bytes())?;
    drop(input);
    let output = child.wait_with_output()?;
    ensure!(output.status.success(), "nft refused:\n{rules}{}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}

fn ip(args: &[&str]) -> Result<()> {
    shell::quiet(Command::new("ip").args(args))
}
