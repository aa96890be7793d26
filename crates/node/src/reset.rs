//! `quorate reset`: lets a stopped node start anew.
#![expect(clippy::print_stdout, reason = "a command line tool")]

use std::{fs, process::ExitCode};

use anyhow::Context;
use storage::damage;

use crate::{
    config::Config,
    data_dir,
    keys::Flags,
    predecessor::{self, Held},
    state_dir::StateDir,
};

/// Forgets the node's cluster, and moves its store aside. The secret stays, so that the same machines can found a new cluster.
pub(crate) fn main(flags: &Flags) -> anyhow::Result<ExitCode> {
    let config = Config::load(flags)?;
    let (dir, state) = (&config.node.data_dir, StateDir::find(&config.node)?);
    let shown = dir.display();
    if data_dir::has_store(dir)? {
        // Only that thread acts as the owner: root's own state directory may be closed to that user.
        let set_aside = || {
            data_dir::act_as_owner(dir)?;
            predecessor::wait(&[Held::Store(dir.clone())], |what| println!("{what}"))?;
            let aside = damage::set_aside(dir, true)?;
            // Under that name it would be reported as damaged.
            let kept = aside.with_extension(format!("reset-{}", replication::clock::now().0));
            fs::rename(&aside, &kept).with_context(|| format!("cannot rename {}", aside.display()))?;
            anyhow::Ok(kept)
        };
        let kept = std::thread::scope(|scope| scope.spawn(set_aside).join())
            .unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
        println!("The node's data is now in {}: delete it when you no longer need it.", kept.display());
    }
    if state.forget_record()? {
        println!("The node with the data directory {shown} has forgotten its cluster, and starts as a new node.");
    } else {
        println!(
            "{} records no cluster for the data directory {shown}. If the node runs as another user, run this as that user too.",
            state.path().display()
        );
    }
    if !config.cluster.id.is_empty() {
        println!("To found a new cluster, also remove the setting cluster.id.");
    }
    Ok(ExitCode::SUCCESS)
}
