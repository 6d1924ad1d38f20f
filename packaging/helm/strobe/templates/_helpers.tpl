{{/* The prefix of all names. A StatefulSet's name must leave room for a revision hash in a label of 63 characters. */}}
{{- define "strobe.name" -}}
{{- if not (regexMatch "^[a-z][-a-z0-9]*$" .Release.Name) }}{{ fail "the release's name must begin with a letter, and have no dots" }}{{ end -}}
{{ contains "strobe" .Release.Name | ternary .Release.Name (print .Release.Name "-strobe") | trunc 52 | trimSuffix "-" }}
{{- end }}

{{/* The name of the headless Service, which resolves to all brokers. */}}
{{- define "strobe.brokerDomain" -}}
{{ include "strobe.name" . }}-brokers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* Takes a list: the root context, and a component such as "broker". So do the next three. */}}
{{- define "strobe.selector" -}}
app.kubernetes.io/name: strobe
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{- define "strobe.labels" -}}
{{ include "strobe.selector" . }}
app.kubernetes.io/version: {{ (first .).Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ (first .).Release.Service }}
{{- end }}

{{/* There is no default repository: a bare name would be pulled from a public registry, where it is not ours. */}}
{{- define "strobe.image" -}}
{{- $image := (get (first .).Values (last .)).image }}
{{- $hint := printf "set %s.image.repository to an image built from packaging/container/Dockerfile" (last .) -}}
image: "{{ required $hint $image.repository }}:{{ $image.tag | default (first .).Chart.AppVersion }}"
imagePullPolicy: {{ $image.pullPolicy }}
{{- end }}

{{- define "strobe.podFields" -}}
{{- $values := get (first .).Values (last .) -}}
# Service links would define STROBE_* variables, which are reserved for settings.
enableServiceLinks: false
nodeSelector: {{ merge (dict "kubernetes.io/os" "linux") $values.nodeSelector | toJson }}
{{- with $values.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- with $values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- with (first .).Values.imagePullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
{{- end }}

{{/* "on" or "off" if agent.extraArgs or agent.extraEnv switch the container collector, and otherwise empty. */}}
{{- define "strobe.containerCollectorOverride" -}}
{{- $state := "" }}
{{- $byVariable := dict "STROBE_COLLECTORS_ENABLE" "on" "STROBE_COLLECTORS_DISABLE" "off" }}
{{- range .Values.agent.extraEnv }}
  {{- if and (hasKey $byVariable .name) (has "container" (.value | default "" | nospace | splitList ",")) }}
    {{- $state = get $byVariable .name }}
  {{- end }}
{{- end }}
{{- range .Values.agent.extraArgs }}
  {{- if regexMatch "^-*(no-)?collector\\.([^=]*,)?container([,=]|$)" . }}
    {{- /* --collector.container=false means --no-collector.container, and the other way round. */}}
    {{- $state = eq (regexMatch "^-*no-" .) (regexMatch "=(false|0|)$" .) | ternary "on" "off" }}
  {{- end }}
{{- end }}
{{- $state }}
{{- end }}

{{/* Every pod has such mounts. Those of persistent volumes, such as kubernetes.io~csi, stay watched. */}}
{{- define "strobe.excludedMounts" -}}
{{- list
  "default"
  `/pods/[^/]+/volumes/kubernetes\.io~(projected|secret|configmap|downward-api|empty-dir)/`
  `/pods/[^/]+/volume-subpaths/`
  `/(sandboxes/[^/]+|overlay-containers/[^/]+/userdata)/shm$`
  `/io\.containerd\.runtime\.v2\.task/`
  | join "|" }}
{{- end }}

{{/* The agent's flags, as a JSON array. A --job in agent.extraArgs replaces the chart's. */}}
{{- define "strobe.agentArgs" -}}
{{- $args := .Values.agent.extraArgs | default list }}
{{- if and .Values.scrape.kubePrometheus (not (regexMatch "(^| )--job([= ]|$)" (join " " $args))) }}
  {{- $args = prepend $args "--job=node-exporter" }}
{{- end }}
{{- toJson $args }}
{{- end }}
