//! The steps of the two levels and of the release gate.

use std::{
    env,
    path::{Path, PathBuf},
    process::Command,
    thread,
};

use anyhow::Result;

use super::step::{Kind, Step};
use crate::{
    cargo, chart, conformance, faults, image, install, lints, openstack, page, release,
    released::{self, Build},
    rocksdb, shell, shipped, sim, tidy,
};

/// The builds, for which other steps wait.
pub(super) const ROCKSDB: &str = "RocksDB";
pub(super) const TESTS: &str = "build and lint the tests";
pub(super) const BROKER: &str = "build the broker";
const LAST_RELEASE: &str = "build the last release";
pub(super) const ROCKSDB_SOURCE: &str = "RocksDB from source";
const STATIC_BROKER: &str = "build the static broker";
const PACKAGES: &str = "packages";

/// What steps hold. Each build in the profiles `dev` and `test` puts its own broker at `debug/quorate`, where unit tests run it.
pub(super) const DEBUG_FOLDER: &str = "the target folder";
const STOCK_CLIENTS: &str = "the caches of the stock clients";
const PYTHON_CLIENT: &str = "the environment of clients/python";
const CHART_CLIENT: &str = "the environment of the chart's clients";

/// The pages that several steps compare with the product.
const METRICS: &str = "docs/reference/metrics.md";
const ROUTES: &str = "docs/reference/appendix-routes.md";
const OPENSTACK: &str = "docs/how-to/run-openstack.md";
const MANUAL: [&str; 4] = ["docs/tutorials/", "docs/how-to/", "docs/explanation/", "docs/reference/"];

/// The minimum number of test threads. Tests with several nodes mostly wait, so two threads do not keep two cores busy.
const TEST_THREADS_MIN: usize = 4;
/// The variable that lists the crates whose unit tests run.
const CHOSEN_PACKAGES: &str = "XTASK_PACKAGES";
/// The number of steps over which the gate spreads the slow fault scenarios.
const FAULT_SHARDS: u8 = 4;

/// Returns the steps of both levels, or with `is_full` those of a release. Unless `packages` is empty, only the unit tests of those
/// crates run.
pub(super) fn steps(is_full: bool, packages: &[String]) -> Vec<Step> {
    let mut steps = checks();
    steps.extend(builds());
    if is_full {
        steps.extend(shipped_builds());
    }
    steps.extend(without_nodes(packages.to_vec()));
    steps.extend(conformance_parts(is_full));
    steps.extend(with_nodes(is_full));
    if is_full {
        steps.extend(slow_tests());
        steps.extend(package_tests());
    }
    steps
}

fn checks() -> Vec<Step> {
    vec![
        Step::new("format", Kind::Waits(1), lints::check_format).quick(),
        Step::new("tidy", Kind::Waits(1), tidy::check).reading(&[""]).quick(),
        Step::new("Go lints", Kind::Computes, lints::check_go).reading_only(&[lints::NATS_LOAD]),
        Step::new("Python lints", Kind::Waits(1), lints::check_python)
            .reading_only(&lints::PYTHON_INPUTS)
            .holding(PYTHON_CLIENT)
            .quick(),
        Step::new("management UI", Kind::Waits(2), page::check).reading_only(&["crates/page"]),
    ]
}

/// Returns the builds of the tests and of the broker that they run.
pub(super) fn builds() -> [Step; 4] {
    [
        Step::new(ROCKSDB, Kind::Build, rocksdb::ensure),
        Step::new(TESTS, Kind::Build, lints::check).after(&[ROCKSDB, "format", "tidy"]).holding(DEBUG_FOLDER),
        Step::new(BROKER, Kind::Build, |root| cargo::build_broker(root).map(drop))
            .after(&[TESTS])
            .holding(DEBUG_FOLDER),
        Step::new(LAST_RELEASE, Kind::Build, |root| with_release(root, |_| Ok(())))
            .after(&[TESTS])
            .holding(DEBUG_FOLDER),
    ]
}

pub(super) fn rocksdb_from_source() -> Step {
    Step::new(ROCKSDB_SOURCE, Kind::Build, |root| rocksdb::compile(root, env::consts::ARCH)).after(&[ROCKSDB])
}

/// The static broker is only lightly optimised here. `cargo xtask release` tests the binary that users get.
fn shipped_builds() -> [Step; 3] {
    [
        rocksdb_from_source(),
        Step::new(STATIC_BROKER, Kind::Build, |root| {
            image::static_binary(root, env::consts::ARCH, image::Optimisation::Light).map(drop)
        })
        .after(&[ROCKSDB_SOURCE, "format", "tidy"]),
        Step::new(PACKAGES, Kind::Build, shipped::check_packages).after(&[STATIC_BROKER, TESTS]),
    ]
}

fn without_nodes(packages: Vec<String>) -> Vec<Step> {
    vec![
        Step::new("unit and property tests", Kind::Waits(3), move |root| shell::run(&mut unit_tests(root, &packages)?))
            .after(&[TESTS])
            .holding(DEBUG_FOLDER)
            .reading(&[
                "docs/reference/",
                "docs/how-to/monitor.md",
                "docs/dev/AMQP-CONFORMANCE.md",
                "docs/dev/details/",
            ])
            .quick(),
        Step::new("simulation", Kind::Computes, |_| sim::ordinary_seeds()).after(&[TESTS]).quick(),
        Step::new("simulation: named seeds", Kind::Computes, |_| sim::named_seeds()).after(&[TESTS]),
        Step::new("simulation: injected bugs", Kind::Computes, |_| sim::injected_bugs()).after(&[TESTS]),
        Step::new("chart: rendering", Kind::Waits(1), |root| chart::with_helm(root, &["render"]))
            .after(&[TESTS])
            .reading_only(&["helm", "cluster-tests/chart", "docs/reference", "crates/certs", "Cargo.toml", ".cargo"])
            .reading(&["helm", "docs/reference/"]),
    ]
}

fn conformance_parts(is_full: bool) -> Vec<Step> {
    let part = |name: &'static str| {
        let step = on_broker(&format!("conformance: {name}"), 1, move |root| {
            conformance::run(root, &cargo::binary(cargo::BROKER)?, name, true)
        });
        if conformance::FIRST_LEVEL.contains(&name) { step.quick() } else { step }
    };
    let with_slow = |name: &'static str, slots| {
        let all = move |root: &Path| conformance::run(root, &cargo::binary(cargo::BROKER)?, name, false);
        if is_full { on_broker(&format!("conformance: {name} (all)"), slots, all) } else { part(name) }
    };
    // Stored data must open with the RocksDB that users get.
    let golden =
        on_package("conformance: golden (all)", 2, |root, broker| conformance::run(root, broker, "golden", false));
    let plain = ["minority", "edges", "bad-input", "conversions", "amqp10", "ordinary", "adversarial", "life"];
    let mut steps = Vec::from(plain.map(part));
    steps.extend([
        part("behaviours").holding(STOCK_CLIENTS).reading(&[METRICS]),
        part("stock").holding(STOCK_CLIENTS),
        part("secure").holding(STOCK_CLIENTS).reading(&[ROUTES]),
        with_slow("suites", 1).holding(STOCK_CLIENTS),
        with_slow("senders", 1).holding(PYTHON_CLIENT).reading(&[OPENSTACK]),
        part("links").reading(&[OPENSTACK, ROUTES]),
        with_slow("mqtt", 1),
        with_slow("stomp", 1),
        with_slow("zeromq", 1),
        with_slow("tools", 1),
        if is_full { golden } else { part("golden") },
    ]);
    steps
}

fn with_nodes(is_full: bool) -> Vec<Step> {
    let browser = if is_full { "management UI in a browser (all)" } else { "management UI in a browser" };
    vec![
        on_broker("compatibility", 1, |root| python(&mut Command::new("python3"), root, "compatibility", &[]))
            .reading(&["docs/CHANGELOG.md", METRICS])
            .quick(),
        on_broker("manual: client examples", 1, |root| {
            python(&mut Command::new("python3"), root, "manual", &["--examples"])
        })
        .holding(STOCK_CLIENTS)
        .reading(&MANUAL),
        on_broker("faults: partitions and kills", 1, faults::partitions_and_kills).quick(),
        on_broker("faults: the others", 1, faults::other_quick_scenarios),
        on_broker("faults: repair sweep", 1, |root| faults::sweep_repairs(root, true)),
        on_broker("rolling upgrade", 2, |root| with_release(root, |old| faults::upgrade(root, old)))
            .after(&[LAST_RELEASE]),
        // Chromium needs most of a core.
        on_broker(browser, 3, move |root| page::browser(root, is_full))
            .after(&["management UI"])
            .reading(&["docs/how-to/set-up-single-sign-on.md"]),
        Step::new("chart: pods", Kind::Timed, |root| chart::with_helm(root, &["pods", "--quick"])).after(&[BROKER]),
    ]
}

/// The steps of the gate that run the development build.
fn slow_tests() -> Vec<Step> {
    let scenarios = (1..=FAULT_SHARDS).map(|number| {
        let shard = format!("{number}/{FAULT_SHARDS}");
        on_broker(&format!("faults: slow scenarios {shard}"), 2, move |root| {
            with_release(root, |old| faults::slow_scenarios(root, old, &shard))
        })
        .after(&[LAST_RELEASE])
    });
    let mut steps: Vec<Step> = scenarios.collect();
    steps.extend([
        on_broker("conformance: slow links", 2, |root| {
            conformance::sample_of_links(root, &cargo::binary(cargo::BROKER)?)
        })
        .reading(&[OPENSTACK]),
        on_broker("faults: disk sweep", 3, |root| faults::sweep_disks(root, faults::TEST_SEED)),
        Step::new("faults: time bounds", Kind::Timed, faults::time_bounds).after(&[BROKER]),
        on_broker("chart: slow pods", 1, |root| {
            let arguments = ["pods", "--slow", "--untimed", "--old-binary"];
            with_release(root, |old| chart::with_helm(root, &[&arguments[..], &[&old.to_string_lossy()]].concat()))
        })
        .after(&[LAST_RELEASE])
        .holding(CHART_CLIENT),
        on_broker("manual: shell blocks", 1, shell_blocks).reading(&MANUAL),
        Step::new("queue index at full size", Kind::Computes, |root| {
            let mut tests = cargo::for_tests(root, "test")?;
            shell::run(tests.args(["--lib", "scaling::index"]).env("QUORATE_FULL_SIZES", "1"))
        })
        .after(&[TESTS])
        .holding(DEBUG_FOLDER),
        Step::new("workflows", Kind::Computes, lints::check_workflows).reading_only(&[".github"]),
    ]);
    steps
}

/// The steps of the gate that run the static broker out of the `.deb`.
fn package_tests() -> [Step; 6] {
    [
        on_package("conformance of the package", 1, conformance::of_shipped).holding(STOCK_CLIENTS).reading(&[METRICS]),
        on_package("OpenStack", 2, |_, broker| openstack::run_on(broker, openstack::OpenStackArgs::default())),
        on_package("chart: kubelet", 2, chart::on_kubelet)
            .after(&[LAST_RELEASE])
            .holding(CHART_CLIENT)
            .reading(&["docs/how-to/run-on-kubernetes.md"]),
        on_package("containers", 1, image::try_out).reading(&["docs/how-to/run-in-containers.md"]),
        on_package("installers", 1, |root, _| shipped::check_installers(root)),
        on_package("release files", 1, |root, _| release::check(root)).reading(&[
            "docs/CHANGELOG.md",
            "clients/",
            "helm",
        ]),
    ]
}

/// Makes a step that runs the development build of the broker.
pub(super) fn on_broker(name: &str, slots: usize, work: impl Fn(&Path) -> Result<()> + Sync + 'static) -> Step {
    Step::new(name, Kind::Waits(slots), work).after(&[BROKER])
}

/// Makes a step whose work also gets the path of the static broker.
fn on_package(name: &str, slots: usize, work: fn(&Path, &Path) -> Result<()>) -> Step {
    Step::new(name, Kind::Waits(slots), move |root| work(root, &shipped::debian_broker()?)).after(&[PACKAGES])
}

/// Prepares the unit tests of these crates, or of all.
pub(super) fn unit_tests(root: &Path, packages: &[String]) -> Result<Command> {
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
    cargo.arg("--no-fail-fast");
    Ok(cargo)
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
    python(Command::new("python3").env("PATH", env::join_paths(path)?), root, "manual", &[])
}

/// Runs a Python program of `cluster-tests` on the broker.
fn python(python: &mut Command, root: &Path, program: &str, args: &[&str]) -> Result<()> {
    if shell::which("python3").is_none() {
        println!("skipped: no python3");
        return Ok(());
    }
    python.current_dir(root).arg("-B").arg(Path::new("cluster-tests").join(program));
    shell::run(python.arg("--broker").arg(cargo::binary(cargo::BROKER)?).args(args))
}

fn with_release(root: &Path, work: impl FnOnce(PathBuf) -> Result<()>) -> Result<()> {
    released::broker(root, released::LAST, Build::Unoptimised)?.map_or(Ok(()), work)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::{super::step::select, *};

    fn names(steps: &[Step]) -> Vec<&str> {
        steps.iter().map(|step| &*step.name).collect()
    }

    #[test]
    fn the_gate_has_each_step_of_both_levels_or_one_that_does_more() {
        let (usual, full) = (steps(false, &[]), steps(true, &[]));
        let all: BTreeSet<_> = names(&full).into_iter().collect();
        assert_eq!(all.len(), full.len());
        assert!(names(&usual).iter().all(|name| all.contains(name) || all.contains(&*format!("{name} (all)"))));
    }

    #[test]
    fn a_step_waits_only_for_earlier_ones_and_its_inputs_exist() {
        let root = crate::paths::root().unwrap();
        for steps in [false, true].map(|is_full| steps(is_full, &[])) {
            for (at, Step { name, after, inputs, .. }) in steps.iter().enumerate() {
                assert!(after.iter().all(|before| names(&steps[..at]).contains(before)), "{name}");
                assert!(inputs.code.iter().chain(&inputs.prose).all(|path| root.join(path).exists()), "{name}");
                assert!(inputs.code.is_empty() || after.iter().all(|before| *before == TESTS), "{name}");
            }
        }
    }

    #[test]
    fn the_first_level_builds_no_release() {
        let quick = select(steps(false, &[]), |step| step.is_quick);
        let names = names(&quick);
        assert!(names.contains(&"compatibility") && names.contains(&TESTS), "{names:?}");
        assert!(!names.contains(&LAST_RELEASE) && !names.contains(&"rolling upgrade"), "{names:?}");
    }

    #[test]
    fn a_chosen_step_runs_after_the_builds_that_it_needs() {
        let with = |name: &str| names(&select(steps(true, &[]), |step| step.name == name)).join(", ");
        assert_eq!(with("format"), "format");
        assert_eq!(with("simulation"), "RocksDB, build and lint the tests, simulation");
        assert_eq!(
            with("conformance: edges"),
            "RocksDB, build and lint the tests, build the broker, conformance: edges"
        );
        let builds = "RocksDB, build and lint the tests, RocksDB from source, build the static broker, packages";
        assert_eq!(with("OpenStack"), format!("{builds}, OpenStack"));
    }
}
