//! The node that commands are sent to, and the credentials that they log in with.

use std::{
    env, fmt, fs,
    path::{Path, PathBuf},
};

use auth::url::redacted;
use base64::{Engine, engine::general_purpose::STANDARD};

use crate::{address, secure::Certificates};

/// The address of the node when neither an option nor a variable names one.
const NODE: &str = "http://127.0.0.1:15672";
/// The data directory when nobody names one: that of a node that was started here without settings.
const DATA_DIR: &str = "data";
/// The data directory of a node that runs as a service of this machine. It is looked at when [`DATA_DIR`] is not there.
const SERVICE_DATA_DIR: &str = "/var/lib/quorate";
/// The file with the token in a node's data directory.
const TOKEN_FILE: &str = "admin.token";

/// The API's reason for refusing credentials that it does not know.
pub(crate) const UNKNOWN_CREDENTIALS: &str = "Not_Authorized";
/// The causes of [`UNKNOWN_CREDENTIALS`], which the API does not tell apart.
pub(crate) const LOGIN_REFUSED: &str = "access refused: wrong user name or password. Without a user, the token in the data directory is \
                                        sent, which only the node that wrote it accepts";

/// The node that commands are sent to, and the credentials that they log in with.
//
// The ids of these options are their own: clap takes what a command calls `user` or `password` for the same as a global option of that
// id, and would ask as the user that is spoken of. No text of the help, hence no documentation.
#[derive(Clone, clap::Args)]
pub struct Target {
    /// The node's HTTP address: host, host:port or a URL; --ca enables TLS unless the URL starts with http://
    #[arg(
        id = "target-node",
        long = "node",
        short = 'n',
        global = true,
        value_name = "ADDRESS",
        env = "QUORATE_CTL_NODE",
        default_value = NODE,
        hide_env_values = true,
        value_parser = address::checked
    )]
    pub(crate) node: String,
    /// User name; by default, the command logs in with the token in the data directory
    #[arg(id = "target-user", long = "user", global = true, value_name = "USER", env = "QUORATE_CTL_USER")]
    pub(crate) user: Option<String>,
    /// The user's password
    #[arg(
        id = "target-password",
        long = "password",
        global = true,
        value_name = "PASSWORD",
        env = "QUORATE_CTL_PASSWORD",
        hide_env_values = true,
        default_value = ""
    )]
    pub(crate) password: String,
    /// Data directory of a node on this machine
    #[arg(
        id = "target-data-dir",
        long = "data-dir",
        global = true,
        value_name = "DIR",
        env = "QUORATE_NODE_DATA_DIR",
        default_value = DATA_DIR
    )]
    pub(crate) data_dir: PathBuf,
    #[command(flatten)]
    pub(crate) tls: Certificates,
}

impl Target {
    /// Reads the target from environment variables; `node`, if it is given, takes precedence over theirs.
    ///
    /// # Errors
    /// Says in words what is wrong with the node's address.
    pub(crate) fn from_env(node: Option<&str>) -> Result<Self, String> {
        let read = |name: &str, default: &str| env::var(name).unwrap_or_else(|_| default.to_owned());
        let node = node.map_or_else(|| read("QUORATE_CTL_NODE", NODE), str::to_owned);
        Ok(Target {
            node: address::checked(&node)
                .map_err(|why| format!("'{}' is not the address of a node: {why}", redacted(&node)))?,
            user: env::var("QUORATE_CTL_USER").ok(),
            password: read("QUORATE_CTL_PASSWORD", ""),
            data_dir: PathBuf::from(read("QUORATE_NODE_DATA_DIR", DATA_DIR)),
            tls: Certificates::from_env(),
        })
    }

    /// Explains [`UNKNOWN_CREDENTIALS`] for the login that was tried.
    pub(crate) fn login_refused(&self) -> String {
        match &self.user {
            Some(user) => format!("access refused: wrong user name or password for '{user}'"),
            None => "access refused: the token in the data directory is accepted only by the node that wrote it; use \
                     --data-dir with this node's directory, or --user and --password"
                .to_owned(),
        }
    }

    /// The value of the header `Authorization`; `None` without a user and without a token.
    pub(crate) fn authorization(&self) -> Option<String> {
        match &self.user {
            Some(user) => Some(format!("Basic {}", STANDARD.encode(format!("{user}:{}", self.password)))),
            None => Some(format!("Bearer {}", token(&self.data_dir)?)),
        }
    }
}

impl fmt::Debug for Target {
    /// Leaves out the passwords.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Target").field("node", &redacted(&self.node)).field("user", &self.user).finish_non_exhaustive()
    }
}

fn token(data_dir: &Path) -> Option<String> {
    let read = |folder: &Path| fs::read_to_string(folder.join(TOKEN_FILE)).ok();
    let of_service = || (data_dir == Path::new(DATA_DIR)).then(|| read(Path::new(SERVICE_DATA_DIR))).flatten();
    Some(read(data_dir).or_else(of_service)?.trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_user_goes_before_the_token() {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join(TOKEN_FILE), "abc\n").unwrap();
        let mut target = Target {
            node: String::new(),
            user: None,
            password: "p".to_owned(),
            data_dir: folder.path().to_owned(),
            tls: Certificates::default(),
        };
        assert_eq!(target.authorization().unwrap(), "Bearer abc");
        target.user = Some("u".to_owned());
        assert_eq!(target.authorization().unwrap(), format!("Basic {}", STANDARD.encode("u:p")));
        target.user = None;
        target.data_dir = folder.path().join("elsewhere");
        assert_eq!(target.authorization(), None);
    }

    #[test]
    fn no_password_is_shown() {
        // The port is closed again at once.
        let address = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
        let target = Target {
            node: format!("http://u:secret@{address}"),
            user: Some("u".to_owned()),
            password: "secret".to_owned(),
            data_dir: PathBuf::new(),
            tls: Certificates::default(),
        };
        let mut shown = vec![Target::from_env(Some("u:secret@host")).unwrap_err()];
        let client = crate::Client::direct(&target, crate::client::TIMEOUT).unwrap();
        let error = client.get("overview").unwrap_err();
        assert!(error.is_connection_refused(), "{error}");
        shown.extend([format!("{target:?}"), format!("{client:?}"), client.node().to_owned(), error.to_string()]);
        let encoded = STANDARD.encode("u:secret");
        assert!(!shown.iter().any(|text| text.contains("secret") || text.contains(&encoded)), "{shown:?}");
    }
}
