//! libFuzzer on `fuzz::targets::certificates`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| fuzz::targets::certificates(data));
