//! libFuzzer on `fuzz::targets::link_replies`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| fuzz::targets::link_replies(data));
