//! The rule that says which rounds stay.

use std::str::FromStr;

use bytes::Bytes;

use crate::runs::{list, number, put_list, put_numbers};

/// A rule such as `all:1h,1h:1d`: all rounds for an hour, and one of each hour for a day.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Keep(Vec<Tier>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Tier {
    /// `None` for all rounds.
    step_ms: Option<u64>,
    age_ms_max: u64,
}

impl Default for Keep {
    fn default() -> Self {
        "all:1h,1h:1d".parse().expect("it is a rule")
    }
}

impl FromStr for Keep {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let tier = |text: &str| {
            let (step, age) = text.split_once(':').ok_or("expected pairs of a step and an age, as in all:1h,1h:1d")?;
            let step_ms = (step != "all").then(|| duration_ms(step)).transpose()?;
            let age_ms_max = duration_ms(age)?;
            if step_ms > Some(age_ms_max) {
                return Err(format!("the step comes before the age: did you mean {age}:{step}?"));
            }
            Ok(Tier { step_ms, age_ms_max })
        };
        text.split(',').map(tier).collect::<Result<_, String>>().map(Keep)
    }
}

impl Keep {
    /// Returns for each of the times of successive rounds whether it stays.
    ///
    /// Ages count from the last round or from `now_ms`, whichever is earlier. So nothing expires while the cluster is
    /// away, nor because one of the two clocks is ahead. The last two always stay. Of each step the first round stays,
    /// since later rounds do not change that choice.
    pub(super) fn choose(&self, times_ms: &[u64], now_ms: u64) -> Vec<bool> {
        let last = times_ms.last().copied().unwrap_or(0).min(now_ms);
        let stays = |(at, time): (usize, &u64)| {
            let is_first_of = |step| at == 0 || times_ms[at - 1] / step != time / step;
            let keeps =
                |tier: &Tier| last.saturating_sub(*time) <= tier.age_ms_max && tier.step_ms.is_none_or(is_first_of);
            at + 2 >= times_ms.len() || self.0.iter().any(keeps)
        };
        times_ms.iter().enumerate().map(stays).collect()
    }

    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        put_list(&self.0, out, |tier, out| put_numbers([tier.step_ms.unwrap_or(0), tier.age_ms_max], out));
    }

    pub(super) fn decode(bytes: &mut Bytes) -> Option<Keep> {
        let tier = |bytes: &mut Bytes| {
            Some(Tier { step_ms: Some(number(bytes)?).filter(|ms| *ms > 0), age_ms_max: number(bytes)? })
        };
        list(bytes, tier).map(Keep)
    }
}

/// Reads a time such as `10s`, `5m`, `1h` or `7d`. Unit of the result: milliseconds.
///
/// # Errors
/// When it has another form, or is zero.
pub fn duration_ms(text: &str) -> Result<u64, String> {
    let units = [('s', 1000), ('m', 60_000), ('h', 3_600_000), ('d', 86_400_000)];
    let read = |(unit, ms): (char, u64)| Some(u64::from(text.strip_suffix(unit)?.parse::<u32>().ok()?) * ms);
    let found = units.into_iter().find_map(read).filter(|ms| *ms > 0);
    found.ok_or_else(|| format!("'{text}' is no time such as 10s, 5m, 1h or 7d"))
}
