---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
  name: mq-quorate
  namespace: messaging
spec:
  ingress:
  - from:
    - podSelector:
        matchLabels:
          app.kubernetes.io/component: node
          app.kubernetes.io/instance: mq
          app.kubernetes.io/name: quorate
    ports:
    - port: 25672
  - ports:
    - port: 5672
    - port: 5671
  - ports:
    - port: 15672
    - port: 15692
    - port: 15671
  podSelector:
    matchLabels:
      app.kubernetes.io/component: node
      app.kubernetes.io/instance: mq
      app.kubernetes.io/name: quorate
  policyTypes:
  - Ingress
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
  name: mq-quorate
  namespace: messaging
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/component: node
      app.kubernetes.io/instance: mq
      app.kubernetes.io/name: quorate
---
apiVersion: v1
automountServiceAccountToken: false
kind: ServiceAccount
metadata:
  annotations:
    helm.sh/resource-policy: keep
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
  name: mq-quorate
  namespace: messaging
---
apiVersion: v1
automountServiceAccountToken: false
kind: ServiceAccount
metadata:
  annotations:
    argocd.argoproj.io/hook: PreSync
    argocd.argoproj.io/hook-delete-policy: BeforeHookCreation,HookSucceeded
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
  name: mq-quorate-sync
  namespace: messaging
---
apiVersion: v1
data:
  quorate.toml: ""
kind: ConfigMap
metadata:
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
  name: mq-quorate-config
  namespace: messaging
---
apiVersion: v1
data:
  founders: >-
    mq-quorate-0=mq-quorate-0.mq-quorate-nodes.messaging.svc:25672,mq-quorate-1=mq-quorate-1.mq-quorate-nodes.messaging.svc:25672,mq-quorate-2=mq-quorate-2.mq-quorate-nodes.messaging.svc:25672
  seeds: >-
    mq-quorate-0.mq-quorate-nodes.messaging.svc:25672,mq-quorate-1.mq-quorate-nodes.messaging.svc:25672,mq-quorate-2.mq-quorate-nodes.messaging.svc:25672
kind: ConfigMap
metadata:
  annotations:
    checksum/secrets: 00f2f24ec6a7e722232aa337150ac1f3e2311c189c94d5d0d29c84eedd7d7e93
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
  name: mq-quorate-cluster
  namespace: messaging
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  annotations:
    helm.sh/resource-policy: keep
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
  name: mq-quorate
  namespace: messaging
rules:
- apiGroups:
  - ""
  resourceNames:
  - mq-quorate-cluster
  resources:
  - configmaps
  verbs:
  - get
  - patch
- apiGroups:
  - apps
  resourceNames:
  - mq-quorate
  resources:
  - statefulsets
  verbs:
  - get
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  annotations:
    argocd.argoproj.io/hook: PreSync
    argocd.argoproj.io/hook-delete-policy: BeforeHookCreation,HookSucceeded
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
  name: mq-quorate-sync
  namespace: messaging
rules:
- apiGroups:
  - apps
  resourceNames:
  - mq-quorate
  resources:
  - statefulsets
  verbs:
  - get
- apiGroups:
  - ""
  resourceNames:
  - mq-quorate-admin
  resources:
  - secrets
  verbs:
  - get
  - create
  - patch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  annotations:
    helm.sh/resource-policy: keep
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
  name: mq-quorate
  namespace: messaging
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: mq-quorate
subjects:
- kind: ServiceAccount
  name: mq-quorate
  namespace: messaging
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  annotations:
    argocd.argoproj.io/hook: PreSync
    argocd.argoproj.io/hook-delete-policy: BeforeHookCreation,HookSucceeded
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
  name: mq-quorate-sync
  namespace: messaging
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: mq-quorate-sync
subjects:
- kind: ServiceAccount
  name: mq-quorate-sync
  namespace: messaging
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
  name: mq-quorate
  namespace: messaging
spec:
  ports:
  - name: amqp
    port: 5672
    targetPort: amqp
  - name: http
    port: 15672
    targetPort: http
  - name: amqps
    port: 5671
    targetPort: amqps
  - name: https
    port: 15671
    targetPort: https
  selector:
    app.kubernetes.io/component: node
    app.kubernetes.io/instance: mq
    app.kubernetes.io/name: quorate
  type: ClusterIP
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/component: nodes
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
  name: mq-quorate-nodes
  namespace: messaging
spec:
  clusterIP: None
  ports:
  - name: peers
    port: 25672
    targetPort: peers
  - name: amqp
    port: 5672
    targetPort: amqp
  - name: http
    port: 15672
    targetPort: http
  - name: prometheus
    port: 15692
    targetPort: prometheus
  - name: amqps
    port: 5671
    targetPort: amqps
  - name: https
    port: 15671
    targetPort: https
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/component: node
    app.kubernetes.io/instance: mq
    app.kubernetes.io/name: quorate
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
  name: mq-quorate
  namespace: messaging
spec:
  minReadySeconds: 10
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  podManagementPolicy: Parallel
  replicas: 3
  selector:
    matchLabels:
      app.kubernetes.io/component: node
      app.kubernetes.io/instance: mq
      app.kubernetes.io/name: quorate
  serviceName: mq-quorate-nodes
  template:
    metadata:
      annotations:
        checksum/config: 439083f38956ba51ece90631552c6ea23c5c29570d3d5710e408e77e01ba7375
      labels:
        app.kubernetes.io/component: node
        app.kubernetes.io/instance: mq
        app.kubernetes.io/name: quorate
    spec:
      automountServiceAccountToken: true
      containers:
      - args:
        - server
        env:
        - name: QUORATE_NODE_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        - name: QUORATE_NODE_ZONE
          valueFrom:
            fieldRef:
              fieldPath: metadata.labels['topology.kubernetes.io/zone']
        - name: QUORATE_CLUSTER_ADDRESS
          value: $(QUORATE_NODE_NAME).mq-quorate-nodes.messaging.svc:25672
        - name: QUORATE_CLUSTER_NODES
          valueFrom:
            configMapKeyRef:
              key: founders
              name: mq-quorate-cluster
        - name: QUORATE_CLUSTER_SEEDS
          valueFrom:
            configMapKeyRef:
              key: seeds
              name: mq-quorate-cluster
        - name: QUORATE_CLUSTER_ID
          valueFrom:
            configMapKeyRef:
              key: cluster_id
              name: mq-quorate-cluster
              optional: true
        - name: QUORATE_CLUSTER_REJOIN
          value: "true"
        - name: QUORATE_KUBERNETES_CONFIG_MAP
          value: mq-quorate-cluster
        - name: QUORATE_KUBERNETES_STATEFUL_SET
          value: mq-quorate
        - name: QUORATE_KUBERNETES_REMOVE_AFTER_MS
          value: "300000"
        - name: QUORATE_CONFIG
          value: /etc/quorate/quorate.toml
        - name: QUORATE_DEFAULTS_PASSWORD
          valueFrom:
            secretKeyRef:
              key: password
              name: mq-quorate-admin
        - name: QUORATE_DEFAULTS_USER
          valueFrom:
            secretKeyRef:
              key: username
              name: mq-quorate-admin
        - name: QUORATE_DEFAULTS_LOOPBACK_USERS
          value: guest
        - name: QUORATE_PEER_TLS_MODE
          value: required
        - name: QUORATE_PEER_TLS_CERTIFICATE
          value: /etc/quorate-peer-tls/tls.crt
        - name: QUORATE_PEER_TLS_KEY
          value: /etc/quorate-peer-tls/tls.key
        - name: QUORATE_PEER_TLS_CA
          value: /etc/quorate-peer-tls/ca.crt
        - name: QUORATE_TLS_CERTIFICATE
          value: /etc/quorate-tls/tls.crt
        - name: QUORATE_TLS_KEY
          value: /etc/quorate-tls/tls.key
        - name: QUORATE_TLS_CA
          value: /etc/quorate-tls/ca.crt
        - name: QUORATE_TLS_CLIENT_CERTIFICATES
          value: requested
        - name: QUORATE_LISTEN_AMQPS
          value: "*:5671"
        - name: QUORATE_LISTEN_HTTPS
          value: "*:15671"
        - name: TMPDIR
          value: /var/lib/quorate
        image: quorate:0.6.0
        imagePullPolicy: IfNotPresent
        lifecycle:
          preStop:
            exec:
              command:
              - /usr/bin/quorate
              - prestop
              - --within
              - 240s
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /healthz/live
            port: http
          periodSeconds: 10
          timeoutSeconds: 10
        name: quorate
        ports:
        - containerPort: 5672
          name: amqp
        - containerPort: 15672
          name: http
        - containerPort: 15692
          name: prometheus
        - containerPort: 25672
          name: peers
        - containerPort: 5671
          name: amqps
        - containerPort: 15671
          name: https
        readinessProbe:
          failureThreshold: 2
          httpGet:
            path: /healthz/ready
            port: http
          periodSeconds: 5
          timeoutSeconds: 5
        resources:
          limits:
            memory: 2Gi
          requests:
            cpu: 500m
            memory: 1Gi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 86400
          httpGet:
            path: /healthz/startup
            port: http
          periodSeconds: 1
          timeoutSeconds: 5
        volumeMounts:
        - mountPath: /var/lib/quorate
          name: data
        - mountPath: /etc/quorate
          name: config
          readOnly: true
        - mountPath: /etc/quorate-peer-tls
          name: peer-tls
          readOnly: true
        - mountPath: /etc/quorate-tls
          name: tls
          readOnly: true
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: mq-quorate
      terminationGracePeriodSeconds: 300
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/component: node
            app.kubernetes.io/instance: mq
            app.kubernetes.io/name: quorate
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
      - labelSelector:
          matchLabels:
            app.kubernetes.io/component: node
            app.kubernetes.io/instance: mq
            app.kubernetes.io/name: quorate
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - configMap:
          name: mq-quorate-config
        name: config
      - name: peer-tls
        secret:
          secretName: mq-peers-tls
      - name: tls
        secret:
          secretName: mq-clients-tls
  updateStrategy:
    type: RollingUpdate
  volumeClaimTemplates:
  - apiVersion: v1
    kind: PersistentVolumeClaim
    metadata:
      labels:
        app.kubernetes.io/component: node
        app.kubernetes.io/instance: mq
        app.kubernetes.io/name: quorate
      name: data
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: 10Gi
---
apiVersion: batch/v1
kind: Job
metadata:
  annotations:
    argocd.argoproj.io/hook: PreSync
    argocd.argoproj.io/hook-delete-policy: BeforeHookCreation,HookSucceeded
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
  name: mq-quorate-scale-down-64ebbca8
  namespace: messaging
spec:
  activeDeadlineSeconds: 660
  backoffLimit: 4
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: mq
        app.kubernetes.io/name: quorate
    spec:
      automountServiceAccountToken: true
      containers:
      - args:
        - scale-down
        - --to
        - "3"
        - --name-prefix
        - mq-quorate-
        - --within
        - 10min
        env:
        - name: QUORATE_CTL_NODE
          value: http://mq-quorate.messaging.svc:15672
        - name: QUORATE_CTL_PASSWORD
          valueFrom:
            secretKeyRef:
              key: password
              name: mq-quorate-admin
              optional: true
        - name: QUORATE_CTL_USER
          valueFrom:
            secretKeyRef:
              key: username
              name: mq-quorate-admin
              optional: true
        - name: QUORATE_SCALE_DOWN_STATEFUL_SET
          value: mq-quorate
        image: quorate:0.6.0
        imagePullPolicy: IfNotPresent
        name: quorate
        resources:
          limits:
            memory: 256Mi
          requests:
            cpu: 50m
            memory: 64Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
      enableServiceLinks: false
      restartPolicy: Never
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: mq-quorate-sync
  ttlSecondsAfterFinished: 600
---
apiVersion: batch/v1
kind: Job
metadata:
  annotations:
    argocd.argoproj.io/hook: PreSync
    argocd.argoproj.io/hook-delete-policy: BeforeHookCreation,HookSucceeded
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
  name: mq-quorate-secrets-1e0cbd23
  namespace: messaging
spec:
  activeDeadlineSeconds: 1800
  backoffLimit: 4
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: mq
        app.kubernetes.io/name: quorate
    spec:
      automountServiceAccountToken: true
      containers:
      - args:
        - create-secrets
        - --common-name
        - mq-quorate
        - --login
        - "{\"apiVersion\":\"v1\",\"data\":{\"connection_string\":\"YW1xcDovL2FkbWluOntwYXNzd29yZH1AbXEtcXVvcmF0ZS5tZXNzYWdpbmcuc3ZjOjU2NzI=\",\"host\":\"bXEtcXVvcmF0ZS5tZXNzYWdpbmcuc3Zj\",\"password\":\"\",\"port\":\"NTY3Mg==\",\"provider\":\"cXVvcmF0ZQ==\",\"type\":\"cmFiYml0bXE=\",\"uri\":\"YW1xcDovL2FkbWluOntwYXNzd29yZH1AbXEtcXVvcmF0ZS5tZXNzYWdpbmcuc3ZjOjU2NzI=\",\"username\":\"YWRtaW4=\"},\"kind\":\"Secret\",\"metadata\":{\"annotations\":{\"argocd.argoproj.io/compare-options\":\"IgnoreExtraneous\",\"argocd.argoproj.io/sync-options\":\"Prune=false,Delete=false\",\"helm.sh/resource-policy\":\"keep\",\"kustomize.toolkit.fluxcd.io/prune\":\"disabled\"},\"labels\":{\"app.kubernetes.io/instance\":\"mq\",\"app.kubernetes.io/managed-by\":\"Helm\",\"app.kubernetes.io/name\":\"quorate\",\"app.kubernetes.io/version\":\"0.6.0\",\"helm.sh/chart\":\"quorate-0.6.0\"},\"name\":\"mq-quorate-admin\",\"namespace\":\"messaging\"},\"type\":\"servicebinding.io/rabbitmq\"}"
        image: quorate:0.6.0
        imagePullPolicy: IfNotPresent
        name: quorate
        resources:
          limits:
            memory: 256Mi
          requests:
            cpu: 50m
            memory: 64Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
      enableServiceLinks: false
      restartPolicy: Never
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: mq-quorate-sync
  ttlSecondsAfterFinished: 600
---
apiVersion: v1
kind: Pod
metadata:
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
  labels:
    app.kubernetes.io/instance: mq
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: quorate
    app.kubernetes.io/version: VERSION
    helm.sh/chart: quorate-VERSION
  name: mq-quorate-test
  namespace: messaging
spec:
  automountServiceAccountToken: false
  containers:
  - args:
    - helm-test
    env:
    - name: QUORATE_CTL_NODE
      value: http://mq-quorate.messaging.svc:15672
    - name: QUORATE_CTL_PASSWORD
      valueFrom:
        secretKeyRef:
          key: password
          name: mq-quorate-admin
    - name: QUORATE_CTL_USER
      valueFrom:
        secretKeyRef:
          key: username
          name: mq-quorate-admin
    - name: QUORATE_TEST_AMQP
      value: amqp://mq-quorate.messaging.svc:5672
    image: quorate:0.6.0
    imagePullPolicy: IfNotPresent
    name: quorate
    resources:
      limits:
        memory: 256Mi
      requests:
        cpu: 50m
        memory: 64Mi
    securityContext:
      allowPrivilegeEscalation: false
      capabilities:
        drop:
        - ALL
      readOnlyRootFilesystem: true
  enableServiceLinks: false
  restartPolicy: Never
  securityContext:
    fsGroup: 65532
    fsGroupChangePolicy: OnRootMismatch
    runAsGroup: 65532
    runAsNonRoot: true
    runAsUser: 65532
    seccompProfile:
      type: RuntimeDefault
