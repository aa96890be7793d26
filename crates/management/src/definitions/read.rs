//! Reads the JSON of definitions from the bytes of a file or a request.

use std::borrow::Cow;

use serde_json::Value;

use super::document::Text;
use crate::json::Error;

/// The bytes that editors on Windows put before UTF-8.
const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// Reads definitions from the bytes of a file or of an HTTP request.
///
/// # Errors
/// When the bytes are not JSON; the text says what they are instead, or where the mistake is.
pub fn read(bytes: &[u8]) -> Result<Value, String> {
    serde_json::from_slice(text(&to_utf8(bytes)?)?.as_bytes()).map_err(|error| error.to_string())
}

/// Converts UTF-16, as Windows PowerShell writes it. Other bytes are not copied, since a document can be large.
///
/// # Errors
/// When the bytes begin as UTF-16 and are not.
pub(crate) fn to_utf8(bytes: &[u8]) -> Result<Cow<'_, [u8]>, String> {
    if !is_utf16(bytes) {
        return Ok(Cow::Borrowed(bytes));
    }
    types::text::decode(bytes).map(|text| Cow::Owned(text.into_bytes())).map_err(|error| error.to_string())
}

/// Checks definitions in UTF-8 as [`read`] does, without building their tree.
pub(crate) fn text(bytes: &[u8]) -> Result<Text<'_>, String> {
    let bytes = bytes.strip_prefix(BYTE_ORDER_MARK).unwrap_or(bytes);
    if bytes.trim_ascii().is_empty() {
        return Err("it is empty".to_owned());
    }
    Text::new(bytes).map_err(|error| match std::str::from_utf8(bytes) {
        Ok(_) if matches!(error, Error::TooDeep) => error.to_string(),
        Ok(text) => format!("it is not JSON: {error}{}", likely_cause(text)),
        Err(why) => {
            let line = types::text::line_at(bytes, why.valid_up_to());
            format!("line {line} is not UTF-8: save it as UTF-8")
        }
    })
}

/// Returns the end of a message for mistakes that the parser's text does not explain.
fn likely_cause(text: &str) -> &'static str {
    if text.lines().any(|line| ["//", "/*", "#"].iter().any(|start| line.trim_start().starts_with(start))) {
        "; JSON does not allow comments"
    } else if !text.trim_start().starts_with(['{', '[']) {
        "; remove everything before the first '{'"
    } else {
        ""
    }
}

/// Returns whether the bytes are UTF-16, with a byte-order mark or without. Without one it shows by a zero byte, since
/// JSON begins with ASCII.
fn is_utf16(bytes: &[u8]) -> bool {
    matches!(bytes, [0xff, 0xfe, ..] | [0xfe, 0xff, ..] | [0, _, ..] | [_, 0, ..])
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_byte_order_mark_is_passed_over() {
        assert_eq!(read(b"\xef\xbb\xbf{\"a\": 1}\r\n"), Ok(json!({"a": 1})));
        assert_eq!(read(b"{}"), Ok(json!({})));
    }

    #[test]
    fn utf16_is_read_and_another_encoding_is_named() {
        let text = "{\"a\": 1}";
        let little: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let big: Vec<u8> = text.encode_utf16().flat_map(u16::to_be_bytes).collect();
        for bytes in [[&b"\xff\xfe"[..], &little].concat(), [&b"\xfe\xff"[..], &big].concat(), little, big] {
            assert_eq!(read(&bytes), Ok(json!({"a": 1})), "{bytes:?}");
        }
        assert_eq!(read(b"{\n\"a\": \"\xe4\"}").unwrap_err(), "line 2 is not UTF-8: save it as UTF-8");
    }

    #[test]
    fn what_is_no_json_is_said_with_its_place() {
        assert_eq!(read(b" \n").unwrap_err(), "it is empty");
        let error = read(b"{\"a\": 1,}").unwrap_err();
        assert!(error.starts_with("it is not JSON") && error.contains("line 1 column 9"), "{error}");
        assert!(read(b"{\n  // users\n}").unwrap_err().ends_with("JSON does not allow comments"));
        assert!(read(b"Exporting ...\n{}").unwrap_err().ends_with("before the first '{'"));
    }
}
