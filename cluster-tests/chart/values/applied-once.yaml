# Secrets in the output of helm template, which cannot be applied twice.
# renders: # WARNING: The generated password and certificates differ
syncJobs: { enabled: false }
