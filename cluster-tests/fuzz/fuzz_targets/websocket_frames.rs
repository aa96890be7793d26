//! libFuzzer on `fuzz::targets::websocket_frames`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| fuzz::targets::websocket_frames(data));
