{{- /*
Values that exist in the cluster are kept, so an upgrade changes no secret. The Secrets outlive
`helm uninstall`, as the volumes do.
*/}}
{{- if not .Values.existingSecret }}
{{- $name := include "taffrail.secretName" . }}
{{- $kept := (lookup "v1" "Secret" .Release.Namespace $name).data | default dict }}
{{- $password := get $kept "admin-password" | b64dec | default (randAlphaNum 32) }}
{{- if not (regexMatch "^[-_.+/=A-Za-z0-9]+$" $password) }}
{{- fail (printf "admin-password in the Secret %s may have only letters, digits and -_.+/=" $name) }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "taffrail.labels" . | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
data:
  secret: {{ get $kept "secret" | default (randAlphaNum 48 | b64enc) | quote }}
  {{- /* A key stays when tokens are turned off, because pods read it until they are replaced. */}}
  {{- if or .Values.security.delegationTokens (hasKey $kept "token.key") }}
  token.key: {{ get $kept "token.key" | default (randAlphaNum 48 | b64enc) | quote }}
  {{- end }}
  admin-password: {{ b64enc $password | quote }}
  users: {{ printf "admin=%s\n" $password | b64enc | quote }}
  admin.properties: {{ list
    "security.protocol=SASL_SSL"
    "sasl.mechanism=SCRAM-SHA-256"
    (printf "sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username=\"admin\" password=\"%s\";" $password)
    "ssl.truststore.type=PEM"
    "ssl.truststore.location=/etc/taffrail/tls/ca.crt"
    "" | join "\n" | b64enc | quote }}
{{- end }}
