{{- /* A template cannot generate Secrets: Argo CD would get new ones at each rendering. Helm and Argo CD
       run these hooks first, and then delete them with their permissions. */}}
{{- define "dkv.hookMetadata" -}}
name: {{ include "dkv.name" .root }}-secrets
labels: {{- include "dkv.labels" .root | nindent 2 }}
annotations:
  helm.sh/hook: pre-install,pre-upgrade
  helm.sh/hook-weight: {{ quote .weight }}
  helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}
{{- $name := include "dkv.name" . }}
{{- $kinds := list }}
{{- if not (or .Values.tls.existingSecret .Values.tls.issuerRef) }}{{ $kinds = append $kinds "tls" }}{{ end }}
{{- if not .Values.token.existingSecret }}{{ $kinds = append $kinds "token" }}{{ end }}
{{- if and .Values.archive.url (not .Values.archive.existingSecret) }}{{ $kinds = append $kinds "archive" }}{{ end }}
{{- if $kinds }}
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "dkv.hookMetadata" (dict "root" . "weight" -2) | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- include "dkv.hookMetadata" (dict "root" . "weight" -2) | nindent 2 }}
rules:
  # Kubernetes cannot restrict a creation to names.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get]
    resourceNames:
      {{- if has "tls" $kinds }}
      - {{ $name }}-ca
      {{- end }}
      {{- range $kinds }}
      - {{ $name }}-{{ . }}
      {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- include "dkv.hookMetadata" (dict "root" . "weight" -1) | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-secrets}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}-secrets}
---
# It creates the Secrets that are absent, and changes none.
apiVersion: batch/v1
kind: Job
metadata: {{- include "dkv.hookMetadata" (dict "root" . "weight" 0) | nindent 2 }}
spec:
  backoffLimit: 3
  # `kubectl apply` cannot change a Job, so this one must be gone before an upgrade.
  ttlSecondsAfterFinished: 300
  template:
    metadata:
      labels:
        app.kubernetes.io/name: {{ $name }}-secrets
        app.kubernetes.io/part-of: dkv
        {{- with omit (.Values.podLabels | default dict) "app.kubernetes.io/name" "app.kubernetes.io/part-of" }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      restartPolicy: Never
      serviceAccountName: {{ $name }}-secrets
      {{- include "dkv.podSpec" . | nindent 6 }}
      containers:
        - name: secrets
          {{- include "dkv.container" . | nindent 10 }}
          command: [dkv-pod, secrets]
          args:
            {{- range $kinds }}
            - --{{ . }}
            {{- end }}
            {{- with .Values.clusterDomain }}
            - --domain={{ . }}
            {{- end }}
            {{- with .Values.tls.extraHosts }}
            - "--hosts={{ join "," . }}"
            {{- end }}
            - {{ quote $name }}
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
{{- end }}
