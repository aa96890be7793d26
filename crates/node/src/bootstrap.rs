//! What a new cluster starts with: a vhost, the predeclared exchanges, a user.

use std::{sync::Arc, time::Duration};

use broker_core::Broker;
use management::Definitions;
use metadata::{Bootstrap, Command, HashAlgorithm, PasswordHash, VhostDefaults};
use replication::{Metadata, Replication};
use telemetry::Shutdown;
use types::ShortStr;

use crate::config::DefaultsSection;

/// Pause after an attempt that found no majority.
const RETRY: Duration = Duration::from_millis(500);

/// Nobody can log in with this hash.
fn no_password() -> PasswordHash {
    PasswordHash { algorithm: HashAlgorithm::Sha256, salted: bytes::Bytes::new() }
}

/// Takes the password from `guest` if the file of definitions has an administrator of its own. Returns whether it has.
pub(crate) fn leave_out_guest(defaults: &mut DefaultsSection, definitions: Option<&Definitions>) -> bool {
    let usual = DefaultsSection::default();
    let is_left_out = (&defaults.user, &defaults.password) == (&usual.user, &usual.password)
        && definitions.is_some_and(|definitions| definitions.replace_administrator(&usual.user));
    if is_left_out {
        defaults.password.clear();
    }
    is_left_out
}

/// Deletes the first user if it never had a password. A cluster cannot begin without one.
///
/// # Errors
/// When no majority answers.
pub(crate) async fn delete_placeholder(broker: &Broker, defaults: &DefaultsSection) -> anyhow::Result<()> {
    let user = ShortStr::truncated(&defaults.user);
    if broker.read_metadata().user(user.as_bytes()).is_some_and(|user| user.password == Some(no_password())) {
        broker.change(Command::DeleteUser { user }).await?;
    }
    Ok(())
}

/// Proposes the start of a cluster until it is committed; does nothing when it was before.
pub(crate) async fn run(
    broker: Arc<Broker>,
    replication: Replication,
    defaults: DefaultsSection,
    first_vhost: VhostDefaults,
    shutdown: Shutdown,
) {
    let vhost = ShortStr::truncated(&defaults.vhost);
    let user = ShortStr::truncated(&defaults.user);
    replication.format_served().await;
    loop {
        if replication.read().is_bootstrapped() {
            return;
        }
        let password = broker.hash_password(&user, defaults.password.as_bytes()).await.unwrap_or_else(no_password);
        let (vhost, user, defaults) = (vhost.clone(), user.clone(), first_vhost.clone());
        let command = Command::Bootstrap(Bootstrap { vhost, user, password, defaults });
        tokio::select! {
            done = replication.propose(command) => if let Err(error) = done {
                tracing::info!(%error, "cannot create the first vhost and user yet, trying again");
            },
            () = shutdown.triggered() => return,
        }
        tokio::time::sleep(RETRY).await;
    }
}
