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

fn milliseconds(text: &str) -> Option<u64> {
    scaled(text, |suffix| TIMES.iter().find(|(name, _)| *name == suffix).map(|(_, ms)| *ms))
}

/// Parses a number of seconds, or a time with a unit.
pub(crate) fn seconds<T: TryFrom<u64>>(text: &str) -> Result<T, String> {
    let seconds = text.parse().ok().or_else(|| milliseconds(text).filter(|ms| ms % 1000 == 0).map(|ms| ms / 1000));
    seconds
        .and_then(|seconds| seconds.try_into().ok())
        .ok_or_else(|| "it must be whole seconds, such as 90, 30s, 10m or 2h".to_owned())
}

/// Parses the value of a limit. A unit has to name bytes, so that `10k` queues do not become 10,240.
pub(crate) fn limit(text: &str) -> Result<i64, String> {
    let size = || bytes::parsed(text).ok().filter(|_| text.ends_with(['b', 'B']))?.try_into().ok();
    text.parse()
        .ok()
        .or_else(size)
        .ok_or_else(|| "it must be a whole number, or a size such as 10GB or 2GiB".to_owned())
}

/// Parses a number of MiB, or a size with a unit.
pub(crate) fn mebibytes(text: &str) -> Result<u32, String> {
    let count = text.parse().ok().or_else(|| (bytes::parsed(text).ok()? >> 20).try_into().ok());
    count.filter(|count| *count > 0).ok_or_else(|| "it must be at least 1 MiB, such as 50 or 50MiB".to_owned())
}

/// Replaces sizes and times with units by numbers, in the definition of a policy or in arguments. Other values are
/// left to the node to judge.
pub(crate) fn resolve(settings: &mut Value) {
    for (key, value) in settings.as_object_mut().into_iter().flatten() {
        let number = value.as_str().filter(|text| text.ends_with(char::is_alphabetic)).and_then(|text| {
            if key.ends_with("-bytes") {
                bytes::parsed(text).ok()
            } else {
                milliseconds(text).filter(|_| TIME_KEYS.iter().any(|end| key.ends_with(end)))
            }
        });
        if let Some(number) = number {
            *value = number.into();
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_number_without_a_unit_means_what_it_did() {
        assert_eq!(["90", "90s", "1.5m"].map(seconds::<u32>), [Ok(90), Ok(90), Ok(90)]);
        assert_eq!(["-1", "10GB", "1.5 KiB"].map(limit), [Ok(-1), Ok(10_000_000_000), Ok(1536)]);
        assert_eq!(["50", "1GiB"].map(mebibytes), [Ok(50), Ok(1024)]);
        assert!(["1.5", "10ms", "m", "1.2.3s", "99999d"].map(seconds::<u32>).iter().all(Result::is_err));
        assert!(limit("10k").is_err() && mebibytes("0").is_err() && mebibytes("1KiB").is_err());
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
