//! Maps a feature to the first data format that has it.

use crate::DataFormat;

/// A [`Capability`](crate::Capability), or a state machine's private [rule](crate::rules).
pub trait Feature: Copy {
    /// Returns the first format that has it.
    fn format(self) -> DataFormat;
}

impl Feature for DataFormat {
    fn format(self) -> DataFormat {
        self
    }
}

/// Defines an enum of [`Feature`]s, each with its first format.
#[macro_export]
macro_rules! rules {
    ($(#[$meta:meta])* $visible:vis enum $kind:ident { $($(#[$doc:meta])* $name:ident = $format:ident,)+ }) => {
        $(#[$meta])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        $visible enum $kind {
            $($(#[$doc])* $name,)+
        }

        impl $crate::Feature for $kind {
            #[inline]
            fn format(self) -> $crate::DataFormat {
                match self {
                    $($kind::$name => $crate::DataFormat::$format.unless_forced(stringify!($name)),)+
                }
            }
        }
    };
}
