//! What an object refers to is in the rendering, or the user has named it.

use std::collections::BTreeSet;

use serde_json::Value;

use super::{
    Found, Rendering,
    pods::{Pod, pods},
};
use crate::manifest::{entries, items, object, of_kind, text, title};

/// The entries of a Secret that cert-manager writes.
const OF_CERTIFICATES: [&str; 3] = ["tls.crt", "tls.key", "ca.crt"];

pub(super) fn check(rendering: &Rendering, found: &mut Found<'_>) {
    // A Job creates the Secrets whose manifests are among its arguments.
    let all = pods(&rendering.objects);
    let arguments = all.iter().flat_map(Pod::containers).flat_map(|container| items(&container["args"]));
    let created = arguments.filter_map(|argument| serde_json::from_str::<Value>(text(argument)).ok());
    let objects: Vec<Value> = rendering.objects.iter().cloned().chain(created).collect();
    let mut refers = References { objects: &objects, users: BTreeSet::new(), found };
    collect_texts(&rendering.case.values, &mut refers.users);
    for pod in &all {
        refers.check_pod(pod);
    }
    for binding in of_kind(&rendering.objects, "RoleBinding") {
        let title = title(binding);
        refers.expect(&title, text(&binding["roleRef"]["kind"]), &binding["roleRef"]["name"], None);
        for subject in items(&binding["subjects"]) {
            refers.expect(&title, text(&subject["kind"]), &subject["name"], None);
        }
    }
    for set in of_kind(&rendering.objects, "StatefulSet") {
        refers.expect(&title(set), "Service", &set["spec"]["serviceName"], None);
    }
    for certificate in of_kind(&rendering.objects, "Certificate") {
        let issuer = &certificate["spec"]["issuerRef"];
        refers.expect(&title(certificate), text(&issuer["kind"]), &issuer["name"], None);
    }
    for issuer in of_kind(&rendering.objects, "Issuer").filter(|issuer| !issuer["spec"]["ca"].is_null()) {
        refers.expect(&title(issuer), "Secret", &issuer["spec"]["ca"]["secretName"], Some("tls.key"));
    }
}

struct References<'a, 'b> {
    objects: &'a [Value],
    /// Every text in the user's values.
    users: BTreeSet<&'a str>,
    found: &'a mut Found<'b>,
}

impl References<'_, '_> {
    fn check_pod(&mut self, pod: &Pod<'_>) {
        let title = &pod.title;
        if !pod.spec["serviceAccountName"].is_null() {
            self.expect(title, "ServiceAccount", &pod.spec["serviceAccountName"], None);
        }
        for secret in items(&pod.spec["imagePullSecrets"]) {
            self.expect(title, "Secret", &secret["name"], None);
        }
        for container in pod.containers() {
            for variable in items(&container["env"]) {
                let from = &variable["valueFrom"];
                self.expect_entry(title, "Secret", &from["secretKeyRef"]);
                self.expect_entry(title, "ConfigMap", &from["configMapKeyRef"]);
            }
            for from in items(&container["envFrom"]) {
                self.expect_entry(title, "Secret", &from["secretRef"]);
                self.expect_entry(title, "ConfigMap", &from["configMapRef"]);
            }
        }
        for volume in items(&pod.spec["volumes"]) {
            self.expect_volume(title, volume);
            for source in items(&volume["projected"]["sources"]) {
                self.expect_volume(title, source);
            }
        }
        self.check_mounts(pod);
    }

    fn expect_volume(&mut self, title: &str, volume: &Value) {
        for (kind, source) in [("Secret", &volume["secret"]), ("ConfigMap", &volume["configMap"])] {
            let name = if source["secretName"].is_null() { &source["name"] } else { &source["secretName"] };
            if source.is_null() || source["optional"] == true {
                continue;
            }
            self.expect(title, kind, name, None);
            for item in items(&source["items"]) {
                self.expect(title, kind, name, item["key"].as_str());
            }
        }
        let claim = &volume["persistentVolumeClaim"]["claimName"];
        if !claim.is_null() {
            self.expect(title, "PersistentVolumeClaim", claim, None);
        }
    }

    /// Each mount has its volume, and each volume its mount.
    fn check_mounts(&mut self, pod: &Pod<'_>) {
        let title = &pod.title;
        let set = title.strip_prefix("StatefulSet/").and_then(|name| object(self.objects, "StatefulSet", name));
        let claims = set.map(|set| items(&set["spec"]["volumeClaimTemplates"])).unwrap_or_default();
        let claims = claims.iter().map(|claim| text(&claim["metadata"]["name"]));
        let volumes: BTreeSet<&str> =
            items(&pod.spec["volumes"]).iter().map(|volume| text(&volume["name"])).chain(claims).collect();
        let mounts = pod.containers().flat_map(|container| items(&container["volumeMounts"]));
        let mounted: BTreeSet<&str> = mounts.map(|mount| text(&mount["name"])).collect();
        for name in volumes.symmetric_difference(&mounted) {
            let wrong =
                if mounted.contains(name) { "is mounted, but there is no such volume" } else { "is not mounted" };
            self.found.expect(self.users.contains(name), || format!("{title}: {name} {wrong}"));
        }
    }

    fn expect_entry(&mut self, title: &str, kind: &str, reference: &Value) {
        if !reference.is_null() && reference["optional"] != true {
            self.expect(title, kind, &reference["name"], reference["key"].as_str());
        }
    }

    /// Expects an object, and an entry of it if one is named.
    fn expect(&mut self, title: &str, kind: &str, name: &Value, entry: Option<&str>) {
        let name = text(name);
        // Every namespace has this one.
        let is_there = (kind, name) == ("ServiceAccount", "default");
        let object = object(self.objects, kind, name);
        let written = of_kind(self.objects, "Certificate").any(|object| object["spec"]["secretName"] == name);
        let written = written && kind == "Secret";
        if object.is_none() && !written {
            let holds = is_there || self.users.contains(name);
            return self.found.expect(holds, || {
                format!("{title} refers to {kind}/{name}, which neither the chart nor the user makes")
            });
        }
        let Some(entry) = entry else { return self.found.expect(true, String::new) };
        let has = |part: &str| object.is_some_and(|object| !object[part][entry].is_null());
        let holds =
            has("data") || has("stringData") || has("binaryData") || (written && OF_CERTIFICATES.contains(&entry));
        self.found.expect(holds, || format!("{title} refers to {entry} in {kind}/{name}, which has no such entry"));
    }
}

/// All texts in a value.
fn collect_texts<'a>(value: &'a Value, texts: &mut BTreeSet<&'a str>) {
    texts.extend(value.as_str());
    for inner in items(value).iter().chain(entries(value).map(|(_, inner)| inner)) {
        collect_texts(inner, texts);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::render::properties::wrong;

    const GOOD: &str = "
kind: StatefulSet
metadata: {name: a}
spec:
  serviceName: s
  volumeClaimTemplates: [{metadata: {name: data}}]
  template:
    spec:
      serviceAccountName: account
      imagePullSecrets: [{name: users}]
      volumes:
      - {name: one, secret: {secretName: cert, items: [{key: tls.crt}]}}
      - {name: two, projected: {sources: [{configMap: {name: m}}]}}
      containers:
      - volumeMounts: [{name: one}, {name: two}, {name: data}]
        env:
        - {name: A, valueFrom: {configMapKeyRef: {name: m, key: k}}}
        - {name: B, valueFrom: {configMapKeyRef: {name: m, key: later, optional: true}}}
        - {name: C, valueFrom: {secretKeyRef: {name: users, key: any}}}
---
{kind: Service, metadata: {name: s}}
---
{kind: ServiceAccount, metadata: {name: account}}
---
{kind: Role, metadata: {name: r}}
---
{kind: RoleBinding, metadata: {name: r}, roleRef: {kind: Role, name: r}, subjects: [{kind: ServiceAccount, name: account}]}
---
{kind: ConfigMap, metadata: {name: m}, data: {k: v}}
---
{kind: Certificate, metadata: {name: c}, spec: {secretName: cert, issuerRef: {kind: Issuer, name: i}}}
---
{kind: Issuer, metadata: {name: i}, spec: {ca: {secretName: cert}}}";

    fn rendering(objects: &str) -> Rendering {
        let mut rendering = Rendering::of(objects);
        rendering.case.values = serde_json::json!({"image": {"pullSecrets": ["users"]}});
        rendering
    }

    #[test]
    fn references_to_what_is_there_pass() {
        assert_eq!(wrong(check, &rendering(GOOD)), Vec::<String>::new());
    }

    #[test]
    fn each_reference_to_nothing_is_found() {
        let changes = [
            ("serviceName: s", "serviceName: t"),
            ("serviceAccountName: account", "serviceAccountName: o"),
            ("[{name: users}]", "[{name: other}]"),
            ("secretName: cert, items", "secretName: dert, items"),
            ("key: tls.crt", "key: tls.pem"),
            ("configMap: {name: m}", "configMap: {name: n}"),
            ("{name: m, key: k}", "{name: m, key: l}"),
            ("{name: users, key: any}", "{name: user, key: any}"),
            ("volumeMounts: [{name: one}, ", "volumeMounts: ["),
            ("{name: data}]\n        env", "{name: data}, {name: three}]\n        env"),
            ("roleRef: {kind: Role, name: r}", "roleRef: {kind: Role, name: s}"),
            ("subjects: [{kind: ServiceAccount, name: account}]", "subjects: [{kind: ServiceAccount, name: o}]"),
            ("issuerRef: {kind: Issuer", "issuerRef: {kind: ClusterIssuer"),
            ("ca: {secretName: cert}", "ca: {secretName: none}"),
        ];
        for (good, bad) in changes {
            let objects = GOOD.replacen(good, bad, 1);
            assert_ne!(objects, GOOD, "{good}");
            assert_eq!(wrong(check, &rendering(&objects)).len(), 1, "{bad}");
        }
    }
}
