//! Settings of RabbitMQ's definitions that have no effect here. They are kept, so that they can be exported again, and
//! the operator is told.

use links::Component;
use metadata::POLICY_KEYS_WITHOUT_EFFECT;
use serde_json::Value;
use types::FieldTable;

/// Returns which settings of a runtime parameter have no effect, or why all of it has none.
pub(crate) fn parameter(component: &[u8], name: &str, value: &Value) -> Vec<String> {
    match Component::parse(component).map(|component| component.check(name, value)) {
        Some(Ok(checked)) => checked.warnings,
        Some(Err(problem)) => vec![format!("it cannot run: {problem}")],
        None if component == metadata::Machine::EXPIRY_HOLD.as_bytes() => Vec::new(),
        None => vec!["it has no effect: no part of this broker uses parameters of that component".to_owned()],
    }
}

/// Returns which settings of a policy have no effect, and why.
pub(crate) fn policy(definition: &FieldTable) -> Vec<String> {
    let mut texts = Vec::new();
    for (beginnings, why) in POLICY_KEYS_WITHOUT_EFFECT {
        let names = definition.0.iter().map(|(name, _)| name.to_string());
        let idle: Vec<String> = names.filter(|name| beginnings.iter().any(|start| name.starts_with(start))).collect();
        match &idle[..] {
            [] => {}
            [one] => texts.push(format!("'{one}' has no effect: {why}")),
            several => texts.push(format!("'{}' have no effect: {why}", several.join("', '"))),
        }
    }
    texts
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::fields;

    #[test]
    fn settings_without_effect_are_told_by_their_reasons() {
        let told = |definition| policy(&fields::from_json(&definition).unwrap());
        assert_eq!(told(json!({"max-length": 1, "dead-letter-exchange": "x"})), [""; 0]);
        assert_eq!(
            told(json!({"ha-mode": "all", "ha-sync-mode": "automatic", "max-length": 1, "queue-mode": "lazy"})),
            [
                "'ha-mode', 'ha-sync-mode' have no effect: durable queues are always replicated",
                "'queue-mode' has no effect: messages of durable queues are always on disk",
            ]
        );
        for key in ["target-group-size", "initial-cluster-size"] {
            assert_eq!(told(json!({key: 5})), [""; 0], "{key}");
        }
        assert_eq!(told(json!({"queue-leader-locator": "balanced", "consumer-disconnected-timeout": 5})), [""; 0]);
    }
}
