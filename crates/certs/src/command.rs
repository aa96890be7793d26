//! `quorate certs`: makes an authority, and certificates for nodes and clients, in a folder.
#![expect(clippy::print_stdout, reason = "a command line tool")]

use std::{
    io::ErrorKind,
    path::{Path, PathBuf},
    process::ExitCode,
};

use anyhow::{Context, bail};
use clap::Subcommand;
use time::{Duration, OffsetDateTime, macros::format_description};

use crate::{
    Authority, Lifetime, Request, Serial, Signed, advice,
    files::{self, Pair},
};

/// The name of the authority's files.
const AUTHORITY: &str = "ca";
/// The file with the list of revoked certificates.
const REVOKED: &str = "revoked.pem";
/// Names that every node has for its own machine.
const HERE: [&str; 3] = ["localhost", "127.0.0.1", "::1"];

/// Makes certificates in a folder.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// Directory for the CA and the certificates that it signs
    #[arg(long, global = true, value_name = "DIR", default_value = "certs")]
    dir: PathBuf,
    /// Overwrite existing files
    #[arg(long, global = true)]
    replace: bool,
    /// Validity in days [default: 3653 for a CA, 397 for other certificates]
    // A node or client is renewed each year, with a month to spare. Nobody wants to replace an authority that often.
    #[arg(long, global = true, value_parser = clap::value_parser!(u32).range(1..=36_500))]
    days: Option<u32>,
    #[command(subcommand)]
    what: What,
}

#[derive(Clone, Debug, Subcommand)]
enum What {
    /// Creates the CA that signs all other certificates: ca.pem, which is public, and ca.key, which must be kept secret
    Ca {
        /// The CA's common name [default: Quorate CA and the current time]
        #[arg(long)]
        name: Option<String>,
    },
    /// Creates a node's certificate, for connections from clients and other nodes: NAME.pem and NAME.key
    Node {
        /// The node's name, as in node.name
        name: String,
        /// Host names (wildcards such as *.example.org are allowed) and IP addresses that clients connect to. localhost is always included
        names: Vec<String>,
    },
    /// Creates a certificate that a client can log in with: NAME.pem and NAME.key
    Client {
        /// The client's name: the certificate's common name
        name: String,
        /// Subject alternative names: e-mail addresses, DNS names or URIs
        names: Vec<String>,
        /// Organization (O) in the certificate's subject
        #[arg(long, visible_alias = "organisation")]
        organization: Option<String>,
    },
    /// Revokes certificates by adding them to the revocation list in revoked.pem
    Revoke {
        /// Names of nodes or clients, or paths of their certificates
        #[arg(required = true)]
        names: Vec<String>,
    },
}

/// Runs the command and prints what to do next.
///
/// # Errors
/// Says what is in the way, and what to do about it.
pub fn run(args: &Args) -> anyhow::Result<ExitCode> {
    print!("{}", act(args)?);
    Ok(ExitCode::SUCCESS)
}

fn act(args: &Args) -> anyhow::Result<String> {
    match &args.what {
        What::Ca { name } => make_authority(args, name.as_deref()),
        What::Node { name, names } => {
            let here = HERE.into_iter().map(str::to_owned);
            let request = Request::node(name).names(here.chain(names.iter().cloned()));
            let (files, until) = sign(args, name, request)?;
            Ok(advice::node(&args.dir, &files, until))
        }
        What::Client { name, names, organization } => {
            let mut request = Request::client(name).names(names);
            if let Some(organization) = organization {
                request = request.organization(organization);
            }
            let (files, until) = sign(args, name, request)?;
            Ok(advice::client(&args.dir, &files, until, name, organization.as_deref()))
        }
        What::Revoke { names } => revoke(&args.dir, names),
    }
}

fn make_authority(args: &Args, name: Option<&str>) -> anyhow::Result<String> {
    let files = Pair::new(&args.dir, AUTHORITY)?;
    // Clients tell authorities apart by their names, so those of one day must not be the same.
    let usual = || {
        let now = OffsetDateTime::now_utc();
        let (hour, minute, second) = now.to_hms();
        format!("Quorate CA {} {hour:02}:{minute:02}:{second:02}", date(now))
    };
    let name = name.map_or_else(usual, str::to_owned);
    let authority = match args.days {
        Some(days) => Authority::with_lifetime(&name, Lifetime::days(days))?,
        None => Authority::new(&name)?,
    };
    files.write(authority.certificate(), &authority.key(), args.replace)?;
    Ok(advice::authority(&args.dir, &files, authority.lifetime().until))
}

/// Signs the request and writes the files of that name. Returns when the certificate ends.
fn sign(args: &Args, name: &str, mut request: Request) -> anyhow::Result<(Pair, OffsetDateTime)> {
    let files = Pair::new(&args.dir, name)?;
    if name.eq_ignore_ascii_case(AUTHORITY) {
        bail!("'{name}' is reserved for the CA's files: choose another name");
    }
    let authority = load(&args.dir)?;
    if let Some(days) = args.days {
        request = request.lifetime(Lifetime::days(days));
    }
    // Nobody would accept it for longer than the authority.
    let until = request.lifetime.until.min(authority.lifetime().until);
    request.lifetime.until = until;
    let Signed { certificate, key, .. } = authority.sign(&request)?;
    files.write(&certificate, &key, args.replace)?;
    Ok((files, until))
}

/// Writes a list of what was revoked before and of these.
fn revoke(folder: &Path, names: &[String]) -> anyhow::Result<String> {
    let (authority, path) = (load(folder)?, folder.join(REVOKED));
    let mut serials = match files::read(&path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
        text => Serial::revoked(&text.with_context(|| format!("cannot read {}", path.display()))?)?,
    };
    for name in names {
        let is_path = name.contains('/') || Path::new(name).extension().is_some_and(|ending| ending == "pem");
        let certificate = if is_path { PathBuf::from(name) } else { Pair::new(folder, name)?.certificate };
        let text = files::read(&certificate).with_context(|| format!("cannot read {}", certificate.display()))?;
        let serial = Serial::of(&text).with_context(|| certificate.display().to_string())?;
        if !serials.contains(&serial) {
            serials.push(serial);
        }
    }
    files::write(&path, &authority.revoke(&serials)?, false)?;
    Ok(advice::revoked(&path, serials.len()))
}

fn load(folder: &Path) -> anyhow::Result<Authority> {
    let files = Pair::new(folder, AUTHORITY)?;
    let read = |path: &Path| {
        if !path.exists() {
            bail!("there is no {}: create a CA with `{}`", path.display(), advice::command(folder, "ca"));
        }
        files::read(path).with_context(|| format!("cannot read {}", path.display()))
    };
    let (certificate, key) = (read(&files.certificate)?, read(&files.key)?);
    let authority = Authority::load(&certificate, &key)
        .with_context(|| format!("cannot use {} and {} as a CA", files.certificate.display(), files.key.display()))?;
    let until = authority.lifetime().until;
    if until < OffsetDateTime::now_utc() + Duration::HOUR {
        bail!(
            "the CA in {} is valid only until {}: create a new one in another directory with `{}`",
            files.certificate.display(),
            date(until),
            advice::command(Path::new("new-certs"), "ca")
        );
    }
    Ok(authority)
}

/// `2026-12-24`
pub(crate) fn date(moment: OffsetDateTime) -> String {
    moment.format(format_description!("[year]-[month]-[day]")).unwrap_or_default()
}

#[cfg(test)]
mod tests;
