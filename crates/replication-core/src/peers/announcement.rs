//! What a node tells its peers about its version each time that it connects (ADR 0012).

use capabilities::Level;
use proto::generated::peer::{HeldSecrets, Hello, UpgradeHold};
use types::ShortStr;

use crate::peers::Local;

/// A node's version and its cluster secrets. Only those change while its process runs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Announcement {
    /// The peer's feature level.
    pub level: Level,
    /// Its version.
    pub release: ShortStr,
    /// Set for a node of 0.5.0 with `cluster.hold_upgrade`.
    pub holds_upgrade: bool,
    /// Empty unless the peer uses cluster secrets.
    pub secrets: HeldSecrets,
}

impl Announcement {
    /// Returns that of this node.
    pub fn own(local: &Local) -> Self {
        let secrets = local.secrets.as_ref().map(|secrets| secrets.held()).unwrap_or_default();
        let release = ShortStr::from_static(env!("CARGO_PKG_VERSION"));
        Announcement { level: Level::OWN, release, holds_upgrade: false, secrets }
    }

    /// Returns that of a peer.
    pub(crate) fn of(hello: &Hello) -> Self {
        // A node that only leaves the switch to others does not hold it.
        let holds_upgrade = hello.hold == i32::from(UpgradeHold::Cluster);
        let secrets = hello.secrets.clone().unwrap_or_default();
        Announcement {
            level: Level::new(hello.features),
            release: ShortStr::truncated(&hello.release),
            holds_upgrade,
            secrets,
        }
    }

    /// Returns a hello that has only this announcement.
    pub(crate) fn hello(&self) -> Hello {
        Hello {
            features: self.level.number(),
            release: self.release.to_string(),
            secrets: Some(self.secrets.clone()),
            ..Hello::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_announcement_is_read_as_it_was_written() {
        let own = Announcement::own(&Local::default());
        assert_eq!(Announcement::of(&own.hello()), own);
        let holds =
            |hold: UpgradeHold| Announcement::of(&Hello { hold: hold.into(), ..Hello::default() }).holds_upgrade;
        assert_eq!([UpgradeHold::None, UpgradeHold::Node, UpgradeHold::Cluster].map(holds), [false, false, true]);
    }
}
