{{/* What the brokers' pods have in common with the pod of `taffrail apply`. */}}

{{- define "taffrail.everyPod" -}}
automountServiceAccountToken: false
# The variables of a Service whose name begins with "kafka" would be read as Kafka's settings.
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- with .Values.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "taffrail.everyContainer" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}
terminationMessagePolicy: FallbackToLogsOnError
{{- end }}

{{- define "taffrail.secretMounts" -}}
- {name: secrets, mountPath: /etc/taffrail/secrets, readOnly: true}
{{- if .Values.security.enabled }}
- {name: tls, mountPath: /etc/taffrail/tls, readOnly: true}
{{- end }}
{{- end }}

{{- define "taffrail.secretVolumes" -}}
# The mode 288 is 0440: the group of fsGroup may read the files.
- name: secrets
  secret: {secretName: {{ include "taffrail.secretName" . | quote }}, defaultMode: 288}
{{- if .Values.security.enabled }}
{{- $name := include "taffrail.tlsSecretName" . | quote }}
# A later source replaces the files of an earlier one. So if the Secret has no ca.crt, the chain of
# its certificate is trusted.
- name: tls
  projected:
    defaultMode: 288
    sources:
      - secret: {name: {{ $name }}, items: [{key: tls.crt, path: ca.crt}]}
      - secret: {name: {{ $name }}}
{{- end }}
{{- end }}
