//! `cargo xtask`: reads the command line and runs one task.
#![expect(clippy::print_stderr, reason = "a command line tool")]

use std::process::ExitCode;

use clap::Parser;
use xtask::{
    bench, chart, cluster, demo, docs, faults, fix, fuzz, image, onto_path, openstack, package, release, sim, test,
    tidy, verify,
};

/// Quorate's tasks
#[derive(Debug, Parser)]
#[command(name = "cargo xtask", disable_help_subcommand = true)]
enum Task {
    /// A three-node cluster on this machine
    #[command(subcommand)]
    Cluster(cluster::ClusterCommand),
    /// Builds the broker and puts it onto the PATH
    Install(onto_path::InstallArgs),
    /// A container image with a static binary, without a container engine
    Image(image::ImageArgs),
    /// Packages with a static binary: .deb, .rpm and an archive
    Package(package::PackageArgs),
    /// Everything that a release publishes, with checksums, a bill of materials and notes
    Release(release::ReleaseArgs),
    /// Everything a change must pass; with --full, everything a release must pass
    Test(test::TestArgs),
    /// For a given time, the tests that a release has no room for, with new seeds; a later run continues
    Long(test::long::LongArgs),
    /// Formatting, lints, tidiness, documentation; changes nothing
    Verify,
    /// Writes generated code, formats, applies what clippy suggests
    Fix,
    /// Writes the tables of the reference that are made of the code
    Docs,
    /// What no other tool checks: layers, headers, names, logs, decisions
    Tidy,
    /// A stock client, a killed leader, nothing lost
    Demo(demo::DemoArgs),
    /// Standard works on a cluster of its own, and on another broker in turn
    Bench(bench::BenchArgs),
    /// oslo.messaging's simulator and a small cloud from PyPI, while nodes are killed
    Openstack(openstack::OpenStackArgs),
    /// Faults of networks, disks and processes under load, on clusters of their own
    Faults(faults::FaultsArgs),
    /// Weeks of churn on three nodes with a fast clock; fails if anything grows
    Soak(xtask::soak::SoakArgs),
    /// Operations on three nodes with a million bindings and ten million messages; fails if one holds up others
    Size(xtask::soak::SizeArgs),
    /// Nodes, clients, a network and disks that fail, all from one seed
    Sim(sim::SimArgs),
    /// The Helm chart: what it renders, and its pods as processes of this machine
    Chart(chart::ChartArgs),
    /// Runs libFuzzer on everything that reads foreign bytes
    Fuzz(fuzz::FuzzArgs),
}

fn main() -> ExitCode {
    let result = match Task::parse() {
        Task::Cluster(command) => cluster::run(command),
        Task::Install(args) => onto_path::run(args),
        Task::Image(args) => image::run(&args),
        Task::Package(args) => package::run(&args),
        Task::Release(args) => release::run(&args),
        Task::Test(args) => test::run(&args),
        Task::Long(args) => test::long::run(&args),
        Task::Verify => verify::run(),
        Task::Fix => fix::run(),
        Task::Docs => docs::run(),
        Task::Tidy => tidy::run(),
        Task::Demo(args) => demo::run(args),
        Task::Bench(args) => bench::run(&args),
        Task::Openstack(args) => openstack::run(args),
        Task::Faults(args) => faults::run(&args),
        Task::Soak(args) => xtask::soak::run(&args),
        Task::Size(args) => xtask::soak::run_size(&args),
        Task::Sim(args) => sim::run(&args),
        Task::Chart(args) => chart::run(&args),
        Task::Fuzz(args) => fuzz::run(&args),
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("\nerror: {error:#}");
            ExitCode::FAILURE
        }
    }
}
