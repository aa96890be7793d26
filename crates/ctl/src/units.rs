//! Times and sizes with units, in arguments and in the JSON of policies and queues.

use serde_json::Value;

use crate::bytes;

/// Units of time, in milliseconds.
const TIMES: [(&str, u64); 6] =
    [("ms", 1), ("s", 1000), ("m", 60_000), ("min", 60_000), ("h", 3_600_000), ("d", 86_400_000)];
/// The ends of the policy keys and arguments whose values are milliseconds.
const TIME_KEYS: [&str; 5] = ["-ttl", "expires", "-timeout", "delayed-retry-min", "delayed-retry-max"];

/// Multiplies a number such as `1.5` by its unit, and rounds down.
pub(crate) fn scaled(text: &str, unit: impl Fn(&str) -> Option<u64>) -> Option<u64> {
    let text = text.trim();
    let (number, suffix) = text.split_at(text.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(text.len()));
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let digits: u128 = format!("{whole}{fraction}").parse().ok()?;
    let product = digits.checked_mul(unit(suffix.trim())?.into())?;
    (product / 10_u128.checked_pow(fraction.len().try_into().ok()?)?).try_into().ok()
}

/// Parses a time with a unit.
pub(crate) fn milliseconds(text: &str) -> Option<u64> {
    scaled(text, |suffix| TIMES.iter().find(|(name, _)| *name == suffix).map(|(_, ms)| *ms))
}

/// Parses a number of seconds, or a time with a unit.
pub(crate) fn seconds<T: TryFrom<u64>>(text: &str) -> Result<T, String> {
    let seconds = text.parse().ok().or_else(|| milliseconds(text).filter(|ms| ms % 1000 == 0).map(|ms| ms / 1000));
    seconds
        .and_then(|seconds| seconds.try_into().ok())
        .ok_or_else(|| "it must be whole seconds, such as 90, 30s, 10m or 2h".to_owned())
}

/// Parses a size where a count could be meant. Its unit has to name bytes, so that `10k` messages do not become 10,240.
pub(crate) fn size(text: &str) -> Option<u64> {
    bytes::parsed(text).ok().filter(|_| text.ends_with(['b', 'B']))
}

/// The value of a limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Limit {
    Number(i64),
    /// It was written with a unit. Unit: bytes.
    Size(i64),
}

impl Limit {
    pub(crate) fn parse(text: &str) -> Result<Self, &'static str> {
        let size = || bytes::parsed(text).ok()?.try_into().ok().map(Limit::Size);
        text.parse()
            .ok()
            .map(Limit::Number)
            .or_else(size)
            .ok_or("it must be a whole number, or a size such as 10GB or 2GiB")
    }

    /// Returns its number, unless it is a size and the limit of that name counts something else.
    pub(crate) fn of(self, name: &str) -> anyhow::Result<i64> {
        match self {
            Limit::Size(_) if !name.contains("-byte") => {
                anyhow::bail!("{name} is no size: give a number without a unit")
            }
            Limit::Number(number) | Limit::Size(number) => Ok(number),
        }
    }
}

/// Parses a number of MiB, or a size with a unit.
pub(crate) fn mebibytes(text: &str) -> Result<u32, String> {
    let count = text.parse().ok().or_else(|| (bytes::parsed(text).ok()? >> 20).try_into().ok());
    count.filter(|count| *count > 0).ok_or_else(|| "it must be at least 1 MiB, such as 50 or 50MiB".to_owned())
}

/// Replaces sizes and times with units by what the API takes, in the definition of a policy or in arguments. Other values are
/// left to the node to judge.
pub(crate) fn resolve(settings: &mut Value) {
    for (key, value) in settings.as_object_mut().into_iter().flatten() {
        let Some(text) = value.as_str().filter(|text| text.ends_with(char::is_alphabetic)) else { continue };
        let resolved = if key.ends_with("-bytes") {
            bytes::parsed(text).ok().map(Value::from)
        } else if key.ends_with("max-age") {
            age(text).map(Value::from)
        } else {
            milliseconds(text).filter(|_| TIME_KEYS.iter().any(|end| key.ends_with(end))).map(Value::from)
        };
        if let Some(resolved) = resolved {
            *value = resolved;
        }
    }
}

/// Rewrites a time that `max-age` does not take into one that it does.
fn age(text: &str) -> Option<String> {
    let ms = milliseconds(text).filter(|_| metadata::interval_ms(text).is_none())?;
    let mut units = [("D", 86_400_000), ("h", 3_600_000), ("m", 60_000), ("s", 1000)].into_iter();
    units.find(|(_, unit_ms)| ms % unit_ms == 0).map(|(unit, unit_ms)| format!("{}{unit}", ms / unit_ms))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_number_without_a_unit_means_what_it_did() {
        assert_eq!(["90", "90s", "1.5m"].map(seconds::<u32>), [Ok(90), Ok(90), Ok(90)]);
        let limit = |name, text| Limit::parse(text).ok()?.of(name).ok();
        let sizes = ["-1", "10GB", "1.5 KiB", "1G"].map(|text| limit("max-stored-bytes", text));
        assert_eq!(sizes, [-1, 10_000_000_000, 1536, 1 << 30].map(Some));
        assert_eq!(["5", "10k", "10GB"].map(|text| limit("max-queues", text)), [Some(5), None, None]);
        assert_eq!(["50", "1GiB"].map(mebibytes), [Ok(50), Ok(1024)]);
        assert!(["1.5", "10ms", "m", "1.2.3s", "99999d"].map(seconds::<u32>).iter().all(Result::is_err));
        assert!(mebibytes("0").is_err() && mebibytes("1KiB").is_err());
    }

    #[test]
    fn an_age_takes_the_units_of_other_times() {
        for (written, sent) in [("7d", "7D"), ("1.5h", "90m"), ("2min", "2m"), ("24h", "24h"), ("1M", "1M")] {
            let mut settings = json!({"x-max-age": written});
            resolve(&mut settings);
            assert_eq!(settings["x-max-age"], sent);
        }
    }

    #[test]
    fn only_sizes_and_times_are_resolved_in_settings() {
        let mut settings =
            json!({"x-message-ttl": "10m", "max-length-bytes": "1MiB", "max-age": "7D", "routing-key": "1s"});
        resolve(&mut settings);
        assert_eq!(
            settings,
            json!({"x-message-ttl": 600_000, "max-length-bytes": 1 << 20, "max-age": "7D", "routing-key": "1s"})
        );
    }
}
