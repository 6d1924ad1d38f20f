apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "strobe.name" . }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "strobe.labels" (list . "broker") | nindent 4 }}
  {{- with .Values.broker.serviceAccountAnnotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
{{- if .Values.rbac.create }}
{{- $role := printf "%s:%s" (include "strobe.name" .) .Release.Namespace }}
{{- $groups := dict "endpointslices" "discovery.k8s.io" "ingresses" "networking.k8s.io" "jobs" "batch" }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $role }}
  labels: {{- include "strobe.labels" (list . "broker") | nindent 4 }}
rules:
  {{- range include "strobe.watchedResources" . | fromJsonArray }}
  - { apiGroups: [{{ get $groups . | quote }}], resources: [{{ . }}], verbs: [list, watch] }
  {{- end }}
  {{- if or .Values.scrape.kubelet .Values.scrape.cadvisor }}
  # Kubelets are scraped directly, because nodes/proxy would also allow running commands in containers.
  - { apiGroups: [""], resources: [nodes/metrics], verbs: [get] }
  {{- end }}
  {{- if .Values.scrape.kubePrometheus }}
  - { nonResourceURLs: [/metrics], verbs: [get] }
  {{- end }}
  {{- with .Values.rbac.extraRules }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $role }}
  labels: {{- include "strobe.labels" (list . "broker") | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $role }}
subjects:
  - kind: ServiceAccount
    name: {{ include "strobe.name" . }}
    namespace: {{ quote .Release.Namespace }}
{{- end }}
