{{- /* Runs `taffrail apply` after each installation and upgrade, which fails if that does. */}}
{{- if (.Values.apply).file }}
{{- $name := print .Release.Name "-apply" }}
{{- $suffix := printf "%s.svc.%s" .Release.Namespace .Values.clusterDomain }}
{{- $file := .Values.apply.file }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "taffrail.labels" . | nindent 4 }}
data:
  apply.yaml: {{ ternary $file (toYaml $file) (kindIs "string" $file) | toJson }}
  {{- range $key, $text := .Values.apply.files }}
  {{ toJson $key }}: {{ toJson $text }}
  {{- end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "taffrail.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
spec:
  # Helm does not delete a hook with its release. The log, which has the plan, stays for a day.
  ttlSecondsAfterFinished: 86400
  # Status 3 is a mistake in the file. Other failures may come from a pod that restarts.
  podFailurePolicy:
    rules:
      - {action: FailJob, onExitCodes: {operator: In, values: [3]}}
  template:
    metadata:
      # The brokers' Services and disruption budget must not select this pod.
      {{- $labels := dict "app.kubernetes.io/name" "taffrail-apply" "app.kubernetes.io/instance" .Release.Name }}
      labels: {{ merge $labels .Values.podLabels | toJson }}
    spec:
      restartPolicy: Never
      {{- include "taffrail.everyPod" . | nindent 6 }}
      containers:
        - name: apply
          {{- include "taffrail.everyContainer" . | nindent 10 }}
          args:
            - apply
            - /etc/taffrail/apply/apply.yaml
            - --bootstrap={{ .Release.Name }}.{{ $suffix }}:9092
            - --timeout=2m
            {{- if .Values.security.enabled }}
            - --command-config=/etc/taffrail/secrets/admin.properties
            {{- end }}
            {{- if .Values.gateway.enabled }}
            {{- $tls := dig "gateway.tls" .Values.security.enabled .Values.settings }}
            - --registry=http{{ if $tls }}s{{ end }}://{{ .Release.Name }}-gateway.{{ $suffix }}:8081
            {{- end }}
          {{- with .Values.apply.secrets }}
          envFrom:
            {{- range . }}
            - secretRef: {name: {{ quote . }}}
            {{- end }}
          {{- end }}
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {cpu: "1", memory: 512Mi}
          volumeMounts:
            - {name: apply, mountPath: /etc/taffrail/apply, readOnly: true}
            {{- include "taffrail.secretMounts" . | nindent 12 }}
      volumes:
        - name: apply
          projected:
            defaultMode: 288
            sources:
              {{- range .Values.apply.secrets }}
              - secret: {name: {{ quote . }}}
              {{- end }}
              - configMap: {name: {{ $name }}}
        {{- include "taffrail.secretVolumes" . | nindent 8 }}
{{- end }}
