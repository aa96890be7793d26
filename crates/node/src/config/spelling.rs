//! Which setting was meant by a name that is none.

use crate::keys::KEYS;

/// A longer name is like no setting, and is not compared: that takes time and memory in the product of both lengths.
/// Unit: bytes.
const NAME_BYTES_MAX: usize = 256;

/// Whether a name is another with a slip of the hand: words run together or split, or one letter in a word wrong, missing, too many, or
/// in its neighbour's place.
pub(crate) fn is_slip(name: &str, known: &str) -> bool {
    if name.len() > NAME_BYTES_MAX {
        return false;
    }
    let lower = |text: &str| text.to_lowercase().replace(['-', '.'], "_");
    let (name, known) = (lower(name), lower(known));
    if name.replace('_', "") == known.replace('_', "") {
        return true;
    }
    let (words, known) = (name.split('_').collect::<Vec<_>>(), known.split('_').collect::<Vec<_>>());
    // One letter of two is another word.
    let is_near =
        |(word, known): (&&str, &&str)| word == known || (known.len() > 2 && strsim::osa_distance(word, known) == 1);
    words.len() == known.len() && words.iter().zip(&known).all(is_near)
}

/// The settings that somebody may have meant who wrote `name` (`section.key`, or a key without a section): the same key of other sections,
/// or one that is spelled much like it.
pub(super) fn meant(name: &str) -> Vec<&'static str> {
    if name.len() > NAME_BYTES_MAX {
        return Vec::new();
    }
    let key = name.rsplit('.').next().unwrap_or(name);
    let keys = || KEYS.iter().map(|key| key.name);
    let of = |name: &'static str| name.split_once('.').map_or(name, |(_, key)| key);
    let slips: Vec<_> = keys().filter(|known| is_slip(name, known)).collect();
    if !slips.is_empty() {
        return slips;
    }
    let elsewhere: Vec<_> = keys().filter(|known| is_slip(key, of(known))).collect();
    if !elsewhere.is_empty() {
        return elsewhere;
    }
    let similar = |known: &&str| strsim::normalized_damerau_levenshtein(name, known) > 0.7;
    keys().filter(similar).collect()
}

/// What to say of a name that is no setting, to go on after a comma.
pub(super) fn hint(name: &str) -> String {
    match meant(name).as_slice() {
        [] => "and no setting has a similar name; 'quorate server --help' lists all settings".to_owned(),
        [one] => format!(
            "did you mean {one}{}?",
            one.split_once('.').map_or_else(String::new, |(section, _)| format!(" in the section [{section}]"))
        ),
        [most @ .., last] => format!("did you mean {} or {last}?", most.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slips_are_told_from_other_words() {
        for (name, known) in [
            ("NODENAME", "node.name"),
            ("CLUSTER_NODE", "cluster.nodes"),
            ("LISTEN_AMPQ", "listen.amqp"),
            ("DEFAULT_USER", "defaults.user"),
            ("cluster_name", "CLUSTER_NAME"),
        ] {
            assert!(is_slip(name, known), "{name}");
        }
        for (name, known) in [
            ("LOG_FILE", "log.filter"),
            ("NODE_HOME", "node.name"),
            ("LISTEN_PORT", "listen.peer"),
            ("VERSION", "product.version"),
            ("CLUSTER_SIZE", "cluster.name"),
        ] {
            assert!(!is_slip(name, known), "{name}");
        }
    }

    #[test]
    fn a_key_of_another_section_is_told_its_own() {
        assert_eq!(meant("node.nodes"), ["cluster.nodes"]);
        assert_eq!(meant("frame_max"), ["limits.frame_max"]);
        assert_eq!(meant("node.nmae"), ["node.name"]);
        assert_eq!(meant("listen.name"), ["node.name", "cluster.name", "product.name"]);
        assert!(meant("ldap.server").is_empty());
    }
}
