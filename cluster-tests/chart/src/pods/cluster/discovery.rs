//! What the API server says that it has: Helm asks before it looks an object up.

use serde_json::{Value, json};

/// Group and version, kind, name in paths, and whether objects belong to a namespace.
const KINDS: [(&str, &str, &str, bool); 16] = [
    ("v1", "Namespace", "namespaces", false),
    ("v1", "ConfigMap", "configmaps", true),
    ("v1", "PersistentVolumeClaim", "persistentvolumeclaims", true),
    ("v1", "Pod", "pods", true),
    ("v1", "Secret", "secrets", true),
    ("v1", "Service", "services", true),
    ("v1", "ServiceAccount", "serviceaccounts", true),
    ("apps/v1", "StatefulSet", "statefulsets", true),
    ("batch/v1", "Job", "jobs", true),
    ("batch/v1", "CronJob", "cronjobs", true),
    ("networking.k8s.io/v1", "Ingress", "ingresses", true),
    ("networking.k8s.io/v1", "NetworkPolicy", "networkpolicies", true),
    ("policy/v1", "PodDisruptionBudget", "poddisruptionbudgets", true),
    ("rbac.authorization.k8s.io/v1", "ClusterRole", "clusterroles", false),
    ("rbac.authorization.k8s.io/v1", "Role", "roles", true),
    ("rbac.authorization.k8s.io/v1", "RoleBinding", "rolebindings", true),
];

/// Whether objects of that kind belong to a namespace.
pub(super) fn is_namespaced(kind: &str) -> bool {
    KINDS.iter().all(|(_, known, _, namespaced)| *known != kind || *namespaced)
}

/// The kind whose objects have that name in paths.
pub(super) fn kind(plural: &str) -> Option<&'static str> {
    KINDS.iter().find(|(_, _, known, _)| *known == plural).map(|(_, kind, ..)| *kind)
}

/// Answers a question about what there is; `None` if the path is none.
pub(super) fn answer(path: &str) -> Option<Value> {
    let groups = || {
        let mut groups: Vec<&str> = KINDS.iter().map(|(group, ..)| *group).filter(|group| *group != "v1").collect();
        groups.dedup();
        groups.into_iter()
    };
    match path.trim_matches('/') {
        "version" => Some(json!({"major": "1", "minor": "34", "gitVersion": "v1.34.0"})),
        "api" => Some(json!({"kind": "APIVersions", "versions": ["v1"]})),
        "apis" => {
            let of = |name: &str| {
                let version = json!({"groupVersion": name, "version": "v1"});
                let group = name.trim_end_matches("/v1");
                json!({"name": group, "versions": [version], "preferredVersion": version})
            };
            let groups = groups().map(of).collect::<Value>();
            Some(json!({"kind": "APIGroupList", "apiVersion": "v1", "groups": groups}))
        }
        path => {
            let group = if path == "api/v1" { "v1" } else { path.strip_prefix("apis/")? };
            (group == "v1" || groups().any(|known| known == group)).then(|| resources(group))
        }
    }
}

fn resources(group: &str) -> Value {
    let chosen = KINDS.iter().filter(|(known, ..)| *known == group);
    let resource = |(_, kind, plural, namespaced): &(&str, &str, &str, bool)| {
        let verbs = ["get", "list", "patch"];
        json!({"name": plural, "singularName": "", "namespaced": namespaced, "kind": kind, "verbs": verbs})
    };
    let resources = chosen.map(resource).collect::<Value>();
    json!({"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": group, "resources": resources})
}
