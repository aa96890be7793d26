//! Notifications of changes of metadata, narrow enough that a change wakes only those whom it concerns.

use std::collections::BTreeMap;

use metadata::Event;
use parking_lot::Mutex;
use tokio::sync::watch;
use types::ShortStr;

use super::Broker;

#[derive(Debug, Default)]
pub(super) struct Watches {
    all: watch::Sender<()>,
    except_bindings: watch::Sender<()>,
    bindings: Mutex<BindingWatches>,
}

#[derive(Debug, Default)]
struct BindingWatches {
    /// By vhost and source exchange.
    senders: BTreeMap<(ShortStr, ShortStr), watch::Sender<()>>,
    /// The number of senders at which those without receivers are dropped.
    sweep_at: usize,
}

impl Broker {
    /// Returns a receiver that is notified after this node has applied a change of metadata.
    pub fn metadata_changes(&self) -> watch::Receiver<()> {
        self.watches.all.subscribe()
    }

    /// As [`Broker::metadata_changes`], without the changes that only add or remove bindings.
    pub fn changes_except_bindings(&self) -> watch::Receiver<()> {
        self.watches.except_bindings.subscribe()
    }

    /// Returns a receiver that is notified when the bindings from an exchange may have changed.
    pub fn binding_changes(&self, vhost: &ShortStr, exchange: &ShortStr) -> watch::Receiver<()> {
        self.watches.bindings_from(vhost, exchange)
    }
}

impl Watches {
    fn bindings_from(&self, vhost: &ShortStr, exchange: &ShortStr) -> watch::Receiver<()> {
        let mut bindings = self.bindings.lock();
        if bindings.senders.len() >= bindings.sweep_at {
            bindings.senders.retain(|_, sender| !sender.is_closed());
            bindings.sweep_at = 2 * bindings.senders.len();
        }
        bindings.senders.entry((vhost.compact(), exchange.compact())).or_default().subscribe()
    }

    pub(super) fn changed(&self, events: &[Event]) {
        self.all.send_replace(());
        // Some changes have no event.
        let mut has_others = events.is_empty();
        let bindings = self.bindings.lock();
        for event in events {
            let (Event::Bound(binding) | Event::Unbound(binding)) = event else {
                has_others = true;
                continue;
            };
            if let Some(sender) = bindings.senders.get(&(binding.vhost.clone(), binding.source.clone())) {
                sender.send_replace(());
            }
        }
        if has_others {
            self.except_bindings.send_replace(());
        }
    }

    /// Notifies everybody: a snapshot has replaced the metadata.
    pub(super) fn replaced(&self) {
        self.all.send_replace(());
        self.except_bindings.send_replace(());
        for sender in self.bindings.lock().senders.values() {
            sender.send_replace(());
        }
    }
}

#[cfg(test)]
mod tests {
    use metadata::{Binding, Destination};
    use types::FieldTable;

    use super::*;

    fn name(text: &str) -> ShortStr {
        ShortStr::from_bytes(text.to_owned().into()).unwrap()
    }

    #[test]
    fn a_binding_wakes_only_the_watchers_of_its_source_and_a_snapshot_wakes_all() {
        let watches = Watches::default();
        let receivers = [
            watches.bindings_from(&name("shop"), &name("orders")),
            watches.bindings_from(&name("shop"), &name("bills")),
            watches.bindings_from(&name("lab"), &name("orders")),
            watches.except_bindings.subscribe(),
        ];
        let woken = || receivers.each_ref().map(|receiver| receiver.has_changed().unwrap());
        watches.changed(&[Event::Bound(Binding {
            vhost: name("shop"),
            source: name("orders"),
            destination: Destination::Exchange(name("bills")),
            routing_key: ShortStr::EMPTY,
            arguments: FieldTable::default(),
        })]);
        assert_eq!(woken(), [true, false, false, false]);
        watches.changed(&[Event::ClusterChanged]);
        assert_eq!(woken(), [true, false, false, true]);
        watches.replaced();
        assert_eq!(woken(), [true; 4]);
    }

    #[test]
    fn watches_that_have_ended_do_not_pile_up() {
        let watches = Watches::default();
        for number in 0..100 {
            drop(watches.bindings_from(&name("/"), &name(&number.to_string())));
        }
        assert_eq!(watches.bindings.lock().senders.len(), 1);
    }
}
