//! Pods set only what the binary knows, by variables and in its file.

use serde_json::Value;

use super::{Found, Reference, Rendering, pods::pods};
use crate::manifest::{entries, items, of_kind, text, title};

pub(super) fn check(rendering: &Rendering, reference: &Reference, found: &mut Found<'_>) {
    for pod in pods(&rendering.objects) {
        for container in pod.containers() {
            check_variables(&pod.title, items(&container["env"]), reference, found);
        }
    }
    for map in of_kind(&rendering.objects, "ConfigMap") {
        for (file, content) in entries(&map["data"]).filter(|(file, _)| file.ends_with(".toml")) {
            check_file(&format!("{}: {file}", title(map)), text(content), reference, found);
        }
    }
}

fn check_variables(title: &str, variables: &[Value], reference: &Reference, found: &mut Found<'_>) {
    for (at, variable) in variables.iter().enumerate() {
        let name = text(&variable["name"]);
        let is_known = !name.starts_with("QUORATE_") || reference.variables.contains(name);
        found.expect(is_known, || format!("{title} sets {name}, which is no setting in docs/reference"));
        let earlier = variables.get(..at).unwrap_or_default();
        let is_new = earlier.iter().all(|other| other["name"] != name);
        found.expect(is_new, || format!("{title} sets {name} twice"));
        // Kubernetes fills in only what stands further up, and leaves the rest as it is.
        for used in text(&variable["value"]).split("$(").skip(1).filter_map(|rest| rest.split_once(')')) {
            let is_set = earlier.iter().any(|other| other["name"] == used.0);
            found.expect(is_set, || format!("{title}: {name} uses $({}), which is not set before it", used.0));
        }
    }
}

fn check_file(title: &str, content: &str, reference: &Reference, found: &mut Found<'_>) {
    let file: toml::Table = match content.parse() {
        Ok(file) => file,
        Err(error) => {
            let reason = super::super::one_line(&error.to_string());
            return found.expect(false, || format!("{title} is no TOML: {reason}"));
        }
    };
    for (section, settings) in &file {
        for key in settings.as_table().into_iter().flat_map(toml::Table::keys) {
            let name = format!("{section}.{key}");
            let is_known = reference.settings.contains(&name);
            found.expect(is_known, || format!("{title} sets {name}, which is no setting in docs/reference"));
        }
        found.expect(settings.is_table(), || format!("{title} sets {section} outside of a section"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::render::properties::wrong;

    const GOOD: &str = "
kind: Pod
metadata: {name: p}
spec:
  containers:
  - env: [{name: OTHER, value: x}, {name: QUORATE_NODE_NAME, value: a}, {name: QUORATE_CTL_USER, value: $(QUORATE_NODE_NAME).b}]
---
kind: ConfigMap
metadata: {name: m}
data:
  quorate.toml: |
    [node]
    name = \"a\"";

    fn wrong_in(objects: &str) -> Vec<String> {
        let mut reference = Reference::default();
        reference.take("appendix-settings.md", "| `node.name` | |\n");
        reference.take("ctl.md", "| `QUORATE_CTL_USER` |\n");
        wrong(|rendering, found| check(rendering, &reference, found), &Rendering::of(objects))
    }

    #[test]
    fn settings_of_the_binary_pass() {
        assert_eq!(wrong_in(GOOD), Vec::<String>::new());
    }

    #[test]
    fn each_setting_that_it_does_not_know_is_found() {
        let changes = [
            ("QUORATE_CTL_USER", "QUORATE_CTL_USR"),
            ("{name: OTHER, value: x}", "{name: QUORATE_NODE_NAME, value: x}"),
            ("$(QUORATE_NODE_NAME)", "$(POD_NAME)"),
            ("name = ", "nme = "),
            ("name = \"a\"", "name = a"),
            ("[node]", ""),
        ];
        for (good, bad) in changes {
            let objects = GOOD.replacen(good, bad, 1);
            assert_eq!(wrong_in(&objects).len(), 1, "{bad}: {:?}", wrong_in(&objects));
        }
    }
}
