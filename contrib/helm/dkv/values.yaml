# The number of nodes, from 0 to 9. Three tolerate one failure, and five tolerate two.
replicas: 3

# The name of the StatefulSet, the Service and the cluster. The default is the release's name, and
# RELEASE-dkv or RELEASE-ALIAS for a subchart. It cannot change after the installation.
fullnameOverride: ""

image:
  repository: dkv
  # The default is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Each pod's volume. Kubernetes does not let an upgrade change these two.
storage:
  size: 8Gi
  # The default class if empty. dkv refuses NFS.
  className: ""

# dkv fits its buffers into limits.memory, which should be at least 256Mi and equal to the request.
# Without a limit, a busy pod may take about 2 GiB, and be evicted.
resources:
  requests: {cpu: 100m, memory: 256Mi}

# Keys of dkv.conf by section. A plugin's options go below its name. A change restarts the pods.
#   history: {retain: 24h}
#   storage: {plugin: lmdb, lmdb: {map_size: 64GiB}}
config: {}

tls:
  # A Secret of your own. Without one, NAME-tls is created if it is absent.
  existingSecret: ""
  # The keys of that Secret. dkv: ca.pem, crl.pem, and POD.pem and POD.key for each pod.
  # cert-manager: ca.crt, and tls.crt and tls.key for all pods.
  layout: dkv
  # With an issuer, such as {name: my-ca, kind: ClusterIssuer}, cert-manager writes the Secret.
  # It must sign with a CA, which a SelfSigned issuer does not.
  issuerRef: {}
  # Further DNS names and addresses for new certificates, such as a load balancer's.
  extraHosts: []

# The DNS domain of Kubernetes. The chart's own certificates detect it, and cert-manager's assume
# cluster.local.
clusterDomain: ""

token:
  # A Secret with the root token as `root`. Without one, NAME-token is created if it is absent.
  existingSecret: ""

archive:
  # s3://BUCKET/PREFIX, or file:///DIRECTORY below a mount point of extraVolumes that all pods share.
  url: ""
  # The S3 server and the bucket's region, unless AWS's defaults and variables give them.
  endpoint: ""
  region: ""
  # A Secret with AWS's credentials file as `credentials`. Without one, the pod's identity is used.
  credentialsSecret: ""
  # A Secret with the encryption key as `key`. Without one, NAME-archive is created if it is absent.
  existingSecret: ""

monitoring:
  # A PodMonitor for the Prometheus Operator.
  podMonitor: false
  interval: 15s
  # For a PrometheusRule: --set-file monitoring.rules=contrib/monitoring/alerts.yml
  rules: ""
  # For Grafana's sidecar: --set-file monitoring.dashboard=contrib/monitoring/dashboard.json
  dashboard: ""
  # The labels by which your Prometheus selects these objects.
  labels: {}

service:
  type: ClusterIP
  annotations: {}

serviceAccount:
  # For the pod's identity, such as eks.amazonaws.com/role-arn.
  annotations: {}

# `required` never puts two pods on one machine, so it needs a machine for each replica.
antiAffinity: preferred
# These two replace the chart's spreading over machines and over zones.
affinity: {}
topologySpreadConstraints: []
nodeSelector: {}
tolerations: []
priorityClassName: ""

# On OpenShift the three ids are left out, because it assigns them.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

# The Job that creates the Secrets opts out of service meshes, because a sidecar would keep it from
# ending. Set this if a policy forbids that; the mesh must then use native sidecars.
jobInMesh: false

podAnnotations: {}
podLabels: {}
extraEnv: []
# Secrets and projected volumes get the defaultMode 0440, because dkvd refuses secrets that every
# user may read.
extraVolumes: []
extraVolumeMounts: []
