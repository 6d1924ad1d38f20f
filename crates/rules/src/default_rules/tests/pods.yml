# The Kubernetes rules, on a broker's pod states and on those of kube-state-metrics. Run it with `strobe rules test`.
# ALERTS_FOR_STATE is the time at which an alert began, so an early one proves that the alert had no break.
rule_files: [../default.yml]
evaluation_interval: 1m

tests:
  - name: a crash loop is one alert through its states and a change of source
    interval: 1m
    input_series:
      - {series: 'kube_pod_container_status_restarts_total{job="strobe-kubernetes",instance="kubernetes",team="a",namespace="shop",pod="cart",uid="1",container="app"}', values: 0 3 4 5 5 5 6x4 7 stale}
      - {series: 'kube_pod_container_status_waiting_reason{job="strobe-kubernetes",namespace="shop",pod="cart",container="app",reason="CrashLoopBackOff"}', values: _ 1 stale 1 1 1 stale _ 1 1 1 stale}
      - {series: 'kube_pod_container_status_terminated_reason{job="strobe-kubernetes",namespace="shop",pod="cart",container="app",reason="Error"}', values: _x7 1 stale}
      - {series: 'kube_pod_container_status_restarts_total{job="pods",instance="ksm:8080",node="b",team="a",namespace="shop",pod="cart",uid="1",container="app"}', values: _x11 7x4 8x15}
      - {series: 'kube_pod_container_status_last_terminated_reason{job="pods",team="a",namespace="shop",pod="cart",container="app",reason="Error"}', values: _x11 1x20}
      - {series: 'kube_pod_container_status_last_terminated_exitcode{job="pods",namespace="shop",pod="cart",container="app"}', values: _x11 3x20}
      # Its scrape target and the agent's counter raise no other alert.
      - {series: 'up{job="pods",instance="10.0.0.1:80",namespace="shop",pod="cart"}', values: 0x15 1x15}
      - {series: 'strobe_container_restarts_total{instance="a",namespace="shop",pod="cart",container="app"}', values: _ 3 4 5 5 5 6x4 7x4 8x15}
      # An init container that is OOM-killed keeps its pod pending.
      - {series: 'kube_pod_init_container_status_restarts_total{namespace="shop",pod="db",container="load"}', values: 0 3 4 5 5 5 6x4 7x4 8x4 stale}
      - {series: 'kube_pod_init_container_status_waiting_reason{namespace="shop",pod="db",container="load",reason="CrashLoopBackOff"}', values: 1x20 stale}
      - {series: 'kube_pod_init_container_status_last_terminated_reason{namespace="shop",pod="db",container="load",reason="OOMKilled"}', values: 1x20 stale}
      - {series: 'kube_pod_status_phase{namespace="shop",pod="db",phase="Pending"}', values: 1x20 stale}
      - {series: 'container_oom_events_total{instance="a",id="/db",namespace="shop",pod="db"}', values: 1 4 5 6 6 6 7x4 8x4 9x15}
      - {series: 'container_start_time_seconds{instance="a",id="/db"}', values: 0x30}
    alert_rule_test:
      - alertname: PodCrashLooping
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, team: a, namespace: shop, pod: cart, container: app}
            exp_annotations:
              summary: 'Container shop/cart/app keeps restarting: it exits with code 3 (Error)'
              description: See `kubectl logs --previous -n shop cart -c app`.
              runbook_url: /#/alerts/runbook?name=PodCrashLooping
          - exp_labels: {severity: warning, namespace: shop, pod: db, container: load}
            exp_annotations:
              summary: 'Container shop/db/load keeps restarting: it runs out of memory (OOMKilled)'
              description: Raise its memory limit, or find the leak.
              runbook_url: /#/alerts/runbook?name=PodCrashLooping
    promql_expr_test:
      - expr: max by (pod) (ALERTS_FOR_STATE{alertname="PodCrashLooping"})
        eval_time: 25m
        exp_samples: [{labels: '{pod="cart"}', value: 60}]
      - expr: count by (alertname) (count_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 29m
        exp_samples: [{labels: '{alertname="PodCrashLooping"}', value: 2}]
      - {expr: ALERTS, eval_time: 29m, exp_samples: []}

  - name: a slow crash loop fires, and a healthy cluster raises nothing
    interval: 1m
    input_series:
      - {series: 'kube_pod_container_status_restarts_total{pod="slow",container="app"}', values: 0x5 1x5 2x5 3x5 4x5}
      # One waits for its database, one restarts once after many restarts long ago, and one is replaced under its name.
      - {series: 'kube_pod_container_status_restarts_total{pod="burst",container="app"}', values: 0 3 4 5x25}
      - {series: 'kube_pod_container_status_waiting_reason{pod="burst",container="app",reason="CrashLoopBackOff"}', values: 1 1 1 stale}
      - {series: 'kube_pod_container_status_restarts_total{pod="once",container="app"}', values: 50x14 51x14}
      - {series: 'kube_pod_container_status_restarts_total{pod="db-0",uid="1",container="app"}', values: 9x5 stale}
      - {series: 'kube_pod_container_status_restarts_total{pod="db-0",uid="2",container="app"}', values: _x6 0x22}
      - {series: 'kube_pod_container_status_restarts_total{pod="evicted",container="app"}', values: 4x28}
      - {series: 'kube_pod_container_status_terminated_reason{pod="evicted",container="app",reason="Error"}', values: 1x28}
      - {series: 'kube_pod_status_phase{pod="evicted",phase="Failed"}', values: 1x28}
      - {series: 'kube_pod_status_phase{pod="scale-up",phase="Pending"}', values: 1x7 0x20}
      - {series: 'kube_pod_status_unschedulable{pod="scale-up"}', values: 1x5 stale}
      - {series: 'kube_pod_container_status_waiting_reason{pod="registry-blip",container="app",reason="ErrImagePull"}', values: 1x2 stale}
      # A job succeeds with its second pod.
      - {series: 'kube_pod_status_phase{pod="retry-1",phase="Failed"}', values: 1x28}
      - {series: 'kube_job_failed{job_name="retry",condition="true"}', values: 0x28}
      - {series: 'kube_job_complete{job_name="retry",condition="true"}', values: _x2 1x26}
      # kube-state-metrics is scraped without honor_labels.
      - {series: 'kube_pod_container_status_restarts_total{pod="ksm",exported_pod="x",container="app"}', values: 0+1x28}
      - {series: 'kube_pod_container_status_waiting_reason{pod="ksm",exported_pod="y",container="app",reason="ErrImagePull"}', values: 1x28}
      - {series: 'kube_pod_status_phase{pod="ksm",exported_pod="y",phase="Pending"}', values: 1x28}
      - {series: 'kube_job_failed{pod="ksm",exported_namespace="shop",job_name="z",condition="true"}', values: 1x28}
    promql_expr_test:
      - expr: count by (alertname, pod) (count_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 28m
        exp_samples: [{labels: '{alertname="PodCrashLooping",pod="slow"}', value: 1}]

  - name: a missing image and a pod without a node have one alert each
    interval: 1m
    input_series:
      - {series: 'kube_pod_status_phase{namespace="shop",pod="typo",phase="Pending"}', values: 1x12}
      - {series: 'kube_pod_container_status_waiting_reason{namespace="shop",pod="typo",container="app",reason="ErrImagePull"}', values: 1 stale _ _ 1 stale}
      - {series: 'kube_pod_container_status_waiting_reason{namespace="shop",pod="typo",container="app",reason="ContainerCreating"}', values: _x3 1 stale}
      - {series: 'kube_pod_container_status_waiting_reason{namespace="shop",pod="typo",container="app",reason="ImagePullBackOff"}', values: _ 1 1 stale 1x8}
      - {series: 'kube_pod_status_phase{namespace="shop",pod="huge",phase="Pending"}', values: 1x12}
      - {series: 'kube_pod_status_unschedulable{namespace="shop",pod="huge"}', values: 1x12}
    alert_rule_test:
      - alertname: PodCannotStart
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, pod: typo, container: app}
            exp_annotations:
              summary: 'Container shop/typo/app cannot start: its image cannot be pulled (ImagePullBackOff)'
              description: The events in `kubectl describe pod -n shop typo` have the error.
              runbook_url: /#/alerts/runbook?name=PodCannotStart
      - alertname: PodPending
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, pod: huge}
            exp_annotations:
              summary: 'Pod shop/huge stays pending: no node can take it (Unschedulable)'
              description: The events in `kubectl describe pod -n shop huge` say what it waits for.
              runbook_url: /#/alerts/runbook?name=PodPending

  - name: the failed runs of a CronJob are one alert, until a later run succeeds
    interval: 1m
    input_series:
      - {series: 'kube_job_owner{namespace="shop",job_name="dump-1",owner_kind="CronJob",owner_name="dump"}', values: 1x10}
      - {series: 'kube_job_status_start_time{namespace="shop",job_name="dump-1"}', values: 0x10}
      - {series: 'kube_job_failed{namespace="shop",job_name="dump-1",condition="true"}', values: _ 1x9}
      - {series: 'kube_job_owner{namespace="shop",job_name="dump-2",owner_kind="CronJob",owner_name="dump"}', values: _x2 1x8}
      - {series: 'kube_job_status_start_time{namespace="shop",job_name="dump-2"}', values: _x2 120x8}
      - {series: 'kube_job_failed{namespace="shop",job_name="dump-2",condition="true"}', values: _x5 1x5}
      - {series: 'kube_job_owner{namespace="shop",job_name="dump-3",owner_kind="CronJob",owner_name="dump"}', values: _x6 1x4}
      - {series: 'kube_job_status_start_time{namespace="shop",job_name="dump-3"}', values: _x6 360x4}
      - {series: 'kube_job_complete{namespace="shop",job_name="dump-3",condition="true"}', values: _x7 1x3}
      - {series: 'kube_job_failed{job="pods",pod="ksm",namespace="shop",job_name="migrate",condition="true"}', values: 1x10}
    alert_rule_test:
      - alertname: JobFailed
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, namespace: shop, cronjob: dump}
            exp_annotations:
              summary: The last run of CronJob shop/dump has failed
              description: See `kubectl describe job -n shop dump-2` and the logs of its pods.
              runbook_url: /#/alerts/runbook?name=JobFailed
          - exp_labels: {severity: warning, namespace: shop, job_name: migrate}
            exp_annotations:
              summary: Job shop/migrate has failed
              description: See `kubectl describe job -n shop migrate` and the logs of its pods.
              runbook_url: /#/alerts/runbook?name=JobFailed
    promql_expr_test:
      - {expr: 'max(ALERTS_FOR_STATE{cronjob="dump"})', eval_time: 6m, exp_samples: [{labels: '{}', value: 60}]}
      - {expr: 'count by (job_name) (ALERTS)', eval_time: 10m, exp_samples: [{labels: '{job_name="migrate"}', value: 1}]}

  - name: alerts are held while their cluster's pods are not watched
    interval: 1m
    input_series:
      # The watch of a fails for 8 minutes, in which all is repaired. b deletes its pod, and c stops sending.
      - {series: 'up{cluster="a",job="strobe-kubernetes",instance="kubernetes"}', values: 1x10 0x7 1x4}
      - {series: 'kube_pod_container_status_restarts_total{cluster="a",pod="loop",container="app"}', values: 3+1x10 stale}
      - {series: 'kube_pod_container_status_waiting_reason{cluster="a",pod="typo",container="app",reason="ErrImagePull"}', values: 1x10 stale}
      - {series: 'kube_pod_status_phase{cluster="a",pod="huge",phase="Pending"}', values: 1x10 stale}
      - {series: 'kube_job_owner{cluster="a",job_name="dump-1",owner_kind="CronJob",owner_name="dump"}', values: 1x10 stale}
      - {series: 'kube_job_status_start_time{cluster="a",job_name="dump-1"}', values: 0x10 stale}
      - {series: 'kube_job_failed{cluster="a",job_name="dump-1",condition="true"}', values: 1x10 stale}
      - {series: 'kube_pod_status_phase{cluster="b",pod="huge",phase="Pending"}', values: 1x10 stale}
      - {series: 'kube_pod_info{cluster="b",pod="other"}', values: 1x22}
      - {series: 'kube_pod_status_phase{cluster="c",pod="huge",phase="Pending"}', values: 1x10}
      - {series: 'kube_pod_info{cluster="c",pod="huge"}', values: 1x10}
    promql_expr_test:
      - expr: count by (cluster, alertname) (ALERTS{alertstate="firing"})
        eval_time: 18m
        exp_samples:
          - {labels: '{cluster="a",alertname="PodCrashLooping"}', value: 1}
          - {labels: '{cluster="a",alertname="PodCannotStart"}', value: 1}
          - {labels: '{cluster="a",alertname="PodPending"}', value: 1}
          - {labels: '{cluster="a",alertname="JobFailed"}', value: 1}
          - {labels: '{cluster="a",alertname="PodsNotWatched"}', value: 1}
          - {labels: '{cluster="c",alertname="PodPending"}', value: 1}
      - {expr: 'count by (cluster) (ALERTS)', eval_time: 22m, exp_samples: [{labels: '{cluster="c"}', value: 1}]}

  - name: a node has one alert, whether it is unverified, lost, or without its kubelet
    interval: 1m
    input_series:
      - {series: 'up{job="node",instance="self-signed"}', values: 1x8}
      - {series: 'strobe_kubelet_verified{job="node",instance="self-signed"}', values: _ 0x7}
      - {series: 'up{job="kubelet",instance="self-signed",node="self-signed"}', values: 0x8}
      - {series: 'up{job="cadvisor",instance="self-signed",node="self-signed"}', values: 0x8}
      - {series: 'up{job="node",instance="lost"}', values: 1 0x7}
      - {series: 'strobe_kubelet_verified{job="node",instance="lost"}', values: '0'}
      - {series: 'up{job="kubelet",instance="lost",node="lost"}', values: 0x8}
      - {series: 'up{job="cadvisor",instance="lost",node="lost"}', values: 0x8}
      - {series: 'up{job="pods",instance="10.0.0.1:80",node="lost"}', values: 1 0x7}
      - {series: 'up{job="node",instance="stopped"}', values: 1x8}
      - {series: 'up{job="kubelet",instance="stopped",node="stopped"}', values: 0x8}
      - {series: 'up{job="cadvisor",instance="stopped",node="stopped"}', values: 0x8}
      # A monitor in one namespace names its target after the node. That hides nothing of another namespace.
      - {series: 'up{job="web",instance="fine",namespace="shop",pod="web"}', values: 0x8}
      - {series: 'strobe_kubelet_verified{job="web",instance="fine",namespace="shop"}', values: 0x8}
      - {series: 'up{job="kubelet",instance="fine",node="fine"}', values: 0x8}
      - {series: 'up{job="pods",instance="10.0.0.2:80",node="fine",namespace="billing",pod="deaf"}', values: 0x8}
      # With kube-prometheus' names, and no agent.
      - {series: 'up{job="kubelet",instance="10.1.0.1:10250",node="n",metrics_path="/metrics"}', values: 0x8}
      - {series: 'up{job="kubelet",instance="10.1.0.1:10250",node="n",metrics_path="/metrics/cadvisor"}', values: 0x8}
    promql_expr_test:
      - expr: count by (alertname, job, instance) (count_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 8m
        exp_samples:
          - {labels: '{alertname="KubeletUnverified",job="node",instance="self-signed"}', value: 1}
          - {labels: '{alertname="HostLost",job="node",instance="lost"}', value: 1}
          - {labels: '{alertname="HostLost",job="kubelet",instance="stopped"}', value: 1}
          - {labels: '{alertname="HostLost",job="web",instance="fine"}', value: 1}
          - {labels: '{alertname="HostLost",job="kubelet",instance="fine"}', value: 1}
          - {labels: '{alertname="HostLost",job="pods",instance="10.0.0.2:80"}', value: 1}
          - {labels: '{alertname="HostLost",job="kubelet",instance="10.1.0.1:10250"}', value: 1}

  - name: a refused object alerts, unless it only waits for its Secret
    interval: 1m
    input_series:
      - {series: 'strobe_kubernetes_object_refused{job="strobe-kubernetes",kind="PodMonitor",name="bad"}', values: 1x8}
      - {series: 'strobe_kubernetes_object_refused{job="strobe-kubernetes",kind="PodMonitor",name="early"}', values: 1 1 stale}
    promql_expr_test:
      - expr: count by (alertname, name) (count_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 8m
        exp_samples: [{labels: '{alertname="MonitoringObjectRefused",name="bad"}', value: 1}]

  - name: a crash loop behind a monitor has one alert, and hides no target of another namespace
    interval: 1m
    input_series:
      - {series: 'up{job="web",instance="10.0.0.1:80",namespace="shop",pod="loop"}', values: 0x30}
      - {series: 'up{job="web",instance="10.0.0.2:80",namespace="billing",pod="loop"}', values: 0x30}
      - {series: 'kube_pod_container_status_restarts_total{namespace="shop",pod="loop",container="app"}', values: 3+1x30}
      - {series: 'up{job="kubelet",instance="n",namespace="shop"}', values: 0x30}
      - {series: 'up{job="cadvisor",instance="n",node="n"}', values: 0x30}
    promql_expr_test:
      - expr: count by (alertname, job, namespace) (count_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="PodCrashLooping",namespace="shop"}', value: 1}
          - {labels: '{alertname="HostLost",job="web",namespace="billing"}', value: 1}
          - {labels: '{alertname="HostLost",job="kubelet",namespace="shop"}', value: 1}
          - {labels: '{alertname="HostLost",job="cadvisor"}', value: 1}
