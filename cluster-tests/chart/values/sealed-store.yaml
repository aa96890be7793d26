# The volumes are snapshotted by others, so the secrets on them are sealed.
storeKey: { existingSecret: mq-store-key }
