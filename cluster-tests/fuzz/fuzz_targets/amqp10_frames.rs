//! libFuzzer on `fuzz::targets::amqp10_frames`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| fuzz::targets::amqp10_frames(data));
