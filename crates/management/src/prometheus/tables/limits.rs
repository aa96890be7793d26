//! The limits of vhosts and users, and their usage. Every node reports the usage of the whole cluster.

use std::{cmp::Reverse, collections::BTreeMap};

use super::super::{
    family::{Family, Row, gauge},
    text::{Figure::Whole, labels},
};
use crate::limit_usage::{Level, LimitUsage};

/// Most vhosts, and most users, that are reported for each kind of limit. A fleet may have a user for each device.
const TENANTS_MAX: usize = 100;

/// The limits in force. Each has the label `vhost` or the label `user`.
pub(crate) const LIMITS: Family<Level> = Family {
    name: "limits",
    labels: &["vhost", "user", "limit"],
    columns: &[
        gauge("quorate_limit_value", "A limit or quota of a virtual host or a user", |level| Whole(level.value)),
        gauge(
            "quorate_limit_usage",
            "Usage of that limit in the whole cluster; for a quota per connection, that of the largest connection",
            |level| Whole(level.usage),
        ),
    ],
};

/// Returns the rows of the tenants that are closest to each kind of limit.
pub(crate) fn fullest(limits: &[LimitUsage]) -> Vec<Row<Level>> {
    let mut kinds = BTreeMap::<_, Vec<_>>::new();
    for limit in limits {
        let (kind, owner) = limit.owner();
        kinds.entry((kind, limit.name)).or_default().extend(limit.level.map(|level| (owner, level)));
    }
    let mut rows = Vec::new();
    for ((kind, name), mut tenants) in kinds {
        tenants.sort_by_key(|(_, level)| Reverse(level.usage.saturating_mul(1000).checked_div(level.value)));
        for (owner, level) in tenants.into_iter().take(TENANTS_MAX) {
            rows.push(Row { labels: labels(&[(kind, &owner.to_string()), ("limit", name)]), of: level });
        }
    }
    rows
}

#[cfg(test)]
mod tests {
    use metadata::Tenant;
    use types::ShortStr;

    use super::*;

    #[test]
    fn only_the_fullest_tenants_of_each_limit_are_reported() {
        let limit = |name, value: u64| LimitUsage {
            parts: None,
            tenant: Tenant::User(ShortStr::copy_from(&value.to_string()).unwrap()),
            name,
            level: Some(Level { value, usage: 1 }),
        };
        let devices = (0..300).rev().map(|value| limit("max-connections", value));
        let rows = fullest(&devices.chain([limit("max-stored-bytes", 5000)]).collect::<Vec<_>>());
        assert_eq!(rows.len(), TENANTS_MAX + 1);
        assert_eq!(rows[0].labels, r#"user="1",limit="max-connections""#);
        assert_eq!(rows[TENANTS_MAX].of.value, 5000);
    }
}
