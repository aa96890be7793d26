//! What is in a file of settings, as text: however an editor saved it.

use std::{fs::File, io::Read, path::Path};

use anyhow::{Context, bail, ensure};

/// What editors put before UTF-8.
const MARK: &[u8] = b"\xef\xbb\xbf";

/// The largest file of settings. Unit: MiB.
const FILE_MIB_MAX: u64 = 16;

/// Reads a file of settings.
///
/// # Errors
/// When it cannot be read, or is too large to be one.
pub(super) fn read(path: &Path) -> anyhow::Result<Vec<u8>> {
    let (mut file, mut bytes) = (File::open(path)?.take((FILE_MIB_MAX << 20) + 1), Vec::new());
    file.read_to_end(&mut bytes)?;
    ensure!(file.limit() > 0, "the file is larger than {FILE_MIB_MAX} MiB, the limit for a configuration file");
    Ok(bytes)
}

/// The text of a file.
///
/// # Errors
/// When it is not UTF-8; the message says how it was saved, as far as the bytes tell.
pub(super) fn decode(bytes: &[u8]) -> anyhow::Result<String> {
    let bytes = bytes.strip_prefix(MARK).unwrap_or(bytes);
    // Text of Western languages in UTF-16 has a zero in every other byte, with a mark before it or without.
    if matches!(bytes, [0xff, 0xfe, ..] | [0xfe, 0xff, ..] | [0, _, ..] | [_, 0, ..]) {
        bail!("the file is UTF-16, which Windows calls Unicode: save it as UTF-8");
    }
    let text = String::from_utf8(bytes.to_vec()).map_err(|error| {
        let line = line_at(bytes, error.utf8_error().valid_up_to());
        anyhow::anyhow!("line {line} has characters that are not UTF-8: save the file as UTF-8")
    });
    // Old editors end lines with a carriage return alone, which TOML does not know.
    let text = text.context("the file cannot be read as text")?;
    Ok(if text.contains('\n') { text } else { text.replace('\r', "\n") })
}

/// The line of a byte, from 1.
pub(super) fn line_at(text: &[u8], at: usize) -> usize {
    1 + text.iter().take(at).filter(|byte| **byte == b'\n').count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn marks_and_line_ends_of_editors_do_not_matter() {
        for saved in ["[node]\nname = \"a\"\n", "\u{feff}[node]\r\nname = \"a\"\r\n", "[node]\rname = \"a\"\r"] {
            let table: toml::Table = toml::from_str(&decode(saved.as_bytes()).unwrap()).unwrap();
            assert_eq!(table["node"]["name"].as_str(), Some("a"), "{saved:?}");
        }
    }

    #[test]
    fn other_encodings_are_named() {
        let little: Vec<u8> = "[node]".encode_utf16().flat_map(u16::to_le_bytes).collect();
        let big: Vec<u8> = "\u{feff}[node]".encode_utf16().flat_map(u16::to_be_bytes).collect();
        for bytes in [&little, &big] {
            let error = decode(bytes).unwrap_err().to_string();
            assert!(error.contains("UTF-16") && error.contains("save it as UTF-8"), "{error}");
        }
        let error = format!("{:#}", decode(b"[node]\n# B\xfcro\n").unwrap_err());
        assert!(error.contains("line 2") && error.contains("save the file as UTF-8"), "{error}");
    }
}
