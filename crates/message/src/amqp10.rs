//! The encoding of AMQP 1.0: [values](Value) (part 1 of the specification) and the [sections](Sections) of a message
//! (part 3, section 3.2).
//!
//! Reading neither copies nor allocates: a value borrows its bytes, and the items of a list, map or array are decoded when
//! they are iterated. The module uses nothing else of this crate.

mod section;
mod value;
mod write;

pub use section::{Section, SectionKind, Sections, head_len};
pub use value::{DEPTH_MAX, Described, Items, Value};
pub use write::{put, put_list, put_map, put_map_array, put_section, put_string_array};

/// The reason why bytes are no value or message of AMQP 1.0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The bytes end within a value.
    #[error("value is cut short")]
    CutShort,
    /// No type has this format code.
    #[error("unknown format code {0:#04x}")]
    UnknownType(u8),
    /// A list, map or array announces more items than its bytes can hold, or a map an odd number.
    #[error("number of items does not match the size of their list, map or array")]
    WrongCount,
    /// Values are nested deeper than [`DEPTH_MAX`].
    #[error("values are nested too deeply")]
    TooDeep,
    /// A value is no section, or has another type than its section requires.
    #[error("value is not a section of a message")]
    UnknownSection,
    /// A section other than those of the body occurs twice, or another section interrupts the body.
    #[error("section occurs twice")]
    RepeatedSection,
}
