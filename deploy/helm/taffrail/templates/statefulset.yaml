{{- $pod := include "taffrail.pod" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ quote .Release.Name }}
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "taffrail.labels" . | nindent 4 }}
  annotations:
    # checks.yaml compares it to find out whether an upgrade restarts the pods.
    checksum/pod: {{ $pod | fromYaml | toJson | sha256sum | quote }}
spec:
  replicas: {{ int .Values.replicas }}
  serviceName: {{ .Release.Name }}-nodes
  # No pod becomes ready alone: founding needs all seeds, and a restart needs a majority.
  podManagementPolicy: Parallel
  updateStrategy:
    type: {{ .Values.updateStrategy }}
  selector:
    matchLabels:
      {{- include "taffrail.selector" . | nindent 6 }}
  template:
    {{- $pod | nindent 4 }}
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
          requests:
            storage: {{ .Values.storage.size }}
{{- if .Values.disruptionBudget }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ quote .Release.Name }}
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "taffrail.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "taffrail.selector" . | nindent 6 }}
{{- end }}
