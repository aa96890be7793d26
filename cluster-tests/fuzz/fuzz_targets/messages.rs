//! libFuzzer on `fuzz::targets::messages`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| fuzz::targets::messages(data));
