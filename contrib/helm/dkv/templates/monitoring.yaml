{{- $name := include "dkv.name" . }}
{{- $labels := merge (include "dkv.labels" . | fromYaml) (.Values.monitoring.labels | default dict) }}
{{- if .Values.monitoring.podMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ quote $name }}
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  # The alerts expect the job to be named dkv.
  jobLabel: app.kubernetes.io/part-of
  selector:
    matchLabels: {{- include "dkv.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
      interval: {{ .Values.monitoring.interval }}
      relabelings:
        # A pod's address changes at each restart, and would begin new series.
        - {action: replace, sourceLabels: [namespace, pod], separator: /, targetLabel: instance}
        # The alerts must not take the releases of one namespace for one cluster.
        - {action: replace, replacement: {{ quote $name }}, targetLabel: dkv_cluster}
{{- end }}
{{- with .Values.monitoring.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ quote $name }}
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  groups: {{- (fromYaml .).groups | required "monitoring.rules has no groups; give it a rule file with --set-file" | toYaml | nindent 4 }}
{{- end }}
{{- with .Values.monitoring.dashboard }}
{{- $_ := (fromJson .).panels | required "monitoring.dashboard has no panels; give it a dashboard with --set-file" }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-dashboard
  labels: {{- merge (dict) $labels (dict "grafana_dashboard" "1") | toYaml | nindent 4 }}
data:
  {{ $name }}.json: {{ toJson . }}
{{- end }}
