//! Each kind of wrong certificate: who shows it is refused, the node's log says why, and so does the client's library.

use anyhow::{Result, bail, ensure};

use super::{
    Nodes,
    certificates::{Certificates, Login, OTHER_HOST},
    client::{Client, Request, What},
};
use crate::report::Report;

/// The error that amqp091-go returns when it reads the node's reason while it still writes, and loses the reason.
const GO_RACE: &str = "channelconnectionisnotopen";

/// A connection that must not come about.
struct Refusal {
    behaviour: &'static str,
    request: Request,
    /// The text that the node writes to its log.
    log: Option<&'static str>,
    /// The errors that the client's library may return, letters only; it returns one of them.
    client: &'static [&'static str],
}

/// Runs all of them, while the same client publishes on another connection.
pub(super) fn run(client: &mut Client, nodes: &Nodes, certificates: &Certificates, report: &mut Report) {
    let load = client.ask(&Request::new(What::Load, &nodes.open, certificates, Login::Client));
    for refusal in
        by_the_node(client, nodes, certificates).into_iter().chain(by_the_client(client, nodes, certificates))
    {
        let refused = refused(client, nodes, &refusal);
        report.record(refusal.behaviour, refused);
    }
    let confirmed = load.and_then(|_| client.stop()).and_then(|confirmed| {
        ensure!(confirmed > 0, "nothing was confirmed");
        Ok(())
    });
    report.record("a connection that is open notices nothing of refused ones", confirmed);
}

fn by_the_node(client: &Client, nodes: &Nodes, certificates: &Certificates) -> [Refusal; 4] {
    let request = |login| Request::new(What::Connect, &nodes.open, certificates, login);
    // These look at the authorities that the node names, and show no certificate when theirs is of none of them.
    let shows_none = ["go: amqp091-go", "java: amqp-client"].contains(&client.title());
    let stranger = if shows_none {
        "the client presented no certificate"
    } else {
        "its certificate is not signed by a trusted CA"
    };
    [
        Refusal {
            behaviour: "a client certificate of another authority is refused",
            request: request(Login::Stranger),
            log: Some(stranger),
            client: &["unknownca", "loginwasrefused", "usernameorpasswordnotallowed"],
        },
        Refusal {
            behaviour: "a client certificate that has expired is refused",
            request: request(Login::Expired),
            log: Some("its certificate has expired"),
            client: &["certificateexpired", "expiredcertificate", GO_RACE],
        },
        Refusal {
            behaviour: "a client certificate that is revoked is refused",
            request: request(Login::Revoked),
            log: Some("its certificate is revoked"),
            client: &["certificaterevoked", "revokedcertificate", GO_RACE],
        },
        Refusal {
            behaviour: "a client without a certificate is refused where one is required",
            request: Request::new(What::Connect, &nodes.strict, certificates, Login::Password),
            log: Some("it presented no certificate, and one is required"),
            client: &["certificaterequired", GO_RACE],
        },
    ]
}

fn by_the_client(client: &Client, nodes: &Nodes, certificates: &Certificates) -> [Refusal; 3] {
    // Node.js looks at the certificate when the handshake is over, so the node sees only that the client goes away. The others
    // go in the middle, most with an alert. Which one differs, and so do the words for it.
    let log = (client.title() != "node: amqplib").then_some("client refused: the TLS handshake failed");
    let request = |node| Request::new(What::Connect, node, certificates, Login::Password);
    [
        Refusal {
            behaviour: "the client refuses a node whose certificate is for another name",
            request: Request { host: OTHER_HOST, ..request(&nodes.open) },
            log,
            client: &["mismatch", "doesnotmatch", "notlocalhost", "matchinglocalhost", "notvalidforname"],
        },
        Refusal {
            behaviour: "the client refuses a node whose certificate has expired",
            request: request(&nodes.stale),
            log,
            client: &["expired"],
        },
        Refusal {
            behaviour: "the client refuses a node whose certificate is of another authority",
            request: Request { authority: certificates.other_authority(), ..request(&nodes.open) },
            log,
            client: &[
                "unknownauthority",
                "unknownissuer",
                "localissuer",
                "selfsigned",
                "certificationpath",
                "firstcertificate",
            ],
        },
    ]
}

fn refused(client: &mut Client, nodes: &Nodes, refusal: &Refusal) -> Result<()> {
    let port = &refusal.request.port;
    let node = [&nodes.open, &nodes.strict, &nodes.stale].into_iter().find(|node| node.port() == port);
    let before = node.map_or(0, |node| node.log().len());
    let Err(error) = client.ask(&refusal.request) else { bail!("it was let in") };
    let said = format!("{error:#}");
    let letters = said.chars().filter(char::is_ascii_alphabetic).collect::<String>().to_lowercase();
    ensure!(refusal.client.iter().any(|words| letters.contains(words)), "the client says only: {said}");
    if let (Some(node), Some(log)) = (node, refusal.log) {
        node.says(before, log)?;
    }
    Ok(())
}
