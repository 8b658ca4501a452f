# Gives each pod its name. Brokers need each other's names before they can become ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-nodes
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "taffrail.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "taffrail.selector" . | nindent 4 }}
  ports:
    - {name: kafka, port: 9092, targetPort: kafka}
    - {name: internal, port: 19092, targetPort: internal}
    - {name: metrics, port: 9644, targetPort: metrics}
---
# Leads a client's first connection to a ready broker.
apiVersion: v1
kind: Service
metadata:
  name: {{ quote .Release.Name }}
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "taffrail.labels" . | nindent 4 }}
spec:
  selector:
    {{- include "taffrail.selector" . | nindent 4 }}
  ports:
    - {name: kafka, port: 9092, targetPort: kafka}
{{- if .Values.gateway.enabled }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-gateway
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "taffrail.labels" . | nindent 4 }}
spec:
  # A session of the console and a consumer of the v2 API live in a single gateway.
  sessionAffinity: ClientIP
  selector:
    {{- include "taffrail.selector" . | nindent 4 }}
  ports:
    - {name: gateway, port: 8081, targetPort: gateway}
{{- end }}
{{- if .Values.external.enabled }}
{{- range $i := until (int .Values.replicas) }}
{{- $pod := printf "%s-%d" $.Release.Name $i }}
{{- $name := dict "external-dns.alpha.kubernetes.io/hostname" (printf "%s.%s" $pod $.Values.external.domain) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $pod }}-external
  namespace: {{ quote $.Release.Namespace }}
  labels:
    {{- include "taffrail.labels" $ | nindent 4 }}
  annotations:
    {{- merge $name $.Values.external.annotations | toYaml | nindent 4 }}
spec:
  type: LoadBalancer
  # A broker leads some partitions while it is still catching up in others.
  publishNotReadyAddresses: true
  {{- with $.Values.external.sourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector:
    {{- include "taffrail.selector" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $pod }}
  ports:
    - {name: external, port: 9094, targetPort: external}
{{- end }}
{{- end }}
