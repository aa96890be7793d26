//! Prints text so that a terminal shows it and never obeys it, since operators look at names that clients have chosen.
//!
//! What would move the cursor, change colours, reorder or hide letters is written as JSON writes it (`\u001b`), so that documents in
//! JSON say the same to programs as before.

use std::{
    fmt::Write as _,
    io::{self, IsTerminal as _, Write as _},
    sync::OnceLock,
};

/// The width that is assumed for a terminal that reports none, as in a container. Unit: cells.
const WIDTH: u16 = 120;

static MEASURED_WIDTH: OnceLock<u16> = OnceLock::new();

/// Lays the output of this process out for people, if it goes to a terminal.
pub(crate) fn measure() {
    if io::stdout().is_terminal() {
        let columns = || crossterm::terminal::window_size().ok().map(|size| size.columns).filter(|cells| *cells > 0);
        MEASURED_WIDTH.get_or_init(|| columns().unwrap_or(WIDTH));
    }
}

/// Returns the terminal's width in cells, after [`measure`]. `None` means that a program may read the output, so that it
/// has to stay as it was released.
pub(crate) fn width() -> Option<u16> {
    MEASURED_WIDTH.get().copied()
}

/// Escapes all that is harmful, with newlines and tabs, so that the text fits in one cell or one line.
pub(crate) fn visible(text: &str) -> String {
    escaped(text, |_| false)
}

/// Escapes what is harmful, but keeps newlines and tabs.
pub(crate) fn laid_out(text: &str) -> String {
    escaped(text, |letter| matches!(letter, '\n' | '\t'))
}

/// Prints text to standard output. A reader that stops early, such as `head`, causes no error.
pub(crate) fn print(text: &str) {
    let mut out = io::stdout().lock();
    out.write_all(laid_out(text).as_bytes()).and_then(|()| out.flush()).ok();
}

/// Prints text and a newline to standard error.
pub(crate) fn complain(text: &str) {
    eprintln!("{}", laid_out(text));
}

/// Whether a terminal may obey the character, show the text around it in another order, or not show it at all.
///
/// Joiners of letters (U+200C, U+200D) are harmless: words of some languages are spelt with them.
pub(crate) fn is_harmful(letter: char) -> bool {
    letter.is_control()
        || matches!(letter,
            '\u{ad}' | '\u{61c}' | '\u{180e}' | '\u{200b}' | '\u{200e}' | '\u{200f}'
            // Ends of lines and paragraphs, embeddings and overrides of direction.
            | '\u{2028}'..='\u{202e}'
            // What is invisible, isolates of direction.
            | '\u{2060}'..='\u{206f}'
            | '\u{feff}' | '\u{fff9}'..='\u{fffb}'
            // Tags: text that nobody sees.
            | '\u{e0000}'..='\u{e007f}')
}

fn escaped(text: &str, stays: impl Fn(char) -> bool) -> String {
    let mut escaped = String::with_capacity(text.len());
    for letter in text.chars() {
        match letter {
            letter if !is_harmful(letter) || stays(letter) => escaped.push(letter),
            '\n' => escaped.push_str("\\n"),
            '\r' => escaped.push_str("\\r"),
            '\t' => escaped.push_str("\\t"),
            letter => {
                for unit in letter.encode_utf16(&mut [0; 2]) {
                    write!(escaped, "\\u{unit:04x}").expect("writing to a string");
                }
            }
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn what_a_terminal_would_obey_is_shown() {
        assert_eq!(visible("a\u{1b}[2Jb\u{7}"), "a\\u001b[2Jb\\u0007");
        assert_eq!(visible("\u{9b}31m\u{7f}"), "\\u009b31m\\u007f");
        assert_eq!(visible("gnp\u{202e}exe.\u{2066}"), "gnp\\u202eexe.\\u2066");
        assert_eq!(visible("a\tb\r\nc"), "a\\tb\\r\\nc");
        assert_eq!(laid_out("a\tb\r\nc"), "a\tb\\r\nc");
        assert_eq!(visible("\u{e0041}"), "\\udb40\\udc41");
    }

    #[test]
    fn letters_of_all_languages_stay() {
        for text in ["^orders\\.", "Ünïcödé", "注文", "می‌خواهم", "👩‍🚒", "e\u{301}"] {
            assert_eq!(visible(text), text);
        }
    }

    #[test]
    fn documents_say_the_same_to_programs() {
        let all: String = (0..0x11_0000).filter_map(char::from_u32).filter(|letter| is_harmful(*letter)).collect();
        let document = json!({ all.clone(): [all] });
        let shown = laid_out(&serde_json::to_string_pretty(&document).unwrap());
        assert!(shown.chars().all(|letter| letter == '\n' || !is_harmful(letter)));
        assert_eq!(serde_json::from_str::<Value>(&shown).unwrap(), document);
    }
}
