{{- if .Values.tls.issuerRef }}
{{- $name := include "dkv.name" . }}
{{- $space := .Release.Namespace }}
{{- $domain := .Values.clusterDomain | default "cluster.local" }}
{{- $address := "^[0-9.]+$|:" -}}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ quote $name }}
  labels: {{- include "dkv.labels" . | nindent 4 }}
spec:
  secretName: {{ include "dkv.tlsSecret" . }}
  issuerRef: {{- toYaml .Values.tls.issuerRef | nindent 4 }}
  commonName: {{ quote $name }}
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
  usages: [digital signature, server auth, client auth]
  dnsNames:
    - {{ $name }}.{{ $space }}.svc
    - {{ $name }}.{{ $space }}.svc.{{ $domain }}
    - {{ $name }}.{{ $space }}
    - {{ quote $name }}
    - "*.{{ $name }}-peers.{{ $space }}.svc"
    - "*.{{ $name }}-peers.{{ $space }}.svc.{{ $domain }}"
    - localhost
    {{- range .Values.tls.extraHosts }}
    {{- if not (regexMatch $address .) }}
    - {{ quote . }}
    {{- end }}
    {{- end }}
  ipAddresses:
    - 127.0.0.1
    {{- range .Values.tls.extraHosts }}
    {{- if regexMatch $address . }}
    - {{ quote . }}
    {{- end }}
    {{- end }}
{{- end }}
