apiVersion: v1
kind: Service
metadata:
  name: {{ include "strobe.name" . }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "strobe.labels" (list . "broker") | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "strobe.selector" (list . "broker") | nindent 4 }}
  ports:
    - { name: https, port: {{ .Values.service.port }}, targetPort: https, appProtocol: https }
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "strobe.name" . }}-brokers
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "strobe.labels" (list . "broker") | nindent 4 }}
spec:
  clusterIP: None
  # Brokers must find each other before any of them is ready.
  publishNotReadyAddresses: true
  selector: {{- include "strobe.selector" (list . "broker") | nindent 4 }}
  ports:
    - { name: quic, port: 7801, targetPort: quic, protocol: UDP }
