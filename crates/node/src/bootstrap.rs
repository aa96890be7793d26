//! What a new cluster starts with: a vhost, the predeclared exchanges, a user.

use std::{sync::Arc, time::Duration};

use broker_core::Broker;
use metadata::{Bootstrap, Command, HashAlgorithm, PasswordHash, VhostDefaults};
use replication::{Metadata, Replication};
use telemetry::Shutdown;
use types::ShortStr;

use crate::config::DefaultsSection;

/// Pause after an attempt that found no majority.
const RETRY: Duration = Duration::from_millis(500);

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
    // The password's hash has to be one that all founders can read.
    replication.levels_known().await;
    loop {
        if replication.read().is_bootstrapped() {
            return;
        }
        // With an empty password nobody can log in, whatever is stored.
        let none = || PasswordHash { algorithm: HashAlgorithm::Sha256, salted: bytes::Bytes::new() };
        let password = broker.hash_password(&user, defaults.password.as_bytes()).await.unwrap_or_else(none);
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
