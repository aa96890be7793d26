//! Reads a configuration file as text, however an editor saved it.

use std::{fs::File, io::Read, path::Path};

use anyhow::ensure;

/// The largest file of settings. Unit: MiB.
const FILE_MIB_MAX: u64 = 16;

/// Reads and decodes a file of settings.
///
/// # Errors
/// When it cannot be read, is too large to be one, or is not text in a known encoding.
pub(super) fn read(path: &Path) -> anyhow::Result<String> {
    let (mut file, mut bytes) = (File::open(path)?.take((FILE_MIB_MAX << 20) + 1), Vec::new());
    file.read_to_end(&mut bytes)?;
    ensure!(file.limit() > 0, "the file is larger than {FILE_MIB_MAX} MiB, the limit for a configuration file");
    Ok(types::text::decode(&bytes)?)
}

/// Explains a syntax error in `line` that comes from copying it out of a web page or a chat.
pub(super) fn paste_hint(line: &str) -> Option<&'static str> {
    let is_invisible = |c: char| (c.is_whitespace() && !c.is_ascii()) || matches!(c, '\u{200b}' | '\u{feff}');
    if line.trim_start().starts_with("```") {
        Some("the line is a Markdown code fence: remove it")
    } else if line.contains(is_invisible) {
        Some("the line has a no-break space or another invisible character: type it again")
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn utf_16_is_read_and_other_encodings_are_named() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("quorate.toml");
        let utf16: Vec<u8> = "\u{feff}[node]\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
        fs::write(&file, utf16).unwrap();
        assert_eq!(read(&file).unwrap(), "[node]\n");
        fs::write(&file, b"[node]\n# B\xfcro\n").unwrap();
        let error = read(&file).unwrap_err().to_string();
        assert!(error.contains("line 2") && error.contains("save the file as UTF-8"), "{error}");
    }
}
