//! Keeps federated messages and bindings from travelling in circles.

use types::{FieldTable, FieldValue};

/// A virtual host of some cluster, as federation names it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Site {
    /// The cluster's name.
    pub cluster_name: String,
    /// Tells clusters with the same name apart. RabbitMQ has none.
    pub cluster_id: Option<String>,
    /// The virtual host.
    pub vhost: String,
}

/// The condition under which an exchange of the type `x-federation-upstream` passes a message on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HopLimit {
    hops_max: usize,
    downstream: Site,
}

impl Site {
    /// Returns whether one of these entries of `x-received-from` or `x-bound-from` names the site.
    pub fn is_among(&self, entries: &[FieldValue]) -> bool {
        entries.iter().any(|entry| {
            let FieldValue::Table(entry) = entry else { return false };
            let is_of_cluster = match (text(entry, "cluster-id"), &self.cluster_id) {
                (Some(other), Some(own)) => other == own,
                _ => text(entry, "cluster-name") == Some(&self.cluster_name),
            };
            is_of_cluster && text(entry, "vhost") == Some(&self.vhost)
        })
    }
}

impl HopLimit {
    /// The header that has an entry for each federation link that a message has crossed.
    pub const HEADER: &str = "x-received-from";

    /// Reads the arguments of the exchange.
    pub fn new(arguments: &FieldTable) -> Self {
        let owned = |name| text(arguments, name).map(str::to_owned);
        let hops_max = arguments.get("x-max-hops").and_then(FieldValue::as_i64);
        HopLimit {
            hops_max: hops_max.and_then(|hops| hops.try_into().ok()).unwrap_or(1),
            downstream: Site {
                cluster_name: owned("x-downstream-name").unwrap_or_default(),
                cluster_id: owned("x-downstream-id"),
                vhost: owned("x-downstream-vhost").unwrap_or_default(),
            },
        }
    }

    pub(crate) fn allows(&self, headers: Option<&FieldTable>) -> bool {
        let Some(FieldValue::Array(hops)) = headers.and_then(|headers| headers.get(Self::HEADER)) else { return true };
        hops.len() < self.hops_max && !self.downstream.is_among(hops)
    }
}

fn text<'a>(table: &'a FieldTable, name: &str) -> Option<&'a str> {
    table.get(name)?.as_str()
}

#[cfg(test)]
mod tests {
    use types::ShortStr;

    use super::*;

    fn table(fields: &[(&'static str, &'static str)]) -> FieldTable {
        FieldTable(
            fields
                .iter()
                .map(|&(name, text)| (ShortStr::from_static(name), FieldValue::LongStr(text.into())))
                .collect(),
        )
    }

    #[test]
    fn a_message_stops_at_the_limit_and_never_returns_to_the_downstream() {
        let mut arguments = table(&[("x-downstream-name", "a"), ("x-downstream-id", "1"), ("x-downstream-vhost", "/")]);
        arguments.push(ShortStr::from_static("x-max-hops"), FieldValue::I64(2));
        let limit = HopLimit::new(&arguments);
        let allows = |hop: &[_], count| {
            let hops = FieldValue::Array(vec![FieldValue::Table(table(hop)); count]);
            limit.allows(Some(&FieldTable(vec![(ShortStr::from_static(HopLimit::HEADER), hops)])))
        };
        assert!(limit.allows(None) && allows(&[], 1) && !allows(&[], 2));
        assert!(!allows(&[("cluster-name", "a"), ("vhost", "/")], 1));
        assert!(!allows(&[("cluster-name", "renamed"), ("cluster-id", "1"), ("vhost", "/")], 1));
        assert!(allows(&[("cluster-name", "a"), ("vhost", "other")], 1));
        assert!(allows(&[("cluster-name", "a"), ("cluster-id", "2"), ("vhost", "/")], 1));
    }
}
