//! Numbers as people write them: with a unit, in quotes, as a percentage.

use anyhow::{Context, bail};

const KIB: i128 = 1024;

/// What a setting's number counts; its name says it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Unit {
    /// Things.
    Count,
    Milliseconds,
    Seconds,
    Hours,
    Bytes,
    Mebibytes,
}

impl Unit {
    fn of(name: &str) -> Self {
        match name {
            "limits.frame_max" => Unit::Bytes,
            _ if name.ends_with("_bytes_max") => Unit::Bytes,
            _ if name.ends_with("_ms") => Unit::Milliseconds,
            _ if name.ends_with("_s") || name.ends_with("_s_max") => Unit::Seconds,
            _ if name.ends_with("_hours") => Unit::Hours,
            _ if name.ends_with("_mb") || name.ends_with("_mb_per_second") => Unit::Mebibytes,
            _ => Unit::Count,
        }
    }

    /// How many milliseconds or bytes it is.
    fn size(self) -> i128 {
        match self {
            Unit::Count | Unit::Milliseconds | Unit::Bytes => 1,
            Unit::Seconds => 1000,
            Unit::Hours => 3600 * 1000,
            Unit::Mebibytes => KIB * KIB,
        }
    }

    /// How many milliseconds or bytes a suffix stands for.
    fn suffix(self, suffix: &str) -> Option<i128> {
        let is_time = matches!(self, Unit::Milliseconds | Unit::Seconds | Unit::Hours);
        let is_size = matches!(self, Unit::Bytes | Unit::Mebibytes);
        Some(match suffix {
            "" => self.size(),
            "ms" | "msec" | "millis" | "milliseconds" if is_time => 1,
            "s" | "sec" | "secs" | "second" | "seconds" if is_time => 1000,
            "m" | "min" | "mins" | "minute" | "minutes" if is_time => 60 * 1000,
            "h" | "hour" | "hours" if is_time => 3600 * 1000,
            "d" | "day" | "days" if is_time => 24 * 3600 * 1000,
            "b" | "byte" | "bytes" if is_size => 1,
            "k" | "kb" | "kib" if is_size => KIB,
            "m" | "mb" | "mib" if is_size => KIB * KIB,
            "g" | "gb" | "gib" if is_size => KIB * KIB * KIB,
            "t" | "tb" | "tib" if is_size => KIB * KIB * KIB * KIB,
            _ => return None,
        })
    }

    fn wanted(self) -> &'static str {
        match self {
            Unit::Count => "a whole number",
            Unit::Milliseconds => "a whole number of milliseconds, or one with a unit such as 10s",
            Unit::Seconds => "a whole number of seconds, or one with a unit such as 5min",
            Unit::Hours => "a whole number of hours, or one with a unit such as 7d",
            Unit::Bytes => "a whole number of bytes, or one with a unit such as 16MiB",
            Unit::Mebibytes => "a whole number of MiB, or one with a unit such as 2GiB",
        }
    }
}

/// The number that a text stands for, in the unit of that setting.
///
/// # Errors
/// When it is no whole number of that unit.
pub(super) fn whole(name: &str, text: &str) -> anyhow::Result<i64> {
    let unit = Unit::of(name);
    let found = || -> Option<i64> {
        let end = text.find(|c: char| !(c.is_ascii_digit() || "+-._".contains(c))).unwrap_or(text.len());
        let (number, suffix) = text.split_at(end);
        let (digits, parts) = decimal(number)?;
        let scaled = digits.checked_mul(unit.suffix(&suffix.trim().to_lowercase())?)?;
        let size = parts * unit.size();
        (scaled % size == 0).then(|| i64::try_from(scaled / size).ok()).flatten()
    };
    found().with_context(|| format!("'{text}' must be {}", unit.wanted()))
}

/// `1.5` as 15 of 10 parts.
fn decimal(text: &str) -> Option<(i128, i128)> {
    let text = text.replace('_', "");
    let (whole, fraction) = text.split_once('.').unwrap_or((&text, ""));
    // More digits than any setting has.
    if whole.is_empty() || whole.len() + fraction.len() > 20 || !fraction.chars().all(|c| c.is_ascii_digit()) {
        return None;
    }
    let parts = 10_i128.pow(u32::try_from(fraction.len()).ok()?);
    Some((format!("{whole}{fraction}").parse().ok()?, parts))
}

/// A part of one, such as `0.6` or `60%`.
///
/// # Errors
/// When it is no number.
pub(super) fn fraction(text: &str) -> anyhow::Result<f64> {
    let (number, divisor) = text.strip_suffix('%').map_or((text, 1.0), |number| (number, 100.0));
    // A part of one has no thousands: the comma is a decimal one.
    let number = number.trim().replace(',', ".");
    let number: f64 = number.parse().ok().with_context(|| format!("'{text}' must be a number such as 0.6, or 60%"))?;
    Ok(number / divisor)
}

/// Yes or no.
///
/// # Errors
/// When it is neither.
pub(super) fn switch(text: &str) -> anyhow::Result<bool> {
    Ok(match text.to_lowercase().as_str() {
        "true" | "yes" | "on" | "1" => true,
        "false" | "no" | "off" | "0" => false,
        _ => bail!("'{text}' must be true or false"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_taken_in_any_unit_of_their_kind() {
        for (name, text, expected) in [
            ("limits.heartbeat_s", "30", 30),
            ("limits.heartbeat_s", "2 min", 120),
            ("cluster.heal_after_ms", "10s", 10_000),
            ("cluster.heal_after_ms", "1.5s", 1500),
            ("storage.memory_mb", "256MB", 256),
            ("storage.memory_mb", "1GiB", 1024),
            ("limits.message_bytes_max", "16MiB", 16 * 1024 * 1024),
            ("limits.frame_max", "65_536", 65_536),
            ("limits.channel_max", "2047.0", 2047),
            ("limits.channel_max", "-1", -1),
        ] {
            assert_eq!(whole(name, text).unwrap(), expected, "{name} = {text}");
        }
    }

    #[test]
    fn what_is_no_whole_number_of_the_settings_unit_is_refused_with_an_example() {
        for (name, text, example) in [
            ("limits.heartbeat_s", "500ms", "5min"),
            ("limits.heartbeat_s", "10MB", "5min"),
            ("cluster.heal_after_ms", "soon", "10s"),
            ("storage.memory_mb", "10,000", "2GiB"),
            ("storage.memory_mb", "1kb", "2GiB"),
            ("limits.channel_max", "1.5", "a whole number"),
            ("limits.channel_max", "", "a whole number"),
            ("limits.channel_max", "99999999999999999999999", "a whole number"),
            ("limits.channel_max", "9999999999999999999", "a whole number"),
        ] {
            let error = whole(name, text).unwrap_err().to_string();
            assert!(error.contains(&format!("'{text}'")) && error.contains(example), "{name} = {text}: {error}");
        }
    }

    #[test]
    fn parts_and_switches_are_taken_in_the_usual_ways() {
        for text in ["0.6", "60%", "60 %", "0,6"] {
            assert!((fraction(text).unwrap() - 0.6).abs() < 1e-9, "{text}");
        }
        assert!(fraction("4GB").is_err());
        assert!(switch("Yes").unwrap() && !switch("off").unwrap());
        assert!(switch("perhaps").is_err());
    }
}
