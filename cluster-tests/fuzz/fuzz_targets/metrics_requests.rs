//! libFuzzer on `fuzz::targets::metrics_requests`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| fuzz::targets::metrics_requests(data));
