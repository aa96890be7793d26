# Values that Helm hands down to the charts that another one includes.
# renders: image: registry.example.org/quorate:
# renders: - name: second-login
global: { imageRegistry: registry.example.org, imagePullSecrets: [first-login, { name: second-login }] }
enabled: true
