//! From a setting such as `listen.amqp` to sockets that listen: on one address or on several.

use std::{
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs},
};

use anyhow::{Context, bail};
use socket2::SockRef;
use tokio::net::{TcpListener, TcpSocket};

use crate::config::NOWHERE;

/// Clients that may wait to be accepted. Many connect at once after a failover.
const BACKLOG: u32 = 1024;

/// All addresses that a setting stands for, in its order. `localhost` is both addresses that programs on this machine may mean by it, as far
/// as the machine has them; any other name is the first address that it stands for. None for [`NOWHERE`].
///
/// # Errors
/// When one of them is no address.
pub(crate) fn all(what: &str, setting: &str) -> anyhow::Result<Vec<SocketAddr>> {
    if setting == NOWHERE {
        return Ok(Vec::new());
    }
    let mut all = Vec::new();
    for item in setting.split(',').map(str::trim).filter(|item| !item.is_empty()) {
        match item.rsplit_once(':') {
            Some((host, port)) if host.eq_ignore_ascii_case("localhost") => {
                let port = port.parse().with_context(|| format!("{what} = '{item}' is not an address"))?;
                all.extend(loopback().map(|address| SocketAddr::new(address, port)));
            }
            _ => {
                let mut found =
                    item.to_socket_addrs().with_context(|| format!("{what} = '{item}' is not an address"))?;
                all.push(found.next().with_context(|| {
                    format!("{what} = '{item}' does not resolve to an address: check the name in DNS")
                })?);
            }
        }
    }
    if all.is_empty() {
        bail!("{what} is empty: it must be an address such as localhost:5672");
    }
    let mut unique = Vec::new();
    for address in all {
        if !unique.contains(&address) {
            unique.push(address);
        }
    }
    Ok(unique)
}

/// Those of a setting's addresses that must be free: without the others [`listen`] does.
///
/// # Errors
/// When one of them is no address.
pub(crate) fn needed(what: &str, setting: &str) -> anyhow::Result<Vec<SocketAddr>> {
    let all = all(what, setting)?;
    Ok(all
        .iter()
        .enumerate()
        .filter(|(at, address)| *at == 0 || !is_spare(**address, setting))
        .map(|(_, a)| *a)
        .collect())
}

/// Listens on all addresses that a setting stands for. Where `localhost` was given, another program may have one of its addresses: clients that
/// use the other are served all the same.
///
/// # Errors
/// When an address cannot be listened on.
pub(crate) fn listen(what: &str, setting: &str) -> anyhow::Result<Vec<TcpListener>> {
    let addresses = all(what, setting)?;
    let mut listeners: Vec<TcpListener> = Vec::new();
    for address in &addresses {
        let mut wanted = *address;
        if let (0, Some(first)) = (wanted.port(), listeners.first()) {
            // Any free port, but the same for all.
            wanted.set_port(first.local_addr()?.port());
        }
        match bind(wanted, &addresses) {
            Ok(listener) => listeners.push(listener),
            Err(error)
                if error.kind() == io::ErrorKind::AddrInUse && !listeners.is_empty() && is_spare(*address, setting) =>
            {
                tracing::warn!(setting = what, %address, "another program already uses this address, clients that connect to localhost may reach it instead");
            }
            Err(error) => return Err(error).with_context(|| format!("cannot listen on {wanted}, which {what} names")),
        }
    }
    Ok(listeners)
}

fn bind(address: SocketAddr, all: &[SocketAddr]) -> io::Result<TcpListener> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    socket.set_reuseaddr(true)?;
    // All addresses of IPv6 are those of IPv4 too, unless these are listened on already.
    if address.is_ipv6() && all.iter().any(|other| other.is_ipv4() && other.port() == address.port()) {
        SockRef::from(&socket).set_only_v6(true)?;
    }
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

/// The loopback addresses of this machine.
fn loopback() -> impl Iterator<Item = IpAddr> {
    let both = [IpAddr::V4(Ipv4Addr::LOCALHOST), IpAddr::V6(Ipv6Addr::LOCALHOST)];
    both.into_iter().filter(|address| std::net::TcpListener::bind((*address, 0)).is_ok())
}

/// Whether it is the second address of `localhost`.
fn is_spare(address: SocketAddr, setting: &str) -> bool {
    let is_named = setting.contains(&address.ip().to_string());
    address.ip() == IpAddr::V6(Ipv6Addr::LOCALHOST) && !is_named
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    fn addresses(setting: &str) -> Vec<String> {
        all("listen.amqp", setting).unwrap().iter().map(SocketAddr::to_string).collect()
    }

    #[test]
    fn localhost_is_every_loopback_address_that_the_machine_has() {
        let expected: Vec<_> = loopback().map(|ip| SocketAddr::new(ip, 5672).to_string()).collect();
        assert!(!expected.is_empty());
        assert_eq!(addresses("localhost:5672"), expected);
        assert_eq!(addresses("127.0.0.1:5672"), ["127.0.0.1:5672"], "one address is just that");
        assert_eq!(addresses("127.0.0.1:1, 127.0.0.1:2,127.0.0.1:1"), ["127.0.0.1:1", "127.0.0.1:2"]);
        assert!(all("listen.amqp", "").unwrap_err().to_string().contains("listen.amqp is empty"));
    }

    #[tokio::test]
    async fn several_addresses_are_listened_on_with_one_port() {
        let listeners = listen("listen.amqp", "localhost:0").unwrap();
        assert_eq!(listeners.len(), loopback().count());
        let port = listeners[0].local_addr().unwrap().port();
        for listener in &listeners {
            let address = listener.local_addr().unwrap();
            assert_eq!(address.port(), port);
            tokio::net::TcpStream::connect(address).await.unwrap();
        }
        // The first address is taken: somebody else serves those who ask for localhost.
        let error = format!("{:#}", listen("listen.amqp", &format!("localhost:{port}")).unwrap_err());
        assert!(error.contains("cannot listen on 127.0.0.1") && error.contains("listen.amqp"), "{error}");
    }

    /// Without IPv6, reports a skip that `cargo xtask test` counts. The test harness would capture `println!`.
    fn listener_with_ipv6() -> Option<std::net::TcpListener> {
        let listener = std::net::TcpListener::bind((Ipv6Addr::LOCALHOST, 0));
        let skip = |error| io::stdout().write_all(format!("\nskipped: no IPv6 on loopback: {error}\n").as_bytes());
        listener.map_err(|error| skip(error).unwrap()).ok()
    }

    #[tokio::test]
    async fn all_addresses_of_both_families_can_be_named() {
        if listener_with_ipv6().is_some() {
            let port = harness::free_port();
            assert_eq!(listen("listen.amqp", &format!("0.0.0.0:{port},[::]:{port}")).unwrap().len(), 2);
        }
    }

    #[tokio::test]
    async fn another_program_on_the_second_address_of_localhost_keeps_no_node_from_starting() {
        let Some(other) = listener_with_ipv6() else { return };
        let port = other.local_addr().unwrap().port();
        assert_eq!(listen("listen.amqp", &format!("localhost:{port}")).unwrap().len(), 1);
        assert_eq!(needed("listen.amqp", &format!("localhost:{port}")).unwrap().len(), 1);
        assert!(listen("listen.amqp", &format!("127.0.0.1:{port},[::1]:{port}")).is_err(), "it was named");
    }
}
