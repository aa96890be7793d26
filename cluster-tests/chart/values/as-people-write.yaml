# A byte-order mark, CRLF, names that look like numbers, Kubernetes' units, and values that do not fit the defaults of others.
# renders: high_watermark_mb = "300MiB"
# renders: name: "2024"
# renders: definitions.json: eyJ2aG9zdHMiOiBbXX0NCg==
definitions: { inline: "\uFEFF{\"vhosts\": []}\r\n" }
image: { pullSecrets: ["2024"] }
config: { memory: { high_watermark_mb: 300Mi } }
resources: { limits: { cpu: 250m, memory: 512Mi } }
peerTls: { certManager: { issuerRef: { name: "1" }, duration: 24h } }
