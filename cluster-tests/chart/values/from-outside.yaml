# Clients and administrators outside of Kubernetes.
# renders: path_prefix = "/broker"
# lacks: mq-quorate-management
# renders: public_metrics = "on"
config: { management: { public_metrics: true } }
service:
  type: LoadBalancer
  annotations: { external-dns.alpha.kubernetes.io/hostname: mq.example.org }
  spec: { externalTrafficPolicy: Local, loadBalancerSourceRanges: [192.0.2.0/24] }
ingress:
  enabled: true
  className: nginx
  host: mq.example.org
  path: /broker
  tlsSecret: mq-ingress-tls
  annotations: { nginx.ingress.kubernetes.io/proxy-read-timeout: "300" }
