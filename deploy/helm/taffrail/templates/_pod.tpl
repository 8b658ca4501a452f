{{- define "taffrail.pod" -}}
{{- $domain := include "taffrail.domain" . -}}
{{- $extraSecrets := concat (.Values.extraSecrets | default list) (list (.Values.gateway.sso).secretName (.Values.tier).secretName) | compact | uniq -}}
metadata:
  labels:
    {{- merge (include "taffrail.selector" . | fromYaml) .Values.podLabels | toYaml | nindent 4 }}
  annotations:
    # Each pod carries its own settings. With a shared ConfigMap, a wrong setting would also stop
    # any broker that restarts before the rolling update has reached it.
    {{- $settings := dict "taffrail/node.toml" (printf "%s\n" (include "taffrail.nodeFile" . | trim)) }}
    {{- $_ := set $settings "kubectl.kubernetes.io/default-container" "taffrail" }}
    {{- merge $settings .Values.podAnnotations | toYaml | nindent 4 }}
spec:
  {{- include "taffrail.everyPod" . | nindent 2 }}
  {{- with .Values.serviceAccountName }}
  serviceAccountName: {{ quote . }}
  {{- end }}
  terminationGracePeriodSeconds: 60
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
  containers:
    - name: taffrail
      {{- include "taffrail.everyContainer" . | nindent 6 }}
      # Kubernetes itself replaces $(NAME) by a variable's value.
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
        {{- if .Values.gateway.enabled }}
        - {name: TAFFRAIL_GATEWAY_HANDOVER, value: /run/taffrail/gateway}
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
      volumeMounts:
        - {name: data, mountPath: /var/lib/taffrail}
        - {name: tmp, mountPath: /tmp}
        - {name: config, mountPath: /etc/taffrail/config, readOnly: true}
        {{- include "taffrail.secretMounts" . | nindent 8 }}
        {{- range $i, $secret := $extraSecrets }}
        - {name: extra-{{ $i }}, mountPath: /etc/taffrail/extra/{{ $secret }}, readOnly: true}
        {{- end }}
    {{- if .Values.gateway.enabled }}
        - {name: handover, mountPath: /run/taffrail}
    # The gateway mounts neither the data nor a Secret. The node gives it its settings and keys.
    - name: gateway
      {{- include "taffrail.everyContainer" . | nindent 6 }}
      args: [gateway, --handover=/run/taffrail/gateway]
      ports:
        - {name: gateway, containerPort: 8081}
      readinessProbe:
        tcpSocket: {port: gateway}
        periodSeconds: 2
        timeoutSeconds: 5
      # An upgrade with --reuse-values lacks the defaults of newer values.
      resources: {{ .Values.gateway.resources | default (dict "limits" (dict "memory" "1Gi")) | toJson }}
      volumeMounts:
        - {name: gateway-tmp, mountPath: /tmp}
        - {name: handover, mountPath: /run/taffrail, readOnly: true}
    {{- end }}
  volumes:
    - name: tmp
      emptyDir: {}
    - name: config
      downwardAPI:
        items:
          - path: node.toml
            fieldRef: {fieldPath: "metadata.annotations['taffrail/node.toml']"}
    {{- include "taffrail.secretVolumes" . | nindent 4 }}
    {{- range $i, $secret := $extraSecrets }}
    - name: extra-{{ $i }}
      secret: {secretName: {{ quote $secret }}, defaultMode: 288}
    {{- end }}
    {{- if .Values.gateway.enabled }}
    - name: gateway-tmp
      emptyDir: {}
    - name: handover
      emptyDir: {medium: Memory}
    {{- end }}
{{- end }}
