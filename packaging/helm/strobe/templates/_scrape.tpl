{{- define "strobe.prometheusConfig" -}}
global:
  scrape_interval: {{ .Values.scrape.interval }}
scrape_configs:
  {{- range $job, $path := dict "kubelet" "/metrics" "cadvisor" "/metrics/cadvisor" }}
  {{- if get $.Values.scrape $job }}
  {{- include "strobe.kubeletJob" (dict "scrape" $.Values.scrape "job" $job "path" $path) | nindent 2 }}
  {{- end }}
  {{- end }}
  {{- if .Values.scrape.kubePrometheus }}
  {{- include "strobe.apiServerJob" . | nindent 2 }}
  {{- end }}
  {{- if .Values.scrape.pods }}
  {{- include "strobe.podJobs" . | nindent 2 }}
  {{- end }}
  {{- with .Values.scrape.extraConfigs }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}

{{/* Takes a dict: the values `scrape`, and the `job` and its `path`. */}}
{{- define "strobe.kubeletJob" -}}
- job_name: {{ .job }}
  kubernetes_sd_configs:
    - role: node
  scheme: https
  metrics_path: {{ .path }}
  authorization:
    credentials_file: /var/run/secrets/kubernetes.io/serviceaccount/token
  tls_config:
    ca_file: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt
    insecure_skip_verify: {{ .scrape.kubeletInsecureSkipVerify }}
  {{- if eq .job "cadvisor" }}
  # cAdvisor's samples have timestamps. Without this, a container's series would outlive it by 5 minutes.
  track_timestamps_staleness: true
  {{- end }}
  relabel_configs:
    - { target_label: node, source_labels: [__meta_kubernetes_node_name] }
    {{- if .scrape.kubePrometheus }}
    - { target_label: job, replacement: kubelet }
    - { target_label: metrics_path, source_labels: [__metrics_path__] }
    {{- end }}
{{- end }}

{{- define "strobe.apiServerJob" -}}
- job_name: apiserver
  kubernetes_sd_configs:
    - role: endpointslice
      namespaces: { names: [default] }
  scheme: https
  authorization:
    credentials_file: /var/run/secrets/kubernetes.io/serviceaccount/token
  tls_config:
    ca_file: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt
    server_name: kubernetes
  relabel_configs:
    - action: keep
      source_labels: [__meta_kubernetes_service_name, __meta_kubernetes_endpointslice_port_name]
      regex: kubernetes;https
  metric_relabel_configs:
    # These buckets are most of an API server's series, and no rule of kube-prometheus reads them.
    - action: drop
      source_labels: [__name__]
      regex: (etcd_request_duration_seconds|apiserver_(request_duration_seconds|request_body_size_bytes|response_sizes|watch_.+|admission_.+))_bucket
{{- end }}

{{/* honor_labels applies to a whole job, so the pods of scrape.honorLabels have their own. Both have job="pods". */}}
{{- define "strobe.podJobs" -}}
- job_name: pods
  kubernetes_sd_configs:
    - role: pod
  relabel_configs:
    {{- include "strobe.annotatedPodRelabeling" . | nindent 4 }}
    - { action: drop, source_labels: [__tmp_honor_labels], regex: "true" }
    - { target_label: namespace, source_labels: [__meta_kubernetes_namespace] }
    - { target_label: pod, source_labels: [__meta_kubernetes_pod_name] }
    - { target_label: node, source_labels: [__meta_kubernetes_pod_node_name] }
{{- with .Values.scrape.honorLabels }}
{{- $namespaces := list }}
{{- range . }}
{{- $namespaces = append $namespaces (.namespace | default $.Release.Namespace) }}
{{- end }}
# These pods describe other objects, so their own namespace, name and node would mislead on series that lack one.
- job_name: pods-honor-labels
  honor_labels: true
  kubernetes_sd_configs:
    - role: pod
      namespaces: { names: {{ uniq $namespaces | toJson }} }
  relabel_configs:
    {{- include "strobe.annotatedPodRelabeling" $ | nindent 4 }}
    - { action: keep, source_labels: [__tmp_honor_labels], regex: "true" }
    - { target_label: job, replacement: pods }
    {{- if $.Values.scrape.kubePrometheus }}
    - { target_label: job, source_labels: [__meta_kubernetes_pod_label_app_kubernetes_io_name], regex: (kube-state-metrics) }
    {{- end }}
{{- end }}
{{- end }}

{{/* Keeps the annotated pods, and marks those of scrape.honorLabels with __tmp_honor_labels. */}}
{{- define "strobe.annotatedPodRelabeling" -}}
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
{{- range .Values.scrape.honorLabels }}
{{- $names := list "__meta_kubernetes_namespace" }}
{{- $values := list (.namespace | default $.Release.Namespace) }}
{{- range $name, $value := .labels }}
{{- $names = append $names (print "__meta_kubernetes_pod_label_" (regexReplaceAll "[^a-zA-Z0-9_]" $name "_")) }}
{{- $values = append $values $value }}
{{- end }}
- target_label: __tmp_honor_labels
  source_labels: {{ toJson $names }}
  regex: {{ join ";" $values | regexQuoteMeta | quote }}
  replacement: "true"
{{- end }}
{{- end }}

{{/* The resources that the brokers list and watch in all namespaces, as a JSON array. */}}
{{- define "strobe.watchedResources" -}}
{{- $byRole := dict
  "node" (list "nodes")
  "pod" (list "pods")
  "service" (list "services")
  "ingress" (list "ingresses")
  "endpoints" (list "endpoints" "services" "pods")
  "endpointslice" (list "endpointslices" "services" "pods") }}
{{- $resources := list }}
{{- if .Values.agent.enabled }}
  {{- $resources = append $resources "nodes" }}
{{- end }}
{{- if and .Values.logs.enabled .Values.logs.podLabels }}
  {{- $resources = append $resources "pods" }}
{{- end }}
{{- if include "strobe.publishesPodStates" . }}
  {{- $resources = concat $resources (list "pods" "jobs") }}
{{- end }}
{{- /* A trusted monitor may select any namespace, and attach the metadata of nodes. */}}
{{- if (.Values.monitors).trustedNamespaces }}
  {{- $resources = concat $resources $byRole.endpoints $byRole.endpointslice $byRole.node }}
{{- end }}
{{- if .Values.scrape.pods }}
  {{- $resources = append $resources "pods" }}
{{- end }}
{{- if or .Values.scrape.kubelet .Values.scrape.cadvisor }}
  {{- $resources = append $resources "nodes" }}
{{- end }}
{{- range .Values.scrape.extraConfigs }}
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
