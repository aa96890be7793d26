//! Reads the JSON of definitions from the bytes of a file or a request.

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
    serde_json::from_slice(text(bytes)?.as_bytes()).map_err(|error| error.to_string())
}

/// Checks definitions as [`read`] does, without building their tree.
pub(crate) fn text(bytes: &[u8]) -> Result<Text<'_>, String> {
    let bytes = bytes.strip_prefix(BYTE_ORDER_MARK).unwrap_or(bytes);
    if is_utf16(bytes) {
        return Err("it is UTF-16, but JSON has to be UTF-8: save it as UTF-8 \
                    (in PowerShell: Set-Content -Encoding utf8)"
            .to_owned());
    }
    if bytes.trim_ascii().is_empty() {
        return Err("it is empty".to_owned());
    }
    Text::new(bytes).map_err(|error| match std::str::from_utf8(bytes) {
        Ok(_) if matches!(error, Error::TooDeep) => error.to_string(),
        Ok(_) => format!("it is not JSON: {error}"),
        Err(why) => {
            let line = bytes.iter().take(why.valid_up_to()).filter(|byte| **byte == b'\n').count() + 1;
            format!("line {line} is not UTF-8: save it as UTF-8")
        }
    })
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
    fn another_encoding_is_named() {
        let text = "{\"a\": 1}";
        let little: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let big: Vec<u8> = text.encode_utf16().flat_map(u16::to_be_bytes).collect();
        for bytes in [[&b"\xff\xfe"[..], &little].concat(), [&b"\xfe\xff"[..], &big].concat(), little, big] {
            assert!(read(&bytes).unwrap_err().starts_with("it is UTF-16"), "{bytes:?}");
        }
        assert_eq!(read(b"{\n\"a\": \"\xe4\"}").unwrap_err(), "line 2 is not UTF-8: save it as UTF-8");
    }

    #[test]
    fn what_is_no_json_is_said_with_its_place() {
        assert_eq!(read(b" \n").unwrap_err(), "it is empty");
        let error = read(b"{\"a\": 1,}").unwrap_err();
        assert!(error.starts_with("it is not JSON") && error.contains("line 1 column 9"), "{error}");
    }
}
