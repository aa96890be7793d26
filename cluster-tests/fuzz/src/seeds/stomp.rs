//! Frames of STOMP.

use super::Seed;

pub(super) fn seeds() -> Vec<Seed> {
    vec![
        Seed::new(
            "stomp_frames",
            "connect",
            "STOMP\r\naccept-version:1.1,1.2\r\nlogin:a\\cb\r\n\r\n\0\nSUBSCRIBE\nid:1\ndestination:/topic/a\n\n\0",
        ),
        Seed::new(
            "stomp_frames",
            "send",
            "SEND\npersistent:true\npriority:3\ntype:t\na\\cb:\\r\\n\\\\\ncontent-length:3\n\na\0b\0SEND\n\nbody\0",
        ),
    ]
}
