//! Runs some loads on references besides the other broker: the floor, and NATS JetStream.

use std::{fs, path::PathBuf, time::Duration};

use anyhow::Result;

use super::{
    Series, floor,
    nats::{self, Nats},
    work::Reference,
};

/// Runs the references of loads.
pub(super) struct References {
    folder: PathBuf,
    nats: Option<Nats>,
}

impl References {
    /// Installs what these loads need, as far as possible. The references keep their data in `folder`.
    pub(super) fn prepare(folder: PathBuf, series: &[Series]) -> Self {
        let is_needed = series.iter().any(|one| !one.work.references.is_empty());
        let install = || Nats::install().inspect_err(|error| println!("skipped: NATS needs Go 1.27: {error:#}")).ok();
        References { folder, nats: is_needed.then(install).flatten() }
    }

    /// Runs one round of a load's references. A failure is reported, and does not end the benchmark.
    pub(super) fn measure(&self, one: &mut Series, seconds: u32) -> Result<()> {
        for reference in one.work.references {
            // An interrupted run may have left its data.
            fs::remove_dir_all(&self.folder).ok();
            fs::create_dir_all(&self.folder)?;
            let (name, outcome) = match (reference, &self.nats) {
                (Reference::Floor, _) => {
                    ("Floor".to_owned(), floor::measure(&self.folder, Duration::from_secs(seconds.into())))
                }
                (Reference::Nats { window }, Some(server)) => {
                    (format!("NATS {}", nats::VERSION), server.measure(&self.folder, *window, seconds))
                }
                (Reference::Nats { .. }, None) => continue,
            };
            fs::remove_dir_all(&self.folder)?;
            match outcome {
                Ok(outcome) => {
                    println!("  {name}: {outcome}");
                    one.references.entry(name).or_default().push(outcome);
                }
                Err(error) => println!("  {name}: {error:#}"),
            }
        }
        Ok(())
    }
}
