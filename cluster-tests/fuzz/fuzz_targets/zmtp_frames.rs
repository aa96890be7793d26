//! libFuzzer on `fuzz::targets::zmtp_frames`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| fuzz::targets::zmtp_frames(data));
