//! Amounts of bytes as people write and read them: a number, and a unit behind it.

use serde_json::Value;

/// The units in which amounts are shown, each 1024 times the one before.
const SHOWN_UNITS: [&str; 5] = ["B", "KiB", "MiB", "GiB", "TiB"];

/// Units and their sizes in bytes. `k`, `ki` and `kib` count in powers of 1024, `kb` in powers of 1000; capitals mean
/// the same.
const UNITS: [(&str, u64); 18] = [
    ("", 1),
    ("b", 1),
    ("k", 1 << 10),
    ("ki", 1 << 10),
    ("kib", 1 << 10),
    ("kb", 1_000),
    ("m", 1 << 20),
    ("mi", 1 << 20),
    ("mib", 1 << 20),
    ("mb", 1_000_000),
    ("g", 1 << 30),
    ("gi", 1 << 30),
    ("gib", 1 << 30),
    ("gb", 1_000_000_000),
    ("t", 1 << 40),
    ("ti", 1 << 40),
    ("tib", 1 << 40),
    ("tb", 1_000_000_000_000),
];

/// Parses an amount such as `1GiB` into bytes; `None` if the text is no amount, or one too large for the type.
pub(crate) fn parse(text: &str) -> Option<u64> {
    let text = text.trim();
    let at = text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len());
    let (number, unit) = text.split_at(at);
    number.parse::<u64>().ok()?.checked_mul(factor(unit.trim())?)
}

fn factor(unit: &str) -> Option<u64> {
    UNITS.iter().find(|(name, _)| name.eq_ignore_ascii_case(unit)).map(|(_, factor)| *factor)
}

/// Parses an amount, also one with a fraction as [`shown`] writes it. The error says what an amount looks like.
pub(crate) fn parsed(text: &str) -> Result<u64, String> {
    // A mere fraction is more likely meant as a share of the memory than as less than a byte.
    let fractional = || crate::units::scaled(text, |unit| factor(unit).filter(|factor| *factor > 1));
    parse(text)
        .or_else(fractional)
        .ok_or_else(|| "it must be an amount of bytes such as 2147483648, 2GiB or 2GB".to_owned())
}

/// An amount of bytes with at most four digits; empty when it is not known.
pub(crate) fn shown(amount: &Value) -> String {
    let Some(mut amount) = amount.as_f64() else { return String::new() };
    let mut units = SHOWN_UNITS.iter();
    let mut unit = units.next().unwrap_or(&"");
    while amount >= 1024.0 {
        let Some(next) = units.next() else { break };
        (amount, unit) = (amount / 1024.0, next);
    }
    if amount < 10.0 && *unit != "B" { format!("{amount:.1} {unit}") } else { format!("{amount:.0} {unit}") }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn amounts_are_short() {
        let texts = [0_u64, 1023, 1024, 10 << 20, 5 << 40, 5000 << 40].map(|amount| shown(&json!(amount)));
        assert_eq!(texts, ["0 B", "1023 B", "1.0 KiB", "10 MiB", "5.0 TiB", "5000 TiB"]);
        assert_eq!(shown(&Value::Null), "");
    }

    #[test]
    fn units_are_those_of_rabbitmqs_tools() {
        assert_eq!(parse("512"), Some(512));
        assert_eq!(parse("2GB"), Some(2_000_000_000));
        assert_eq!(parse("2GiB"), Some(2 << 30));
        assert_eq!(parse("2 g"), Some(2 << 30));
        assert_eq!(parse("3kB"), Some(3_000));
        for wrong in ["", "-1", "1.5GB", "1XB", "GB", "99999999999TB"] {
            assert_eq!(parse(wrong), None, "{wrong}");
        }
    }
}
