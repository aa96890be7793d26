//! libFuzzer on `fuzz::targets::archive_contents`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| fuzz::targets::archive_contents(data));
