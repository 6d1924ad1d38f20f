{{- /* `helm upgrade --reuse-values` from an older chart has no defaults for these values. */}}
{{- $kernel := .Values.kernel | default dict }}
{{- if and $kernel.enabled .Values.agent.enabled }}
{{- /* The pods are placed like the agents, on the nodes that also match kernel.nodeSelector. */}}
{{- $placement := mergeOverwrite (deepCopy .Values) (dict "agent" (pick $kernel "nodeSelector")) }}
# Not a container of the agent's pod, which would never be ready on a node whose kernel cannot load the probes.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ include "strobe.name" . }}-kernel
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "strobe.labels" (list . "kernel") | nindent 4 }}
spec:
  updateStrategy:
    rollingUpdate: { maxUnavailable: 10% }
  selector:
    matchLabels: {{- include "strobe.selector" (list . "kernel") | nindent 6 }}
  template:
    metadata:
      labels: {{- include "strobe.labels" (list . "kernel") | nindent 8 }}
      {{- with $kernel.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "strobe.podFields" (list (dict "Values" $placement) "agent") | nindent 6 }}
      {{- with .Values.agent.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      automountServiceAccountToken: false
      # An added capability is effective only for root.
      securityContext:
        runAsUser: 0
        runAsGroup: 0
        seccompProfile: {{ $kernel.seccompProfile | default (dict "type" "RuntimeDefault") | toJson }}
      containers:
        - name: kernel
          {{- include "strobe.image" (list . "agent") | nindent 10 }}
          command: [strobe-kernel]
          {{- with $kernel.extraArgs }}
          args: {{- toYaml . | nindent 12 }}
          {{- end }}
          {{- with $kernel.resources }}
          resources: {{- toYaml . | nindent 12 }}
          {{- end }}
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
              add: [BPF, PERFMON]
          volumeMounts:
            - { name: socket, mountPath: /run/strobe-kernel }
      volumes:
        # The agent finds the socket through its mount of the node's root.
        - name: socket
          hostPath: { path: /run/strobe-kernel, type: DirectoryOrCreate }
{{- end }}
