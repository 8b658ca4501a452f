{{- /*
The authority is made once, and its key is not mounted in any pod. The brokers' certificate is valid
for two years. An upgrade replaces it if it is older than one year, or if its names have changed.
*/}}
{{- if and .Values.security.enabled (not .Values.security.tlsSecret) }}
{{- $caName := print .Release.Name "-authority" }}
{{- $keptCa := (lookup "v1" "Secret" .Release.Namespace $caName).data }}
{{- $kept := lookup "v1" "Secret" .Release.Namespace (include "taffrail.tlsSecretName" .) }}
{{- $ca := "" }}
{{- if $keptCa }}
{{- $ca = buildCustomCert (get $keptCa "tls.crt") (get $keptCa "tls.key") }}
{{- else if dig "metadata" "annotations" "taffrail/issued" "" $kept }}
{{- fail (printf "the Secret %s is missing, and no client would trust a new authority. Restore that Secret, or delete the Secret %s too and give all clients the new ca.crt" $caName $kept.metadata.name) }}
{{- else }}
{{- $ca = genCA $caName 7300 }}
{{- end }}

{{- $names := list (print "*." (include "taffrail.domain" .)) "localhost" }}
{{- range list "" "-nodes" "-gateway" }}
{{- $names = concat $names (include "taffrail.serviceNames" (list $ .) | splitList ",") }}
{{- end }}
{{- if .Values.external.enabled }}
{{- $names = append $names (print "*." .Values.external.domain) }}
{{- end }}
{{- $names = concat $names .Values.gateway.hosts .Values.security.certificateNames | uniq }}

{{- $checksum := print $ca.Cert (join "," $names) | sha256sum }}
{{- $issued := dig "metadata" "annotations" "taffrail/issued" "0" $kept }}
{{- $isRecent := lt (sub (now | unixEpoch) $issued) (mul 365 86400) }}
{{- $data := $kept.data }}
{{- if not (and $isRecent (eq $checksum (dig "metadata" "annotations" "checksum/names" "" $kept))) }}
{{- $made := genSignedCert .Release.Name nil $names 730 $ca }}
{{- $data = dict "tls.crt" (b64enc $made.Cert) "tls.key" (b64enc $made.Key) "ca.crt" (b64enc $ca.Cert) }}
{{- $issued = now | unixEpoch }}
{{- end }}
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  name: {{ $caName }}
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "taffrail.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
data:
  tls.crt: {{ b64enc $ca.Cert }}
  tls.key: {{ b64enc $ca.Key }}
---
apiVersion: v1
kind: Secret
type: kubernetes.io/tls
metadata:
  name: {{ include "taffrail.tlsSecretName" . }}
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "taffrail.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
    checksum/names: {{ quote $checksum }}
    taffrail/issued: {{ quote $issued }}
data:
  {{- toYaml $data | nindent 2 }}
{{- end }}
