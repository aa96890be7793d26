//! libFuzzer on `fuzz::targets::rounds`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| fuzz::targets::rounds(data));
