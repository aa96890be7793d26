//! The binary `quorate`.
//!
//! All of it is in the library, so that a static binary takes a link and not a build (`cargo xtask image`).

use std::process::ExitCode;

use allocator as _;

fn main() -> ExitCode {
    quorate::main()
}
