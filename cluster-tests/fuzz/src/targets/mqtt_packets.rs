//! The packets of MQTT.

use bytes::BytesMut;
use mqtt_codec::{Packet, Properties, Version};

use crate::memory;

/// Reads packets in each version. Each has to be the same after it is written and read again.
pub fn mqtt_packets(data: &[u8]) {
    for version in [Version::V31, Version::V311, Version::V5] {
        let decode = |bytes: &mut BytesMut| Packet::decode(bytes, version, Packet::BYTES_MAX);
        let mut input = BytesMut::from(data);
        while let Ok(Some(packet)) = memory::bounded(data.len(), 0, || decode(&mut input)) {
            let mut written = BytesMut::new();
            packet.encode(version, &mut written);
            if let Packet::Publish(publish) = &packet {
                assert_eq!(publish.size(version), written.len());
                let copy: Properties = publish.properties.iter().collect();
                assert!(copy.iter().eq(publish.properties.iter()));
            }
            assert_eq!(decode(&mut written), Ok(Some(packet)));
            assert!(written.is_empty());
        }
    }
}
