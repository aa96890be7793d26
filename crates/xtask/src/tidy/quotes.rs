//! Checks that the messages that the pages about troubleshooting quote are in the code.

use regex::Regex;

use super::Source;

const PAGES: [&str; 1] = ["docs/how-to/troubleshoot.md"];
/// Stands on the page for the parts of a message that the code fills in.
const FILLED_IN: &str = "...";

/// Checks that the first cell of each row, where it is quoted text, is a string in the code.
pub(super) fn check(sources: &[Source]) -> Vec<String> {
    let code: Vec<&str> = sources.iter().filter(|source| is_product(source)).map(before_tests).collect();
    // A string may go on in the next line.
    let code = Regex::new(r"\\\n\s*").expect("the pattern is right").replace_all(&code.concat(), "").into_owned();
    let mut findings = Vec::new();
    for page in sources.iter().filter(|source| PAGES.contains(&source.path.as_str())) {
        for (number, line) in (1..).zip(page.text.lines()) {
            let cell = line.strip_prefix("| `").and_then(|rest| rest.split_once("` |"));
            if let Some((quote, _)) = cell.filter(|(quote, _)| !pattern(quote).is_match(&code)) {
                findings.push(format!("{}:{number}: the code does not say {quote:?}", page.path));
            }
        }
    }
    findings
}

fn is_product(source: &Source) -> bool {
    let is_test = source.path.ends_with("tests.rs") || source.path.contains("/tests/");
    source.is_rust() && source.path.starts_with("crates/") && !source.path.starts_with("crates/xtask/") && !is_test
}

fn before_tests(source: &Source) -> &str {
    source.text.split("\nmod tests {").next().unwrap_or_default()
}

fn pattern(quote: &str) -> Regex {
    let parts: Vec<String> = quote.split(FILLED_IN).map(regex::escape).collect();
    Regex::new(&format!("\"{}\"", parts.join(r"\{[^{}]*\}"))).expect("its parts are escaped")
}

#[cfg(test)]
mod tests {
    use super::*;

    const PAGE: &str = PAGES[0];

    fn findings(page: &str) -> Vec<String> {
        let source = |path: &str, text: &str| Source { path: path.to_owned(), text: text.to_owned() };
        let code = "f(\"the disk \\\n   hangs\"); format!(\"node {name} is {}\", x);\nmod tests {\n\"only a test\" }";
        check(&[
            source("crates/a/src/b.rs", code),
            source("crates/a/tests/c.rs", "\"only a test\""),
            source(PAGE, page),
        ])
    }

    #[test]
    fn what_the_code_says_can_be_quoted() {
        let page = "| Log line | Do |\n|---|---|\n| `the disk hangs` | `see` |\n| `node ... is ...` | |\n| words | |\n";
        assert_eq!(findings(page), Vec::<String>::new());
    }

    #[test]
    fn what_it_does_not_say_is_found() {
        let expected = format!("{PAGE}:1: the code does not say \"the disk hang\"");
        assert_eq!(findings("| `the disk hang` | |"), [expected]);
        assert_eq!(findings("| `only a test` | |\n| `node a is ...` | |").len(), 2);
    }
}
