{{- /* What the brokers may do only in some namespaces. The ClusterRole never has Secrets. */}}
{{- $monitored := concat ((.Values.monitors).namespaces | default list) ((.Values.monitors).trustedNamespaces | default list) }}
{{- /* The API server's endpoints are in `default`. */}}
{{- $discovered := .Values.scrape.kubePrometheus | default false | ternary (append $monitored "default") $monitored }}
{{- $role := printf "%s:%s" (include "strobe.name" .) .Release.Namespace }}
{{- if .Values.rbac.create }}
{{- range uniq $discovered }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $role }}
  namespace: {{ quote . }}
  labels: {{- include "strobe.labels" (list $ "broker") | nindent 4 }}
rules:
  - { apiGroups: [""], resources: [pods, services], verbs: [list, watch] }
  - { apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list, watch] }
  {{- if has . $monitored }}
  - { apiGroups: [""], resources: [endpoints], verbs: [list, watch] }
  - { apiGroups: [monitoring.coreos.com], resources: [servicemonitors, podmonitors, prometheusrules], verbs: [list, watch] }
  # Brokers fetch only those that a monitor names, so they need not list them.
  - { apiGroups: [""], resources: [secrets, configmaps], verbs: [get] }
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $role }}
  namespace: {{ quote . }}
  labels: {{- include "strobe.labels" (list $ "broker") | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $role }}
subjects:
  - kind: ServiceAccount
    name: {{ include "strobe.name" $ }}
    namespace: {{ quote $.Release.Namespace }}
{{- end }}
{{- end }}
