{{- if .Values.config }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "dkv.name" . }}-config
  labels: {{- include "dkv.labels" . | nindent 4 }}
data:
  dkv.conf: | {{- include "dkv.conf" . | trim | nindent 4 }}
{{- end }}
