//! What a node tells its peers about its version each time that it connects (ADR 0012).

use capabilities::Level;
use proto::generated::peer::{HeldSecrets, Hello, UpgradeHold};
use types::ShortStr;

use crate::{config::Hold, peers::Local};

/// A node's version, the hold in its settings, and its cluster secrets. Only those change while its process runs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Announcement {
    /// The peer's feature level.
    pub level: Level,
    /// Empty for the releases up to 0.4.0.
    pub release: ShortStr,
    /// The upgrade hold from the peer's configuration.
    pub hold: Hold,
    /// Empty unless the peer uses cluster secrets.
    pub secrets: HeldSecrets,
}

impl Announcement {
    /// Returns that of this node.
    pub fn own(local: &Local) -> Self {
        let secrets = local.secrets.as_ref().map(|secrets| secrets.held()).unwrap_or_default();
        let release = ShortStr::from_static(env!("CARGO_PKG_VERSION"));
        Announcement { level: Level::OWN, release, hold: local.hold, secrets }
    }

    /// Returns that of a peer.
    pub(crate) fn of(hello: &Hello) -> Self {
        let hold = match UpgradeHold::try_from(hello.hold) {
            Ok(UpgradeHold::None) => Hold::None,
            Ok(UpgradeHold::Node) => Hold::Node,
            // A switch cannot be undone, so an unknown kind of hold prevents it.
            Ok(UpgradeHold::Cluster) | Err(_) => Hold::Cluster,
        };
        let secrets = hello.secrets.clone().unwrap_or_default();
        Announcement { level: Level::new(hello.features), release: ShortStr::truncated(&hello.release), hold, secrets }
    }

    /// Returns a hello that has only this announcement.
    pub(crate) fn hello(&self) -> Hello {
        let hold = match self.hold {
            Hold::None => UpgradeHold::None,
            Hold::Node => UpgradeHold::Node,
            Hold::Cluster => UpgradeHold::Cluster,
        };
        Hello {
            features: self.level.number(),
            release: self.release.to_string(),
            hold: hold.into(),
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
        for hold in [Hold::None, Hold::Node, Hold::Cluster] {
            let own = Announcement::own(&Local { hold, ..Local::default() });
            assert_eq!(Announcement::of(&own.hello()), own);
        }
        assert_eq!(Announcement::of(&Hello { hold: 99, ..Hello::default() }).hold, Hold::Cluster);
    }
}
