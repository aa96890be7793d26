//! Decodes text files as editors and shells save them.

/// Why bytes could not be decoded as text. The message does not name the file: the caller adds that.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum DecodeError {
    /// The bytes are in another encoding, such as Windows-1252, which cannot be identified reliably.
    #[error("line {line} has characters that are not UTF-8: save the file as UTF-8")]
    NotUtf8 {
        /// The line of the first invalid byte, from 1.
        line: usize,
    },
    /// The bytes start as UTF-16, but are cut short or have an unpaired surrogate.
    #[error("the file starts as UTF-16 but is not valid UTF-16: save it as UTF-8")]
    InvalidUtf16,
    /// The text has NUL characters, as binary files and UTF-32 do.
    #[error("the file has NUL bytes, so it is binary or UTF-32: save it as UTF-8 text")]
    Binary,
}

/// Decodes UTF-8 or UTF-16 of either byte order, with or without a byte-order mark. In the result, lines end in `\n`,
/// whether they were saved with LF, CRLF or only with CR.
///
/// # Errors
/// If the bytes are in another encoding or are not text.
pub fn decode(bytes: &[u8]) -> Result<String, DecodeError> {
    // Without a mark, UTF-16 is recognised by the zero byte of its first character, which is ASCII in all our formats.
    let text = match bytes {
        [0xff, 0xfe, ..] | [1..=0xff, 0, ..] => utf16(bytes, u16::from_le_bytes)?,
        [0xfe, 0xff, ..] | [0, 1..=0xff, ..] => utf16(bytes, u16::from_be_bytes)?,
        [0, 0, ..] => return Err(DecodeError::Binary),
        _ => str::from_utf8(bytes)
            .map_err(|error| DecodeError::NotUtf8 { line: line_at(bytes, error.valid_up_to()) })?
            .to_owned(),
    };
    if text.contains('\0') {
        return Err(DecodeError::Binary);
    }
    let text = text.trim_start_matches('\u{feff}');
    Ok(if text.contains('\n') { text.replace("\r\n", "\n") } else { text.replace('\r', "\n") })
}

/// Returns the line, from 1, of the byte at `offset`.
pub fn line_at(text: &[u8], offset: usize) -> usize {
    1 + text.iter().take(offset).filter(|byte| **byte == b'\n').count()
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<String, DecodeError> {
    let (pairs, []) = bytes.as_chunks::<2>() else { return Err(DecodeError::InvalidUtf16) };
    char::decode_utf16(pairs.iter().copied().map(unit)).collect::<Result<_, _>>().map_err(|_| DecodeError::InvalidUtf16)
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "[node]\nname = \"b\u{fc}ro \u{1f407}\"\n";

    #[test]
    fn encodings_marks_and_line_ends_give_the_same_text() {
        for mark in ["", "\u{feff}"] {
            for line_end in ["\n", "\r\n", "\r"] {
                let saved = format!("{mark}{}", TEXT.replace('\n', line_end));
                let little: Vec<u8> = saved.encode_utf16().flat_map(u16::to_le_bytes).collect();
                let big: Vec<u8> = saved.encode_utf16().flat_map(u16::to_be_bytes).collect();
                for bytes in [saved.as_bytes(), little.as_slice(), big.as_slice()] {
                    assert_eq!(decode(bytes).as_deref(), Ok(TEXT), "{bytes:?}");
                }
            }
        }
        assert_eq!(decode(b"").as_deref(), Ok(""));
    }

    #[test]
    fn other_bytes_are_refused_with_the_cause() {
        assert_eq!(decode(b"[node]\r\n# B\xfcro\r\n"), Err(DecodeError::NotUtf8 { line: 2 }));
        assert_eq!(decode(b"\xff\xfea\0b"), Err(DecodeError::InvalidUtf16));
        assert_eq!(decode(b"\xff\xfe\x00\xd8"), Err(DecodeError::InvalidUtf16));
        assert_eq!(decode(b"\xff\xfe\0\0a\0\0\0"), Err(DecodeError::Binary));
        assert_eq!(decode(b"\0\0\xfe\xff\0\0\0a"), Err(DecodeError::Binary));
        assert_eq!(decode(b"ab\0c"), Err(DecodeError::Binary));
    }
}
