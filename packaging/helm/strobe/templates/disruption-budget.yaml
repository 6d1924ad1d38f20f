{{- if gt (int .Values.broker.replicas) 1 }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "strobe.name" . }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "strobe.labels" (list . "broker") | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "strobe.selector" (list . "broker") | nindent 6 }}
{{- end }}
