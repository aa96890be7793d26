quorate_secret_file: /etc/quorate/cluster-secret
quorate_peer_mode: >-
  {{ quorate_settings.peer_tls.mode
     | default('required' if quorate_certificates is defined and quorate_cluster_secret is undefined else 'secret') }}
quorate_uses_secret: "{{ quorate_peer_mode in ['secret', 'secret-optional'] }}"
