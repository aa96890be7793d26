//! `quorate restore`: builds a store under another name, and renames it once the whole archive has been checked.

use std::{
    fs::{self, File},
    io::Read,
    path::{Path, PathBuf},
    process::ExitCode,
    sync::Arc,
};

use anyhow::{Context, Result, bail, ensure};
use replication::restore::{self, Contents, Totals};
use storage::{LogStore, RocksStore, damage};

use super::{
    promotion, replicas,
    source::{self, Keys},
};
use crate::{
    certificates::Certificates, cluster_secret, config::Config, data_dir, keys::Flags, server, state_dir::StateDir,
};

const PARTIAL: &str = "restore.partial";

#[derive(Debug, clap::Args)]
pub(crate) struct Restore {
    /// The backup, a directory of rounds, or - for standard input
    #[arg(id = "backup", value_name = "FILE")]
    file: PathBuf,
    /// For init containers: succeed without doing anything, unless this is the named node, it has no data, and its
    /// cluster does not exist yet
    #[arg(long, value_name = "NAME")]
    only_on: Option<String>,
    /// Let clients in before another node has a copy, although the settings name other nodes
    #[arg(long)]
    serve_alone: bool,
    #[command(flatten)]
    keys: Keys,
    #[command(flatten, next_help_heading = "Settings of the node, as for `quorate server`")]
    flags: Flags,
}

impl Restore {
    pub(crate) fn run(&self) -> Result<ExitCode> {
        let mut config = Config::load(&self.flags)?;
        let certificates = Certificates::load(&config, &StateDir::find(&config.node)?)?;
        // Without a secret it would ask in plaintext, and take a member that hangs up for one that is gone.
        if let Some(secret) = certificates.secret.as_deref().filter(|secret| secret.secrets.first().is_none()) {
            secret.secrets.close();
        }
        let cluster = server::replication_config(&config, &certificates);
        match (self.obstacle(&config, &cluster)?, &self.only_on) {
            (Some(obstacle), Some(_)) => println!("Nothing is restored: {obstacle}."),
            (Some(obstacle), None) => bail!("{obstacle}. A restore needs stopped nodes with empty data directories"),
            (None, _) => {
                config.check_first_start(false)?;
                self.restore(&config, &cluster)?;
            }
        }
        Ok(ExitCode::SUCCESS)
    }

    fn obstacle(&self, config: &Config, cluster: &replication::Config) -> Result<Option<String>> {
        Ok(match &self.only_on {
            Some(name) if *name != config.node.name => Some(format!("this node joins {name}")),
            Some(_) if !config.cluster.id.is_empty() => Some("cluster.id says that the cluster exists".to_owned()),
            _ if data_dir::has_store(&config.node.data_dir)? => {
                Some(format!("{} has data already", config.node.data_dir.display()))
            }
            _ => {
                let member = crate::runtime()?.block_on(restore::running_member(cluster.clone()))?;
                member.map(|address| format!("the cluster '{}' is running at {address}", cluster.cluster_name))
            }
        })
    }

    fn restore(&self, config: &Config, cluster: &replication::Config) -> Result<()> {
        let (mut source, round) = source::open(&self.file, &self.keys)?;
        let dir = &config.node.data_dir;
        let mut contents = Contents::<&mut dyn Read>::open(&mut source)?;
        let links = links::store::stop_all(&mut contents.metadata);
        management::forget_follower(&mut contents.metadata);
        promotion::record(&mut contents.metadata, round.as_ref());
        let awaits_replicas = replicas::record(&mut contents.metadata, config, self.serve_alone);
        data_dir::act_as_owner(dir)?;
        let folder = fs::create_dir_all(dir).and_then(|()| File::open(dir));
        let folder = folder.with_context(|| format!("cannot create the data directory {}", dir.display()))?;
        let _lock = archive::Lock::take(&dir.join("restore.lock"))?
            .with_context(|| format!("another restore into {} is running", dir.display()))?;
        let partial = dir.join(PARTIAL);
        if data_dir::exists(&partial)? {
            fs::remove_dir_all(&partial).with_context(|| format!("cannot remove {}", partial.display()))?;
        }
        let totals =
            build(&partial, &mut contents, config, cluster).inspect_err(|_| drop(fs::remove_dir_all(&partial)))?;
        // Its data format may be old, but the cluster is new.
        cluster_secret::note_closed(dir)?;
        fs::rename(&partial, damage::store(dir))
            .and_then(|()| folder.sync_all())
            .context("cannot rename the restored store")?;
        print!("{}", super::describe(&contents, totals));
        if links > 0 {
            println!("Shovels and upstreams that are stopped until `quorate ctl links start`: {links}");
        }
        println!(
            "Restored into {}. Start node '{}'; other nodes join it with empty data directories.",
            dir.display(),
            config.node.name
        );
        if awaits_replicas {
            println!("Clients are let in when a second node has copied the data.");
        }
        Ok(())
    }
}

/// Keeps a node from founding an empty cluster in place of the one that was to be restored.
pub(crate) fn refuse_unfinished(dir: &Path) -> Result<()> {
    let partial = dir.join(PARTIAL);
    ensure!(
        !data_dir::exists(&partial)?,
        "a restore is running or was interrupted: complete `quorate restore`, or delete {}",
        partial.display()
    );
    Ok(())
}

fn build(
    path: &Path,
    contents: &mut Contents<&mut dyn Read>,
    config: &Config,
    cluster: &replication::Config,
) -> Result<Totals> {
    // The operation that fails reports it.
    let mut options = storage::Options::new(Arc::new(|_: &storage::Error| {}));
    options.memory_bytes = server::store_memory_bytes(config);
    options.keys = config.seal_keys()?;
    let store = RocksStore::open(path, options).with_context(|| format!("cannot create {}", path.display()))?;
    store.raise_format(contents.metadata.data_format().at_least(capabilities::DataFormat::PREVIOUS))?;
    let store: Arc<dyn LogStore> = store;
    Ok(restore::into_store(contents, cluster, &store)?)
}
