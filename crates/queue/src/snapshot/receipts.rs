//! Writes and reads the receipt of one source.

use types::{QueueId, Timestamp};

use super::values::{Parsed, Values};
use crate::{
    number,
    receipts::{Receipt, Receipts},
};

pub(super) fn to_values(source: u64, Receipt { used_at, tenant, runs, rejections }: &Receipt) -> Vec<u64> {
    let head = [source, used_at.0, number::count(runs.len()), number::count(rejections.len())];
    let runs = runs.iter().flat_map(|(first, last)| [*first, last - first]);
    (*tenant != 0)
        .then_some(*tenant)
        .into_iter()
        .chain(head)
        .chain(runs)
        .chain(rejections.iter().flat_map(|(position, queue)| [*position, queue.0]))
        .collect()
}

pub(super) fn from_values(tag: u8, values: &mut Values<'_>, receipts: &mut Receipts) -> Parsed<()> {
    let tenant = if tag == super::TAG_TENANT_RECEIPT { values.value()? } else { 0 };
    let source = values.value()?;
    let mut receipt = Receipt { used_at: Timestamp(values.value()?), tenant, ..Receipt::default() };
    let (runs, rejections) = (values.value()?, values.value()?);
    for _ in 0..runs {
        let first = values.value()?;
        let last = first.checked_add(values.value()?).ok_or("a run of positions is too long")?;
        if receipt.runs.last_key_value().is_some_and(|(_, before)| before.saturating_add(1) >= first) {
            return Err("runs of positions are out of order");
        }
        receipt.runs.insert(first, last);
    }
    for _ in 0..rejections {
        receipt.rejections.insert((values.value()?, QueueId(values.value()?)));
    }
    receipts.put(source, receipt);
    Ok(())
}
