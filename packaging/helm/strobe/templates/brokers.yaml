{{- include "strobe.refuseScaleDown" . }}
{{- $broker := .Values.broker }}
{{- $settings := mergeOverwrite (include "strobe.brokerSettings" . | fromYaml) $broker.settings }}
{{- $affinity := include "strobe.antiAffinity" . | fromYaml }}
{{- range $kind, $rules := $broker.affinity }}
{{- $_ := set $affinity $kind $rules }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "strobe.name" . }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "strobe.labels" (list . "broker") | nindent 4 }}
spec:
  replicas: {{ $broker.replicas }}
  serviceName: {{ include "strobe.name" . }}-brokers
  # No broker becomes ready until the others run.
  podManagementPolicy: Parallel
  # A restarted broker finds the others by DNS, so the previous one's old address must have left the caches.
  # CoreDNS keeps it for 30 s. Agents and copies return to that broker meanwhile.
  minReadySeconds: 35
  selector:
    matchLabels: {{- include "strobe.selector" (list . "broker") | nindent 6 }}
  template:
    metadata:
      labels: {{- include "strobe.labels" (list . "broker") | nindent 8 }}
      annotations:
        checksum/config: {{ include "strobe.prometheusConfig" . | sha256sum | quote }}
        {{- with $broker.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "strobe.podFields" (list . "broker") | nindent 6 }}
      serviceAccountName: {{ include "strobe.name" . }}
      terminationGracePeriodSeconds: 60
      affinity: {{- toYaml $affinity | nindent 8 }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 7800
        runAsGroup: 7800
        fsGroup: 7800
        # Otherwise every start would make all files, including private keys, accessible to the group.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: broker
          {{- include "strobe.image" (list . "broker") | nindent 10 }}
          command: [strobe]
          args:
            - up
            - --no-agent
            {{- range $key, $value := $settings }}
            {{- /* toJson keeps a large number from being printed as 1e+06. */}}
            - {{ printf "--set=%s=%s" $key (kindIs "string" $value | ternary $value (toJson $value)) | quote }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            # A subdirectory, because the volume's root belongs to root and may contain lost+found.
            - name: STROBE_DIR
              value: /var/lib/strobe/state
            {{- with $broker.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - { name: https, containerPort: 7800 }
            - { name: quic, containerPort: 7801, protocol: UDP }
          # An empty broker opens its port only once it has joined, and a restart would not shorten that wait.
          startupProbe:
            httpGet: { path: /-/healthy, port: https, scheme: HTTPS }
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 1000000
          livenessProbe:
            httpGet: { path: /-/healthy, port: https, scheme: HTTPS }
            periodSeconds: 20
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /-/ready, port: https, scheme: HTTPS }
            periodSeconds: 5
            timeoutSeconds: 5
          {{- if semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version }}
          # The Service still sends requests to a deleted pod until every node's proxy has removed it.
          lifecycle:
            preStop: { sleep: { seconds: 5 } }
          {{- end }}
          resources: {{- toYaml $broker.resources | nindent 12 }}
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/strobe }
            - { name: config, mountPath: /etc/strobe/config, readOnly: true }
            - { name: secret, mountPath: /etc/strobe/secret, readOnly: true }
            - { name: tmp, mountPath: /tmp }
            {{- with $broker.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: config
          configMap:
            name: {{ include "strobe.name" . }}
        - name: secret
          secret:
            secretName: {{ quote .Values.secretName }}
            defaultMode: 0440
        - name: tmp
          emptyDir: {}
        {{- with $broker.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $broker.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ $broker.storage.size }}
