//! A client's subscriptions: which of them match a message, and how bindings store their options.

use std::{collections::BTreeMap, ops::Bound};

use mqtt_codec::{Options, Qos, RetainHandling};
use types::{FieldTable, FieldValue, ShortStr};

/// The argument in which RabbitMQ keeps the options.
const OPTIONS: &str = "x-mqtt-subscription-opts";
const ID_MAX: u32 = (1 << 28) - 1;

#[derive(Debug, Default)]
pub(crate) struct Subscriptions {
    /// By their binding keys.
    pub(crate) own: BTreeMap<ShortStr, Subscription>,
    /// By the names of their queues, with their binding keys.
    pub(crate) shared: BTreeMap<ShortStr, (ShortStr, SubscribeParams)>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct SubscribeParams {
    pub(crate) options: Options,
    /// The subscription identifier.
    pub(crate) id: Option<u32>,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Subscription {
    pub(crate) params: SubscribeParams,
    /// Those of its binding, which an unbind has to repeat.
    pub(crate) arguments: FieldTable,
}

impl Subscription {
    /// A binding has arguments only if its queue does not tell all.
    pub(crate) fn new(key: &ShortStr, params: SubscribeParams) -> Self {
        let SubscribeParams { options: Options { qos, no_local, retain_as_published, retain_handling }, id } = params;
        if qos != Qos::ExactlyOnce && !no_local && !retain_as_published && id.is_none() {
            return Subscription { params, arguments: FieldTable::default() };
        }
        let named = |(name, value)| (ShortStr::from_static(name), value);
        let options = [
            ("qos", FieldValue::U8(qos.number())),
            ("no-local", FieldValue::Bool(no_local)),
            ("retain-as-published", FieldValue::Bool(retain_as_published)),
            ("retain-handling", FieldValue::U8(retain_handling.number())),
        ];
        let options =
            FieldTable(options.into_iter().chain(id.map(|id| ("id", FieldValue::U32(id)))).map(named).collect());
        let arguments = [(OPTIONS, FieldValue::Table(options)), ("x-binding-key", FieldValue::LongStr(key.bytes()))];
        Subscription { params, arguments: FieldTable(arguments.map(named).into()) }
    }

    /// Reads a binding of the queue for that QoS.
    pub(crate) fn of_binding(qos: Qos, arguments: FieldTable) -> Self {
        let get =
            |name| if let Some(FieldValue::Table(options)) = arguments.get(OPTIONS) { options.get(name) } else { None };
        let number = |name| u32::try_from(get(name)?.as_i64()?).ok();
        let options = Options {
            qos: if qos == Qos::AtLeastOnce && number("qos") == Some(2) { Qos::ExactlyOnce } else { qos },
            no_local: get("no-local") == Some(&FieldValue::Bool(true)),
            retain_as_published: get("retain-as-published") == Some(&FieldValue::Bool(true)),
            // It only matters at the moment of a SUBSCRIBE.
            retain_handling: RetainHandling::default(),
        };
        Subscription {
            params: SubscribeParams { options, id: number("id").filter(|id| (1..=ID_MAX).contains(id)) },
            arguments,
        }
    }
}

/// Returns whether a filter does not get a topic although its binding matches: wildcards at the first level skip `$`.
pub(crate) fn hides(pattern: &[u8], key: &[u8]) -> bool {
    key.starts_with(b"$") && !pattern.starts_with(b"$")
}

impl Subscriptions {
    /// Calls `on_match` with the key and the parameters of each subscription that matches a routing key, apart from shared ones.
    pub(crate) fn for_each_match(&self, key: &[u8], on_match: &mut impl FnMut(&ShortStr, SubscribeParams)) {
        self.walk(&mut Vec::with_capacity(2 * key.len() + 4), Some(key), on_match);
    }

    /// Treats the sorted keys as a trie. `path` is a node with its final dot, and `rest` the words of the key below it. The
    /// depth is at most the 256 words of a key.
    fn walk(&self, path: &mut Vec<u8>, rest: Option<&[u8]>, on_match: &mut impl FnMut(&ShortStr, SubscribeParams)) {
        let first_below = self.own.range::<[u8], _>((Bound::Included(&path[..]), Bound::Unbounded)).next();
        if first_below.is_none_or(|(key, _)| !key.as_bytes().starts_with(path)) {
            return;
        }
        let (len, takes_wildcards) = (path.len(), !path.is_empty() || !rest.is_some_and(|key| hides(b"#", key)));
        path.push(b'#');
        self.own
            .get_key_value(&path[..])
            .filter(|_| takes_wildcards)
            .into_iter()
            .for_each(|(key, found)| on_match(key, found.params));
        let mut parts = rest.into_iter().flat_map(|rest| rest.splitn(2, |byte| *byte == b'.'));
        let (Some(word), below) = (parts.next(), parts.next()) else { return };
        let literal = Some(word).filter(|word| !matches!(*word, b"*" | b"#"));
        for word in literal.into_iter().chain(takes_wildcards.then_some(&b"*"[..])) {
            path.truncate(len);
            path.extend_from_slice(word);
            if below.is_none()
                && let Some((key, found)) = self.own.get_key_value(&path[..])
            {
                on_match(key, found.params);
            }
            path.push(b'.');
            self.walk(path, below, on_match);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_matching_filter_is_found_once() {
        let filters = ["#", "*", "a", "a.#", "a.*", "*.b", "a.", ".*", "*.*.#", "$s.#", "a.b.c"];
        let mut all = Subscriptions::default();
        for (id, key) in (0..).zip(filters.map(ShortStr::from_static)) {
            all.own.insert(
                key.clone(),
                Subscription::new(&key, SubscribeParams { id: Some(id), ..SubscribeParams::default() }),
            );
        }
        for (key, wanted) in [
            ("a", "# * a a.#"),
            ("a.b", "# a.# a.* *.b *.*.#"),
            ("a.", "# a.# a.* a. *.*.#"),
            (".", "# .* *.*.#"),
            ("a.b.c", "# a.# *.*.# a.b.c"),
            ("$s.b", "$s.#"),
            ("$t", ""),
            ("*", "# *"),
            ("#", "# *"),
        ] {
            let mut found = Vec::new();
            all.for_each_match(key.as_bytes(), &mut |_, params| {
                found.push(usize::try_from(params.id.unwrap()).unwrap())
            });
            found.sort_unstable();
            assert_eq!(Vec::from_iter(found.into_iter().map(|at| filters[at])).join(" "), wanted, "{key}");
        }
    }

    #[test]
    fn a_binding_keeps_the_options() {
        for (options, id) in
            (0..16).filter_map(Options::from_byte).flat_map(|options| [(options, None), (options, Some(ID_MAX))])
        {
            let new = Subscription::new(&ShortStr::from_static("k"), SubscribeParams { options, id });
            assert_eq!(Subscription::of_binding(options.qos.min(Qos::AtLeastOnce), new.arguments.clone()), new);
        }
    }
}
