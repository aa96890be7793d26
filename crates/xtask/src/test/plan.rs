//! The steps of a test run, and which of them run in parallel.

use std::{
    env,
    path::{Path, PathBuf},
    process::Command,
    thread,
};

use anyhow::{Result, ensure};

use crate::{
    cargo, chart, faults, fuzz, lints, openstack, page,
    released::{self, Build},
    rocksdb, shell, shipped, sim, tidy, verify,
};

/// Steps that run one after the other.
pub(super) type Lane = Vec<Step>;
/// Lanes that run in parallel. The next stage begins when all have ended.
pub(super) type Stage = Vec<Lane>;

/// The port offsets of the lanes that run parts of conformance.
const CLIENT_PORTS: u16 = 1000;
const SENDER_PORTS: u16 = 1100;
const TOOL_PORTS: u16 = 1200;

/// The minimum number of test threads. Tests with several nodes mostly wait, so two threads do not keep two cores busy.
const TEST_THREADS_MIN: usize = 4;

/// A row of the final table.
pub(super) struct Step {
    pub(super) name: String,
    /// Set for builds, which `--only` runs too because later steps use their output.
    pub(super) is_build: bool,
    /// Set for steps without timeouts, which run at the lowest CPU priority.
    pub(super) is_background: bool,
    work: Work,
}

type Work = Box<dyn Fn(&Path) -> Result<()> + Sync>;

impl Step {
    pub(super) fn run(&self, root: &Path) -> Result<()> {
        (self.work)(root)
    }

    fn in_background(self) -> Self {
        Step { is_background: true, ..self }
    }
}

/// Returns the stages of a run, with `is_full` those of a release.
pub(super) fn stages(is_full: bool) -> Vec<Stage> {
    let alone = |step| vec![vec![step]];
    let mut builds = vec![
        // First, so that the unit tests have started before the build takes cargo's lock.
        step("management UI", page::check),
        build("build the broker", |root| cargo::build_broker(root).map(drop)).in_background(),
    ];
    builds.extend(is_full.then(|| build("packages", shipped::check_packages).in_background()));
    vec![
        vec![vec![step("format", lints::check_format), step("tidy", tidy::check), step("Go lints", lints::check_go)]],
        alone(build("RocksDB", rocksdb::ensure)),
        alone(build("build and lint the tests", lints::check)),
        vec![
            vec![step("unit and property tests", unit_tests)],
            vec![step("simulation", |_| sim::ordinary_seeds()).in_background()],
            builds,
        ],
        cluster_tests(is_full),
        if is_full { release_tests() } else { last_tests() },
    ]
}

/// Keeps the builds and the steps whose name contains one of `texts`; all steps if there are no texts.
pub(super) fn select(mut stages: Vec<Stage>, texts: &[String]) -> Result<Vec<Stage>> {
    for text in texts {
        let is_known = stages.iter().flatten().flatten().any(|step| step.name.contains(text));
        ensure!(is_known, "no step has \"{text}\" in its name; docs/dev/TESTING.md lists them");
    }
    let is_chosen =
        |step: &Step| texts.is_empty() || step.is_build || texts.iter().any(|text| step.name.contains(text));
    stages.iter_mut().flatten().for_each(|lane| lane.retain(is_chosen));
    stages.iter_mut().for_each(|stage| stage.retain(|lane| !lane.is_empty()));
    Ok(stages)
}

/// The tests against real nodes, which mostly wait, and beside them steps that only need the CPU. Parts of conformance
/// that share a cache folder share a lane.
fn cluster_tests(is_full: bool) -> Stage {
    let part = |name, ports| conformance_part(name, ports, is_full);
    let examples = step("manual: client examples", |root| python(root, "manual", &["--examples"]));
    // The parts that mostly wait come first, while a new machine is busy installing what the other lanes need.
    let light = ["minority", "edges", "bad-input", "behaviours", "conversions", "stock", "suites", "secure", "amqp10"];
    let demanding = ["ordinary", "adversarial", "life"];
    let mut clients: Lane =
        light.into_iter().chain(demanding).map(|name| part(name, CLIENT_PORTS)).chain([examples]).collect();
    let mut senders = vec![part("senders", SENDER_PORTS)];
    // These four take their ports from one range.
    let protocols = ["links", "mqtt", "stomp", "zeromq"].map(|name| part(name, SENDER_PORTS));
    let tools = [
        part("tools", TOOL_PORTS),
        step("compatibility", |root| python(root, "compatibility", &["--port-offset", &TOOL_PORTS.to_string()])),
    ];
    let rendering = step("chart: rendering", |root| chart::with_helm(root, &["render"]));
    let last_release = step("build the last release", move |root| with_release(root, is_full, |_| Ok(())));
    if !is_full {
        let faults = step("faults", |root| faults::test_shim(root).and_then(|()| faults::bounded()));
        return vec![
            clients,
            senders,
            protocols.into_iter().chain(tools).collect(),
            vec![faults, rendering],
            vec![last_release.in_background()],
        ];
    }
    clients.extend([part("power-loss", CLIENT_PORTS), rendering]);
    // The builds keep the CPU busy, so another lane would save no time.
    senders.extend(protocols);
    let openstack =
        step("OpenStack", |_| openstack::run_on(&shipped::debian_broker()?, openstack::OpenStackArgs::default()));
    let computing = [
        last_release,
        step("build the first release", |root| released::first_broker(root).map(drop)),
        step("dependencies", verify::dependencies),
        step("rustdoc", verify::documentation),
        step("Rust API", released::check_rust_api),
    ];
    vec![
        clients,
        senders,
        [openstack].into_iter().chain(tools).collect(),
        computing.into_iter().map(Step::in_background).collect(),
    ]
}

/// The last stage of a usual run. Its cluster tests leave one core idle, which the simulation uses.
fn last_tests() -> Stage {
    let pods = step("chart: pods", |root| chart::with_helm(root, &["pods", "--quick"]));
    vec![vec![rolling_upgrade(false), pods, browser()], vec![special_seeds().in_background()]]
}

/// The last stage of a release: the tests with time bounds, and beside them those that only need the CPU.
fn release_tests() -> Stage {
    let timed = vec![
        rolling_upgrade(true),
        browser(),
        step("chart: pods", |root| {
            with_release(root, true, |old| chart::with_helm(root, &["pods", "--old-binary", &old.to_string_lossy()]))
        }),
        step("faults", |root| {
            faults::test_shim(root).and_then(|()| with_release(root, true, |old| faults::full(root, old)))
        }),
        step("manual: shell blocks", |root| python(root, "manual", &[])),
    ];
    let computing = [
        special_seeds(),
        step("optimised simulation", sim::full),
        step("libFuzzer", fuzz::bounded),
        step("cargo install --git", shipped::check_cargo_install),
    ];
    vec![timed, computing.into_iter().map(Step::in_background).collect()]
}

fn rolling_upgrade(is_full: bool) -> Step {
    step("rolling upgrade", move |root| with_release(root, is_full, |old| faults::upgrade(root, old)))
}

/// These tests have a time limit, and Chromium needs most of a core, so only background steps may run beside them.
fn browser() -> Step {
    step("management UI in a browser", page::browser)
}

fn special_seeds() -> Step {
    step("simulation: special seeds", sim::special_seeds)
}

fn step(name: &str, work: impl Fn(&Path) -> Result<()> + Sync + 'static) -> Step {
    Step { name: name.to_owned(), is_build: false, is_background: false, work: Box::new(work) }
}

fn build(name: &str, work: fn(&Path) -> Result<()>) -> Step {
    Step { is_build: true, ..step(name, work) }
}

fn unit_tests(root: &Path) -> Result<()> {
    let mut cargo = cargo::for_tests(root, "test")?;
    if env::var_os("RUST_TEST_THREADS").is_none() {
        let cores = thread::available_parallelism().map_or(1, usize::from);
        cargo.env("RUST_TEST_THREADS", cores.max(TEST_THREADS_MIN).to_string());
    }
    shell::run(cargo.arg("--no-fail-fast"))
}

/// A release tests the static binary that users get.
fn conformance_part(name: &'static str, port_offset: u16, is_full: bool) -> Step {
    step(&format!("conformance: {name}"), move |root| {
        let broker = if is_full { shipped::debian_broker() } else { cargo::binary(cargo::BROKER) }?;
        let mut command = Command::new(cargo::binary("conformance")?);
        command.current_dir(root).arg("--broker").arg(broker);
        command.args(["--only", name, "--port-offset", &port_offset.to_string()]);
        shell::run(command.args((!is_full).then_some("--quick")))
    })
}

/// Runs a Python program of `cluster-tests` on the broker.
fn python(root: &Path, program: &str, args: &[&str]) -> Result<()> {
    if shell::which("python3").is_none() {
        println!("skipped: no python3");
        return Ok(());
    }
    let mut python = Command::new("python3");
    python.current_dir(root).arg("-B").arg(Path::new("cluster-tests").join(program));
    shell::run(python.arg("--broker").arg(cargo::binary(cargo::BROKER)?).args(args))
}

fn with_release(root: &Path, is_full: bool, work: impl FnOnce(PathBuf) -> Result<()>) -> Result<()> {
    let build = if is_full { Build::Optimised } else { Build::Unoptimised };
    released::broker(root, build)?.map_or(Ok(()), work)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn names(stages: &[Stage]) -> Vec<&str> {
        stages.iter().flatten().flatten().map(|step| &*step.name).collect()
    }

    #[test]
    fn a_full_run_has_all_steps_of_a_usual_one_and_no_name_twice() {
        let (usual, full) = (stages(false), stages(true));
        let all: BTreeSet<_> = names(&full).into_iter().collect();
        assert_eq!(all.len(), names(&full).len());
        assert!(names(&usual).iter().all(|name| all.contains(name)));
    }

    #[test]
    fn only_background_steps_run_beside_those_with_time_bounds() {
        for stage in [false, true].into_iter().flat_map(stages) {
            let busy_lanes = stage.iter().filter(|lane| lane.iter().any(|step| !step.is_background)).count();
            for step in stage.iter().flatten() {
                let has_time_bounds = step.name == browser().name || step.name == "chart: pods";
                assert!(
                    !has_time_bounds || busy_lanes == 1,
                    "{} is in a stage with {busy_lanes} busy lanes",
                    step.name
                );
            }
        }
    }

    #[test]
    fn chosen_steps_run_after_the_builds_and_an_unknown_name_is_refused() {
        let chosen = select(stages(false), &["edges".to_owned()]).unwrap();
        assert_eq!(names(&chosen), ["RocksDB", "build and lint the tests", "build the broker", "conformance: edges"]);
        assert!(select(stages(false), &["libFuzzer".to_owned()]).is_err());
    }
}
