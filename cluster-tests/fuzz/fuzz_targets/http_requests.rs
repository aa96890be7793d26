//! libFuzzer on `fuzz::targets::http_requests`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| fuzz::targets::http_requests(data));
