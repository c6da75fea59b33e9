# Three dkv nodes with TLS and tokens, for any namespace; see docs/kubernetes.md.
# scripts/render-manifest generates this file from contrib/helm/dkv.
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: "dkv"
  labels:
    app.kubernetes.io/name: "dkv"
    app.kubernetes.io/part-of: dkv
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: "dkv"
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: "dkv"
  labels:
    app.kubernetes.io/name: "dkv"
    app.kubernetes.io/part-of: dkv
---
# The pods read how many replicas there are, and which claims exist.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: "dkv"
  labels:
    app.kubernetes.io/name: "dkv"
    app.kubernetes.io/part-of: dkv
rules:
  - apiGroups: [apps]
    resources: [statefulsets/scale]
    verbs: [get]
    resourceNames: ["dkv"]
  - apiGroups: [""]
    resources: [persistentvolumeclaims]
    verbs: [get]
    resourceNames:
      - data-dkv-1
      - data-dkv-2
      - data-dkv-3
      - data-dkv-4
      - data-dkv-5
      - data-dkv-6
      - data-dkv-7
      - data-dkv-8
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: "dkv"
  labels:
    app.kubernetes.io/name: "dkv"
    app.kubernetes.io/part-of: dkv
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: "dkv"}
subjects:
  - {kind: ServiceAccount, name: "dkv"}
---
# The nodes find each other through this Service. They must do so before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: dkv-peers
  labels:
    app.kubernetes.io/name: "dkv"
    app.kubernetes.io/part-of: dkv
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: "dkv"
  ports:
    - {name: peer, port: 8300}
    - {name: metrics, port: 9500}
---
apiVersion: v1
kind: Service
metadata:
  name: "dkv"
  labels:
    app.kubernetes.io/name: "dkv"
    app.kubernetes.io/part-of: dkv
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: "dkv"
  ports:
    - {name: https, port: 8500}
    - {name: etcd, port: 2379}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: "dkv"
  labels:
    app.kubernetes.io/name: "dkv"
    app.kubernetes.io/part-of: dkv
spec:
  serviceName: dkv-peers
  replicas: 3
  # No node is ready before a majority runs, so they cannot start one after another.
  podManagementPolicy: Parallel
  minReadySeconds: 5
  selector:
    matchLabels:
      app.kubernetes.io/name: dkv
  template:
    metadata:
      labels:
        app.kubernetes.io/name: dkv
        app.kubernetes.io/part-of: dkv
    spec:
      serviceAccountName: "dkv"
      # A stopping pod runs while the quorum needs it, or until its member is removed.
      terminationGracePeriodSeconds: 120
      automountServiceAccountToken: true
      # dkvd reads variables that begin with DKV_ as configuration.
      enableServiceLinks: false
      securityContext:
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 10001
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: dkv
                topologyKey: kubernetes.io/hostname
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: dkv
      containers:
        - name: dkv
          image: "dkv:0.11.0"
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          command: [dkv-pod, run]
          workingDir: /tmp
          ports:
            - {name: https, containerPort: 8500}
            - {name: etcd, containerPort: 2379}
            - {name: peer, containerPort: 8300}
            - {name: metrics, containerPort: 9500}
          env:
            - name: DKV_NODE_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - {name: TMPDIR, value: /tmp}
            - {name: DKV_ACCESS_MODE, value: "token"}
            - {name: DKV_ACCESS_TOKEN_FILE, value: "/etc/dkv/token/root"}
            - {name: DKV_BACKUP_INTERVAL, value: "6h"}
            - {name: DKV_CLUSTER_AUTO_JOIN, value: "yes"}
            - {name: DKV_CLUSTER_BOOTSTRAP, value: "all"}
            - {name: DKV_CLUSTER_NAME, value: "dkv"}
            - {name: DKV_ETCD_LISTEN, value: "2379"}
            - {name: DKV_HTTP_LISTEN, value: "8500"}
            - {name: DKV_METRICS_LISTEN, value: "9500"}
            - {name: DKV_NODE_DATA_DIR, value: "/var/lib/dkv"}
            - {name: DKV_PEER_ADVERTISE, value: "$(DKV_NODE_NAME).dkv-peers:8300"}
            - {name: DKV_PEER_LISTEN, value: "8300"}
            - {name: DKV_TRANSPORT_PLUGIN, value: "tls"}
            - {name: DKV_TRANSPORT_TLS_CA, value: "/etc/dkv/tls/ca.pem"}
            - {name: DKV_TRANSPORT_TLS_CERT, value: "/etc/dkv/tls/$(DKV_NODE_NAME).pem"}
            - {name: DKV_TRANSPORT_TLS_CLIENT_CERTS, value: "optional"}
            - {name: DKV_TRANSPORT_TLS_CRL, value: "/etc/dkv/tls/crl.pem"}
            - {name: DKV_TRANSPORT_TLS_KEY, value: "/etc/dkv/tls/$(DKV_NODE_NAME).key"}
            # These are for `kubectl exec POD -- dkvctl`. dkv-pod writes the endpoints into the file.
            - {name: DKVCTL_CONFIG, value: /tmp/.dkvctl.conf}
            - {name: DKVCTL_ENDPOINTS, value: ""}
            - {name: DKVCTL_CACERT, value: "/etc/dkv/tls/ca.pem"}
            - {name: DKVCTL_TOKEN_FILE, value: "/etc/dkv/token/root"}
            - {name: DKVCTL_RECOVER_COMMAND, value: "kubectl -n $(POD_NAMESPACE) exec -it {node} -- dkv-pod recover"}
          # This probe passes while a node starts, and without a leader, because a restart helps neither.
          livenessProbe:
            exec:
              command: [dkv-pod, probe]
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 15
          readinessProbe:
            httpGet: {scheme: HTTP, port: metrics, path: /readyz}
            periodSeconds: 2
            timeoutSeconds: 2
          resources:
            requests:
              cpu: 100m
              memory: 256Mi
          volumeMounts:
            - {name: data, mountPath: /var/lib/dkv}
            - {name: tmp, mountPath: /tmp}
            - {name: tls, mountPath: /etc/dkv/tls, readOnly: true}
            - {name: token, mountPath: /etc/dkv/token, readOnly: true}
      volumes:
        - name: tmp
          emptyDir: {}
        # The mode 288 is 0440: dkvd refuses keys that every user may read.
        - name: tls
          secret: {secretName: "dkv-tls", defaultMode: 288}
        - name: token
          secret: {secretName: "dkv-token", defaultMode: 288}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 8Gi}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: dkv-secrets
  labels:
    app.kubernetes.io/name: "dkv"
    app.kubernetes.io/part-of: dkv
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-weight: "-2"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: dkv-secrets
  labels:
    app.kubernetes.io/name: "dkv"
    app.kubernetes.io/part-of: dkv
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-weight: "-2"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
rules:
  # Kubernetes cannot restrict a creation to names.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get]
    resourceNames:
      - dkv-ca
      - dkv-tls
      - dkv-token
  # These objects show whether the release exists already.
  - {apiGroups: [""], resources: [serviceaccounts], verbs: [get], resourceNames: [dkv-secrets]}
  - {apiGroups: [""], resources: [secrets], verbs: [get], resourceNames: [dkv-token]}
  - {apiGroups: [apps], resources: [statefulsets], verbs: [get], resourceNames: ["dkv"]}
  - apiGroups: [""]
    resources: [pods, persistentvolumeclaims]
    verbs: [get]
    resourceNames:
      - dkv-0
      - data-dkv-0
      - dkv-1
      - data-dkv-1
      - dkv-2
      - data-dkv-2
      - dkv-3
      - data-dkv-3
      - dkv-4
      - data-dkv-4
      - dkv-5
      - data-dkv-5
      - dkv-6
      - data-dkv-6
      - dkv-7
      - data-dkv-7
      - dkv-8
      - data-dkv-8
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: dkv-secrets
  labels:
    app.kubernetes.io/name: "dkv"
    app.kubernetes.io/part-of: dkv
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: dkv-secrets}
subjects:
  - {kind: ServiceAccount, name: dkv-secrets}
---
# It creates the Secrets that are absent, and changes none.
apiVersion: batch/v1
kind: Job
metadata:
  name: dkv-secrets
  labels:
    app.kubernetes.io/name: "dkv"
    app.kubernetes.io/part-of: dkv
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-weight: "0"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 3
  # `kubectl apply` cannot change a Job, so this one must be gone before an upgrade.
  ttlSecondsAfterFinished: 300
  template:
    metadata:
      annotations:
        consul.hashicorp.com/connect-inject: "false"
        linkerd.io/inject: disabled
        sidecar.istio.io/inject: "false"
      labels:
        app.kubernetes.io/name: dkv-secrets
        app.kubernetes.io/part-of: dkv
        kuma.io/sidecar-injection: disabled
        sidecar.istio.io/inject: "false"
    spec:
      restartPolicy: Never
      serviceAccountName: dkv-secrets
      automountServiceAccountToken: true
      # dkvd reads variables that begin with DKV_ as configuration.
      enableServiceLinks: false
      securityContext:
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 10001
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: secrets
          image: "dkv:0.11.0"
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          command: [dkv-pod, secrets]
          args:
            - --tls
            - --token
            - "dkv"
          env:
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {cpu: "1", memory: 128Mi}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
      volumes:
        # The CA's key must not reach the machine's disk.
        - name: tmp
          emptyDir: {medium: Memory}
