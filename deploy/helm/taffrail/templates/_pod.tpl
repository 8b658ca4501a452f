{{- define "taffrail.pod" -}}
{{- $domain := include "taffrail.domain" . -}}
metadata:
  labels:
    {{- merge (include "taffrail.selector" . | fromYaml) .Values.podLabels | toYaml | nindent 4 }}
  annotations:
    # Each pod carries its own settings. With a shared ConfigMap, a wrong setting would also stop
    # any broker that restarts before the rolling update has reached it.
    {{- $settings := dict "taffrail/node.toml" (printf "%s\n" (include "taffrail.nodeFile" . | trim)) }}
    {{- merge $settings .Values.podAnnotations | toYaml | nindent 4 }}
spec:
  automountServiceAccountToken: false
  # The variables of a Service whose name begins with "kafka" would be read as Kafka's settings.
  enableServiceLinks: false
  terminationGracePeriodSeconds: 60
  securityContext:
    runAsNonRoot: true
    runAsUser: 10001
    runAsGroup: 10001
    fsGroup: 10001
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile: {type: RuntimeDefault}
  affinity:
    podAntiAffinity:
      {{- $term := dict
        "topologyKey" "kubernetes.io/hostname"
        "labelSelector" (dict "matchLabels" (include "taffrail.selector" . | fromYaml)) }}
      {{- if eq .Values.antiAffinity "required" }}
      requiredDuringSchedulingIgnoredDuringExecution:
        - {{ toJson $term }}
      {{- else }}
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          podAffinityTerm: {{ toJson $term }}
      {{- end }}
  topologySpreadConstraints:
    - topologyKey: topology.kubernetes.io/zone
      maxSkew: 1
      whenUnsatisfiable: ScheduleAnyway
      labelSelector:
        matchLabels:
          {{- include "taffrail.selector" . | nindent 10 }}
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
  containers:
    - name: taffrail
      image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      # The image has no shell. Kubernetes itself replaces $(NAME) by a variable's value.
      args:
        - serve
        - --config=/etc/taffrail/config/node.toml
        - --set=node.id=$(POD_INDEX)
        - --set=internal.advertise=$(POD_NAME).{{ $domain }}:19092
        - --set=listen.CLIENTS.advertise=$(POD_NAME).{{ $domain }}:9092
        {{- if .Values.external.enabled }}
        - --set=listen.EXTERNAL.advertise=$(POD_NAME).{{ .Values.external.domain }}:9094
        {{- end }}
        {{- if .Values.rackLabel }}
        - --set=node.rack=$(POD_RACK)
        {{- end }}
        {{- range .Values.extraArgs }}
        - {{ quote . }}
        {{- end }}
      env:
        - name: POD_NAME
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - name: POD_INDEX
          valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
        {{- with .Values.rackLabel }}
        - name: POD_RACK
          valueFrom: {fieldRef: {fieldPath: "metadata.labels['{{ . }}']"}}
        {{- end }}
        # For the commands of `kubectl exec`.
        - name: TAFFRAIL_BOOTSTRAP
          value: {{ include "taffrail.seeds" (list . 9092) | quote }}
        {{- if .Values.security.enabled }}
        - name: TAFFRAIL_COMMAND_CONFIG
          value: /etc/taffrail/secrets/admin.properties
        {{- end }}
      ports:
        - {name: kafka, containerPort: 9092}
        - {name: internal, containerPort: 19092}
        - {name: metrics, containerPort: 9644}
        {{- if .Values.external.enabled }}
        - {name: external, containerPort: 9094}
        {{- end }}
        {{- if .Values.gateway.enabled }}
        - {name: gateway, containerPort: 8081}
        {{- end }}
      # This answers during recovery too, so a long start needs no probe of its own.
      livenessProbe:
        httpGet: {path: /health/live, port: metrics}
        periodSeconds: 10
        timeoutSeconds: 5
        failureThreshold: 12
      readinessProbe:
        httpGet: {path: /health/caught-up, port: metrics}
        periodSeconds: 2
        timeoutSeconds: 5
        failureThreshold: 3
      resources: {{ toJson .Values.resources }}
      securityContext:
        readOnlyRootFilesystem: true
        allowPrivilegeEscalation: false
        capabilities: {drop: [ALL]}
      terminationMessagePolicy: FallbackToLogsOnError
      volumeMounts:
        - {name: data, mountPath: /var/lib/taffrail}
        - {name: tmp, mountPath: /tmp}
        - {name: config, mountPath: /etc/taffrail/config, readOnly: true}
        - {name: secrets, mountPath: /etc/taffrail/secrets, readOnly: true}
        {{- if .Values.security.enabled }}
        - {name: tls, mountPath: /etc/taffrail/tls, readOnly: true}
        {{- end }}
  volumes:
    - name: tmp
      emptyDir: {}
    - name: config
      downwardAPI:
        items:
          - path: node.toml
            fieldRef: {fieldPath: "metadata.annotations['taffrail/node.toml']"}
    # The mode 288 is 0440: the group of fsGroup may read the files.
    - name: secrets
      secret: {secretName: {{ include "taffrail.secretName" . | quote }}, defaultMode: 288}
    {{- if .Values.security.enabled }}
    - name: tls
      secret: {secretName: {{ include "taffrail.tlsSecretName" . | quote }}, defaultMode: 288}
    {{- end }}
{{- end }}
