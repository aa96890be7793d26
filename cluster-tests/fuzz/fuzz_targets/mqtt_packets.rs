//! libFuzzer on `fuzz::targets::mqtt_packets`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| fuzz::targets::mqtt_packets(data));
