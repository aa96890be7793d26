//! The form that a name takes in a routing key, where a topic permission has it as a variable.
//!
//! Escaping a name for the regular expression does not suffice. In a key, a dot begins another word, and the words `*`
//! and `#` are wildcards of the binding that the permission allows.

use crate::variables::{NOTHING, escaped, replace};

/// The ways in which a name may be written in a routing key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Spelling {
    /// Unchanged, so a name with dots spans several words.
    Literal,
    /// As one level of an MQTT topic, in whose key a dot is a slash.
    Level,
    /// In either way.
    Both,
}

impl Spelling {
    /// Returns the forms of a name. A name that would be a wildcard, or several levels of a topic, lacks that form.
    pub fn forms(self, name: &[u8]) -> Vec<Vec<u8>> {
        let mut forms = Vec::new();
        let has_wildcard = name.split(|byte| *byte == b'.').any(|word| matches!(word, b"*" | b"#"));
        if self != Spelling::Level && !has_wildcard {
            forms.push(name.to_vec());
        }
        if self != Spelling::Literal && !name.contains(&b'/') && !matches!(name, b"*" | b"#" | b"+") {
            forms.push(name.iter().map(|byte| if *byte == b'.' { b'/' } else { *byte }).collect());
        }
        forms.dedup();
        forms
    }

    /// Replaces a variable with an expression that matches each form of these names.
    pub fn fill(self, pattern: &str, variable: &str, names: &[impl AsRef<[u8]>]) -> String {
        if !pattern.contains(variable) {
            return pattern.to_owned();
        }
        let forms: Vec<String> =
            names.iter().flat_map(|name| self.forms(name.as_ref())).map(|form| escaped(&form)).collect();
        let any = if forms.is_empty() { NOTHING.to_owned() } else { forms.join("|") };
        replace(pattern, variable, &format!("(?:{any})"))
    }
}
