{{- define "dkv.quoted" -}}
"{{ toString . | replace "\\" "\\\\" | replace "\"" "\\\"" }}"
{{- end }}

{{/* A value as dkv.conf takes it. As there, commas make a list; an item of a YAML list may have one. */}}
{{- define "dkv.value" -}}
{{- if kindIs "slice" . }}
{{- range $i, $item := . }}{{ if $i }}, {{ end }}{{ include "dkv.quoted" $item }}{{ else }}""{{ end }}
{{- else if kindIs "bool" . }}{{ ternary "yes" "no" . }}
{{- else if not (kindIs "string" .) }}{{ toJson . }}
{{- else if regexMatch `^[\w.:/=*\[\]-]+(, *[\w.:/=*\[\]-]+)*$` . }}{{ . }}
{{- else }}{{ include "dkv.quoted" . }}
{{- end }}
{{- end }}

{{- define "dkv.conf" -}}
{{- range $section, $keys := .Values.config }}
[{{ $section }}]
{{- range $key, $value := $keys }}
{{- if not (kindIs "map" $value) }}
{{ $key }} = {{ include "dkv.value" $value }}
{{- end }}
{{- end }}
{{- range $plugin, $options := $keys }}
{{- if kindIs "map" $options }}
[{{ $section }} "{{ $plugin }}"]
{{- range $key, $value := $options }}
{{ $key }} = {{ include "dkv.value" $value }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* The settings that the Services, the probes and the volumes depend on. dkv-pod adds the empty ones. */}}
{{- define "dkv.fixedSettings" -}}
node.name: ""
node.data_dir: /var/lib/dkv
cluster.name: {{ include "dkv.name" . | quote }}
cluster.peers: ""
cluster.join: ""
http.listen: "8500"
http.advertise: ""
etcd.listen: "2379"
etcd.advertise: ""
peer.listen: "8300"
peer.advertise: $(DKV_NODE_NAME).{{ include "dkv.name" . }}-peers:8300
metrics.listen: "9500"
transport.plugin: tls
archive.url: {{ .Values.archive.url | quote }}
{{- end }}

{{- define "dkv.defaultSettings" -}}
cluster.bootstrap: all
cluster.auto_join: "yes"
http.transport: ""
access.mode: token
access.token_file: /etc/dkv/token/root
transport.tls.client_certs: optional
{{- if include "dkv.usesCertManagerLayout" . }}
transport.tls.ca: /etc/dkv/tls/ca.crt
transport.tls.cert: /etc/dkv/tls/tls.crt
transport.tls.key: /etc/dkv/tls/tls.key
transport.tls.node_domain: {{ include "dkv.name" . }}-peers.$(POD_NAMESPACE).svc
{{- else }}
transport.tls.ca: /etc/dkv/tls/ca.pem
transport.tls.crl: /etc/dkv/tls/crl.pem
transport.tls.cert: /etc/dkv/tls/$(DKV_NODE_NAME).pem
transport.tls.key: /etc/dkv/tls/$(DKV_NODE_NAME).key
{{- end }}
{{- with .Values.archive }}
{{- if .url }}
backup.interval: 0s
archive.endpoint: {{ .endpoint | quote }}
archive.region: {{ .region | quote }}
archive.key_file: /etc/dkv/archive/key
archive.credentials_file: "{{ if .credentialsSecret }}/etc/dkv/s3/credentials{{ end }}"
archive.restore: if-present
{{- else if or .endpoint .region .credentialsSecret .existingSecret }}
{{- fail "the values of archive need archive.url" }}
{{- else }}
backup.interval: 6h
{{- end }}
{{- end }}
{{- end }}

{{/* The keys of .Values.config as SECTION.KEY and SECTION.PLUGIN.KEY. */}}
{{- define "dkv.givenSettings" -}}
{{- $given := dict }}
{{- range $section, $keys := .Values.config }}
{{- range $key, $value := $keys }}
{{- if kindIs "map" $value }}
{{- range $option, $setting := $value }}
{{- $_ := set $given (printf "%s.%s.%s" $section $key $option) $setting }}
{{- end }}
{{- else }}
{{- $_ := set $given (printf "%s.%s" $section $key) $value }}
{{- end }}
{{- end }}
{{- end }}
{{- toJson $given }}
{{- end }}

{{/* The chart's settings are variables, so that an upgrade overwrites those of the manifest of 0.4.
     Variables overrule the file, so they take the value of .Values.config where it has one. */}}
{{- define "dkv.environment" -}}
{{- $fixed := include "dkv.fixedSettings" . | fromYaml }}
{{- $settings := include "dkv.defaultSettings" . | fromYaml }}
{{- range $key, $value := include "dkv.givenSettings" . | fromJson }}
{{- if eq $key "archive.url" }}
{{- fail "set archive.url in place of config.archive.url" }}
{{- else if and (eq $key "http.transport") (not (has $value (list "tls" "tcp"))) }}
{{- fail "config.http.transport must be tls or tcp, because dkv-pod must verify its node" }}
{{- else if hasKey $fixed $key }}
{{- fail (printf "config.%s cannot be set, because the chart's Services and volumes depend on it" $key) }}
{{- else if and (hasKey $settings $key) (not (kindIs "string" $value)) (ne $key "cluster.auto_join") (ne $key "backup.interval") }}
{{- fail (printf "config.%s must be a string; in YAML, off and no need quotes" $key) }}
{{- else if hasKey $settings $key }}
{{- $_ := set $settings $key (toString $value) }}
{{- end }}
{{- end }}
{{- range $key, $value := merge $settings $fixed }}
{{- if $value }}
- {name: DKV_{{ $key | upper | replace "." "_" }}, value: {{ quote $value }}}
{{- end }}
{{- end }}
# These are for `kubectl exec POD -- dkvctl`. dkv-pod writes the endpoints into the file.
- {name: DKVCTL_CONFIG, value: /tmp/.dkvctl.conf}
- {name: DKVCTL_ENDPOINTS, value: ""}
- {name: DKVCTL_CACERT, value: {{ get $settings "transport.tls.ca" | quote }}}
- {name: DKVCTL_TOKEN_FILE, value: {{ get $settings "access.token_file" | quote }}}
{{- if eq (get $settings "transport.tls.client_certs") "required" }}
- {name: DKVCTL_CERT, value: {{ get $settings "transport.tls.cert" | quote }}}
- {name: DKVCTL_KEY, value: {{ get $settings "transport.tls.key" | quote }}}
{{- end }}
- {name: DKVCTL_RECOVER_COMMAND, value: "kubectl -n $(POD_NAMESPACE) exec -it {node} -- dkv-pod recover"}
{{- end }}
