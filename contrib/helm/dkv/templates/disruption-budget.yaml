apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "dkv.name" . | quote }}
  labels: {{- include "dkv.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{- include "dkv.selector" . | nindent 6 }}
