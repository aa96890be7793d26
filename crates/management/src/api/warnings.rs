//! Warnings about requests that were carried out. They are sent as headers `warning` (RFC 7234), since many answers
//! have no body.

use axum::http::{HeaderValue, header};

use crate::outcome::Outcome;

/// Most warnings in one answer, since proxies accept only a few kilobytes of headers.
const SHOWN_MAX: usize = 10;
/// Longest text of a warning. Unit: characters.
const TEXT_MAX: usize = 250;

/// Adds warnings to the answer of a request that was carried out.
pub(crate) fn with_warnings(outcome: Outcome, warnings: &[String]) -> Outcome {
    let mut response = outcome?;
    let more = warnings.len().saturating_sub(SHOWN_MAX);
    let rest = (more > 0).then(|| format!("{more} more warnings are in the log of this node"));
    for text in warnings.iter().take(SHOWN_MAX).chain(&rest) {
        if let Ok(value) = HeaderValue::from_bytes(format!("299 quorate \"{}\"", printable(text)).as_bytes()) {
            response.headers_mut().append(header::WARNING, value);
        }
    }
    Ok(response)
}

/// Returns the text on one line and without double quotes, so that it can stand between them.
fn printable(text: &str) -> String {
    let character = |character: char| match character {
        '"' => '\'',
        other if other.is_control() => ' ',
        other => other,
    };
    text.chars().take(TEXT_MAX).map(character).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::outcome::no_content;

    fn headers(warnings: &[String]) -> Vec<String> {
        let response = with_warnings(no_content(), warnings).unwrap();
        response
            .headers()
            .get_all(header::WARNING)
            .iter()
            .map(|value| String::from_utf8(value.as_bytes().to_vec()).unwrap())
            .collect()
    }

    #[test]
    fn warnings_are_headers_of_plain_text() {
        assert_eq!(headers(&[]), [""; 0]);
        assert_eq!(headers(&["no \"ü\"\r\nx: y".to_owned()]), [r#"299 quorate "no 'ü'  x: y""#]);
    }

    #[test]
    fn of_many_warnings_the_last_header_tells_how_many_there_are() {
        let shown = headers(&vec!["w".repeat(1000); 50]);
        assert_eq!((shown.len(), shown[0].len()), (11, 250 + 14));
        assert_eq!(shown[10], "299 quorate \"40 more warnings are in the log of this node\"");
    }
}
