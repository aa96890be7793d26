//! The steps of a test run, and which of them run in parallel.

use std::{
    env,
    path::{Path, PathBuf},
    process::Command,
    thread,
};

use anyhow::Result;

use crate::{
    cargo, chart, faults, fuzz, image, install, lints, openstack, page, release,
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
/// Below the range of `links`, which can run beside it.
const GOLDEN_PORTS: u16 = 900;

/// The minimum number of test threads. Tests with several nodes mostly wait, so two threads do not keep two cores busy.
const TEST_THREADS_MIN: usize = 4;

/// The variable that lists the crates whose unit tests run.
const CHOSEN_PACKAGES: &str = "XTASK_PACKAGES";

/// The parts of conformance in the first level. They need Python, and `stock` uses the other languages that are installed.
const QUICK_PARTS: [&str; 5] = ["minority", "edges", "bad-input", "behaviours", "stock"];
/// The paths that decide how any step is run.
const TASK_INPUTS: [&str; 2] = ["crates/xtask", "Cargo.lock"];

/// The outputs of the builds, in their order. Each needs those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Built {
    Nothing,
    RocksDb,
    /// The unit tests, the simulation and the programs of `cluster-tests`.
    Tests,
    Broker,
    Packages,
}

/// A row of the final table.
pub(super) struct Step {
    pub(super) name: String,
    /// Set for builds, which also run whenever a chosen step needs their output.
    pub(super) is_build: bool,
    /// Set for steps without timeouts, which run at the lowest CPU priority.
    pub(super) is_background: bool,
    /// Set for the steps of the first level, which a contributor runs before each commit.
    pub(super) is_quick: bool,
    /// For a step that does not run the broker: all paths that it reads. It is skipped while they are unchanged.
    pub(super) inputs: Vec<&'static str>,
    /// Set for a step that does not see uncommitted changes.
    pub(super) tests_last_commit: bool,
    /// The last build that the step needs. For a build, that is itself.
    needs: Built,
    work: Work,
}

type Work = Box<dyn Fn(&Path) -> Result<()> + Sync>;

impl Step {
    pub(super) fn run(&self, root: &Path) -> Result<()> {
        (self.work)(root)
    }

    /// Returns the name of a file that belongs to this step, such as its log.
    pub(super) fn file_name(&self, extension: &str) -> String {
        let words: Vec<_> = self.name.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty()).collect();
        format!("{}.{extension}", words.join("-").to_lowercase())
    }

    fn in_background(self) -> Self {
        Step { is_background: true, ..self }
    }

    fn quick(self) -> Self {
        Step { is_quick: true, ..self }
    }

    fn reading(self, paths: &[&'static str]) -> Self {
        Step { inputs: [paths, &TASK_INPUTS].concat(), ..self }
    }

    fn needing(self, needs: Built) -> Self {
        Step { needs, ..self }
    }
}

/// Returns the stages of both levels, or with `is_full` those of a release. Unless `packages` is empty, only the unit tests of those
/// crates run.
pub(super) fn stages(is_full: bool, packages: &[String]) -> Vec<Stage> {
    let alone = |step| vec![vec![step]];
    let checks = [
        step("format", lints::check_format).quick(),
        step("tidy", tidy::check).quick(),
        step("Go lints", lints::check_go).reading(&[lints::NATS_LOAD]),
    ];
    let mut builds = vec![
        // First, so that the unit tests have started before the build takes cargo's lock.
        step("management UI", page::check).reading(&["crates/page"]).needing(Built::Nothing),
        build("build the broker", Built::Broker, |root| cargo::build_broker(root).map(drop)).in_background(),
    ];
    builds.extend(is_full.then(|| build("packages", Built::Packages, shipped::check_packages).in_background()));
    let packages = packages.to_vec();
    vec![
        vec![checks.into_iter().map(|step| step.needing(Built::Nothing)).collect()],
        alone(build("RocksDB", Built::RocksDb, rocksdb::ensure)),
        alone(build("build and lint the tests", Built::Tests, lints::check)),
        vec![
            vec![
                step("unit and property tests", move |root| unit_tests(root, &packages)).needing(Built::Tests).quick(),
            ],
            vec![step("simulation", |_| sim::ordinary_seeds()).needing(Built::Tests).in_background().quick()],
            builds,
        ],
        cluster_tests(is_full),
        if is_full { release_tests() } else { last_tests() },
    ]
}

/// Keeps the chosen steps, and the builds that they need.
pub(super) fn select(mut stages: Vec<Stage>, is_chosen: impl Fn(&Step) -> bool) -> Vec<Stage> {
    let chosen = stages.iter().flatten().flatten().filter(|step| is_chosen(step));
    let needed = chosen.map(|step| step.needs).max().unwrap_or(Built::Nothing);
    for stage in &mut stages {
        for lane in stage.iter_mut() {
            lane.retain(|step| is_chosen(step) || (step.is_build && step.needs <= needed));
        }
        stage.retain(|lane| !lane.is_empty());
    }
    stages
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
    let python_lints = step("Python lints", lints::check_python).reading(&lints::PYTHON_INPUTS);
    let mut senders = vec![python_lints.needing(Built::Nothing).quick(), part("senders", SENDER_PORTS)];
    senders.push(part("golden", GOLDEN_PORTS));
    // These four take their ports from one range.
    let protocols = ["links", "mqtt", "stomp", "zeromq"].map(|name| part(name, SENDER_PORTS));
    let tools = [
        part("tools", TOOL_PORTS),
        step("compatibility", |root| python(root, "compatibility", &["--port-offset", &TOOL_PORTS.to_string()]))
            .quick(),
    ];
    let rendering = step("chart: rendering", |root| chart::with_helm(root, &["render"]))
        .reading(&["helm", "cluster-tests/chart", "docs/reference", "crates/certs", "Cargo.toml", ".cargo"])
        .needing(Built::Tests);
    let last_release =
        step("build the last release", move |root| with_release(root, is_full, |_| Ok(()))).needing(Built::RocksDb);
    if !is_full {
        let partitions = step("faults: partitions and kills", faults::partitions_and_kills).quick();
        let faults = step("faults: the others", |root| {
            faults::test_shim(root).and_then(|()| faults::other_quick_scenarios(root))
        });
        return vec![
            clients,
            senders,
            protocols.into_iter().chain(tools).collect(),
            vec![partitions, faults, rendering],
            vec![last_release.in_background()],
        ];
    }
    clients.extend([part("power-loss", CLIENT_PORTS), rendering]);
    // The builds keep the CPU busy, so another lane would save no time.
    senders.extend(protocols);
    let openstack =
        step("OpenStack", |_| openstack::run_on(&shipped::debian_broker()?, openstack::OpenStackArgs::default()))
            .needing(Built::Packages);
    let computing = [
        last_release,
        step("dependencies", verify::dependencies).needing(Built::Nothing),
        step("rustdoc", verify::documentation).needing(Built::RocksDb),
        step("workflows", lints::check_workflows).needing(Built::Nothing),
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
    vec![vec![rolling_upgrade(false), pods, browser(false)], vec![special_seeds().in_background()]]
}

/// The last stage of a release: the tests with time bounds, and beside them those that only need the CPU.
fn release_tests() -> Stage {
    let timed = vec![
        rolling_upgrade(true),
        browser(true),
        step("chart: pods", |root| {
            with_release(root, true, |old| chart::with_helm(root, &["pods", "--old-binary", &old.to_string_lossy()]))
        }),
        step("chart: kubelet", |root| chart::on_kubelet(root, &shipped::debian_broker()?)).needing(Built::Packages),
        step("faults", |root| {
            faults::test_shim(root).and_then(|()| with_release(root, true, |old| faults::full(root, old)))
        }),
        step("manual: shell blocks", shell_blocks),
        step("containers", |root| image::try_out(root, &shipped::debian_broker()?)).needing(Built::Packages),
        step("installers", shipped::check_installers).needing(Built::Packages),
    ];
    let computing = [
        special_seeds(),
        step("optimised simulation", sim::full).needing(Built::RocksDb),
        step("queue index at full size", |root| {
            let mut tests = cargo::for_tests(root, "test")?;
            shell::run(tests.args(["--lib", "scaling::index"]).env("QUORATE_FULL_SIZES", "1"))
        })
        .needing(Built::Tests),
        step("release files", release::check).needing(Built::Packages),
        step("libFuzzer", fuzz::bounded).needing(Built::Tests),
        Step { tests_last_commit: true, ..step("cargo install --git", shipped::check_cargo_install) }
            .needing(Built::RocksDb),
    ];
    vec![timed, computing.into_iter().map(Step::in_background).collect()]
}

fn rolling_upgrade(is_full: bool) -> Step {
    step("rolling upgrade", move |root| with_release(root, is_full, |old| faults::upgrade(root, old)))
}

/// These tests have timeouts, and Chromium needs most of a core, so only background steps may run beside them.
fn browser(is_full: bool) -> Step {
    step("management UI in a browser", move |root| page::browser(root, is_full))
}

fn special_seeds() -> Step {
    step("simulation: special seeds", sim::special_seeds).needing(Built::Tests)
}

/// Makes a step that needs the broker.
fn step(name: &str, work: impl Fn(&Path) -> Result<()> + Sync + 'static) -> Step {
    Step {
        name: name.to_owned(),
        is_build: false,
        is_background: false,
        is_quick: false,
        inputs: Vec::new(),
        tests_last_commit: false,
        needs: Built::Broker,
        work: Box::new(work),
    }
}

fn build(name: &str, output: Built, work: fn(&Path) -> Result<()>) -> Step {
    Step { is_build: true, ..step(name, work) }.needing(output)
}

fn unit_tests(root: &Path, packages: &[String]) -> Result<()> {
    let mut cargo = cargo::for_tests(root, "test")?;
    if env::var_os("RUST_TEST_THREADS").is_none() {
        let cores = thread::available_parallelism().map_or(1, usize::from);
        cargo.env("RUST_TEST_THREADS", cores.max(TEST_THREADS_MIN).to_string());
    }
    if !packages.is_empty() {
        // With `--package`, third-party crates would get other features and be compiled again. So cargo starts the tests of
        // all crates, through a runner that skips the others.
        let script = format!(r#"case " ${CHOSEN_PACKAGES} " in *" $CARGO_PKG_NAME "*) exec "$0" "$@";; esac"#);
        cargo.args(["--tests", "--config", &format!("target.'cfg(all())'.runner=['sh', '-c', '{script}']")]);
        cargo.env(CHOSEN_PACKAGES, packages.join(" "));
    }
    shell::run(cargo.arg("--no-fail-fast"))
}

/// A release tests the static binary that users get.
fn conformance_part(name: &'static str, port_offset: u16, is_full: bool) -> Step {
    let part = step(&format!("conformance: {name}"), move |root| {
        let broker = if is_full { shipped::debian_broker() } else { cargo::binary(cargo::BROKER) }?;
        let mut command = Command::new(cargo::binary("conformance")?);
        command.current_dir(root).arg("--broker").arg(broker);
        command.args(["--only", name, "--port-offset", &port_offset.to_string()]);
        shell::run(command.args((!is_full).then_some("--quick")))
    });
    let part = Step { is_quick: QUICK_PARTS.contains(&name), ..part };
    part.needing(if is_full { Built::Packages } else { Built::Broker })
}

/// Runs the manual's commands. One page bridges a Mosquitto broker, and reports a skipped test without it.
fn shell_blocks(root: &Path) -> Result<()> {
    let mut path: Vec<_> = env::split_paths(&env::var_os("PATH").unwrap_or_default()).collect();
    for (package, programs) in [("mosquitto", "usr/sbin"), ("mosquitto-clients", "usr/bin")] {
        match install::unpack_with_libraries(package) {
            Ok(folder) => path.push(folder.join(programs)),
            Err(error) => println!("{package} cannot be installed: {error:#}"),
        }
    }
    run_python(Command::new("python3").env("PATH", env::join_paths(path)?), root, "manual", &[])
}

/// Runs a Python program of `cluster-tests` on the broker.
fn python(root: &Path, program: &str, args: &[&str]) -> Result<()> {
    run_python(&mut Command::new("python3"), root, program, args)
}

fn run_python(python: &mut Command, root: &Path, program: &str, args: &[&str]) -> Result<()> {
    if shell::which("python3").is_none() {
        println!("skipped: no python3");
        return Ok(());
    }
    python.current_dir(root).arg("-B").arg(Path::new("cluster-tests").join(program));
    shell::run(python.arg("--broker").arg(cargo::binary(cargo::BROKER)?).args(args))
}

fn with_release(root: &Path, is_full: bool, work: impl FnOnce(PathBuf) -> Result<()>) -> Result<()> {
    let build = if is_full { Build::Optimised } else { Build::Unoptimised };
    released::broker(root, released::LAST, build)?.map_or(Ok(()), work)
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
        let (usual, full) = (stages(false, &[]), stages(true, &[]));
        let all: BTreeSet<_> = names(&full).into_iter().collect();
        assert_eq!(all.len(), names(&full).len());
        assert!(names(&usual).iter().all(|name| all.contains(name) || name.starts_with("faults: ")));
        assert!(all.contains("faults"));
    }

    #[test]
    fn the_first_level_builds_no_release() {
        let quick = select(stages(false, &[]), |step| step.is_quick);
        let names = names(&quick);
        assert!(names.contains(&"compatibility") && names.contains(&"build and lint the tests"), "{names:?}");
        assert!(!names.contains(&"build the last release") && !names.contains(&"rolling upgrade"), "{names:?}");
    }

    #[test]
    fn a_step_with_inputs_does_not_run_the_broker_and_its_inputs_exist() {
        let root = crate::paths::root().unwrap();
        for step in stages(true, &[]).iter().flatten().flatten().filter(|step| !step.inputs.is_empty()) {
            assert!(step.needs < Built::Broker, "{}", step.name);
            assert!(step.inputs.iter().all(|path| root.join(path).exists()), "{}", step.name);
        }
    }

    #[test]
    fn only_background_steps_run_beside_those_with_time_bounds() {
        for stage in [false, true].into_iter().flat_map(|is_full| stages(is_full, &[])) {
            let busy_lanes = stage.iter().filter(|lane| lane.iter().any(|step| !step.is_background)).count();
            for step in stage.iter().flatten() {
                let has_time_bounds = step.name == browser(false).name || step.name == "chart: pods";
                assert!(
                    !has_time_bounds || busy_lanes == 1,
                    "{} is in a stage with {busy_lanes} busy lanes",
                    step.name
                );
            }
        }
    }

    #[test]
    fn a_chosen_step_runs_after_the_builds_that_it_needs() {
        let with = |is_full, name: &str| names(&select(stages(is_full, &[]), |step| step.name == name)).join(", ");
        assert_eq!(with(false, "format"), "format");
        assert_eq!(with(false, "simulation"), "RocksDB, build and lint the tests, simulation");
        let builds = "RocksDB, build and lint the tests, build the broker";
        assert_eq!(with(false, "conformance: edges"), format!("{builds}, conformance: edges"));
        assert_eq!(with(true, "conformance: edges"), format!("{builds}, packages, conformance: edges"));
    }
}
