{{/* The settings that the chart derives. broker.settings overrides them. */}}
{{- define "strobe.brokerSettings" -}}
{{- $name := include "strobe.name" . }}
{{- $domain := include "strobe.brokerDomain" . }}
{{- $seeds := list }}
{{- range until (int .Values.broker.replicas) }}
{{- $seeds = append $seeds (printf "%s-%d.%s:7801" $name . $domain) }}
{{- end }}
broker.listen: 0.0.0.0:7801
broker.name: $(POD_NAME).{{ $domain }}:7801
broker.seeds: {{ join "," $seeds }}
broker.cluster_secret: /etc/strobe/secret
broker.ephemeral: {{ quote .Values.agent.retireAfter }}
{{- if .Values.agent.enabled }}
broker.kubernetes.nodes: true
{{- end }}
broker.prometheus_config: /etc/strobe/config/prometheus.yml
{{- if and .Values.logs.enabled .Values.logs.podLabels }}
broker.logs.pod_labels: {{ join "," .Values.logs.podLabels | quote }}
{{- end }}
{{- if include "strobe.publishesPodStates" . }}
broker.kubernetes.pod_states: true
{{- end }}
{{- with (.Values.monitors).namespaces }}
broker.kubernetes.monitor_namespaces: {{ join "," . | quote }}
{{- end }}
{{- with (.Values.monitors).trustedNamespaces }}
broker.kubernetes.trusted_namespaces: {{ join "," . | quote }}
{{- end }}

{{- /* A single broker also leaves room for a copy, so that going to 3 replicas deletes nothing. */}}
{{- $size := .Values.broker.storage.size }}
{{- $sizeMiB := mul (regexFind "[0-9]+" $size) (hasSuffix "Ti" $size | ternary 1048576 1024) }}
broker.size_max: {{ div (mul $sizeMiB 25) 100 }}MiB
broker.logs.size_max: {{ div (mul $sizeMiB 15) 100 }}MiB

{{- $service := print $name "." .Release.Namespace }}
{{- $names := list $name $service (print $service ".svc") (print $service ".svc." .Values.clusterDomain) }}
viz.listen: 0.0.0.0:7800
viz.names: {{ concat .Values.broker.names $names | join "," | quote }}
{{- end }}

{{/* Not empty if they do. `helm upgrade --reuse-values` from an older chart lacks the value, and gets the default. */}}
{{- define "strobe.publishesPodStates" -}}
{{ if dig "podStates" true .Values.scrape }}true{{ end }}
{{- end }}

{{- define "strobe.antiAffinity" -}}
{{- $selector := include "strobe.selector" (list . "broker") | fromYaml }}
{{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" $selector) }}
podAntiAffinity:
  {{- if eq .Values.broker.antiAffinity "required" }}
  requiredDuringSchedulingIgnoredDuringExecution:
    - {{ toJson $term }}
  {{- else }}
  preferredDuringSchedulingIgnoredDuringExecution:
    - weight: 100
      podAffinityTerm: {{ toJson $term }}
  {{- end }}
{{- end }}

{{/* `lookup` finds nothing under `helm template`, so only `helm upgrade` is guarded. */}}
{{- define "strobe.refuseScaleDown" -}}
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "strobe.name" .) }}
{{- $isScaleDown := lt (int .Values.broker.replicas) (dig "spec" "replicas" 0 $installed | int) }}
{{- if and $isScaleDown (not .Values.broker.allowScaleDown) }}
{{- fail "reducing broker.replicas loses data and the quorum: run `strobe cluster drain` for the brokers of pods 2 and 1, then set broker.allowScaleDown=true" }}
{{- end }}
{{- end }}
