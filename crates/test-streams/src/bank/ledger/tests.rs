//! Histories that the ledger must accept, and histories that it must reject.

use super::*;
use crate::bank::queues::{ACCOUNTS, JOURNAL};

fn with_deposit() -> (Ledger, Message) {
    let ledger = Ledger::default();
    let deposit = ledger.next_deposit(&mut |_| 0);
    ledger.confirmed(deposit);
    (ledger, deposit)
}

fn send_commit(ledger: &Ledger, input: Message) -> (usize, Vec<Message>) {
    let (transaction, outputs) = ledger.begin(&[input], &[ACCOUNTS[0], JOURNAL]);
    ledger.committing(transaction);
    (transaction, outputs)
}

fn accepts(ledger: &Ledger, since: Moment, messages: &[Message]) -> bool {
    let contents: Vec<_> = messages.iter().map(|one| (one.queue.name.to_owned(), one.to_string().into())).collect();
    ledger.audit(since, &contents).is_ok()
}

#[test]
fn a_confirmed_deposit_is_stored_once_and_in_its_own_queue() {
    let (ledger, deposit) = with_deposit();
    assert!(accepts(&ledger, ledger.now(), &[deposit]));
    assert!(!accepts(&ledger, ledger.now(), &[]));
    assert!(!accepts(&ledger, ledger.now(), &[deposit, deposit]));
    assert!(ledger.audit(ledger.now(), &[(JOURNAL.name.to_owned(), deposit.to_string().into())]).is_err());
}

#[test]
fn an_unanswered_commit_is_whole_or_absent() {
    let (ledger, deposit) = with_deposit();
    let (_, outputs) = send_commit(&ledger, deposit);
    let all = [deposit, outputs[0], outputs[1]];
    for subset in 0..8 {
        let found: Vec<Message> = (0..3).filter(|at| subset & (1 << at) != 0).map(|at| all[at]).collect();
        assert_eq!(accepts(&ledger, ledger.now(), &found), found == [deposit] || found == outputs, "{found:?}");
    }
}

#[test]
fn a_backup_may_lack_only_the_commits_after_its_start() {
    let (ledger, deposit) = with_deposit();
    let before = ledger.now();
    let (transaction, _) = send_commit(&ledger, deposit);
    ledger.answered(transaction, Outcome::Committed);
    assert!(accepts(&ledger, before, &[deposit]));
    assert!(!accepts(&ledger, ledger.now(), &[deposit]));
}

#[test]
fn a_consumed_output_proves_its_transaction() {
    let (ledger, deposit) = with_deposit();
    let (_, first) = send_commit(&ledger, deposit);
    let (_, second) = send_commit(&ledger, first[0]);
    assert!(accepts(&ledger, ledger.now(), &[first[1], second[0], second[1]]));
    assert!(!accepts(&ledger, ledger.now(), &[deposit, second[0], second[1]]));
}

#[test]
fn a_message_is_processed_once() {
    let (ledger, deposit) = with_deposit();
    let (_, first) = send_commit(&ledger, deposit);
    let (retry, second) = send_commit(&ledger, deposit);
    ledger.answered(retry, Outcome::Committed);
    assert!(ledger.take_violations().is_empty());
    assert!(!accepts(&ledger, ledger.now(), &[first.clone(), second].concat()));
    ledger.delivered(first[0].to_string().as_bytes());
    assert_eq!(ledger.take_violations().len(), 1);
}

#[test]
fn nothing_is_visible_of_an_uncommitted_or_rolled_back_transaction() {
    for is_refused in [false, true] {
        let (ledger, deposit) = with_deposit();
        let (transaction, outputs) = ledger.begin(&[deposit], &[ACCOUNTS[0]]);
        if is_refused {
            ledger.committing(transaction);
            ledger.answered(transaction, Outcome::RolledBack);
        }
        assert!(!accepts(&ledger, ledger.now(), &outputs));
        ledger.delivered(outputs[0].to_string().as_bytes());
        assert_eq!(ledger.take_violations().len(), 1);
    }
}
