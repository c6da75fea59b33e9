{{- $name := include "dkv.name" . }}
{{- $selector := dict "matchLabels" (include "dkv.selector" . | fromYaml) }}
{{- $apart := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $selector }}
{{- /* Helm keeps the old probes of a StatefulSet that it takes over, unless nulls remove them. An ordinary
       upgrade must have none, because a server-side apply turns them into empty objects. */}}
{{- $present := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $takesOver := and $present (not (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $present)) }}
{{- $annotations := .Values.podAnnotations | default dict | deepCopy }}
{{- if .Values.config }}
{{- $_ := set $annotations "dkv.conf" (include "dkv.conf" . | trim | printf "%s\n") }}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ quote $name }}
  labels: {{- include "dkv.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-peers
  replicas: {{ .Values.replicas }}
  # No node is ready before a majority runs, so they cannot start one after another.
  podManagementPolicy: Parallel
  minReadySeconds: 5
  selector:
    matchLabels: {{- include "dkv.nameLabel" . | fromYaml | toYaml | nindent 6 }}
  template:
    metadata:
      labels: {{- merge (include "dkv.labels" . | fromYaml) (.Values.podLabels | default dict) | toYaml | nindent 8 }}
      {{- with $annotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ quote $name }}
      # A stopping pod runs while the quorum needs it, or until its member is removed.
      terminationGracePeriodSeconds: 120
      {{- include "dkv.podSpec" . | nindent 6 }}
      affinity:
        {{- if .Values.affinity }}
        {{- toYaml .Values.affinity | nindent 8 }}
        {{- else if eq .Values.antiAffinity "required" }}
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution: {{- list $apart | toYaml | nindent 12 }}
        {{- else }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {{- toYaml $apart | nindent 16 }}
        {{- end }}
      topologySpreadConstraints:
        {{- with .Values.topologySpreadConstraints }}
        {{- toYaml . | nindent 8 }}
        {{- else }}
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {{- toYaml $selector | nindent 12 }}
        {{- end }}
      containers:
        - name: dkv
          {{- include "dkv.container" . | nindent 10 }}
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
            {{- include "dkv.environment" . | trim | nindent 12 }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- if $takesOver }}
          startupProbe: null
          {{- end }}
          # This probe passes while a node starts, and without a leader, because a restart helps neither.
          livenessProbe:
            {{- if $takesOver }}
            httpGet: null
            {{- end }}
            exec:
              command: [dkv-pod, probe]
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 15
          readinessProbe:
            httpGet: {scheme: HTTP, port: metrics, path: /readyz}
            periodSeconds: 2
            timeoutSeconds: 2
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/dkv}
            - {name: tmp, mountPath: /tmp}
            - {name: tls, mountPath: /etc/dkv/tls, readOnly: true}
            - {name: token, mountPath: /etc/dkv/token, readOnly: true}
            {{- if .Values.config }}
            - {name: config, mountPath: /etc/dkv/dkv.conf, subPath: dkv.conf, readOnly: true}
            {{- end }}
            {{- if .Values.archive.url }}
            - {name: archive, mountPath: /etc/dkv/archive, readOnly: true}
            {{- end }}
            {{- if .Values.archive.credentialsSecret }}
            - {name: s3, mountPath: /etc/dkv/s3, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: tmp
          emptyDir: {}
        # The mode 288 is 0440: dkvd refuses keys that every user may read.
        - name: tls
          secret: {secretName: {{ include "dkv.tlsSecret" . | quote }}, defaultMode: 288}
        - name: token
          secret: {secretName: {{ include "dkv.tokenSecret" . | quote }}, defaultMode: 288}
        {{- if .Values.config }}
        # With a ConfigMap, a mistake would also reach the pods that a rollout has not replaced.
        - name: config
          downwardAPI:
            defaultMode: 288
            items:
              - path: dkv.conf
                fieldRef: {apiVersion: v1, fieldPath: "metadata.annotations['dkv.conf']"}
        {{- end }}
        {{- if .Values.archive.url }}
        - name: archive
          secret: {secretName: {{ include "dkv.archiveSecret" . | quote }}, defaultMode: 288}
        {{- end }}
        {{- with .Values.archive.credentialsSecret }}
        - name: s3
          secret: {secretName: {{ quote . }}, defaultMode: 288}
        {{- end }}
        {{- range .Values.extraVolumes }}
        {{- $volume := deepCopy . }}
        {{- with get $volume "secret" | default (get $volume "projected") }}
        {{- $_ := merge . (dict "defaultMode" 288) }}
        {{- end }}
        {{- list $volume | toYaml | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.storage.size }}}
