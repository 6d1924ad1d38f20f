{{- define "strobe.prometheusConfig" -}}
global:
  scrape_interval: {{ .Values.scrape.interval }}
scrape_configs:
  {{- range $job, $path := dict "kubelet" "/metrics" "cadvisor" "/metrics/cadvisor" }}
  {{- if get $.Values.scrape $job }}
  - job_name: {{ $job }}
    kubernetes_sd_configs:
      - role: node
    scheme: https
    metrics_path: {{ $path }}
    authorization:
      credentials_file: /var/run/secrets/kubernetes.io/serviceaccount/token
    tls_config:
      ca_file: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt
      insecure_skip_verify: {{ $.Values.scrape.kubeletInsecureSkipVerify }}
    relabel_configs:
      - { target_label: node, source_labels: [__meta_kubernetes_node_name] }
  {{- end }}
  {{- end }}
  {{- if .Values.scrape.pods }}
  - job_name: pods
    kubernetes_sd_configs:
      - role: pod
    relabel_configs:
      - action: keep
        source_labels: [__meta_kubernetes_pod_annotation_prometheus_io_scrape, __meta_kubernetes_pod_phase]
        regex: true;Running
      # A container without any port would be scraped on port 80.
      - action: drop
        source_labels: [__meta_kubernetes_pod_annotation_prometheus_io_port, __meta_kubernetes_pod_container_port_number]
        regex: ;
      # With an annotated port, all of a pod's targets become equal, and are scraped once.
      - target_label: __address__
        source_labels: [__meta_kubernetes_pod_ip, __meta_kubernetes_pod_annotation_prometheus_io_port]
        separator: ":"
        regex: ([0-9.]+:[0-9]+)
      - target_label: __scheme__
        source_labels: [__meta_kubernetes_pod_annotation_prometheus_io_scheme]
        regex: (http|https)
      - target_label: __metrics_path__
        source_labels: [__meta_kubernetes_pod_annotation_prometheus_io_path]
        regex: (.+)
      - { target_label: namespace, source_labels: [__meta_kubernetes_namespace] }
      - { target_label: pod, source_labels: [__meta_kubernetes_pod_name] }
      - { target_label: node, source_labels: [__meta_kubernetes_pod_node_name] }
  {{- end }}
  {{- with .Values.scrape.extraConfigs }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}

{{/* The resources that the brokers list and watch in this cluster, as a JSON array. */}}
{{- define "strobe.watchedResources" -}}
{{- $byRole := dict
  "node" (list "nodes")
  "pod" (list "pods")
  "service" (list "services")
  "ingress" (list "ingresses")
  "endpoints" (list "endpoints" "services" "pods")
  "endpointslice" (list "endpointslices" "services" "pods") }}
{{- $resources := list }}
{{- if and .Values.logs.enabled .Values.logs.podLabels }}
  {{- $resources = append $resources "pods" }}
{{- end }}
{{- range (include "strobe.prometheusConfig" . | fromYaml).scrape_configs }}
  {{- range .kubernetes_sd_configs }}
    {{- if not (or .api_server .kubeconfig_file) }}
      {{- $needed := get $byRole (toString .role) | required (printf "scrape.extraConfigs: unknown role %v" .role) }}
      {{- $resources = concat $resources $needed }}
      {{- range $kind, $isAttached := .attach_metadata }}
        {{- if and $isAttached (has $kind (list "node" "namespace")) }}
          {{- $resources = append $resources (print $kind "s") }}
        {{- end }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- $resources | uniq | sortAlpha | toJson }}
{{- end }}
