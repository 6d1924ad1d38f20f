apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "strobe.name" . }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "strobe.labels" (list . "broker") | nindent 4 }}
data:
  prometheus.yml: |
    {{- include "strobe.prometheusConfig" . | nindent 4 }}
