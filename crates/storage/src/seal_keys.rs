//! The keys with which a store seals its metadata, as a key file has them.

use std::{fmt, str::FromStr};

/// The shortest key. It is not stretched, so it has to be random. Unit: bytes.
const KEY_BYTES_MIN: usize = 32;

/// The line that stands for no key.
const NONE: &str = "none";

/// One key on each line. The first seals, unless it is `none`. The others only open a store that they have sealed.
#[derive(Clone, Default)]
pub struct SealKeys {
    pub(crate) current: Option<String>,
    pub(crate) earlier: Vec<String>,
}

impl FromStr for SealKeys {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut lines = text
            .trim_start_matches('\u{feff}')
            .split(['\r', '\n'])
            .map(str::trim)
            .filter(|line| !line.is_empty() && !line.starts_with('#'));
        let first = lines.next().ok_or("it has no key")?;
        let keys = SealKeys {
            current: (first != NONE).then(|| first.to_owned()),
            earlier: lines.map(str::to_owned).collect(),
        };
        // The first line of a PEM file, a sentence or a rule of dashes is long enough and no secret.
        let is_valid = |key: &String| {
            key.len() >= KEY_BYTES_MIN
                && key.bytes().all(|byte| byte.is_ascii_graphic())
                && key.contains(char::is_alphanumeric)
        };
        if !keys.current.iter().chain(&keys.earlier).all(is_valid) {
            return Err(format!(
                "each line must be a key of at least {KEY_BYTES_MIN} random ASCII characters without spaces"
            ));
        }
        Ok(keys)
    }
}

impl fmt::Debug for SealKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SealKeys").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_endings_and_comments_are_no_part_of_a_key() {
        let key = "k".repeat(32);
        let keys: SealKeys = format!("\u{feff}# of 2027\r\n {key} \r\n\r\n").parse().unwrap();
        assert_eq!((keys.current, keys.earlier.len()), (Some(key), 0));
    }

    #[test]
    fn a_file_without_a_usable_key_is_refused() {
        for text in ["", "# nothing", "short", &"-".repeat(40), "none\nnone", "-----BEGIN ENCRYPTED PRIVATE KEY-----"] {
            assert!(text.parse::<SealKeys>().is_err(), "{text}");
        }
    }
}
