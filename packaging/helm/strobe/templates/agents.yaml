{{- $agent := .Values.agent }}
{{- $override := include "strobe.containerCollectorOverride" . }}
{{- $collectsContainers := eq ($override | default (ternary "off" "on" .Values.scrape.cadvisor)) "on" }}
{{- if $agent.enabled }}
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ include "strobe.name" . }}-agent
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "strobe.labels" (list . "agent") | nindent 4 }}
spec:
  updateStrategy:
    rollingUpdate: { maxUnavailable: 10% }
  selector:
    matchLabels: {{- include "strobe.selector" (list . "agent") | nindent 6 }}
  template:
    metadata:
      labels: {{- include "strobe.labels" (list . "agent") | nindent 8 }}
      {{- with $agent.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "strobe.podFields" (list . "agent") | nindent 6 }}
      {{- with $agent.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      automountServiceAccountToken: false
      hostPID: true
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      # The kubelet creates the state directory for root, and an added capability is effective only for root.
      securityContext:
        runAsUser: 0
        runAsGroup: 0
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: agent
          {{- include "strobe.image" (list . "agent") | nindent 10 }}
          command: [strobe-agent]
          {{- with $agent.extraArgs }}
          args: {{- toYaml . | nindent 12 }}
          {{- end }}
          # Variables instead of flags, so that `strobe-agent doctor` sees them under `kubectl exec`.
          env:
            - name: STROBE_INSTANCE
              valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
            - { name: STROBE_BROKER, value: "{{ include "strobe.brokerDomain" . }}:7801" }
            - { name: STROBE_TOKEN_FILE, value: /etc/strobe/secret/agent-token }
            - { name: STROBE_DIR, value: /var/lib/strobe-agent }
            - { name: STROBE_ROOTFS, value: /host }
            - { name: STROBE_PROCFS, value: /host/proc }
            - { name: STROBE_SYSFS, value: /host/sys }
            - { name: STROBE_CONTAINERS, value: {{ not .Values.scrape.cadvisor | quote }} }
            {{- if .Values.logs.enabled }}
            - { name: STROBE_LOGS, value: "/var/log/pods/*/*/*.log" }
            {{- end }}
            {{- with $agent.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          resources: {{- toYaml $agent.resources | nindent 12 }}
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
              {{- if or .Values.logs.enabled $collectsContainers }}
              add: [DAC_READ_SEARCH]
              {{- end }}
          volumeMounts:
            - { name: state, mountPath: /var/lib/strobe-agent }
            - { name: token, mountPath: /etc/strobe/secret, readOnly: true }
            # The mount is recursive, so it includes the cgroups and the container runtimes' files in /run.
            - { name: host, mountPath: /host, readOnly: true, mountPropagation: HostToContainer }
            {{- if .Values.logs.enabled }}
            - { name: logs, mountPath: /var/log/pods, readOnly: true }
            {{- end }}
            {{- with $agent.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: state
          hostPath:
            path: {{ $agent.stateDirectory | default (printf "/var/lib/strobe-%s-%s" .Release.Namespace .Release.Name) | quote }}
            type: DirectoryOrCreate
        # The Secret also holds the fleet's private key, which agents must not get.
        - name: token
          secret:
            secretName: {{ quote .Values.secretName }}
            defaultMode: 0400
            items:
              - { key: agent-token, path: agent-token }
        - name: host
          hostPath: { path: / }
        {{- if .Values.logs.enabled }}
        - name: logs
          hostPath: { path: /var/log/pods, type: DirectoryOrCreate }
        {{- end }}
        {{- with $agent.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
{{- end }}
