//! An upgrade finds what the release has: it generates nothing anew, restarts no node for nothing, and takes nodes out of
//! the cluster before they go.

use anyhow::Result;
use serde_json::{Value, json};

use super::{
    cases::{MORE_NODES, Rendering},
    checks::Checks,
    lookup,
    properties::{self, Reference},
};
use crate::{
    helm::{Helm, NAMESPACE},
    manifest::{self, object, of_kind, text, title},
};

/// The cases that are upgraded. Between them they have all that Helm generates, and definitions that only an upgrade which
/// introduces them may refuse.
const UPGRADED: [&str; 4] = ["default", "tls-only", "everything", "definitions-replace-first-user"];
/// Helm asks a server for what there is, and not what it thinks of the objects.
const ASKING: [&str; 4] = ["--is-upgrade", "--dry-run=server", "--disable-openapi-validation", "--kube-apiserver"];

pub(super) fn check(helm: &Helm, reference: &Reference, renderings: &[Rendering]) -> Result<Checks> {
    let mut checks = Checks::default();
    for rendering in renderings.iter().filter(|rendering| UPGRADED.contains(&&*rendering.case.name)) {
        // Helm wants to know the kinds of all objects, also of those that only a rendering with `lookup` has.
        let others = [("v1", "Secret"), ("batch/v1", "Job")];
        let others =
            others.map(|(group, kind)| json!({"apiVersion": group, "kind": kind, "metadata": {"name": NAMESPACE}}));
        let render = |existing: &[Value], further: &[&str]| {
            let server = lookup::serve([existing, &others[..]].concat())?;
            let arguments = [&ASKING, &[server.as_str()][..], further].concat();
            manifest::read(&rendering.case.text(helm, &rendering.case.values, &arguments)?)
        };
        let installed = render(&rendering.objects, &[])?;
        let there = installed.as_slice();
        let upgraded = |further: &[&str]| render(there, further);
        let name = &rendering.case.name;
        compare(name, there, &upgraded(&[])?, &mut checks);
        let nodes = of_kind(there, "StatefulSet").find_map(|set| set["spec"]["replicas"].as_u64()).unwrap_or_default();
        check_founders(name, there, &upgraded(&["--set", &format!("replicas={}", nodes + MORE_NODES)])?, &mut checks);
        let objects = upgraded(&["--set", &format!("replicas={}", nodes - 1)])?;
        let jobs = of_kind(&objects, "Job").filter(|job| is_before_upgrades(job)).count();
        checks.expect(name, jobs == 1, || {
            format!("an upgrade to fewer nodes has {jobs} Jobs that take nodes out before it")
        });
        if name == "default" {
            // The first object of a name is served. Those of the installation add the kinds that a stopped release lacks.
            let resize =
                |last: &[Value], nodes: u64| render(&[last, there].concat(), &["--set", &format!("replicas={nodes}")]);
            check_start(name, there, resize, &mut checks)?;
        }
        let scaled = objects.clone();
        properties::check(&Rendering { objects, scaled, ..rendering.clone() }, reference, &mut checks);
    }
    Ok(checks)
}

/// Expects the same objects from an upgrade that changes no value.
fn compare(name: &str, there: &[Value], upgraded: &[Value], checks: &mut Checks) {
    for one in there {
        let same = object(upgraded, text(&one["kind"]), text(&one["metadata"]["name"])) == Some(one);
        checks.expect(name, same, || {
            format!("{} changes with an upgrade that changes no value: look up what is there", title(one))
        });
    }
    let count = upgraded.len();
    checks.expect(name, count == there.len(), || format!("an upgrade has {count} objects in place of {}", there.len()));
}

/// Those who found the cluster stay the same, whatever the number of nodes.
fn check_founders(name: &str, there: &[Value], upgraded: &[Value], checks: &mut Checks) {
    let founders = |objects| of_kind(objects, "ConfigMap").find_map(|map| map["data"]["founders"].as_str());
    let holds = founders(there).is_some() && founders(there) == founders(upgraded);
    checks
        .expect(name, holds, || "an upgrade to more nodes changes who founds the cluster: keep `founders`".to_owned());
}

/// A stopped cluster starts only with all its nodes, also after another upgrade while it was stopped.
fn check_start(
    name: &str,
    there: &[Value],
    resize: impl Fn(&[Value], u64) -> Result<Vec<Value>>,
    checks: &mut Checks,
) -> Result<()> {
    let stopped = resize(&resize(&resize(there, 5)?, 0)?, 0)?;
    let is_refused = resize(&stopped, 3).is_err_and(|error| format!("{error:#}").contains("stopped with 5 nodes"));
    checks.expect(name, is_refused, || "5 -> 0 -> 3 nodes is not refused, and would decommission none".to_owned());
    resize(&stopped, 5).map(drop)
}

fn is_before_upgrades(job: &Value) -> bool {
    text(&job["metadata"]["annotations"]["helm.sh/hook"]).split(',').any(|hook| hook == "pre-upgrade")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_an_upgrade_changes_for_nothing_is_found() {
        let objects = |password: &str, founders: &str| {
            [
                json!({"kind": "Secret", "metadata": {"name": "a"}, "data": {"password": password}}),
                json!({"kind": "ConfigMap", "metadata": {"name": "a"}, "data": {"founders": founders}}),
            ]
        };
        let lines = |upgraded: &[Value]| {
            let mut checks = Checks::default();
            compare("a", &objects("x", "y"), upgraded, &mut checks);
            check_founders("a", &objects("x", "y"), upgraded, &mut checks);
            checks.lines()
        };
        assert_eq!(lines(&objects("x", "y")), Vec::<String>::new());
        assert!(lines(&objects("z", "y"))[0].contains("Secret/a changes"));
        assert_eq!(lines(&objects("x", "z")).len(), 2);
        assert_eq!(lines(&objects("x", "y")[1..]).len(), 2);
    }

    #[test]
    fn a_job_says_when_it_runs() {
        let job = |hook: &str| json!({"metadata": {"annotations": {"helm.sh/hook": hook}}});
        assert!(is_before_upgrades(&job("pre-install,pre-upgrade")) && !is_before_upgrades(&job("test")));
    }
}
