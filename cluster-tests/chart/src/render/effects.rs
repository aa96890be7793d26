//! Every value does something: without it, the objects of a case that sets it are others.

use serde_json::Value;

use super::{cases::Rendering, checks::Checks, side_by_side};
use crate::{
    helm::Helm,
    manifest::{self, of_kind},
};

/// Each case is rendered with two numbers of nodes already.
const NODES: &str = "/replicas";

/// A shorter text may be in the objects by chance. Unit: bytes.
const TELLING_LENGTH: usize = 5;

/// Checks these values, each a JSON pointer.
pub(super) fn check(helm: &Helm, values: &[String], renderings: &[Rendering]) -> Checks {
    let values: Vec<_> = values.iter().filter(|value| *value != NODES).collect();
    let plain = renderings.iter().find(|rendering| rendering.case.values.is_null()).map(|rendering| &*rendering.text);
    let wrong = side_by_side(&values, |value| {
        let is_seen = |rendering: &Rendering| is_seen(value, rendering, plain.unwrap_or_default());
        // To look is cheaper than to render.
        match renderings.iter().any(is_seen) {
            true => None,
            false => wrong(value, renderings, |rendering| has_effect(helm, value, rendering)),
        }
    });
    let mut checks = Checks::default();
    let nodes = |objects| of_kind(objects, "StatefulSet").map(|set| set["spec"]["replicas"].as_u64()).next();
    let differ = renderings.iter().all(|rendering| nodes(&rendering.objects) != nodes(&rendering.scaled));
    checks.expect("values.yaml", differ, || "replicas changes nothing".to_owned());
    for (value, wrong) in values.iter().zip(wrong) {
        let name = value.trim_start_matches('/').replace('/', ".");
        checks.expect("values.yaml", wrong.is_none(), || format!("{name} {}", wrong.unwrap_or_default()));
    }
    checks
}

/// Whether a text can be seen in the objects that can have come from nowhere but this value.
fn is_seen(value: &str, rendering: &Rendering, plain: &str) -> bool {
    let Some(text) = rendering.case.values.pointer(value).and_then(Value::as_str) else { return false };
    let is_only_here = rendering.case.values.to_string().matches(text).count() == 1;
    text.len() >= TELLING_LENGTH && is_only_here && !plain.contains(text) && rendering.text.contains(text)
}

/// What is wrong with a value.
fn wrong(value: &str, renderings: &[Rendering], has_effect: impl Fn(&Rendering) -> bool) -> Option<&'static str> {
    let mut setting = renderings.iter().filter(|rendering| rendering.case.values.pointer(value).is_some()).peekable();
    if setting.peek().is_none() {
        return Some("is set by no file in cluster-tests/chart/values: add it to one");
    }
    (!setting.any(has_effect)).then_some("changes nothing in any file that sets it: use it in a template, or remove it")
}

/// Whether a case is rendered otherwise, or not at all, without the value.
fn has_effect(helm: &Helm, value: &str, rendering: &Rendering) -> bool {
    let mut values = rendering.case.values.clone();
    take_out(&mut values, value);
    let Ok(text) = rendering.case.text(helm, &values, &[]) else { return true };
    manifest::read(&text).is_ok_and(|without| without != rendering.objects)
}

fn take_out(values: &mut Value, pointer: &str) {
    let (above, key) = pointer.rsplit_once('/').unwrap_or_default();
    if let Some(above) = values.pointer_mut(above).and_then(Value::as_object_mut) {
        above.remove(key);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_value_that_is_never_set_or_changes_nothing_is_found() {
        let mut rendering = Rendering::default();
        rendering.case.values = json!({"a": {"b": null}});
        let renderings = [rendering];
        assert_eq!(wrong("/a/b", &renderings, |_| true), None);
        assert!(wrong("/a/b", &renderings, |_| false).unwrap().contains("changes nothing"));
        assert!(wrong("/a/c", &renderings, |_| true).unwrap().contains("set by no file"));
    }

    #[test]
    fn a_text_that_only_the_value_has_is_seen() {
        let mut rendering = Rendering { text: "host: mq.example.org, class: nginx".to_owned(), ..Rendering::default() };
        rendering.case.values = json!({"host": "mq.example.org", "class": "nginx", "other": "nginx", "lost": "broker"});
        assert!(is_seen("/host", &rendering, "host: a"));
        assert!(!is_seen("/host", &rendering, "host: mq.example.org"), "it is there in any case");
        assert!(!is_seen("/class", &rendering, ""), "two values have it");
        assert!(!is_seen("/lost", &rendering, ""));
    }

    #[test]
    fn a_value_is_taken_out_of_the_others() {
        let mut values = json!({"a": {"b": 1, "c": 2}});
        take_out(&mut values, "/a/b");
        take_out(&mut values, "/d/e");
        assert_eq!(values, json!({"a": {"c": 2}}));
    }
}
