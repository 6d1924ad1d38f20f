{{- $agent := .Values.agent }}
{{- $override := include "strobe.containerCollectorOverride" . }}
{{- $scrape := .Values.scrape }}
{{- $checksKubelet := and (or $scrape.kubelet $scrape.cadvisor) (not $scrape.kubeletInsecureSkipVerify) }}
{{- /* Beside cAdvisor, the collector stands by, and reports only while the kubelet's certificate fails the check. */}}
{{- $collectsByDefault := or $checksKubelet (not $scrape.cadvisor) }}
{{- $collectsContainers := eq ($override | default (ternary "on" "off" $collectsByDefault)) "on" }}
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
          {{- with include "strobe.agentArgs" . | fromJsonArray }}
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
            - { name: STROBE_CONTAINERS, value: {{ quote $collectsByDefault }} }
            {{- if $checksKubelet }}
            - name: NODE_IP
              valueFrom: { fieldRef: { fieldPath: status.hostIP } }
            # The brackets are needed for an IPv6 address, and allowed for an IPv4 one.
            - { name: STROBE_KUBELET, value: "[$(NODE_IP)]:{{ $agent.kubeletPort | default 10250 }}" }
            - { name: STROBE_KUBELET_CA, value: /etc/strobe/kubernetes/ca.crt }
            {{- if or (not $scrape.cadvisor) (eq $override "on") }}
            - { name: STROBE_KUBELET_SCRAPED, value: "false" }
            {{- end }}
            {{- end }}
            {{- /* Server-side apply refuses a container that has one variable twice. */}}
            {{- if not (contains `"STROBE_FILESYSTEM_MOUNT_POINTS_EXCLUDE"` (toJson $agent.extraEnv)) }}
            - { name: STROBE_FILESYSTEM_MOUNT_POINTS_EXCLUDE, value: {{ include "strobe.excludedMounts" . | quote }} }
            {{- end }}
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
            {{- if $checksKubelet }}
            - { name: cluster-ca, mountPath: /etc/strobe/kubernetes, readOnly: true }
            {{- end }}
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
        {{- if $checksKubelet }}
        # Kubernetes puts it into every namespace. It is the CA with which the brokers verify the kubelets.
        - name: cluster-ca
          configMap: { name: kube-root-ca.crt }
        {{- end }}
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
