# Single sign-on, with passwords only for the first user.
# renders: oauth_client_id = "quorate-ui"
# renders: basic_auth_users = ["admin"]
# renders: has a client secret, which is stored in a ConfigMap
# renders: Single sign-on needs HTTPS
# renders: name: mq-quorate-management
config:
  auth: { backends_file: /etc/quorate-backends/backends.toml }
  management:
    oauth_enabled: true
    oauth_client_id: quorate-ui
    oauth_client_secret: s3cret
    oauth_scopes: openid profile offline_access
    oauth_authorization_endpoint_params: audience=rabbitmq
    disable_basic_auth: true
    basic_auth_users: [admin]
ingress: { enabled: true, host: mq.example.org, path: /broker }
extraVolumes: [{ name: backends, secret: { secretName: mq-backends } }]
extraVolumeMounts: [{ name: backends, mountPath: /etc/quorate-backends, readOnly: true }]
