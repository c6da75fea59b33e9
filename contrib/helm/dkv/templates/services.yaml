{{- $name := include "dkv.name" . -}}
# The nodes find each other through this Service. They must do so before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-peers
  labels: {{- include "dkv.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "dkv.selector" . | nindent 4 }}
  ports:
    - {name: peer, port: 8300}
    - {name: metrics, port: 9500}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ quote $name }}
  labels: {{- include "dkv.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "dkv.selector" . | nindent 4 }}
  ports:
    - {name: https, port: 8500}
    - {name: etcd, port: 2379}
