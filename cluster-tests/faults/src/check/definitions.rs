//! Checks that an upgrade keeps all definitions. A newer version may export more fields and sections.

use serde_json::Value;

use super::{Finding, Findings};

const SECTIONS: [&str; 7] = ["users", "vhosts", "permissions", "policies", "exchanges", "queues", "bindings"];

/// Finds the definitions of one export that a later export of a node lacks, or has with other values.
pub(crate) fn compare(before: &Value, node: usize, after: &Value) -> Vec<Finding> {
    let mut findings = Findings::default();
    for section in SECTIONS {
        let old = before[section].as_array().map(Vec::as_slice).unwrap_or_default();
        let new = after[section].as_array().map(Vec::as_slice).unwrap_or_default();
        if old.is_empty() {
            findings.add("run", "there was nothing to compare", || section.to_owned());
        }
        for lost in old.iter().filter(|old| !new.iter().any(|new| is_kept(old, new))) {
            findings.add("definitions", "lost or changed", || format!("{section} of node{node}: {lost}"));
        }
    }
    findings.list()
}

fn is_kept(old: &Value, new: &Value) -> bool {
    match old {
        Value::Object(fields) => new.is_object() && fields.iter().all(|(name, old)| is_kept(old, &new[name])),
        _ => old == new,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn export(items: &Value) -> Value {
        Value::Object(SECTIONS.iter().map(|section| ((*section).to_owned(), items.clone())).collect())
    }

    #[test]
    fn a_definition_may_gain_fields_but_not_lose_or_change_any() {
        let before = export(&json!([{"name": "a", "arguments": {"x": 1}}]));
        let lost = |after: Value| compare(&before, 1, &export(&after)).iter().map(|found| found.count).sum::<usize>();
        assert_eq!(lost(json!([{"name": "b"}, {"name": "a", "arguments": {"x": 1}, "new": true}])), 0);
        assert_eq!(lost(json!([{"name": "a", "arguments": {"x": 2}}])), SECTIONS.len());
        assert_eq!(lost(json!([{"name": "a", "arguments": {}}])), SECTIONS.len());
        assert_eq!(lost(json!([])), SECTIONS.len());
    }

    #[test]
    fn an_empty_export_proves_nothing() {
        assert_eq!(compare(&json!({}), 1, &json!({}))[0].invariant, "run");
    }
}
