//! Where the binary comes from, as the labels of an image and the headers of packages say it.

use std::path::PathBuf;

/// The version, the commit and its time.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Origin {
    /// Version of the image or package
    #[arg(long, default_value = env!("CARGO_PKG_VERSION"))]
    pub(crate) version: String,
    /// The commit that the binary was built from
    #[arg(long, default_value = "")]
    pub(crate) revision: String,
    /// When that commit was made, in seconds since 1970; it is the date of everything, so that the same input gives the same bytes
    #[arg(long, default_value_t = 0)]
    pub(crate) epoch: u32,
    /// The static binary
    #[arg(long)]
    pub(crate) binary: PathBuf,
    /// The processor that the binary is for, as in `uname -m`
    #[arg(long, default_value = "x86_64")]
    pub(crate) arch: String,
    /// The folder to write to
    #[arg(long)]
    pub(crate) to: PathBuf,
}

/// What the project is, in one line.
pub(crate) const SUMMARY: &str = "Clustered message broker for AMQP, MQTT and STOMP";
/// The license of everything in it.
pub(crate) const LICENSE: &str = env!("CARGO_PKG_LICENSE");
/// Who makes the packages. The same stands in this crate's manifest.
pub(crate) const MAINTAINER: &str = "Quorate maintainers <packages@quorate.example>";
