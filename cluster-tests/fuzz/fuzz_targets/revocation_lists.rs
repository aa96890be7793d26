//! libFuzzer on `fuzz::targets::revocation_lists`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| fuzz::targets::revocation_lists(data));
