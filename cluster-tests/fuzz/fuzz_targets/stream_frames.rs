//! libFuzzer on `fuzz::targets::stream_frames`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| fuzz::targets::stream_frames(data));
