# Three dkv nodes with mutual TLS and tokens. docs/kubernetes.md says how to create the two Secrets.
---
# The nodes find each other through this Service. They must do so before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: dkv-peers
  labels: {app.kubernetes.io/name: dkv}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: dkv}
  ports:
    - {name: peer, port: 8300}
    - {name: metrics, port: 9500}
---
apiVersion: v1
kind: Service
metadata:
  name: dkv
  labels: {app.kubernetes.io/name: dkv}
spec:
  selector: {app.kubernetes.io/name: dkv}
  ports:
    - {name: https, port: 8500}
    - {name: etcd, port: 2379}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: dkv
  labels: {app.kubernetes.io/name: dkv}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: dkv}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: dkv
  labels: {app.kubernetes.io/name: dkv}
spec:
  serviceName: dkv-peers
  replicas: 3
  # No node is ready before a majority runs, so they cannot start one after another.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app.kubernetes.io/name: dkv}
  template:
    metadata:
      labels: {app.kubernetes.io/name: dkv}
    spec:
      automountServiceAccountToken: false
      # dkvd reads variables that begin with DKV_ as configuration.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: dkv}
      containers:
        - name: dkv
          image: dkv:0.4.0
          ports:
            - {name: https, containerPort: 8500}
            - {name: etcd, containerPort: 2379}
            - {name: peer, containerPort: 8300}
            - {name: metrics, containerPort: 9500}
          env:
            - name: DKV_NODE_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            # These three bootstrap the cluster, and further replicas join it. Do not extend the list.
            - name: DKV_CLUSTER_PEERS
              value: dkv-0=dkv-0.dkv-peers:8300, dkv-1=dkv-1.dkv-peers:8300, dkv-2=dkv-2.dkv-peers:8300
            # A new replica, or one with an empty volume, needs only its certificate to join.
            - {name: DKV_CLUSTER_AUTO_JOIN, value: "yes"}
            - {name: DKV_PEER_LISTEN, value: "0.0.0.0:8300"}
            - {name: DKV_PEER_ADVERTISE, value: "$(DKV_NODE_NAME).dkv-peers:8300"}
            - {name: DKV_HTTP_ADVERTISE, value: "$(DKV_NODE_NAME).dkv-peers:8500"}
            - {name: DKV_ETCD_LISTEN, value: "0.0.0.0:2379"}
            - {name: DKV_ETCD_ADVERTISE, value: "$(DKV_NODE_NAME).dkv-peers:2379"}
            - {name: DKV_METRICS_LISTEN, value: "0.0.0.0:9500"}
            - {name: DKV_TRANSPORT_PLUGIN, value: tls}
            - {name: DKV_TRANSPORT_TLS_CA, value: /etc/dkv/tls/ca.pem}
            - {name: DKV_TRANSPORT_TLS_CRL, value: /etc/dkv/tls/crl.pem}
            - {name: DKV_TRANSPORT_TLS_CERT, value: "/etc/dkv/tls/$(DKV_NODE_NAME).pem"}
            - {name: DKV_TRANSPORT_TLS_KEY, value: "/etc/dkv/tls/$(DKV_NODE_NAME).key"}
            - {name: DKV_TRANSPORT_TLS_CLIENT_CERTS, value: optional}
            - {name: DKV_ACCESS_MODE, value: token}
            - {name: DKV_ACCESS_TOKEN_FILE, value: /etc/dkv/token/root}
            - {name: DKV_BACKUP_INTERVAL, value: 6h}
            # These are for `kubectl exec dkv-0 -- dkvctl status`.
            - {name: DKVCTL_ENDPOINTS, value: "https://127.0.0.1:8500"}
            - {name: DKVCTL_CACERT, value: /etc/dkv/tls/ca.pem}
            - {name: DKVCTL_TOKEN_FILE, value: /etc/dkv/token/root}
          # A node answers once it has read its log, which may take minutes on a slow volume.
          startupProbe:
            httpGet: {scheme: HTTPS, port: https, path: /livez}
            periodSeconds: 2
            failureThreshold: 300
          # This probe does not depend on a leader, because restarts do not bring a quorum back.
          livenessProbe:
            httpGet: {scheme: HTTPS, port: https, path: /livez}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {scheme: HTTPS, port: https, path: /readyz}
            periodSeconds: 2
            timeoutSeconds: 2
          resources:
            requests: {cpu: 100m, memory: 256Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - {name: data, mountPath: /var/lib/dkv}
            - {name: tls, mountPath: /etc/dkv/tls, readOnly: true}
            - {name: token, mountPath: /etc/dkv/token, readOnly: true}
      volumes:
        # The mode 288 is 0440: dkvd refuses keys that every user may read.
        - name: tls
          secret: {secretName: dkv-tls, defaultMode: 288}
        - name: token
          secret: {secretName: dkv-token, defaultMode: 288}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 8Gi}
