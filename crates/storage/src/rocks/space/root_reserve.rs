//! The blocks that ext4 keeps for root: 5 % unless the file system was made with `-m 0`.
//!
//! A program of root, such as a logger, can fill them too. Whatever is freed then goes to the reserve until that is whole
//! again, and none of it to the store. So the ballast takes a *cover* of the reserve's size, where the disk can spare that.

use std::{
    path::Path,
    sync::atomic::{AtomicBool, AtomicU64, Ordering},
};

use rustix::fs::{FsWord, statfs};

/// The type that `statfs` reports for ext2, ext3 and ext4.
const EXT_MAGIC: FsWord = 0xEF53;
/// A cover takes at most one part in so many of the room that is left before the disk alarm.
const COVER_SHARE: u64 = 2;
/// The most that ext4 reserves for itself, which shows as part of the reserve. Unit: bytes.
const OWN_BYTES_MAX: u64 = 16 << 20;
/// A smaller debt may be ext4's use of that part, and is not reported. Unit: bytes.
const OWED_BYTES_MIN: u64 = 1 << 20;

/// The reserve of the file system that holds a store.
#[derive(Debug, Default)]
pub(in crate::rocks) struct RootReserve {
    /// Elsewhere, the two counts of free blocks differ for other reasons.
    is_ext: bool,
    /// Its size when it was last whole. Unit: bytes.
    bytes: AtomicU64,
    has_reported_size: AtomicBool,
    has_reported_debt: AtomicBool,
}

impl RootReserve {
    pub(in crate::rocks) fn new(folder: &Path) -> Self {
        // A failure is reported by the first look at the free space.
        RootReserve { is_ext: statfs(folder).is_ok_and(|there| there.f_type == EXT_MAGIC), ..RootReserve::default() }
    }

    /// Takes all free space and the part that any user may write, and returns what the reserve lacks. Unit: bytes.
    pub(super) fn owed(&self, free: u64, available: u64) -> u64 {
        if self.is_ext && available > 0 {
            self.bytes.store(free.saturating_sub(available), Ordering::Relaxed);
            return 0;
        }
        self.bytes.load(Ordering::Relaxed).saturating_sub(free)
    }

    /// Returns the size of the cover, given what the ballast holds of it and the room before the alarm. Unit: bytes.
    pub(super) fn cover(&self, held: u64, room: u64) -> u64 {
        let reserved_bytes = self.bytes.load(Ordering::Relaxed);
        if reserved_bytes <= held.max(room.saturating_add(held) / COVER_SHARE) {
            return reserved_bytes;
        }
        if reserved_bytes > OWN_BYTES_MAX && !self.has_reported_size.swap(true, Ordering::Relaxed) {
            tracing::warn!(
                reserved_bytes,
                "the ballast has no room to cover the blocks that are reserved for root, so consuming stops too if a \
                 program of root fills the disk: end that reserve with `tune2fs -m 0`"
            );
        }
        0
    }

    /// Warns each time that root begins to use its reserve. Unit: bytes.
    pub(super) fn report(&self, owed_bytes: u64, ballast_bytes: u64) {
        let is_owed = owed_bytes > OWED_BYTES_MIN;
        if self.has_reported_debt.swap(is_owed, Ordering::Relaxed) != is_owed && is_owed {
            tracing::warn!(
                owed_bytes,
                ballast_bytes,
                "a program of root has filled the disk and the blocks that are reserved for root: stop it, and if the \
                 ballast is smaller than what is owed, delete its files"
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reserve_is_owed_what_root_has_used_of_it_until_it_is_whole_or_ended() {
        let reserve = RootReserve { is_ext: true, ..RootReserve::default() };
        let looks = [(500, 460), (40, 0), (12, 0), (35, 0), (45, 5), (35, 25), (4, 0)];
        assert_eq!(looks.map(|(free, available)| reserve.owed(free, available)), [0, 0, 28, 5, 0, 0, 6]);
    }

    #[test]
    fn a_cover_is_taken_whole_if_it_leaves_as_much_room_and_is_then_kept() {
        let reserve = RootReserve { is_ext: true, ..RootReserve::default() };
        reserve.owed(500, 460);
        assert_eq!([0, 79, 80, 400].map(|room| reserve.cover(0, room)), [0, 0, 40, 40]);
        assert_eq!(reserve.cover(40, 0), 40);
    }

    #[test]
    fn other_file_systems_owe_nothing_and_get_no_cover() {
        let reserve = RootReserve::default();
        assert_eq!([reserve.owed(500, 460), reserve.owed(12, 0), reserve.cover(0, 400)], [0; 3]);
    }
}
