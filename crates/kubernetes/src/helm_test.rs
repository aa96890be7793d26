//! `quorate helm-test`: publishes to the release and consumes from it as a client does, and checks that rights hold.

use std::{
    env,
    process::ExitCode,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail, ensure};
use clap::Parser;
use ctl::{Client, Target, part};
use serde_json::json;

use crate::time::wait;

/// How long one request may take.
const TIMEOUT: Duration = Duration::from_secs(10);
/// How long the nodes may take to be ready.
const READY_WITHIN: Duration = Duration::from_secs(120);
/// How many messages have to arrive.
const MESSAGES: &str = "1000";

/// What the command takes.
#[derive(Clone, Debug, clap::Args)]
pub struct HelmTest {
    /// AMQP address to test: amqp://HOST:PORT or amqps://HOST:PORT; the credentials are those of --user and --password
    #[arg(
        long,
        value_name = "URI",
        env = "QUORATE_TEST_AMQP",
        hide_env_values = true,
        default_value = "amqp://127.0.0.1:5672"
    )]
    amqp: String,
    #[command(flatten)]
    target: Target,
}

/// The load generator's command line.
#[derive(Debug, Parser)]
struct Load {
    #[command(flatten)]
    args: perf::Args,
}

impl HelmTest {
    /// Runs the checks one after the other.
    ///
    /// # Errors
    /// When one fails; the message says which.
    pub async fn run(&self) -> Result<ExitCode> {
        let client = Client::direct(&self.target, TIMEOUT)?;
        let ready = wait(Instant::now() + READY_WITHIN, || client.health("ready").ok());
        ensure!(ready.is_some(), "the nodes at {} are not ready", auth::url::redacted(&self.amqp));
        println!("the nodes are ready");
        let variable = |name: &str| env::var(name).unwrap_or_default();
        let (user, password) = (variable("QUORATE_CTL_USER"), variable("QUORATE_CTL_PASSWORD"));
        ensure!(
            !user.is_empty(),
            "QUORATE_CTL_USER and QUORATE_CTL_PASSWORD must be set to an administrator's credentials"
        );
        let name = format!("helm-test-{}", std::process::id());
        let uri = self.uri(&user, &password)?;
        let pattern = format!("{name}-%d");
        let run = ["run", "--uri", &uri, "--messages", MESSAGES, "--queue-pattern", &pattern];
        ensure!(load(&run).await? == ExitCode::SUCCESS, "not all messages arrived");
        println!("{MESSAGES} messages were confirmed by a majority, and consumed");
        self.refuse_stranger(&client, &name).await?;
        println!("a user without permissions was refused");
        Ok(ExitCode::SUCCESS)
    }

    /// Checks that a new user without any permission cannot declare a queue.
    async fn refuse_stranger(&self, client: &Client, name: &str) -> Result<()> {
        let path = format!("users/{}", part(name));
        let password = format!("{:032x}", rand::random::<u128>());
        client.put(&path, &json!({ "password": password, "tags": "" })).context("cannot create a user")?;
        let uri = self.uri(name, &password)?;
        let declared = load(&["declare", "--uri", &uri, "--count", "1", "--connections", "1"]).await;
        client.delete(&path, None).context("cannot delete the test user")?;
        match declared {
            Ok(_) => bail!("a user without permissions could declare a queue"),
            Err(error) => {
                let text = format!("{error:#}");
                let is_refusal = ["refused", "NOT_ALLOWED"].iter().any(|word| text.contains(word));
                ensure!(is_refusal, "a user without permissions failed with an unexpected error: {text}");
                Ok(())
            }
        }
    }

    /// The address for a user.
    fn uri(&self, user: &str, password: &str) -> Result<String> {
        let (scheme, host) = self.amqp.split_once("://").context("the AMQP address must begin with amqp://")?;
        let ca = env::var("QUORATE_CTL_CA").ok().filter(|ca| scheme == "amqps" && !ca.is_empty());
        let query = ca.map(|ca| format!("?cacertfile={ca}")).unwrap_or_default();
        Ok(format!("{scheme}://{}:{}@{}{query}", part(user), part(password), host.trim_end_matches('/')))
    }
}

async fn load(words: &[&str]) -> Result<ExitCode> {
    let load = Load::try_parse_from(["perf"].iter().chain(words)).context("the AMQP address is invalid")?;
    perf::run(load.args).await
}
