# The manual is docs/operate/kubernetes.md.

# An existing Secret with the files of `strobe cluster secret`.
secretName: strobe
# The cluster's DNS suffix. It is part of the brokers' names, so it cannot change after the installation.
clusterDomain: cluster.local
imagePullSecrets: []

broker:
  # Built from packaging/container/Dockerfile. The tag defaults to the chart's appVersion.
  image: { repository: "", tag: "", pullPolicy: IfNotPresent }
  # 1 or 3.
  replicas: 3
  # Allows an upgrade to reduce replicas. Set it only after `strobe cluster drain`.
  allowScaleDown: false
  storage:
    # Each broker's volume, in Gi or Ti. Samples may take 25 % and logs 15 %; a partner's copy takes as much again.
    size: 50Gi
    # Empty selects the default StorageClass.
    className: ""
  # Further host names by which clients reach the dashboard, such as that of an Ingress.
  names: []
  # Any broker or viz setting, such as `broker.retention: 14d`. These override the chart's.
  settings: {}
  # A broker derives its series and query limits from the memory limit.
  resources:
    requests: { cpu: 250m, memory: 1Gi }
    limits: { memory: 2Gi }
  # preferred or required: whether brokers must run on different nodes. A podAntiAffinity in `affinity` replaces it.
  antiAffinity: preferred
  affinity: {}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  podAnnotations: {}
  serviceAccountAnnotations: {}
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []

# The dashboard and the HTTP API, over HTTPS.
service:
  type: ClusterIP
  port: 7800
  annotations: {}

agent:
  enabled: true
  image: { repository: "", tag: "", pullPolicy: IfNotPresent }
  # A node is retired when its Node object is deleted. If the brokers have missed that, it is retired after this much
  # silence. "0" retires no node. Only the value at the first installation counts.
  retireAfter: 15m
  # The node's directory for the agent's identity, spool and log positions. The default is /var/lib/strobe-NAMESPACE-RELEASE.
  stateDirectory: ""
  # Further flags of strobe-agent, such as --interval=5s.
  extraArgs: []
  # The kubelet's HTTPS port, at which the agent checks the certificate that the brokers must verify.
  kubeletPort: 10250
  # While it collects containers, an agent needs up to 64 MB for 1,000 of them.
  resources:
    requests: { cpu: 20m, memory: 32Mi }
    limits: { memory: 256Mi }
  affinity: {}
  nodeSelector: {}
  tolerations:
    - operator: Exists
  priorityClassName: ""
  podAnnotations: {}
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []

# strobe-kernel measures scheduler and disk latency with eBPF. It has the agents' image, placement and priority.
kernel:
  # It needs Linux 5.15 or newer with BTF on amd64 or arm64, and gets the capabilities BPF and PERFMON.
  enabled: false
  # Further flags of strobe-kernel, such as --cpu-max=1.
  extraArgs: []
  # Loading the probes takes about 60 MB for a second.
  resources:
    requests: { cpu: 10m, memory: 16Mi }
    limits: { memory: 256Mi }
  # The profile must allow bpf(2). Some runtimes' default allows it only with SYS_ADMIN.
  seccompProfile: { type: RuntimeDefault }
  # Added to agent.nodeSelector.
  nodeSelector: {}
  podAnnotations: {}

logs:
  # Collect the logs of all containers.
  enabled: true
  # Pod labels that become labels of the pod's logs.
  podLabels: [app, app.kubernetes.io/name]

scrape:
  interval: 30s
  kubelet: true
  # With false, the agents' container collector reports containers instead, under the same metric names.
  cadvisor: true
  # Set this if the cluster's CA did not sign the kubelets' serving certificates.
  kubeletInsecureSkipVerify: false
  # Pods with the annotation prometheus.io/scrape: "true".
  pods: true
  # Annotated pods whose own labels are kept, such as `namespace` and `pod`. They can forge any series.
  # An entry matches the pods that have all its labels. An empty namespace is the release's.
  honorLabels:
    - { namespace: kube-system, labels: { app.kubernetes.io/name: kube-state-metrics } }
    - { namespace: "", labels: { app.kubernetes.io/name: kube-state-metrics } }
  # Publish the states of pods and jobs under kube-state-metrics' names. The default alerts on pods need them.
  podStates: true
  # Use kube-prometheus' job names and `metrics_path` label, and scrape the API server.
  kubePrometheus: false
  # Further entries of scrape_configs. The brokers get the permissions that their kubernetes_sd_configs need.
  extraConfigs: []

# The Prometheus Operator's ServiceMonitors, PodMonitors and PrometheusRules. The namespaces must exist, and the
# brokers may read their Secrets and ConfigMaps.
monitors:
  # Objects in these namespaces are confined to the targets and series of their own.
  namespaces: []
  # Objects in these may scrape any target, keep its labels, and query all series.
  trustedNamespaces: []

rbac:
  create: true
  # Further rules for the brokers' ClusterRole.
  extraRules: []
