//! libFuzzer on `fuzz::targets::stomp_frames`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| fuzz::targets::stomp_frames(data));
