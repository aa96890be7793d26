//! Checks that an x86-64 CPU has the instructions that this build uses.
//!
//! `is_x86_feature_detected!` is constant for features that are enabled at compile time, so this module reads CPUID.

use std::io::{self, Write};

use raw_cpuid::native_cpuid::cpuid_count;

/// Each feature's name in `/proc/cpuinfo`, its bit in ECX of CPUID leaf 1, and whether this build uses it.
const FEATURES: [(&str, u32, bool); 7] = [
    ("pni", 0, cfg!(target_feature = "sse3")),
    ("ssse3", 9, cfg!(target_feature = "ssse3")),
    ("sse4_1", 19, cfg!(target_feature = "sse4.1")),
    ("sse4_2", 20, cfg!(target_feature = "sse4.2")),
    ("popcnt", 23, cfg!(target_feature = "popcnt")),
    ("cx16", 13, cfg!(target_feature = "cmpxchg16b")),
    ("pclmulqdq", 1, cfg!(target_feature = "pclmulqdq")),
];

/// Returns whether this build can run on the CPU, and prints an error if it cannot. Neither allocates nor formats, which
/// could execute a missing instruction.
pub(crate) fn check() -> bool {
    let mut names = missing(&FEATURES, cpuid_count(1, 0).ecx).peekable();
    if names.peek().is_none() {
        return true;
    }
    let print = |text: &str| {
        io::stderr().write_all(text.as_bytes()).ok();
    };
    print("error: this CPU lacks features that this build of quorate requires:");
    for name in names {
        print(" ");
        print(name);
    }
    print("\nIn a virtual machine, choose another CPU model, such as host, or Westmere or later.\n");
    false
}

/// Returns the names of the features that are used but not set in `ecx`.
fn missing(features: &[(&'static str, u32, bool)], ecx: u32) -> impl Iterator<Item = &'static str> {
    features.iter().filter(move |(_, bit, is_used)| *is_used && (ecx >> *bit) & 1 == 0).map(|(name, ..)| *name)
}

#[cfg(test)]
mod tests {
    use super::*;

    // ECX of leaf 1 for CPU models of QEMU.
    const QEMU64: u32 = 0x8000_2001;
    const NEHALEM: u32 = 0x8098_2201;
    const WESTMERE: u32 = 0x8298_2203;

    fn missing_if(is_used: bool, ecx: u32) -> Vec<&'static str> {
        missing(&FEATURES.map(|(name, bit, _)| (name, bit, is_used)), ecx).collect()
    }

    #[test]
    fn the_features_that_a_cpu_lacks_are_named() {
        assert_eq!(missing_if(true, QEMU64), ["ssse3", "sse4_1", "sse4_2", "popcnt", "pclmulqdq"]);
        assert_eq!(missing_if(true, NEHALEM), ["pclmulqdq"]);
        assert!(missing_if(true, WESTMERE).is_empty());
    }

    #[test]
    fn features_that_the_build_does_not_use_are_not_required() {
        assert!(missing_if(false, 0).is_empty());
    }
}
