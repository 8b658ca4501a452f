{{- define "taffrail.selector" -}}
app.kubernetes.io/name: taffrail
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "taffrail.labels" -}}
{{ include "taffrail.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end }}

{{/* The domain in which each pod has its name. */}}
{{- define "taffrail.domain" -}}
{{ .Release.Name }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/*
The addresses of the first three pods, separated by commas. It takes a list of the root and a port.
Further pods are no seeds, so adding one changes no configuration and restarts no pod.
*/}}
{{- define "taffrail.seeds" -}}
{{- $root := first . }}
{{- $all := list }}
{{- range $i := until (int (min 3 $root.Values.replicas)) }}
{{- $host := printf "%s-%d.%s" $root.Release.Name $i (include "taffrail.domain" $root) }}
{{- $all = append $all (printf "%s:%d" $host (last $)) }}
{{- end }}
{{- join "," $all }}
{{- end }}

{{/* The names of a Service, separated by commas. It takes a list of the root and a suffix. */}}
{{- define "taffrail.serviceNames" -}}
{{- $root := first . }}
{{- $name := print $root.Release.Name (last .) }}
{{- $long := printf "%s.%s" $name $root.Release.Namespace }}
{{- printf "%s,%s,%s.svc,%s.svc.%s" $name $long $long $long $root.Values.clusterDomain }}
{{- end }}

{{- define "taffrail.secretName" -}}
{{ .Values.existingSecret | default (print .Release.Name "-secrets") }}
{{- end }}

{{- define "taffrail.tlsSecretName" -}}
{{ .Values.security.tlsSecret | default (print .Release.Name "-tls") }}
{{- end }}

{{/*
Not empty if delegation tokens are on. An existingSecret that cannot be looked up counts as having
their key, which it once had to have.
*/}}
{{- define "taffrail.hasTokens" -}}
{{- $on := .Values.security.delegationTokens }}
{{- if not (kindIs "bool" $on) }}
{{- $data := (lookup "v1" "Secret" .Release.Namespace (include "taffrail.secretName" .)).data | default dict }}
{{- $on = or (hasKey $data "token.key") (and .Values.existingSecret (not $data)) }}
{{- end }}
{{- if $on }}true{{ end }}
{{- end }}

{{/* The settings that all nodes share. Those of one node are arguments in _pod.tpl. */}}
{{- define "taffrail.nodeFile" -}}
{{- $protocol := ternary "SASL_SSL" "PLAINTEXT" .Values.security.enabled }}
{{- $all := dict
  "node.data" "/var/lib/taffrail/data"
  "cluster.seeds" (include "taffrail.seeds" (list . 19092) | splitList ",")
  "internal.bind" "0.0.0.0:19092"
  "internal.secret_file" "/etc/taffrail/secrets/secret"
  "listen.CLIENTS.bind" "0.0.0.0:9092"
  "listen.CLIENTS.protocol" $protocol
  "gateway.listener" "CLIENTS"
  "http.bind" "0.0.0.0:9644" }}
{{- $defaults := dict }}
{{- if .Values.security.enabled }}
{{- $_ := merge $all (dict
  "tls.certificate" "/etc/taffrail/tls/tls.crt"
  "tls.key" "/etc/taffrail/tls/tls.key"
  "security.users_file" "/etc/taffrail/secrets/users") }}
{{- if include "taffrail.hasTokens" . }}
{{- $_ := set $all "tokens.key_file" "/etc/taffrail/secrets/token.key" }}
{{- end }}
{{- $defaults = dict
  "gateway.trusted" "/etc/taffrail/tls/ca.crt"
  "security.acls" "enforce"
  "security.super_users" (list "User:admin")
  "http.tls" true }}
{{- end }}
{{- if .Values.external.enabled }}
{{- $_ := set $all "listen.EXTERNAL.bind" "0.0.0.0:9094" }}
{{- $_ := set $all "listen.EXTERNAL.protocol" $protocol }}
{{- end }}
{{- if .Values.gateway.enabled }}
{{- $names := include "taffrail.serviceNames" (list . "-gateway") | splitList "," }}
{{- $_ := set $all "gateway.bind" "0.0.0.0:8081" }}
{{- $_ := set $all "gateway.hosts" (concat $names .Values.gateway.hosts) }}
{{- $_ := set $all "gateway.console_read_only" .Values.gateway.consoleReadOnly }}
{{- end }}
{{- with $sso := .Values.gateway.sso }}
{{- if $sso.issuer }}
{{- $_ := merge $all (dict "gateway.sso.issuer" $sso.issuer "gateway.sso.client_id" $sso.clientId) }}
{{- $_ := set $defaults "oauth.issuer" $sso.issuer }}
{{- end }}
{{- with $sso.secretName }}
{{- $_ := set $all "gateway.sso.client_secret_file" (printf "/etc/taffrail/extra/%s/client-secret" .) }}
{{- end }}
{{- end }}
{{- if (.Values.tier).url }}
{{- $tier := .Values.tier }}
{{- $_ := merge $all (dict "tier.url" $tier.url "tier.endpoint" $tier.endpoint "tier.region" $tier.region) }}
{{- $_ := set $all "tier.path_style" ($tier.pathStyle | default false) }}
{{- with $tier.secretName }}
{{- $_ := set $all "tier.credentials_file" (printf "/etc/taffrail/extra/%s/credentials" .) }}
{{- end }}
{{- end }}
{{- $own := list "node.id" "node.rack" "gateway.bind" }}
{{- range $key, $value := .Values.settings }}
{{- if or (hasKey $all $key) (has $key $own) (hasSuffix ".advertise" $key) }}
{{- fail (printf "settings: %s is set by the chart; see values.yaml" $key) }}
{{- end }}
{{- $_ := set $defaults $key $value }}
{{- end }}
{{- range $key, $value := $all }}{{ $_ := set $defaults $key $value }}{{ end }}
{{- range $key, $value := $defaults }}
{{ toJson $key }} = {{ toJson $value }}
{{- end }}
{{- end }}
