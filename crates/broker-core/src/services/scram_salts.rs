//! The salts of SCRAM-SHA-256. They are made from the users' names and a secret that the cluster keeps, so that all nodes
//! ask the same of a client, whether there is such a user or not.

use base64::{Engine, engine::general_purpose::STANDARD};
use metadata::{Command, PutGlobalParameter};
use types::ShortStr;

use super::Services;

/// The global parameter that holds the secret. Exports leave it out.
pub const SCRAM_SECRET: &str = "quorate_scram_secret";

impl Services {
    /// Returns the salt for a user of that name. Before there is a secret, there is no verifier that could differ from
    /// others.
    pub(crate) fn scram_salt(&self, user: &ShortStr) -> [u8; auth::SCRAM_SALT_LEN] {
        let machine = self.metadata().read();
        let secret = machine.global_parameter(SCRAM_SECRET.as_bytes()).unwrap_or_default();
        auth::scram_salt(secret.as_bytes(), user.as_bytes())
    }

    /// Makes the secret unless there is one. Without a majority it is made with the next password.
    pub(crate) async fn make_scram_secret(&self) {
        let Ok(_turn) = self.making_scram_secret.try_lock() else {
            // One attempt serves all who wait: without a majority, each would take a timeout.
            return drop(self.making_scram_secret.lock().await);
        };
        if self.metadata().read().global_parameter(SCRAM_SECRET.as_bytes()).is_some() {
            return;
        }
        let value = format!("\"{}\"", STANDARD.encode(rand::random::<[u8; 32]>()));
        let put = PutGlobalParameter { name: ShortStr::from_static(SCRAM_SECRET), value };
        if let Err(error) = self.metadata().propose(Command::PutGlobalParameter(put)).await {
            tracing::info!(%error, "the secret for salts of SCRAM-SHA-256 could not be stored yet");
        }
    }
}
