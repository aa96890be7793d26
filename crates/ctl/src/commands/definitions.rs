//! `quorate ctl definitions`: exports and imports definitions.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result};
use clap::Subcommand;

use super::lists::within;
use crate::{client::Client, private_file};

#[derive(Clone, Debug, Subcommand)]
pub(crate) enum Definitions {
    /// Writes definitions to a file, or to standard output
    Export {
        /// The JSON file
        file: Option<PathBuf>,
        /// Export only this virtual host
        #[arg(long, short = 'p')]
        vhost: Option<String>,
    },
    /// Imports definitions from a file, which may be a RabbitMQ export
    Import {
        /// The JSON file
        file: PathBuf,
        /// Import into this virtual host, ignoring the virtual hosts named in the file
        #[arg(long, short = 'p')]
        vhost: Option<String>,
        /// Do not start the shovels and federation upstreams in the file
        #[arg(long)]
        stop_links: bool,
    },
}

pub(super) fn act(client: &Client, command: &Definitions) -> Result<String> {
    match command {
        Definitions::Export { file, vhost } => {
            let text = serde_json::to_string_pretty(&client.get(&within("definitions", vhost.as_deref()))?)? + "\n";
            match file.as_deref() {
                None => Ok(text),
                Some(file) if file == Path::new("-") => Ok(text),
                Some(file) => {
                    private_file::write(file, &text).with_context(|| format!("cannot write {}", file.display()))?;
                    Ok(String::new())
                }
            }
        }
        Definitions::Import { file, vhost, stop_links } => {
            let content = fs::read(file).with_context(|| format!("cannot read {}", file.display()))?;
            let query = if *stop_links { "?links=stopped" } else { "" };
            client.post_file(&(within("definitions", vhost.as_deref()) + query), &content)?;
            Ok(String::new())
        }
    }
}
