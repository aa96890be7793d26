//! The value `config` takes the settings that the reference lists, but for those that the chart itself sets.

use std::{collections::BTreeSet, fs, path::Path};

use anyhow::{Context, Result};
use serde_json::Value;

use super::{cases::Rendering, checks::Checks, properties::Reference};
use crate::manifest::{entries, items, of_kind, text};

/// Settings that the image sets, with the prefix of those that only the chart can know.
const OF_IMAGE: [&str; 2] = ["node.data_dir", "listen."];

pub(super) fn check(chart: &Path, reference: &Reference, renderings: &[Rendering]) -> Result<Checks> {
    let schema = fs::read_to_string(chart.join("values.schema.json")).context("cannot read values.schema.json")?;
    let schema: Value = serde_json::from_str(&schema).context("values.schema.json is no JSON")?;
    let mut variables = BTreeSet::new();
    for set in renderings.iter().flat_map(|rendering| of_kind(&rendering.objects, "StatefulSet")) {
        let containers = items(&set["spec"]["template"]["spec"]["containers"]).iter();
        variables.extend(containers.flat_map(|container| items(&container["env"])).map(|one| text(&one["name"])));
    }
    Ok(compare(&schema["properties"]["config"], reference, &variables))
}

fn compare(config: &Value, reference: &Reference, variables: &BTreeSet<&str>) -> Checks {
    let mut checks = Checks::default();
    let mut taken = BTreeSet::new();
    for (section, keys) in entries(&config["properties"]) {
        taken.extend(items(&keys["propertyNames"]["enum"]).iter().map(|key| format!("{section}.{}", text(key))));
    }
    for setting in &taken {
        let is_known = reference.settings.contains(setting);
        checks.expect("values.schema.json", is_known, || {
            format!("config takes {setting}, which is no setting: remove it")
        });
    }
    for setting in &reference.settings {
        let is_set = variables.contains(format!("QUORATE_{}", setting.replace('.', "_").to_uppercase()).as_str());
        let holds = taken.contains(setting) || is_set || OF_IMAGE.iter().any(|prefix| setting.starts_with(prefix));
        checks.expect("values.schema.json", holds, || {
            format!("config does not take {setting}: add it, or set it in the pods")
        });
    }
    checks
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_schema_and_the_reference_have_the_same_settings() {
        let mut reference = Reference::default();
        reference.take("appendix-settings.md", "| `log.json` |\n| `node.name` |\n| `listen.amqp` |\n");
        let lines = |keys: Value, variables: &[&str]| {
            let config = json!({"properties": {"log": {"propertyNames": {"enum": keys}}}});
            compare(&config, &reference, &variables.iter().copied().collect()).lines()
        };
        assert_eq!(lines(json!(["json"]), &["QUORATE_NODE_NAME"]), Vec::<String>::new());
        assert!(lines(json!([]), &["QUORATE_NODE_NAME"])[0].contains("does not take log.json"));
        assert!(lines(json!(["json"]), &[])[0].contains("does not take node.name"));
        assert!(lines(json!(["json", "jsn"]), &["QUORATE_NODE_NAME"])[0].contains("takes log.jsn"));
    }
}
