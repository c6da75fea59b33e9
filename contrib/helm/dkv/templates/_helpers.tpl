{{- define "dkv.name" -}}
{{- $name := .Values.fullnameOverride | default .Release.Name }}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,50}[a-z0-9])?$" $name) }}
{{- fail (printf "%q cannot name a Service: set fullnameOverride to at most 52 lowercase letters, digits and dashes, beginning with a letter" $name) }}
{{- end }}
{{- $name }}
{{- end }}

{{/* A selector cannot change, and that of 0.4 has only this label. So its value tells releases apart. */}}
{{- define "dkv.selector" -}}
app.kubernetes.io/name: {{ include "dkv.name" . | quote }}
{{- end }}

{{- define "dkv.labels" -}}
{{ include "dkv.selector" . }}
app.kubernetes.io/part-of: dkv
{{- end }}

{{- define "dkv.usesCertManagerLayout" -}}
{{- if and .Values.tls.issuerRef .Values.tls.existingSecret }}
{{- fail "set either tls.issuerRef or tls.existingSecret" }}
{{- else if or .Values.tls.issuerRef (eq .Values.tls.layout "cert-manager") }}
{{- $_ := required "tls.layout needs tls.existingSecret" (or .Values.tls.issuerRef .Values.tls.existingSecret) -}}
true
{{- end }}
{{- end }}

{{- define "dkv.tlsSecret" -}}
{{ .Values.tls.existingSecret | default (printf "%s-tls" (include "dkv.name" .)) }}
{{- end }}

{{- define "dkv.tokenSecret" -}}
{{ .Values.token.existingSecret | default (printf "%s-token" (include "dkv.name" .)) }}
{{- end }}

{{- define "dkv.archiveSecret" -}}
{{ .Values.archive.existingSecret | default (printf "%s-archive" (include "dkv.name" .)) }}
{{- end }}

{{/* What the pods of the StatefulSet and of the Job share. */}}
{{- define "dkv.podSpec" -}}
automountServiceAccountToken: true
# dkvd reads variables that begin with DKV_ as configuration.
enableServiceLinks: false
{{- $context := .Values.podSecurityContext | default dict }}
{{- if .Capabilities.APIVersions.Has "security.openshift.io/v1" }}
{{- $context = omit $context "runAsUser" "runAsGroup" "fsGroup" }}
{{- end }}
securityContext: {{- toYaml $context | nindent 2 }}
{{- range $key := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- with index $.Values $key }}
{{ toYaml (dict $key .) }}
{{- end }}
{{- end }}
{{- end }}

{{- define "dkv.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- end }}
