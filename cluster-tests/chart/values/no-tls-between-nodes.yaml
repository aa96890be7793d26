# A network that a service mesh encrypts.
# renders: value: "off"
peerTls: { enabled: false }
