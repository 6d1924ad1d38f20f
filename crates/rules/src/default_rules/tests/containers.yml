# The container rules, on the agent's series and on cAdvisor's. Run it with `strobe rules test`.
rule_files: [../default.yml]
evaluation_interval: 1m

tests:
  - name: repeated OOM kills raise one alert for a container or pod
    interval: 1m
    input_series:
      # A pod, whose cgroup includes the kills of its container.
      - {series: 'container_oom_events_total{instance="a",id="/pod",namespace="shop",pod="cart"}', values: 0x40 1+1x20}
      - {series: 'container_oom_events_total{instance="a",id="/pod/1",namespace="shop",pod="cart",container="app",name="1"}', values: 0x40 1+1x20}
      # A new container that had 5 kills before its first sample, from the agent and from cAdvisor.
      - {series: 'container_oom_events_total{instance="a",job="node",id="/new",name="new"}', values: _x40 5x20}
      - {series: 'container_oom_events_total{instance="a",job="cadvisor",id="/new",name="new"}', values: _x40 5x20}
      - {series: 'container_start_time_seconds{instance="a",job="node",id="/new",name="new"}', values: _x40 2400x20}
      # These stay quiet: old kills that are only now reported, a few kills, and cAdvisor's root cgroup.
      - {series: 'container_oom_events_total{instance="a",id="/old",name="old"}', values: _x40 90x20}
      - {series: 'container_start_time_seconds{instance="a",id="/old",name="old"}', values: _x40 0x20}
      - {series: 'container_oom_events_total{instance="a",id="/few",name="few"}', values: 20x40 24x20}
      - {series: 'container_oom_events_total{instance="a",id="/"}', values: 0+1x60}
    promql_expr_test:
      - expr: count by (namespace, pod, name) (ALERTS{alertname="ContainerOomKills", alertstate="firing"})
        eval_time: 55m
        exp_samples:
          - {labels: '{namespace="shop",pod="cart"}', value: 1}
          - {labels: '{name="new"}', value: 1}

  - name: kills that OomKills reports are not reported again
    interval: 1m
    input_series:
      - {series: 'container_oom_events_total{instance="logged",id="/db",name="db"}', values: 0x40 1+1x20}
      - {series: 'container_oom_events_total{instance="unlogged",id="/db",name="db"}', values: 0x40 1+1x20}
      - {series: 'ALERTS{alertname="OomKills",alertstate="firing",instance="logged"}', values: _x46 1x14}
    alert_rule_test:
      - alertname: ContainerOomKills
        eval_time: 55m
        exp_alerts:
          - exp_labels: {severity: warning, instance: unlogged, name: db}
            exp_annotations:
              summary: Container db on unlogged is repeatedly OOM-killed
              description: Raise its memory limit, or find the leak.
              runbook_url: /#/alerts/runbook?name=ContainerOomKills

  - name: only a container that keeps restarting raises an alert
    interval: 5m
    input_series:
      # Kubernetes' longest back-off, and a counter that begins anew with the agent.
      - {series: 'strobe_container_restarts_total{instance="a",namespace="shop",pod="cart",container="app"}', values: _x12 5+1x12}
      - {series: 'strobe_container_restarts_total{instance="a",name="reset"}', values: 900x11 5+5x12}
      # These stay quiet: one that waited for its database, and one with many restarts long ago.
      - {series: 'strobe_container_restarts_total{instance="a",name="recovered"}', values: _x12 8x12}
      - {series: 'strobe_container_restarts_total{instance="a",name="seldom"}', values: 50x13 51 52 53x9}
    promql_expr_test:
      - expr: count by (container, name) (ALERTS{alertname="ContainerRestarting", alertstate="firing"})
        eval_time: 85m
        exp_samples:
          - {labels: '{container="app"}', value: 1}
          - {labels: '{name="reset"}', value: 1}

  - name: only long and heavy throttling raises an alert
    interval: 1m
    input_series:
      # A container that is replaced halfway, and its pod.
      - {series: 'container_cpu_cfs_periods_total{instance="a",id="/pod/1",namespace="shop",pod="cart",container="app",name="1"}', values: 0+600x200 stale}
      - {series: 'container_cpu_cfs_throttled_periods_total{instance="a",id="/pod/1",namespace="shop",pod="cart",container="app",name="1"}', values: 0+540x200 stale}
      - {series: 'container_cpu_cfs_periods_total{instance="a",id="/pod/2",namespace="shop",pod="cart",container="app",name="2"}', values: _x200 0+600x200}
      - {series: 'container_cpu_cfs_throttled_periods_total{instance="a",id="/pod/2",namespace="shop",pod="cart",container="app",name="2"}', values: _x200 0+540x200}
      - {series: 'container_cpu_cfs_periods_total{instance="a",id="/pod",namespace="shop",pod="cart"}', values: 0+600x400}
      - {series: 'container_cpu_cfs_throttled_periods_total{instance="a",id="/pod",namespace="shop",pod="cart"}', values: 0+540x400}
      # These stay quiet: an idle one with short bursts, light throttling, and a build of five hours.
      - {series: 'container_cpu_cfs_periods_total{instance="a",name="idle"}', values: 0+20x400}
      - {series: 'container_cpu_cfs_throttled_periods_total{instance="a",name="idle"}', values: 0+18x400}
      - {series: 'container_cpu_cfs_periods_total{instance="a",name="light"}', values: 0+600x400}
      - {series: 'container_cpu_cfs_throttled_periods_total{instance="a",name="light"}', values: 0+180x400}
      - {series: 'container_cpu_cfs_periods_total{instance="a",name="build"}', values: 0+600x400}
      - {series: 'container_cpu_cfs_throttled_periods_total{instance="a",name="build"}', values: 0+600x300 180000x100}
    alert_rule_test:
      - alertname: ContainerThrottled
        eval_time: 398m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, namespace: shop, pod: cart, container: app}
            exp_annotations:
              summary: Container shop/cart/app on a is heavily throttled
              description: It reaches its CPU limit in 90% of the periods. Raise the limit, or reduce its load.
              runbook_url: /#/alerts/runbook?name=ContainerThrottled

  - name: CPU pressure names the workload that holds the CPUs
    interval: 1m
    input_series:
      - {series: 'strobe_kernel_cpus{instance="a"}', values: 2x30}
      - {series: 'strobe_kernel_cpus{instance="b"}', values: 2x30}
      - {series: 'strobe_kernel_cpus{instance="c"}', values: 2x30}
      # The many threads of backup wait longer behind shop than shop waits behind them.
      - {series: 'strobe_culprit_cpu_wait_seconds_total{instance="a",name="backup"}', values: 0+30x30}
      - {series: 'strobe_workload_cpu_wait_by_cause_seconds_total{instance="a",name="backup",cause="own"}', values: 0+330x30}
      - {series: 'strobe_workload_cpu_wait_by_cause_seconds_total{instance="a",name="backup",cause="neighbour"}', values: 0+90x30}
      - {series: 'strobe_culprit_cpu_wait_seconds_total{instance="a",name="shop"}', values: 0+90x30}
      - {series: 'strobe_workload_cpu_wait_by_cause_seconds_total{instance="a",name="shop",cause="own"}', values: 0+0x30}
      - {series: 'strobe_workload_cpu_wait_by_cause_seconds_total{instance="a",name="shop",cause="neighbour"}', values: 0+30x30}
      # These stay quiet: a job that only competes with itself, and waiting that is mostly throttling.
      - {series: 'strobe_culprit_cpu_wait_seconds_total{instance="b",name="build"}', values: 0+1x30}
      - {series: 'strobe_workload_cpu_wait_by_cause_seconds_total{instance="b",name="build",cause="own"}', values: 0+400x30}
      - {series: 'strobe_workload_cpu_wait_by_cause_seconds_total{instance="b",name="build",cause="neighbour"}', values: 0+1x30}
      - {series: 'strobe_culprit_cpu_wait_seconds_total{instance="c",name="limited"}', values: 0+12x30}
      - {series: 'strobe_workload_cpu_wait_by_cause_seconds_total{instance="c",name="limited",cause="own"}', values: 0+0x30}
      - {series: 'strobe_workload_cpu_wait_by_cause_seconds_total{instance="c",name="limited",cause="neighbour"}', values: 0+12x30}
      - {series: 'strobe_workload_cpu_wait_by_cause_seconds_total{instance="c",name="limited",cause="throttled"}', values: 0+600x30}
    alert_rule_test:
      - alertname: CpuPressure
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, name: backup}
            exp_annotations:
              summary: backup makes others wait for CPU on a
              description: Other workloads wait behind it for 0.5 s in every second. Lower its CPU weight, limit it, or move it.
              runbook_url: /#/alerts/runbook?name=CpuPressure

  - name: only a long pause of strobe-kernel raises an alert
    interval: 1m
    input_series:
      - {series: 'strobe_kernel_attached{instance="a"}', values: 0x30}
      - {series: 'strobe_kernel_attached{instance="b"}', values: 0x5 1x25}
    alert_rule_test:
      - alertname: KernelProbesDetached
        eval_time: 25m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations:
              summary: CPU waits and disk latency are not measured on a
              description: strobe-kernel is over its CPU budget, or does not answer the agent. See the logs of both.
              runbook_url: /#/alerts/runbook?name=KernelProbesDetached

  - name: only a read that stays stuck raises an alert
    interval: 1m
    input_series:
      - {series: 'strobe_collector_stuck_seconds{instance="a", collector="zfs"}', values: 5+60x10}
      - {series: 'strobe_collector_stuck_seconds{instance="b", collector="netclass"}', values: 5 65 0x8}
    alert_rule_test:
      - alertname: CollectorStuck
        eval_time: 4m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, collector: zfs}
            exp_annotations:
              summary: The collector zfs on a is stuck
              description: A driver, a device or a remote file system does not answer. Its metrics are missing until it does.
              runbook_url: /#/alerts/runbook?name=CollectorStuck
