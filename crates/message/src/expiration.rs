//! The property `expiration` of AMQP 0-9-1: decimal digits, milliseconds.

/// RabbitMQ's limit of timers: ten years. Unit: milliseconds.
const EXPIRATION_MS_MAX: i64 = 315_360_000_000;

/// Says that an expiration is no number of milliseconds within ten years. The text is RabbitMQ's.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid expiration '{text}': {fault}")]
pub struct InvalidExpiration {
    text: String,
    fault: Fault,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
enum Fault {
    #[error("no_integer")]
    NoInteger,
    #[error("{{value_negative,{value}}}")]
    Negative { value: i64 },
    #[error("{{value_too_large,{value}}}")]
    TooLarge { value: i64 },
    #[error("{{leftover_string,{rest:?}}}")]
    Leftover { rest: String },
}

/// Returns the number of milliseconds.
pub(crate) fn parse(expiration: &[u8]) -> Result<u64, InvalidExpiration> {
    let text = String::from_utf8_lossy(expiration);
    let fault = match leading_integer(&text) {
        None => Fault::NoInteger,
        Some((value, "")) if value < 0 => Fault::Negative { value },
        Some((value, "")) if value > EXPIRATION_MS_MAX => Fault::TooLarge { value },
        Some((value, "")) => return Ok(value.unsigned_abs()),
        Some((_, rest)) => Fault::Leftover { rest: rest.to_owned() },
    };
    Err(InvalidExpiration { text: text.into_owned(), fault })
}

/// Returns the nearest `ttl` of AMQP 1.0. Unit: milliseconds.
pub(crate) fn to_ttl(expiration: &[u8]) -> Option<u32> {
    parse(expiration).ok().map(|ms| u32::try_from(ms).unwrap_or(u32::MAX))
}

/// The number that a text begins with, and what follows it.
fn leading_integer(text: &str) -> Option<(i64, &str)> {
    let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
    let digits = unsigned.bytes().take_while(u8::is_ascii_digit).count();
    if digits == 0 {
        return None;
    }
    let (number, rest) = text.split_at(text.len() - unsigned.len() + digits);
    let saturated = if text.starts_with('-') { i64::MIN } else { i64::MAX };
    Some((number.parse().unwrap_or(saturated), rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refusal(text: &str) -> String {
        parse(text.as_bytes()).unwrap_err().to_string()
    }

    #[test]
    fn milliseconds_up_to_ten_years_are_taken() {
        for (text, ms) in [("0", 0), ("60000", 60_000), ("+5", 5), ("315360000000", 315_360_000_000)] {
            assert_eq!(parse(text.as_bytes()), Ok(ms));
        }
    }

    #[test]
    fn everything_else_is_refused_in_rabbitmqs_words() {
        assert_eq!(refusal("soon"), "invalid expiration 'soon': no_integer");
        assert_eq!(refusal("-1"), "invalid expiration '-1': {value_negative,-1}");
        assert_eq!(refusal("10s"), "invalid expiration '10s': {leftover_string,\"s\"}");
        assert_eq!(refusal("315360000001"), "invalid expiration '315360000001': {value_too_large,315360000001}");
    }
}
